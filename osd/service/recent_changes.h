// A bounded in-memory log of each group's latest mutations: their numbers, and the blocks that they
// changed. After a member's short absence, only these blocks are compared. (The store's history is
// permanent, but records only chunks.) In an erasure-coded group, the log holds rows, not blocks.
//
// Each group's log starts after a mutation number, `since`. Recovery and peering rely on this
// invariant: each mutation above `since` that affected our store is listed, with all blocks that it
// may have changed. To keep this true, `since` advances in these cases:
//  - The process starts, or the group is new. `since` becomes the greatest number in the store.
//  - Old entries are evicted.
//  - We are joining the group. Recovery's writes stand in for mutations that we never received, and
//    omit blocks that are already equal. Such a write does not show which blocks those mutations
//    changed, so it is not listed, and `since` advances to the write's number. That number is at
//    least the chunk's version on the primary.
//  - We become the primary of an erasure-coded group. A change reaches only some shards, so our log
//    may lack changes that an earlier primary made.
//
// A member that was in sync up to number K (GroupState::committed) can differ from us only in:
//  1. blocks listed after K;
//  2. blocks of mutations after K that reached the member but not us;
//  3. blocks that it changed while joining; 1 and 2 already include these.
// If a mutation reached the member but not us, its number is not in this log. So if a chunk has
// version N on the member and every number from K+1 to N is listed, only its listed blocks can
// differ. Otherwise the whole chunk is compared.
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

  // Treats all mutations up to `upTo` as unknown.
  void forget(GroupId group, ChunkVersion upTo);
  // Call before the mutation takes effect. `last` returns the group's greatest number in the store;
  // it is called only for a new group.
  void note(const Mutation& mutation, const Stamp& stamp,
            const std::function<Result<ChunkVersion>()>& last);

  // The blocks in which a member may differ from us, given that it was in sync up to `known`.
  // `here` is our history after `known`; `there` is the member's history after `known`.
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
    ChunkVersion unbroken;  // every number after `known`, up to this one, is listed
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
