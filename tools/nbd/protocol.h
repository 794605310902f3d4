// Constants of the NBD protocol: fixed newstyle negotiation, simple and structured replies. All
// numbers are big-endian. Source: doc/proto.md of the NetworkBlockDevice project.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string>

#include "common/base/buffer.h"
#include "common/base/units.h"

namespace cairn::nbd {

// ---- Negotiation ----
inline constexpr uint64_t kServerMagic = 0x4e42444d41474943;  // "NBDMAGIC"
inline constexpr uint64_t kOptionMagic = 0x49484156454f5054;  // "IHAVEOPT"
inline constexpr uint64_t kOptionReplyMagic = 0x3e889045565a9;

// Handshake flags of server and client.
inline constexpr uint16_t kFixedNewstyle = 1, kNoZeroes = 2;

enum class Option : uint32_t {
  kExportName = 1,
  kAbort = 2,
  kList = 3,
  kStartTls = 5,
  kInfo = 6,
  kGo = 7,
  kStructuredReply = 8,
  kListMetaContext = 9,
  kSetMetaContext = 10,
};

enum class OptionReply : uint32_t {
  kAck = 1,
  kServer = 2,
  kInfo = 3,
  kMetaContext = 4,
  kUnsupported = 0x80000001,
  kInvalid = 0x80000003,
  kTlsRequired = 0x80000005,
  kUnknown = 0x80000006,
};

enum class Info : uint16_t { kExport = 0, kName = 1, kDescription = 2, kBlockSize = 3 };

// Flags of an export.
inline constexpr uint16_t kHasFlags = 1 << 0, kReadOnly = 1 << 1, kSendFlush = 1 << 2,
                          kSendFua = 1 << 3, kSendTrim = 1 << 5, kSendWriteZeroes = 1 << 6,
                          kSendDf = 1 << 7, kCanMultiConn = 1 << 8, kSendFastZero = 1 << 11;

inline constexpr uint32_t kMaxPayload = 32 * kMiB;

// ---- Transmission ----
inline constexpr uint32_t kRequestMagic = 0x25609513;
inline constexpr uint32_t kSimpleReplyMagic = 0x67446698;
inline constexpr uint32_t kStructuredReplyMagic = 0x668e33ef;
inline constexpr size_t kRequestBytes = 28;

enum class Command : uint16_t {
  kRead = 0,
  kWrite = 1,
  kDisconnect = 2,
  kFlush = 3,
  kTrim = 4,
  kWriteZeroes = 6,
  kBlockStatus = 7,
};

// Flags of a request.
inline constexpr uint16_t kFua = 1 << 0, kNoHole = 1 << 1, kDf = 1 << 2, kReqOne = 1 << 3,
                          kFastZero = 1 << 4;

// Structured replies.
inline constexpr uint16_t kDone = 1;
enum class Chunk : uint16_t {
  kNone = 0,
  kOffsetData = 1,
  kBlockStatus = 5,
  kError = 0x8001,
};

// The only supported metadata context, and its flags.
inline constexpr std::string_view kAllocation = "base:allocation";
inline constexpr uint32_t kAllocationId = 1;
inline constexpr uint32_t kStateHole = 1, kStateZero = 2;

// The protocol's error numbers, which are independent of this machine's errno.h.
enum class Status : uint32_t {
  kOk = 0,
  kPermission = 1,
  kIo = 5,
  kInvalid = 22,
  kNoSpace = 28,
  kNotSupported = 95,
};

// ---- Bytes ----
template <class T>
T bigEndian(T value) {
  return std::endian::native == std::endian::little ? std::byteswap(value) : value;
}

// Reads numbers from the front of a byte string. A read past the end returns zero or an empty
// result, and sets `ok` to false.
class Reader {
 public:
  explicit Reader(Bytes bytes) : rest_(bytes) {}
  template <class T>
  T take() {
    T value{};
    if (const Bytes raw = bytes(sizeof value); !raw.empty())
      std::memcpy(&value, raw.data(), sizeof value);
    return bigEndian(value);
  }
  Bytes bytes(size_t n) {
    if (n > rest_.size()) {
      ok = false;
      return {};
    }
    const Bytes out = rest_.first(n);
    rest_ = rest_.subspan(n);
    return out;
  }
  std::string text(size_t n) {
    const Bytes raw = bytes(n);
    return {raw.begin(), raw.end()};
  }
  // True if all bytes were read, and no read went past the end.
  [[nodiscard]] bool complete() const { return ok && rest_.empty(); }
  bool ok = true;

 private:
  Bytes rest_;
};

template <class T>
void append(std::string& out, T value) {
  if constexpr (std::is_enum_v<T>) {
    append(out, static_cast<std::underlying_type_t<T>>(value));
  } else {
    value = bigEndian(value);
    out.append(reinterpret_cast<const char*>(&value), sizeof value);
  }
}

}  // namespace cairn::nbd
