// Renames and unlinks files in a collection's directory to match the collection's log. A *step* is
// one transaction, and a *turn* is a batch of steps that share one append to the log (kv/store.h).
// A turn does three things, in this order:
//   - It links its new files into `.cairn/staged`.
//   - It appends a log record that lists the changed names. This append is the commit.
//   - It renames the new files into place, and unlinks the removed names.
// After a crash, the next mount that takes the view's file lock completes the listed changes. That
// mount also removes all other staged files, except notes (see removeUnlogged()).
//
// One reactor thread.
#pragma once

#include <set>

#include "client/views/kv/store.h"

namespace cairn::client::views::documents {

class Stage final : public kv::SideEffects {
 public:
  Stage(Reactor& reactor, Filesystem& fs, InodeId collection, InodeId state, Maker owner)
      : reactor_(reactor),
        fs_(fs),
        collection_(collection),
        state_(state),
        owner_(std::move(owner)) {}

  // When the turn commits, the unnamed `file` gets `name`. If `file` is 0, the name is removed.
  // Requires: the calling step has already written to its kv::Transaction, and will not fail after
  // this call.
  void add(const std::string& name, InodeId file, Caller caller);
  [[nodiscard]] bool changes(const std::string& name) const { return added_.contains(name); }
  // The file that `name` refers to, or 0. Includes the changes of this turn's earlier steps.
  Task<Result<InodeId>> current(std::string name);

  // Removes a document without appending to the log. For use when a full pool refuses the append.
  // Leaves a *note*: an empty staged file with the document's name. The note means that the catalog
  // (catalog.h) may still list the removed document.
  Task<Result<void>> removeUnlogged(std::string name, Caller caller, std::shared_ptr<Handle> lock);
  [[nodiscard]] const std::set<std::string>& notes() const { return notes_; }
  Task<Result<void>> dropNote(std::string name, std::shared_ptr<Handle> lock);

 private:
  struct Move {
    std::string name;
    InodeId file;
    Caller caller;
  };
  Task<Result<void>> prepare(kv::Transaction& turn, std::shared_ptr<Handle> lock) override;
  Task<Result<void>> apply(std::shared_ptr<Handle> lock) override;
  Task<Result<void>> recover(kv::Transaction& stored, std::shared_ptr<Handle> lock) override;
  Task<Result<void>> findDirectory();
  Task<Result<void>> link(const Move& move, std::shared_ptr<Handle> lock);
  Task<Result<void>> finish(const Move& move, std::shared_ptr<Handle> lock);

  Reactor& reactor_;
  Filesystem& fs_;
  const InodeId collection_, state_;
  const Maker owner_;
  InodeId staged_;
  std::map<std::string, Move> added_;
  std::vector<Move> prepared_;
  std::set<std::string> notes_;
};

}  // namespace cairn::client::views::documents
