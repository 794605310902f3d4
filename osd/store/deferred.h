// Holds the blocks that are durable in the write-ahead log but not yet written to their *place*
// (their physical block). Each such block is one *entry* in memory, and readers take the block from
// that entry. flush() writes the entries in order of address, and merges adjacent blocks into one
// write. One reactor thread.
//
// Invariants
//  - A place that has an entry is read from that entry, never from the file.
//  - At most one write per place is in flight: only one flush runs at a time, and it visits each
//    place once.
//  - An entry is removed only when it has been written, or when its place is freed. If put()
//    replaces an entry while flush() is writing it, the new entry stays after that write has ended.
#pragma once

#include <list>
#include <map>
#include <optional>

#include "common/base/env.h"
#include "common/disk/disk.h"
#include "common/reactor/sync.h"
#include "common/wal/ring_log.h"
#include "osd/store/block_guard.h"
#include "osd/store/superblock.h"

namespace cairn::osd {

class DeferredWrites {
 public:
  struct Entry {
    Buffer data;  // one block
    Lsn lsn = 0;  // the log record that holds the data
  };
  using Map = std::map<PhysBlock, Entry>;

  DeferredWrites(Env& env, File& file, const Superblock& superblock, BlockGuard& guard)
      : env_(env), file_(file), superblock_(superblock), guard_(guard), lock_(env.reactor) {}

  void put(PhysBlock place, Entry entry) { entries_.insert_or_assign(place, std::move(entry)); }
  // Discards the entries of freed places.
  void drop(PhysRun run) {
    entries_.erase(entries_.lower_bound(run.start), entries_.lower_bound(run.start + run.count));
  }
  [[nodiscard]] Map& entries() { return entries_; }
  [[nodiscard]] uint64_t bytes() const { return entries_.size() * kBlockSize; }

  // Writes all entries added before the call to their places; the file's next sync makes them
  // durable. Stops at the first error and keeps the unwritten entries.
  Task<Result<void>> flush();
  // No flush() runs while the caller holds the returned guard.
  Task<AsyncMutex::Guard> pause() { return lock_.lock(); }
  // Like flush(), but writes the entries as they are now, even if they are replaced or dropped
  // meanwhile. Requires: the caller holds the guard of pause(), and a ticket of the BlockGuard.
  Task<Result<void>> flushPresent();
  // Delays a new write until a flush has stored two older writes, so that the backlog shrinks.
  // Writers take turns. The wait also ends with endPace(), or after two seconds.
  Task<void> keepPace();
  void endPace() { releaseWriters(writers_.size()); }

 private:
  struct Run;
  Task<Result<void>> writeAll(const Map& entries);
  Task<void> writeRun(Run run, Semaphore& slots, std::optional<Error>& error);
  void releaseWriters(size_t count);

  Env& env_;
  File& file_;
  const Superblock& superblock_;
  BlockGuard& guard_;
  AsyncMutex lock_;
  Map entries_;
  size_t stored_ = 0;          // stored writes that have not released a writer yet
  std::list<Event*> writers_;  // waiting in keepPace(), oldest first
};

}  // namespace cairn::osd
