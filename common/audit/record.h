// One record of the audit trail, its encoding (FORMAT.md), and the hash chain over all records. Any
// thread.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace cairn::audit {

inline constexpr uint32_t kUnknownId = UINT32_MAX;
// If Record::op has this value, Record::detail is an encoded Seal.
inline constexpr std::string_view kSealOp = "seal";
// The Record::op of the first record after the MDS's database was restored. If the restore lost
// records, their numbers are used again, starting with this record.
inline constexpr std::string_view kRestoreOp = "mds-restore";

struct Record {
  uint64_t number = 0;  // from 1, without gaps
  int64_t timeUs = 0;   // since the Unix epoch, by the clock of the MDS
  std::string op;
  Errc outcome = Errc::kOk;
  uint64_t session = 0;
  std::string host, mount;  // as reported by the client
  std::string address;      // as the MDS sees it, without the port
  uint32_t uid = kUnknownId, gid = kUnknownId, loginUid = kUnknownId, pid = 0;
  std::string process;
  uint64_t ino = 0;
  std::string path, newPath;
  std::string detail;
  std::string key = {};  // the name of the client key that the request was made with
  bool operator==(const Record&) const = default;

  [[nodiscard]] std::string encode() const;
  // Reuses the memory of this record. Returns false if `bytes` is not a valid record.
  [[nodiscard]] bool decode(std::string_view bytes);
};

// A *run* is a sequence of encoded records, each prefixed with its length.
void appendToRun(std::string& run, std::string_view record);
// The returned string views point into `run`. Errors: kCorrupt.
Result<std::vector<std::string_view>> splitRun(std::string_view run);
Result<std::vector<Record>> decodeRun(std::string_view run);

// A SHA-256 value, or an Ed25519 key.
using Digest = std::array<uint8_t, 32>;
Digest sha256(std::string_view bytes);
// Extends the hash chain by one encoded record, and returns the new *head*. The head is the chain's
// latest hash. Before record 1, the head is all zeros.
Digest chain(const Digest& head, std::string_view record);
std::string_view rawOf(const Digest& digest);
// Returns the first 32 bytes of `bytes`. Shorter input is padded with zeros.
Digest digestIn(std::string_view bytes);
std::string hexOf(const Digest& digest);

}  // namespace cairn::audit
