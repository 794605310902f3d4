// The files of the audit trail (FORMAT.md). A file is a sequence of blocks. Each block has a
// header, a Bloom filter for searches, and compressed records. Any thread.
#pragma once

#include <functional>
#include <optional>

#include "common/audit/record.h"

namespace cairn::audit {

// A *run* is the encoded records of one block, before compression (record.h). A block ends as soon
// as its run exceeds this size.
inline constexpr size_t kRunBytes = 256u << 10;

// Returns the name of the file whose first record has the number `first`.
std::string fileName(uint64_t first);
// The inverse of fileName().
std::optional<uint64_t> firstInFile(std::string_view name);

// Describes one block. The trail's records form a hash chain, whose latest hash is called the
// *head* (record.h). analyze() computes a Summary from the block's records and from `before`, the
// head that precedes the block's first record.
struct Summary {
  uint64_t first = 0, last = 0;
  int64_t oldestUs = 0, newestUs = 0;
  Digest before{}, after{};  // the chain's head before the first record and after the last
  bool operator==(const Summary&) const = default;
};

struct Contents {
  Summary summary;
  std::vector<Record> records;
  std::vector<Digest> heads;  // the chain's head after each record
  std::string filter;
};
// Errors: kCorrupt if the run is empty or unreadable, or its record numbers have a gap.
Result<Contents> analyze(const Digest& before, std::string_view run);
std::string encodeBlock(const Contents& contents, std::string_view run);

// Reads from one file. Returns fewer than `length` bytes only at the end of the file.
using ReadAt = std::function<Result<std::string>(uint64_t offset, uint64_t length)>;

// A block of a file, as its header describes it.
struct Block : Summary {
  static constexpr uint64_t kHeaderBytes = 152;
  uint64_t offset = 0;
  uint64_t runBytes = 0, filterBytes = 0, packedBytes = 0, filterCrc = 0, packedCrc = 0;

  [[nodiscard]] uint64_t end() const { return offset + kHeaderBytes + filterBytes + packedBytes; }
  // These two calls read the block's Bloom filter and its decompressed run.
  // Errors of both: kCorrupt, and the errors of `read`.
  [[nodiscard]] Result<std::string> filter(const ReadAt& read) const;
  [[nodiscard]] Result<std::string> run(const ReadAt& read) const;
};

struct FileLayout {
  std::vector<Block> blocks;
  std::vector<std::string> damage;  // one message for each damaged range of bytes
};
// Reads the block headers of a file. After a damaged range, continues at the next intact header.
Result<FileLayout> readLayout(const ReadAt& read, uint64_t fileBytes);

// "record 7" or "records 7 to 9".
std::string recordsText(uint64_t first, uint64_t last);

}  // namespace cairn::audit
