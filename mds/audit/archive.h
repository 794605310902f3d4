// The directory with the files of the trail. Every call blocks; one call at a time, on any thread.
//
// Invariant: bytes are cut from a file only if the database has their records, or after they were
// copied to NAME.damaged. Damage to archived records stays, for `cairn audit verify` to name.
#pragma once

#include <map>

#include "common/audit/block.h"
#include "common/audit/files.h"
#include "common/audit/query.h"

namespace cairn::mds {

// A search under way.
struct AuditSearch {
  audit::Query query = {};
  bool oldestFirst = false;
  uint64_t next = 0;            // the next record to look at
  uint32_t limit = UINT32_MAX;  // of records still to find
  std::string found = {};       // a run
  std::vector<std::string> problems = {};
  std::optional<Error> unread = {};  // records were skipped that another try may read

  [[nodiscard]] bool full() const { return limit == 0 || found.size() >= audit::kRunBytes; }
  // Looks at the records of a run from `next` on, until it is full().
  Result<void> look(std::string_view run);
};

class AuditArchive {
 public:
  // A file ends at `fileBytes`, or after a day.
  AuditArchive(leveldb::Env& files, std::string directory, uint64_t fileBytes)
      : files_(files), directory_(std::move(directory)), fileBytes_(fileBytes) {}

  // The database has the records after `archived` up to `last`. Gives the newest block that stays.
  Result<audit::Summary> open(uint64_t archived, uint64_t last);
  // Durable when it returns. After an error the same run may be appended again.
  Result<void> append(const audit::Digest& before, std::string_view run);
  // Goes through one file. Records after `last` are left to the database.
  void search(AuditSearch& search, uint64_t last);
  Result<std::string> read(uint64_t file, uint64_t offset, uint64_t length);

  struct Listing {
    std::map<uint64_t, uint64_t> bytes;  // of each file, by its first record
    uint64_t totalBytes = 0;
    int64_t oldestUs = 0;
  };
  // Reads the directory again.
  Result<Listing> list();
  // The first record to keep so that at most `bytes` remain, and no file that ends before
  // `oldestUs`. The newest file always stays. 0: all files stay.
  uint64_t firstToKeep(uint64_t bytes, int64_t oldestUs);
  Result<void> removeBefore(uint64_t first);

 private:
  struct TrailFile {
    uint64_t bytes = 0;
    bool dated = false;  // the times are known
    int64_t oldestUs = INT64_MAX, newestUs = INT64_MIN;
  };
  [[nodiscard]] std::string pathOf(uint64_t file) const;
  [[nodiscard]] audit::ReadAt readerOf(uint64_t file);
  // Also dates the file.
  Result<audit::FileLayout> layoutOf(uint64_t file);
  const TrailFile& dated(uint64_t file);
  Result<void> searchFile(uint64_t file, AuditSearch& search);
  Result<void> cutTail();

  leveldb::Env& files_;
  const std::string directory_;
  const uint64_t fileBytes_;
  std::map<uint64_t, TrailFile> all_;  // by first record
  uint64_t current_ = 0;               // the file that takes the next block, or 0
  uint64_t next_ = 0;                  // the record that continues it
  bool torn_ = false;                  // it has bytes behind TrailFile::bytes
};

}  // namespace cairn::mds
