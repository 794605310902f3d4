// The server's half of the NBD negotiation. It does no I/O: the caller passes in the client's
// bytes, and sends the returned bytes. The server offers one export. A client selects the export by
// its name, or by the empty (default) name.
//
//   Handshake h(export);  send(h.greeting());
//   while (h.state() == kNegotiating) { read h.wants() bytes; send(h.take(bytes)); }
#pragma once

#include <string>

#include "tools/nbd/protocol.h"

namespace cairn::nbd {

struct Export {
  std::string name;
  uint64_t size = 0;
  bool readOnly = false;
};

class Handshake {
 public:
  // kServing: the negotiation has succeeded. The transmission phase starts once the caller has
  // sent the result of the last take().
  enum class State : uint8_t { kNegotiating, kServing, kEnded };

  explicit Handshake(Export what) : export_(std::move(what)) {}

  [[nodiscard]] static std::string greeting();
  [[nodiscard]] State state() const { return state_; }
  // How many bytes take() needs next; at most 64 KiB.
  [[nodiscard]] size_t wants() const { return wants_; }
  // Requires: exactly wants() bytes. Returns the reply, which may be empty.
  std::string take(Bytes bytes);

  // Whether the client negotiated structured replies. Valid in kServing.
  [[nodiscard]] bool structured() const { return structured_; }
  // Whether the client negotiated the metadata context "base:allocation". Valid in kServing.
  [[nodiscard]] bool allocation() const { return structured_ && allocation_; }

 private:
  enum class Step : uint8_t { kFlags, kHeader, kData };
  std::string answer(Bytes data);
  std::string exportName(Bytes data);
  std::string infoOrGo(Bytes data);
  std::string metaContext(Bytes data);
  [[nodiscard]] bool offers(std::string_view name) const {
    return name.empty() || name == export_.name;
  }
  [[nodiscard]] uint16_t exportFlags() const;
  [[nodiscard]] std::string reply(OptionReply type, std::string_view data = {}) const;

  const Export export_;
  State state_ = State::kNegotiating;
  Step step_ = Step::kFlags;
  size_t wants_ = 4;
  uint32_t option_ = 0;
  bool noZeroes_ = false, structured_ = false, allocation_ = false;
};

}  // namespace cairn::nbd
