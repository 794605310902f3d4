// The directory that holds the files of the audit trail. Every call blocks. Any thread may call,
// but only one at a time.
//
// Invariant: bytes are cut from a file only if the database has the records in those bytes, or
// after the bytes were copied to NAME.damaged. Damaged archived records stay in place, so that
// `cairn audit verify` can report them.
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
  uint64_t next = 0;            // number of the next record to examine
  uint32_t limit = UINT32_MAX;  // how many more records to find
  std::string found = {};       // the matching records, as a run (common/audit/record.h)
  std::vector<std::string> problems = {};
  // Set if the search skipped records because of an error that may be temporary.
  std::optional<Error> unread = {};

  [[nodiscard]] bool full() const { return limit == 0 || found.size() >= audit::kRunBytes; }
  // Adds the matching records of `run` to `found`, starting at `next`. Stops when full().
  Result<void> look(std::string_view run);
};

class AuditArchive {
 public:
  // A new file is started when the current one reaches `fileBytes` or spans a day.
  AuditArchive(leveldb::Env& files, std::string directory, uint64_t fileBytes)
      : files_(files), directory_(std::move(directory)), fileBytes_(fileBytes) {}

  // Opens the archive and returns the summary of its newest block. The database must hold the
  // records from `archived` + 1 to `last`. If the archive's final block contains only records of
  // that range, it may be torn or unsynced. So such a block is always discarded, and the summary is
  // that of the block before it.
  Result<audit::Summary> open(uint64_t archived, uint64_t last);
  // Appends `run` as one block. Durable when it returns. After an error the same run may be
  // appended again.
  Result<void> append(const audit::Digest& before, std::string_view run);
  // Advances the search by one file. `last` is the number of the last archived record; the caller
  // must get later records from the database.
  void search(AuditSearch& search, uint64_t last);
  Result<std::string> read(uint64_t file, uint64_t offset, uint64_t length);

  struct Listing {
    std::map<uint64_t, uint64_t> bytes;  // size of each file, by the number of its first record
    uint64_t totalBytes = 0;
    int64_t oldestUs = 0;
  };
  // Reads the directory again.
  Result<Listing> list();
  // Returns the number of the first record to keep, or 0 if all files stay. The oldest files expire
  // while the total exceeds `bytes`. Files whose newest record is older than `oldestUs` expire too.
  // The newest file always stays.
  uint64_t firstToKeep(uint64_t bytes, int64_t oldestUs);
  Result<void> removeBefore(uint64_t first);

 private:
  struct TrailFile {
    uint64_t bytes = 0;
    bool dated = false;  // set once `oldestUs` and `newestUs` are known
    int64_t oldestUs = INT64_MAX, newestUs = INT64_MIN;
  };
  [[nodiscard]] std::string pathOf(uint64_t file) const;
  [[nodiscard]] audit::ReadAt readerOf(uint64_t file);
  // Also records the file's oldest and newest time.
  Result<audit::FileLayout> layoutOf(uint64_t file);
  const TrailFile& dated(uint64_t file);
  Result<void> searchFile(uint64_t file, AuditSearch& search);
  Result<void> cutTail();

  leveldb::Env& files_;
  const std::string directory_;
  const uint64_t fileBytes_;
  std::map<uint64_t, TrailFile> all_;  // all files, by the number of their first record
  uint64_t current_ = 0;               // the file that takes the next block, or 0
  uint64_t next_ = 0;                  // the record number that must come next in `current_`
  bool torn_ = false;                  // true if `current_` may extend past TrailFile::bytes
};

}  // namespace cairn::mds
