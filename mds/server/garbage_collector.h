// Frees the space of deleted chunks, which the metadata lists in the *garbage queue*. The collector
// reads the queue, asks the primary of each chunk's placement group to remove the chunk, and
// records the removals. If a group accepts no mutations, its chunks stay queued, and the collector
// continues with the other groups. One reactor thread.
//
// Durability: a chunk leaves the queue only after the primary acknowledges its removal. The removal
// is then durable on every in-sync member. A member that is not in sync learns of the removal when
// it joins. A removal is idempotent, so repeating it after a crash is harmless.
// A chunk that no OSD can have leaves the queue without a removal.
#pragma once

#include <map>
#include <memory>

#include "common/base/env.h"
#include "common/wire/rpc.h"
#include "mds/server/proposer.h"

namespace cairn::mds {

class GarbageCollector {
 public:
  // `env`, `state` and `proposer` must outlive this object.
  GarbageCollector(Env& env, StateMachine& state, Proposer& proposer, Duration interval);

  // Runs until stop().
  Task<void> run();
  // Starts the next pass now, unless the last one has left chunks that it could not remove. That
  // pass ignores holdFrom().
  void hurry();
  // Frees no chunk whose Garbage::id is `id` or higher, until the next call or for 20 s. A backup
  // of the metadata that lacks these entries still refers to their chunks.
  void holdFrom(uint64_t id);
  // Makes run() end soon. Requests to OSDs that are in flight fail.
  Task<void> stop();

  [[nodiscard]] uint64_t removed() const { return removed_; }

 private:
  struct Group {
    PoolId pool;
    PgIndex pg;
    std::vector<Garbage> chunks;
  };
  // Goes through the queue once, up to the entry before `end`.
  Task<void> pass(uint64_t end);
  // `done`: the positions that need no removal. Returns true if any chunk left the queue.
  Task<bool> collect(std::vector<Group> groups, std::vector<uint64_t> done);
  Task<void> removeGroup(Group group, std::vector<uint64_t>& done);
  Task<Result<void>> removeAt(OsdId osd, PoolId pool, PgIndex pg, MapEpoch epoch,
                              std::vector<ChunkId> chunks);
  RpcClient* client(OsdId id, const std::string& addr);
  std::vector<Group> group(std::vector<Garbage> batch) const;

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  const Duration interval_;
  struct Link {
    std::string addr;
    std::unique_ptr<RpcClient> client;
  };
  std::map<OsdId, Link> links_;
  std::vector<std::unique_ptr<RpcClient>> retired_;  // connections to OSDs' old addresses
  Semaphore slots_;                                  // limits the groups handled at once
  Event stopped_;
  Event wake_;          // set by hurry() and stop()
  bool stuck_ = false;  // the last pass could remove nothing of one batch
  bool hurried_ = false;
  uint64_t heldFrom_ = 0;
  TimePoint heldUntil_;
  uint64_t removed_ = 0;
  uint64_t& counter_;
};

}  // namespace cairn::mds
