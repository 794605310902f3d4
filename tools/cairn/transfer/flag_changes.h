// *Lifts* (clears) and sets the flags of chattr(1) for the applier. README.md gives the rules. A
// transfer is a stream of *steps* (stream.h). Steps identify an inode by a number, its *node*.
#pragma once

#include "tools/cairn/transfer/applier.h"

namespace cairn::tools::transfer {

class FlagChanges {
 public:
  FlagChanges(Site& site, FlagRules rules, Applied& applied)
      : site_(site), rules_(std::move(rules)), applied_(applied) {}

  // Requires: step.declaresFlags().
  void declare(const Step& step);
  [[nodiscard]] bool keeps(uint64_t node) const { return kept_.contains(node); }
  // The nodes of the kProtect steps, with their flags.
  [[nodiscard]] const std::map<uint64_t, Protection>& protects() const { return protects_; }

  // Call for each existing inode that gets a node. `original` is the inode at the same path in the
  // base snapshot, or 0 if there is no base. Changes nothing.
  // Errors: kPermission if the inode has a flag that this transfer may not lift. A node with a
  // kKeep step is not checked.
  Task<Result<void>> admit(uint64_t node, client::Attr attr, InodeId original, std::string path);
  // Call for each inode that loses a name. admit() may miss such an inode: if it has no flags at
  // the sender, the stream can remove it by name alone.
  // Errors: kPermission if the inode has a flag that lift() will not lift.
  Result<void> admitRemoval(const client::Attr& attr);
  // Lifts the flags that were admitted since the last call.
  Task<Result<void>> lift();

  // Makes set() give `flags` to the inode.
  void want(InodeId ino, Protection flags, std::string path);
  // Gives each inode its `Applied::flags`. Call after the last step. `top` is for messages.
  // Errors: kBusy if another program has changed such an inode.
  Task<Result<void>> set(std::string top);

 private:
  using Change = Task<Result<void>> (FlagChanges::*)(InodeId, Protection);
  Task<Result<void>> changeAll(FlagMap all, Change change, std::string top);
  Task<Result<void>> changeOne(Change change, InodeId ino, Protection flags, std::string path);
  Task<Result<void>> liftOne(InodeId ino, Protection flags);
  Task<Result<void>> setOne(InodeId ino, Protection flags);

  Site& site_;
  const FlagRules rules_;
  Applied& applied_;
  std::set<uint64_t> kept_;
  std::map<uint64_t, Protection> lifts_, protects_;
  FlagMap admitted_;  // not lifted yet
  std::map<InodeId, std::string> paths_;
};

}  // namespace cairn::tools::transfer
