// Simulates an administrator of a cluster under load. Marks OSDs out and in, reweights, adds and
// removes them; changes a pool's device class, min-size and copy count; pauses rebalancing.
#pragma once

#include <set>

#include "test/sim/run.h"

namespace cairn::sim::test {

class Administrator {
 public:
  explicit Administrator(Load& load) : load_(load) {}

  // Issues one random command. The cluster may refuse it.
  void act();
  // Resumes rebalancing, marks all OSDs in, and restores the pool's class and copy count. Replaced
  // OSDs stay replaced.
  void finish();

 private:
  void setClass();
  void setSizes();
  void weigh(size_t osd, uint32_t weight);
  void pause(bool paused);
  // Marks the OSD out, drains and removes it, and starts a new one in its place.
  void replace(size_t osd);
  Result<void> setPool(const std::function<void(schema::PoolSet::Builder)>& fill);

  Load& load_;
  std::set<size_t> out_;
};

}  // namespace cairn::sim::test
