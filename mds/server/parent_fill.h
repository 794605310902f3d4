// Older releases stored files without their parent directories. The leader makes one pass over all
// dentries to record these parents (mds/ops/fill_parents.cc). This class holds the position of that
// pass. Kept in memory only. One thread.
#pragma once

#include <map>

#include "mds/state/state_machine.h"

namespace cairn::mds {

class ParentFill {
 public:
  // `state` must outlive this object. Each command reads `limit` further entries.
  ParentFill(StateMachine& state, uint32_t limit) : state_(state), limit_(limit) {}

  // Call these two in turn, until StateMachine::linkDirsFilled().
  void writeCommand(schema::FillParents::Builder command);
  void takeReply(schema::MdsReply::Reader reply);

 private:
  StateMachine& state_;
  const uint32_t limit_;
  InodeId dir_;
  uint64_t cookie_ = 0;
  // The files that may have a further name in `dir_`, with the cookies of the names found so far.
  std::multimap<InodeId, uint64_t> unfinished_;
};

}  // namespace cairn::mds
