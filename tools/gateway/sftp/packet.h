// The packets of SFTP version 3 (draft-ietf-secsh-filexfer-02). Pure; any thread.
#pragma once

#include "client/core/filesystem.h"
#include "tools/gateway/share/path.h"

namespace cairn::sftp {

using share::Fault, share::Outcome;

// The size of the largest packet that OpenSSH's clients accept.
inline constexpr uint32_t kMostPacketBytes = 256 * kKiB;
inline constexpr uint32_t kMostDataBytes = kMostPacketBytes - 4 * kKiB;

// The fields of a request. Paths are as in share/path.h. The views point into the packet.
struct Request {
  std::vector<std::string> paths;
  std::vector<std::string_view> handles;
  std::vector<uint64_t> numbers;
  std::string_view data;
  client::AttrChange attributes;
};

// Past the end of the packet, numbers read as 0 and strings as empty.
class PacketReader {
 public:
  explicit PacketReader(Bytes packet)
      : rest_(reinterpret_cast<const char*>(packet.data()), packet.size()) {}
  uint32_t u32() { return static_cast<uint32_t>(number(4)); }
  uint64_t number(size_t bytes);
  std::string_view string() { return take(u32()); }
  // `form` has a character for each field: p(ath), h(andle), d(ata), a(ttributes), or '4' or '8'
  // for a number of that many bytes. Errors: 400; 414.
  Outcome<void> parse(std::string_view form, Request& request);

 private:
  std::string_view take(size_t bytes);
  client::AttrChange attributes();

  std::string_view rest_;
  bool tooShort_ = false;
};

enum class Status : uint8_t {
  kOk = 0,
  kEnd = 1,
  kNoSuchFile = 2,
  kDenied = 3,
  kFailure = 4,
  kBadMessage = 5,
  kUnsupported = 8
};

class Reply {
 public:
  enum Type : uint8_t {
    kVersion = 2,
    kStatus = 101,
    kHandle,
    kData,
    kName,
    kAttributes,
    kExtended = 201
  };
  explicit Reply(Type type);
  explicit Reply(Status status = Status::kOk, std::string_view message = "Success");
  explicit Reply(const Fault& fault);

  Reply& u32(uint64_t value);
  Reply& u64(uint64_t value) { return u32(value >> 32).u32(value); }
  Reply& string(std::string_view text);
  // Appends the parts as one string, and returns its length.
  size_t data(const std::vector<Buffer>& parts);
  Reply& attributes(const client::Attr& attr);
  // Returns the packet, with its length in front.
  std::string finish(uint32_t id) &&;

 private:
  void put(size_t at, uint64_t value);
  std::string bytes_;
};

}  // namespace cairn::sftp
