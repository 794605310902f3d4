// Resolves a former primary's unfinished stripe changes before the new primary serves. Each change
// is applied on all members or on none (rules: staged_op.h). If only some members have removed a
// chunk, the resolver removes the chunk on the other members too.
//
// One reactor thread.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "osd/service/erasure/shard_reader.h"
#include "osd/service/erasure/staged_op.h"
#include "osd/service/replicator.h"

namespace cairn::osd {

class StripeResolver {
 public:
  // The references must outlive this object.
  StripeResolver(Env& env, Store& store, const MapState& map, const GroupTable& groups,
                 MemberCalls& members, Replicator& replicator)
      : env_(env),
        store_(store),
        map_(map),
        groups_(groups),
        members_(members),
        replicator_(replicator),
        atOnce_(env.reactor, 16) {}

  // The combined replies of all in-sync members. A group numbers its changes. Each member stores a
  // *committed number*. Each change up to that number is applied on all affected in-sync members,
  // or on none of them.
  struct Known {
    // The greatest committed number of any member. Every affected member has each successful change
    // up to this number. The one exception is the removal of a chunk, which a member may have
    // missed (see `changed`).
    ChunkVersion committed;
    ChunkVersion least;  // the smallest committed number of any member
    ChunkVersion last;   // the greatest mutation number that any member has seen
    // The changes numbered above `least`. The changes between `least` and `committed` are needed
    // only to find missed removals. A member can miss a removal as follows. While too few members
    // are in sync, the primary refuses writes but still removes chunks. A member that is absent
    // during that time misses no write, and can therefore return without recovery
    // (PlacementGroup::complete). So an in-sync member may lack a removal whose number is below
    // `committed`.
    std::vector<Changed> changed;
  };
  // resolve() applies or rolls back unfinished changes only on the in-sync members, so an absent
  // OSD would differ from them afterwards. If resolve() finds unfinished changes, it therefore
  // first calls `alone`. That callback must ensure that absent OSDs can return to the group only
  // through recovery. If a member causes an error, resolve() sets `failed` to that member. It is
  // safe to retry resolve().
  using Alone = std::function<Task<Result<void>>()>;
  Task<Result<void>> resolve(GroupRef group, Known known, const Alone& alone,
                             std::optional<OsdId>& failed);

 private:
  struct Member {
    OsdId id;
    uint8_t shard;
  };
  using Members = std::vector<Member>;
  struct Found {
    ChunkId chunk;
    StagedOp op;
    Members has;
  };
  using AllFound = std::map<ChunkVersion, Found>;

  Task<Result<void>> look(GroupRef group, const Members& members, ChunkId chunk,
                          ChunkVersion committed, AllFound& found, std::optional<OsdId>& failed);
  // Records that a member cannot read the first block of one of its slots. That block describes the
  // change that is staged in the slot (staged_op.h).
  struct Unread {
    Member member;
    uint32_t slot;
  };
  [[nodiscard]] bool matters(const GroupRef& group, ChunkId chunk, const Unread& unread,
                             const std::vector<Unread>& all, const Members& members,
                             const AllFound& found) const;
  static bool madeBefore(const Found& change, const AllFound& found);
  Task<Result<void>> settle(GroupRef group, const Members& members, const Found& change,
                            std::optional<OsdId>& failed);
  Task<Result<void>> removal(GroupRef group, const Members& members, ChunkId chunk,
                             ChunkVersion version, std::optional<OsdId>& failed);
  Task<Result<void>> send(GroupRef group, Member to, std::vector<Mutation> what,
                          ChunkVersion number, ChunkVersion committed,
                          std::optional<OsdId>& failed);
  [[nodiscard]] Members inSync(const GroupRef& group) const;

  Env& env_;
  Store& store_;
  const MapState& map_;
  const GroupTable& groups_;
  MemberCalls& members_;
  Replicator& replicator_;
  Semaphore atOnce_;
};

}  // namespace cairn::osd
