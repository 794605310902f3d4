// A *sweep* applies the lifecycle rules of all buckets once. It keeps no state. Before each
// removal, it locks the key and checks the rules again. So a gateway may be killed during a sweep,
// and several gateways may sweep at once. A sweep skips the buckets in a mirror's target.
// One reactor thread.
#pragma once

#include "tools/gateway/s3/store.h"

namespace cairn::s3 {

class Notifier;
class Transitions;

// The metrics of all sweeps.
struct SweepProbe {
  explicit SweepProbe(Env& env);
  uint64_t &sweeps, &expired, &aborted, &errors, &transitionSweeps, &transitioned;
};

// Sweeps the buckets in the directory `root`. A failure of one key or bucket is counted and logged,
// and the sweep goes on. Ends early if the gateway stops. The references must outlive the call.
// If `transitions` is null, the sweep only removes. Otherwise it only moves.
Task<Outcome<void>> sweepBuckets(Store& store, InodeId root, Notifier& notifier, SweepProbe& probe,
                                 Transitions* transitions);

}  // namespace cairn::s3
