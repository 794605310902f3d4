// Keeps a change of an existing tree within the quotas around it. The applier reports here what it
// learns before its first change. The plan then tells whether the result fits, and which files must
// shrink to make room for those that grow.
#pragma once

#include <set>

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

class QuotaPlan {
 public:
  // Requires: `step` is a kExpect.
  void expect(const Step& step) { nodes_[step.node].wanted = step.stat; }
  void noteFound(uint64_t node, const client::Attr& attr);
  // Call these two in the order of the steps.
  void noteRemoval(const client::Attr& attr);
  void noteMove() { moves_ = true; }

  // Checks the quotas of `top` and of the directories above it. Passes during a recount, when
  // their usage is unknown. Errors: kQuota.
  Task<Result<void>> checkFits(Site& site, Directory top) const;
  // The kShrink steps.
  [[nodiscard]] std::vector<Step> shrinks() const;

 private:
  struct Existing {
    explicit Existing(const client::Attr& attr);
    InodeId ino;
    uint32_t mode;
    uint64_t size;
  };
  struct Node {
    std::optional<Existing> found;  // unset if a step makes the inode
    std::optional<Stat> wanted;     // unset if no step finishes it
  };
  struct Usage;
  [[nodiscard]] Usage usage() const;

  std::map<uint64_t, Node> nodes_;
  std::map<InodeId, Existing> removed_;  // the inodes that lose a name
  std::set<InodeId> removedBeforeMoves_;
  bool moves_ = false;
};

}  // namespace cairn::tools::transfer
