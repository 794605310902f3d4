// Removes a tree, entry by entry, with the permissions of a user. remove() returns a failure of the
// tree's top entry. If an entry below the top fails, remove() records the failure (firstFailure()),
// and continues with the next entry. One reactor thread.
#pragma once

#include "tools/gateway/share/exchange.h"

namespace cairn::share {

class Removal {
 public:
  // `exchange` must outlive the object. `onRemoved` gets the path of each removed entry.
  explicit Removal(Exchange& exchange, std::function<void(const std::string&)> onRemoved = {})
      : tree_(exchange.tree), exchange_(exchange), onRemoved_(std::move(onRemoved)) {}

  // If `exact` is true, a file must not have changed since its lookup.
  Task<Outcome<void>> remove(Resource victim, bool exact = false);
  // Lets remove() go on if a directory above the tree is renamed. By default it stops.
  void ignoreMovesAbove() { boundToPath_ = false; }
  // Changes nothing. Fails if remove() would refuse a part of the tree.
  Task<Outcome<void>> mayRemoveAll(Resource victim);
  [[nodiscard]] Outcome<void> firstFailure() const;

 protected:
  void note(const Resource& entry, const Outcome<void>& outcome);
  [[nodiscard]] bool givenUp() const { return failures_.size() >= 100; }

  Tree& tree_;
  std::vector<std::pair<std::string, Fault>> failures_;  // each with the URL of its entry

 private:
  Task<Outcome<void>> mayRemove(Resource& victim);
  Task<Outcome<void>> checkInPlace();
  Task<Outcome<void>> removeEntries(const Resource& directory);

  Exchange& exchange_;
  const std::function<void(const std::string&)> onRemoved_;
  std::vector<const Resource*> entered_;  // the directories that are being emptied, top first
  bool boundToPath_ = true;
};

}  // namespace cairn::share
