// Frees the slots of idle chunks. Runs on the primary. The slots of a data chunk are kept in a
// second chunk, called the *staged chunk* (staged_slots.h). When the data chunk has not changed for
// one second, the sweeper removes the staged chunk from every member.
//
// One reactor thread.
#pragma once

#include <vector>

#include "common/base/env.h"
#include "osd/service/erasure/staged_slots.h"
#include "osd/service/replicator.h"

namespace cairn::osd {

class SlotSweeper {
 public:
  // The references must outlive this object.
  SlotSweeper(Env& env, const GroupTable& groups, MemberCalls& members, Replicator& replicator,
              StagedSlots& slots)
      : env_(env),
        groups_(groups),
        members_(members),
        replicator_(replicator),
        slots_(slots),
        stop_(env.reactor),
        scope_(env.reactor) {}

  // Call when a change has finished with its slot (StagedSlots::leave). Starts the periodic sweeps
  // if they are not running yet. A sweep then runs once a second until no slots remain.
  void begin();
  // Waits until no change of `chunks` is in flight, then removes the slots of these chunks. After
  // an error a member may still have the slots, and the sweep is retried later.
  Task<Result<void>> sweep(GroupRef group, std::vector<ChunkId> chunks);

  // Stops the periodic sweeps and waits for the running one. Requires: no change is in flight, and
  // the GroupTable is closed. Closing the table wakes a sweep that is waiting.
  Task<void> close() {
    stop_.set();
    return scope_.join();
  }

 private:
  Task<Result<void>> sweepSome(GroupRef group, std::vector<ChunkId> chunks);
  Task<Result<void>> trySweep(GroupRef group, const std::vector<ChunkId>& chunks);
  bool allAnswer(const GroupRef& group);
  Task<void> sweepIdle();

  Env& env_;
  const GroupTable& groups_;
  MemberCalls& members_;
  Replicator& replicator_;
  StagedSlots& slots_;
  bool sweeping_ = false;
  Event stop_;
  TaskScope scope_;
};

}  // namespace cairn::osd
