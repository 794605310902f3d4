// The directory that holds the files of the audit trail. Every call blocks the calling thread. Any
// thread may call, but only one thread at a time.
//
// Records are first stored in the MDS's database, and later appended to these files. A *run* is a
// sequence of encoded records (common/audit/record.h). Each append writes one run as a *block* of a
// file. A record is *archived* once the database has noted that the files hold the record.
//
// Invariant: when the archive cuts a torn or unsynced end off a file, no record is lost. Either the
// database still has the removed records, or the removed bytes are first copied to the file
// NAME.damaged. Archived records are never cut off, even if they are damaged. They stay so that
// `cairn audit verify` can report the damage.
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
  std::string found = {};       // the matching records, as a run
  std::vector<std::string> problems = {};
  // Set if the search skipped records because of an error that may be temporary.
  std::optional<Error> unread = {};

  [[nodiscard]] bool full() const { return limit == 0 || found.size() >= audit::kRunBytes; }
  // Adds the matching records of `run` to `found`, starting at the record numbered `next`. Stops
  // when full().
  Result<void> look(std::string_view run);
};

class AuditArchive {
 public:
  // A new file is started when the current file reaches `fileBytes`, or its records span a day.
  AuditArchive(leveldb::Env& files, std::string directory, uint64_t fileBytes)
      : files_(files), directory_(std::move(directory)), fileBytes_(fileBytes) {}

  // Opens the archive. `archived` is the number of the last archived record. `last` is the number
  // of the newest record. Requires: the database holds the records from `archived` + 1 to `last`.
  // The final block may be unsynced even if it looks intact. So open() discards that block if the
  // database holds all of the block's records. Returns the summary of the newest block that
  // remains.
  Result<audit::Summary> open(uint64_t archived, uint64_t last);
  // Appends `run` as one block; durable when it returns. The trail's records form a hash chain, and
  // `before` is the chain's hash just before the run's first record. After an error the same run
  // may be appended again.
  Result<void> append(const audit::Digest& before, std::string_view run);
  // Continues the search, but only through the file that holds the record `search.next`. `last` is
  // the number of the last archived record; the caller must get later records from the database.
  void search(AuditSearch& search, uint64_t last);
  Result<std::string> read(uint64_t file, uint64_t offset, uint64_t length);

  struct Listing {
    std::map<uint64_t, uint64_t> bytes;  // size of each file, by the number of its first record
    uint64_t totalBytes = 0;
    int64_t oldestUs = 0;
    uint64_t notedFirst = 0;  // the largest number given to noteFirst(), or 0
  };
  // Reads the directory again.
  Result<Listing> list();
  // Finds the files that have expired. Returns the number of the first record to keep, or 0 if no
  // file has expired. Files expire oldest first, until the remaining files total at most `bytes`. A
  // file also expires if its newest record is older than the time `oldestUs`. A wrong clock can
  // give a file a future date (after `nowUs`). Such a file expires if the files after it are dated
  // before `oldestUs`. Those later files could be misdated too, so this rule applies only if their
  // dates span at least a day. The newest file never expires.
  uint64_t firstToKeep(uint64_t bytes, int64_t oldestUs, int64_t nowUs);
  // Normally returns `nowUs`. If the times in the files show that the clock jumped ahead within the
  // last day, returns a time from before the jump. A long period without records also counts as a
  // jump.
  int64_t confirmedTime(int64_t nowUs);
  Result<void> removeBefore(uint64_t first);
  // Notes that the records before `first` have expired. The note is the name of an empty file, so a
  // full disk usually takes it. Durable when it returns.
  Result<void> noteFirst(uint64_t first);
  // Removes the notes that the last list() has found.
  Result<void> removeNotes();

 private:
  struct TrailFile {
    uint64_t bytes = 0;
    bool dated = false;  // set once `oldestUs` and `newestUs` are known
    int64_t oldestUs = INT64_MAX, newestUs = INT64_MIN;
  };
  [[nodiscard]] std::string pathOf(uint64_t file) const;
  [[nodiscard]] audit::ReadAt readerOf(uint64_t file);
  // As a side effect, stores the times of the file's oldest and newest record in `all_`.
  Result<audit::FileLayout> layoutOf(uint64_t file);
  const TrailFile& dated(uint64_t file);
  int64_t endOf(uint64_t file);
  Result<void> searchFile(uint64_t file, AuditSearch& search);
  Result<void> cutTail();

  leveldb::Env& files_;
  const std::string directory_;
  const uint64_t fileBytes_;
  std::map<uint64_t, TrailFile> all_;  // all files, by the number of their first record
  std::vector<uint64_t> notes_;        // see noteFirst()
  uint64_t current_ = 0;               // the file that takes the next block, or 0
  uint64_t next_ = 0;                  // the record number that must come next in `current_`
  // True if the file `current_` may be longer on disk than its TrailFile::bytes, for example after
  // a failed append. The next append() first cuts off the excess.
  bool torn_ = false;
};

}  // namespace cairn::mds
