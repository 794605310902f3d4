// The search for the newest cluster map, after the metadata was restored from a dump. The restored
// map may list an OSD as in sync although the OSD left its group after the dump. That OSD could
// become the group's primary and serve old data. Each OSD stores the newest cluster map that it has
// used. The search asks all OSDs for their maps and adopts the newest. One reactor thread.
//
// The restored map may itself be the newest, because the OSDs that used it may be gone. So an OSD's
// map counts only if it includes the last change of the restored groups
// (StateMachine::restoredGroupsEpoch()). Epochs also order the maps of different timelines: each
// search ends with an epoch above the one that it has found.
//
// During the search (StateMachine::mapLost()):
//   - no OSD holds a lease, so nothing is read or written, and requests wait;
//   - registrations and heartbeats of OSDs change nothing; each OSD keeps its id.
// The search waits for an answer from three kinds of OSD:
//   - every OSD that has sent a heartbeat during the search;
//   - every OSD that is up in the newest map found so far;
//   - every OSD that is down in that map, but has all writes of a group. It may have returned and
//     served that group while the others were away.
// The other OSDs in that map need not answer: they can join a group only with the help of an OSD
// that is asked. An administrator can end the wait for an OSD by marking it out (skip()).
//
// An OSD of an older release stores no map. Such an OSD counts as having answered.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "common/base/env.h"
#include "mds/server/proposer.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class MapSearch {
 public:
  // `env`, `state` and `proposer` must outlive this object. `beforeEnd` runs while no OSD has a
  // lease yet.
  MapSearch(Env& env, StateMachine& state, Proposer& proposer,
            std::function<Task<void>()> beforeEnd)
      : env_(env), state_(state), proposer_(proposer), beforeEnd_(std::move(beforeEnd)) {}

  [[nodiscard]] bool lasts() const { return state_.mapLost(); }
  // The id for an OSD that registers. `known` is the id that the OSD sent when it connected, and
  // `store` is the UUID of its store. Returns `known` if it is set. Otherwise looks up `store` in
  // the newest map found so far. Errors: kUnavailable if that map lacks `store`; the OSD must retry
  // later.
  Task<Result<OsdId>> idFor(OsdId known, Uuid store);
  // Handles a heartbeat and fills in `reply`. The call ends the search if no more answers are
  // missing.
  Task<Result<void>> heartbeat(schema::Heartbeat::Reader beat, schema::MapReply::Builder reply);
  // Stops waiting for this OSD. Not durable: after a restart, the MDS waits for the OSD again.
  void skip(OsdId id) { told_.insert(id); }
  // The OSDs whose maps are still missing.
  [[nodiscard]] std::set<OsdId> missing() const;
  // For `cairn status`.
  [[nodiscard]] std::string problem() const;

 private:
  [[nodiscard]] const ClusterMap& newest() const { return newest_ ? *newest_ : state_.map(); }
  Task<Result<void>> finish();

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  const std::function<Task<void>()> beforeEnd_;
  std::set<OsdId> heard_, told_;
  std::set<OsdId> asked_;  // OSDs that have answered a map request since they last registered
  std::optional<ClusterMap> newest_;
  ClientKeys keys_;  // merged from all maps, because OSDs of an older release store no keys
  bool finishing_ = false;
};

}  // namespace cairn::mds
