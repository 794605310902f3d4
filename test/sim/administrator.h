// Simulates an administrator of a cluster under load. The administrator:
//  - marks OSDs out and in, changes their weights, and replaces them;
//  - changes a pool's device class, min-size and copy count;
//  - pauses and resumes rebalancing.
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
  // Marks the OSD out and waits until its data has moved to other OSDs. Then removes the OSD and
  // starts a new one in its place. If the data does not move in time, the OSD only stays marked
  // out.
  void replace(size_t osd);
  Result<void> setPool(const std::function<void(schema::PoolSet::Builder)>& fill);

  Load& load_;
  std::set<size_t> out_;
};

}  // namespace cairn::sim::test
