// The stored list of read-only directories (README.md). Part of the state machine; one thread.
#pragma once

#include <map>

#include "common/base/ids.h"
#include "common/base/result.h"

namespace cairn::mds {

struct State;

class ReadOnlyRecords {
 public:
  explicit ReadOnlyRecords(State& state) : state_(state) {}

  // Does not look at the directories above `dir`.
  Result<bool> contains(InodeId dir);
  // Returns each directory with the time at which it became read-only, in nanoseconds.
  Result<std::map<InodeId, int64_t>> all();

  // Call these two only inside a command. Repeating either one changes nothing.
  Result<void> add(InodeId dir, int64_t timeNs);
  Result<void> remove(InodeId dir);

 private:
  State& state_;
};

}  // namespace cairn::mds
