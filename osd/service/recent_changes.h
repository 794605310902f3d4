// A bounded in-memory log of each group's latest mutations. It holds the number of each mutation,
// and the blocks that the mutation changed. After a member's short absence, only these blocks are
// compared. (The store keeps a permanent *history* of changes, but the history names only chunks,
// not blocks.) In an erasure-coded group, the log holds rows, not blocks. A *row* is a block
// position within a shard: row r is the r-th block of every shard.
//
// The primary numbers the mutations of its group. A chunk's *version* is the greatest number of any
// mutation of that chunk. Below, "we" means this OSD.
//
// Invariant: a group's log lists every mutation that affected our store and has a number above
// Log::since. For each such mutation, it lists all blocks that may have changed. A primary relies
// on the invariant when it brings a joining member up to date (recovery). A new primary also relies
// on it when comparing the in-sync members (peering). To keep the invariant true, `since` advances
// in these cases:
//  - The process starts, or the group is new. `since` becomes the greatest number in the store.
//  - Old entries are evicted.
//  - We are joining the group, and the primary sends a *recovery write* to update a chunk. That
//    write does not list the mutations that we missed. So we empty the log, and advance `since` at
//    least to the write's number. No missed mutation of the chunk has a greater number.
//  - We become the primary of an erasure-coded group. A change reaches only some shards, so our log
//    may lack changes that an earlier primary made.
//
// A member that was in sync up to number K (GroupState::committed) can differ from us only in:
//  1. blocks that this log lists for mutations after K;
//  2. blocks of mutations after K that reached the member but not us.
// The member may also have received blocks while it was joining the group. Each of those blocks
// falls under case 1 or case 2.
//
// A mutation of case 2 shows as a number that is missing from this log. Example: K is 10, and a
// chunk has version 13 on the member. If the log has 11, 12 and 13, case 2 is ruled out for that
// chunk, and only its listed blocks can differ. If the log lacks one of the three numbers, the
// whole chunk is compared.
//
// One reactor thread.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "osd/service/backlog.h"
#include "osd/service/mutation.h"
#include "osd/store.h"

namespace cairn::osd {

class RecentChanges {
 public:
  // `most`: the limit on entries, over all groups. An entry takes 24 bytes.
  explicit RecentChanges(size_t most = 256 * 1024) : most_(most) {}

  // Treats all mutations up to `upTo` as unknown: advances the group's Log::since to at least
  // `upTo`.
  void forget(GroupId group, ChunkVersion upTo);
  // Call before the mutation takes effect. The callback `last` must return the group's greatest
  // mutation number in the store. It is called only if the group has no log yet.
  void note(const Mutation& mutation, const Stamp& stamp,
            const std::function<Result<ChunkVersion>()>& last);

  // The blocks in which a member may differ from us, given that the member was in sync up to number
  // `known`. `here` lists the chunks that changed after `known` according to our store's history.
  // `there` is the corresponding list from the member's history.
  [[nodiscard]] Backlog differences(GroupId group, ChunkVersion known,
                                    const std::vector<Changed>& here,
                                    const std::vector<Changed>& there) const;

  [[nodiscard]] size_t size() const { return size_; }

 private:
  struct Listed {
    struct Chunk {
      ChunkVersion last;  // the greatest number of the chunk's listed mutations
      BlockSet blocks;
    };
    std::map<ChunkId, Chunk> chunks;
    ChunkVersion unbroken;  // all numbers in (`known`, `unbroken`] are listed; see behind()
  };
  // All changes after `known`; nullopt if the log does not reach back that far.
  [[nodiscard]] std::optional<Listed> behind(GroupId group, ChunkVersion known) const;
  struct Entry {
    ChunkVersion number;
    ChunkId chunk;
    BlockRange blocks;
    bool operator==(const Entry&) const = default;
  };
  struct Log {
    ChunkVersion since;
    std::vector<Entry> entries;  // in order of arrival, so nearly sorted by number
  };
  void add(Log& log, Entry entry);
  void cut(Log& log, std::vector<Entry>::iterator end);
  void shorten();

  const size_t most_;
  size_t size_ = 0;
  std::map<GroupId, Log> logs_;
};

}  // namespace cairn::osd
