// Replaces the hidden directories of views, so that no mount or gateway uses a partial state.
//
// Invariant: from before its first change until after its last one, a view has a hidden directory
// that is *closed* (client/views/state_directory.h). That also holds if the command is killed. The
// name is never free, because a mount would make an empty state under it.
#pragma once

#include <set>

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

// Each `view` is the directory of a view.
class ViewStates {
 public:
  explicit ViewStates(Site& site) : site_(site) {}

  // Call before the first change, for each hidden directory that a step will remove.
  void noteRemoval(InodeId view, InodeId state) { doomed_[view] = state; }
  // Closes the noted views. Durable when it returns.
  Task<Result<void>> close();
  // True if `view` still has its old hidden directory. That directory stays when its step comes,
  // until make() or dropOld().
  [[nodiscard]] bool hasOld(InodeId view) const { return closed_.contains(view); }
  // Makes a closed hidden directory, and replaces the old one atomically. Its kFinish opens it.
  // If `mark` is not empty, an ordinary directory then becomes a view with that mark.
  Task<Result<client::Attr>> make(InodeId view, std::string mark);
  // Removes the old hidden directory, if `view` still has it.
  Task<Result<void>> dropOld(InodeId view);
  // Makes a closed view an ordinary directory. Call before its removal, and before a file takes the
  // name of its hidden directory.
  Task<Result<void>> dissolve(InodeId view);

 private:
  Site& site_;
  std::map<InodeId, InodeId> doomed_;
  std::set<InodeId> closed_;
};

}  // namespace cairn::tools::transfer
