// A step is one change to a directory tree. A stream is an encoded sequence of steps (FORMAT.md).
// This file does no I/O.
#pragma once

#include <optional>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::tools::transfer {

inline constexpr uint64_t kTopNode = 0;
inline constexpr uint64_t kMaxStepData = kMiB;

struct Stat {
  uint32_t mode = 0, uid = 0, gid = 0;
  uint64_t size = 0;  // of a directory: its number of entries
  int64_t mtimeNs = 0;
  bool operator==(const Stat&) const = default;
};

// FORMAT.md lists the fields of each kind.
struct Step {
  enum Kind : uint8_t {
    kSnapshot = 1,
    kBase,
    kFind,
    kDetach,
    kRemove,
    kAttach,
    kMake,
    kLink,
    kWrite,
    kPunch,
    kXattr,
    kFinish,
    kEnd,
    kKeep,
    kLift,
    kProtect,
    kResume,
    kSync,   // makes the writes to a file durable; for a directory, awaits all steps; never encoded
    kShare,  // shares a range of blocks with the file `source`; never encoded
    kExpect,  // comes first, and announces the `stat` of a kFinish (quota_plan.h); never encoded
    kShrink,  // truncates a file to `stat.size`; never encoded
  };
  Kind kind = kEnd;
  uint64_t node = 0, parent = 0;
  std::string name = {}, data = {};
  uint64_t offset = 0, length = 0, rdev = 0;
  Stat stat = {};
  int64_t atimeNs = 0;
  uint8_t flags = 0;    // as in Protection
  InodeId source = {};  // for kShare; never encoded
  PoolId pool = {};     // for kMake; never encoded
  bool operator==(const Step&) const = default;

  [[nodiscard]] bool isHeader() const {
    return kind == kSnapshot || kind == kBase || kind == kResume;
  }
  [[nodiscard]] bool declaresFlags() const { return kind >= kKeep && kind <= kProtect; }
};

std::string encodeStep(const Step& step);
// Errors: kBadMessage.
Result<Step> decodeStep(std::string_view body);
// The error for a stream that has correct checksums, but breaks a rule of FORMAT.md.
std::unexpected<Error> illFormed(const std::string& reason);

class StreamEncoder {
 public:
  // Only a stream `withFlags` may declare flags, and only a `resumed` one has kResume. Older
  // receivers refuse such streams.
  explicit StreamEncoder(bool withFlags = false, bool resumed = false)
      : withFlags_(withFlags), resumed_(resumed) {}
  // Encodes `step`, and returns the bytes to append to the stream.
  std::string add(const Step& step);
  // Like `out += add(step)`, but copies the step's data only once.
  void append(const Step& step, std::string& out);
  // The checksum of the last frame. With it, another encoder can continue the stream.
  [[nodiscard]] uint64_t checksum() const { return checksum_.value_or(0); }
  void continueAfter(uint64_t checksum) { checksum_ = checksum; }

 private:
  const bool withFlags_, resumed_;
  std::optional<uint64_t> checksum_;
};

class StreamDecoder {
 public:
  void feed(std::string_view bytes);
  // Returns the next step, or nullopt if feed() must supply more bytes.
  // Errors: kVersion, kCorrupt, kBadMessage.
  Result<std::optional<Step>> next();
  // Call at the end of the input. Fails unless the input ended with kEnd.
  [[nodiscard]] Result<void> finish() const;

 private:
  Result<void> takeOpening();
  [[nodiscard]] std::string_view rest() const { return std::string_view(buffer_).substr(used_); }

  std::string buffer_;
  uint64_t used_ = 0;     // decoded bytes that are still in `buffer_`
  uint64_t dropped_ = 0;  // decoded bytes that were removed from `buffer_`
  uint64_t checksum_ = 0, steps_ = 0;
  bool mayDeclare_ = false, awaitsResume_ = false, ended_ = false;
};

}  // namespace cairn::tools::transfer
