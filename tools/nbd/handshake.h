// The server's half of the NBD negotiation. It does no I/O: the caller passes in the client's
// bytes, and sends the returned bytes. The server offers one export. A client selects the export by
// its name, or by the empty (default) name.
//
//   Handshake h(export);  send(h.greeting());
//   while (h.state() == kNegotiating) { read h.wants() bytes; send(h.take(bytes)); }
//
// With TLS (the protocol's FORCEDTLS mode) there are two objects: beforeTls(), then insideTls().
// The first does not know the export. Options that the client sent before TLS do not affect the
// second.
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
  // kStartingTls: likewise, but the TLS handshake starts.
  enum class State : uint8_t { kNegotiating, kServing, kStartingTls, kEnded };

  explicit Handshake(Export what) : export_(std::move(what)) {}
  static Handshake beforeTls();
  // Begins with an option: the greeting and the client's flags are not repeated.
  static Handshake insideTls(Export what, bool noZeroes);

  [[nodiscard]] static std::string greeting();
  [[nodiscard]] State state() const { return state_; }
  // How many bytes take() needs next; at most 64 KiB.
  [[nodiscard]] size_t wants() const { return wants_; }
  // Requires: exactly wants() bytes. Returns the reply, which may be empty.
  std::string take(Bytes bytes);

  [[nodiscard]] bool noZeroes() const { return noZeroes_; }
  // Whether the client negotiated structured replies. Valid in kServing.
  [[nodiscard]] bool structured() const { return structured_; }
  // Whether the client negotiated the metadata context "base:allocation". Valid in kServing.
  [[nodiscard]] bool allocation() const { return structured_ && allocation_; }

 private:
  enum class Step : uint8_t { kFlags, kHeader, kData };
  enum class Tls : uint8_t { kNone, kRequired, kStarted };
  std::string answer(Bytes data);
  std::string answerBeforeTls(Bytes data);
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
  Tls tls_ = Tls::kNone;
  Step step_ = Step::kFlags;
  size_t wants_ = 4;
  uint32_t option_ = 0;
  bool noZeroes_ = false, structured_ = false, allocation_ = false;
};

}  // namespace cairn::nbd
