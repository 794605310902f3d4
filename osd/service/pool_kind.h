// Everything that an OSD does differently for replicated pools (replicated/) and for erasure-coded
// pools (erasure/). There is one PoolKind object for each kind, and it serves all pools of that
// kind. GroupTable::kind() returns the object for a given group.
// One reactor thread. Errors: those of service.h and of MemberCalls.
#pragma once

#include <map>
#include <span>

#include "osd/service/member_calls.h"
#include "osd/service/request_gate.h"

namespace cairn::osd {

class DamageList;
class Equalizer;
class Membership;
class Replicator;
class Salvager;
class Throttle;

// The parts of the service that both kinds use. All parts outlive the PoolKind objects.
struct PoolParts {
  Env& env;
  Store& store;
  ChunkTable& chunks;
  MapState& map;
  GroupTable& groups;
  RequestGate& gate;
  MemberCalls& members;
  Membership& membership;
  Equalizer& equalizer;
  Replicator& replicator;
  Throttle& throttle;
  DamageList& damage;
  Salvager& salvager;
  Probe& probe;
};

// The histories of a group's in-sync members, as a new primary has collected them. A member's
// *history* lists the last change of each chunk. `here` is the primary's own history, and `others`
// has those of the other members.
// The changes of a group are numbered, and each member stores a *committed number*. Each change up
// to that number is durable on all in-sync members, or has failed on all of them
// (Group::committed()).
struct Histories {
  ChunkVersion committed;  // the greatest committed number of any member
  ChunkVersion from;       // `here` and `others` hold the changes after this number
  ChunkVersion last;       // the greatest number that any member has seen
  std::vector<Changed> here;
  std::vector<std::pair<OsdId, std::vector<Changed>>> others;
};

// One member's copy or shard of a chunk, as the member lists it.
struct ChunkCopy {
  ChunkVersion version;
  uint32_t blocks = 0;  // blocks written or reserved; 0 unless sizes were requested
  bool operator==(const ChunkCopy&) const = default;
};
using ChunkCopies = std::map<OsdId, ChunkCopy>;

// The verdict of a light scrub on one chunk. A light scrub compares versions and sizes, not data.
struct Agreement {
  bool exists = false;
  bool versions = false, sizes = false;  // true if consistent across the members
};

struct Mended {
  uint64_t blocks = 0;
  std::vector<BlockRange> lost;  // the blocks that cannot be repaired
  // The members whose copy is left alone: it is newer than the primary's, but it is damaged or the
  // primary has no room for it.
  uint64_t spared = 0;
};

class PoolKind {
 public:
  virtual ~PoolKind() = default;

  // ---- Requests of clients, at the primary. The caller has checked ranges and checksums ----
  virtual Task<Result<OutMessage>> read(Context ctx, ChunkId chunk, uint32_t offset,
                                        uint32_t length) = 0;
  virtual Task<Result<OutMessage>> extents(Context ctx, ChunkId chunk, uint32_t offset) = 0;
  virtual Task<Result<OutMessage>> write(Context ctx, ChunkId chunk, uint32_t offset,
                                         uint32_t length, Buffer payload, Bytes crcs) = 0;
  virtual Task<Result<OutMessage>> zero(Context ctx, ChunkId chunk, uint32_t offset,
                                        uint32_t length) = 0;
  virtual Task<Result<OutMessage>> allocate(Context ctx, ChunkId chunk, uint32_t offset,
                                            uint32_t length) = 0;
  virtual Task<Result<OutMessage>> clone(Context ctx, Mutation what, bool sourceWritten) = 0;
  // Returns `chunks` plus their *staged chunks*, which must be removed with them. In an
  // erasure-coded pool, a chunk's slots are stored in a companion chunk, called its staged chunk.
  // If `chunks` is in ascending order, the result is too.
  [[nodiscard]] virtual std::vector<ChunkId> removedWith(std::vector<ChunkId> chunks) const = 0;

  // ---- Members ----
  // True if every change goes to every member. One member's history then covers the whole group.
  [[nodiscard]] virtual bool changesReachAll() const = 0;
  // True if the group has enough in-sync members to commit changes. Requires: the group is active
  // (Group::active). Here and in the functions below, `lists` is the group's entry in the cluster
  // map.
  [[nodiscard]] virtual bool commits(const Pool& pool, const PlacementGroup& lists) const = 0;
  // The OSDs that have left the group but can return without recovery: the MDS may simply count
  // them as in sync again (mds/ops/groups.h). Always empty in a replicated pool.
  [[nodiscard]] virtual std::span<const OsdId> mayReturn(const PlacementGroup& lists) const = 0;

  // ---- Peering and recovery ----
  // Gives each uncommitted change the same outcome on all in-sync members. If another member is
  // unavailable or full, asks the MDS to remove it from the group.
  virtual Task<Result<void>> reconcile(GroupRef group, Histories histories) = 0;
  virtual Task<Result<bool>> exists(GroupRef group, ChunkId chunk) = 0;
  // Brings `blocks` of the chunk up to date on the joining `member`, at the pace that the Throttle
  // allows. Returns the bytes sent.
  virtual Task<Result<uint64_t>> bringUp(GroupRef group, ChunkId chunk, Holder member,
                                         BlockSet blocks) = 0;

  // ---- Scrub ----
  [[nodiscard]] virtual Agreement agreement(const Pool& pool, const PlacementGroup& lists,
                                            const ChunkCopies& copies) const = 0;
  // Reads the whole chunk on all in-sync members, and repairs it. Blocks that cannot be repaired
  // are listed in Mended::lost, not returned as an error. Requires: no other mend() is running.
  virtual Task<Result<Mended>> mend(GroupRef group, ChunkId chunk) = 0;
};

}  // namespace cairn::osd
