// A *collection* is a directory of JSON documents, and its changes are committed to a log. The
// class Stage renames and unlinks files in that directory, so that the directory matches the log. A
// *step* is one transaction, and a *turn* is a batch of steps that share one append to the log
// (kv/store.h).
// A turn does three things, in this order:
//   - It *stages* its new files: it links them into the directory `.cairn/staged`.
//   - It appends a log record that lists the changed names. This append is the commit.
//   - It renames the new files into place, and unlinks the removed names.
// After a crash, the next mount that takes the view's file lock completes the changes that the
// record lists. That mount also removes all other files from `.cairn/staged`, except *notes* (see
// removeUnlogged()).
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

  // When the turn commits, the unnamed `file` gets the name `name`. If `file` is 0, the commit
  // removes `name` instead. Requires: the calling step has already written to its kv::Transaction,
  // and will not fail after this call.
  void add(const std::string& name, InodeId file, Caller caller);
  [[nodiscard]] bool changes(const std::string& name) const { return added_.contains(name); }
  // Returns the file that `name` refers to, or 0 if there is none. The result reflects the changes
  // of this turn's earlier steps.
  Task<Result<InodeId>> current(std::string name);

  // A snapshot may be taken after a commit is stored, but before its renames and unlinks are done.
  // The snapshot is read-only, so its readers treat these *pending* changes as done. readPending()
  // finds these changes; only its first successful call does any work. Requires: the collection is
  // in a snapshot. A live collection can have pending changes too, while its renames and unlinks
  // are refused. There, recover() finds them.
  Task<Result<void>> readPending(kv::Transaction& stored);
  // The new file of each name with a pending change, or 0 for a removal.
  [[nodiscard]] const std::map<std::string, InodeId, std::less<>>& pending() const {
    return pending_;
  }
  // Returns where the collection's file `name` is stored: a directory, and the name in that
  // directory. Null if the file's removal is pending.
  [[nodiscard]] std::optional<std::pair<InodeId, std::string>> locate(std::string name) const;

  // Removes a document without appending to the log. Use this function when the append fails
  // because the pool is full. The function leaves a *note*: an empty file in `.cairn/staged` with
  // the document's name. The note means that the catalog (catalog.h) may still list the removed
  // document.
  Task<Result<void>> removeUnlogged(std::string name, Caller caller, std::shared_ptr<Handle> lock);
  [[nodiscard]] const std::set<std::string>& notes() const { return notes_; }
  // Adds the notes of other mounts to notes(), unless that was tried in the last few seconds. Needs
  // no lock.
  Task<Result<void>> refreshNotes();
  Task<Result<void>> dropNote(std::string name, std::shared_ptr<Handle> lock);

 private:
  struct Move {
    std::string name;
    InodeId file;
    Caller caller;
    InodeId removed = {};  // for a removal, the file that had the name; 0 if it is not known
  };
  Task<Result<void>> prepare(kv::Transaction& turn, std::shared_ptr<Handle> lock) override;
  Task<Result<void>> apply(std::shared_ptr<Handle> lock) override;
  Task<Result<void>> recover(kv::Transaction& stored, std::shared_ptr<Handle> lock) override;
  // Returns the unfinished renames and unlinks of the last committed turn. Pass the
  // names in `.cairn/staged` as `staged`. The function erases the source of each returned rename
  // from that set.
  Task<Result<std::vector<Move>>> unfinished(kv::Transaction& stored,
                                             std::set<std::string>& staged);
  Task<Result<void>> findPending(kv::Transaction& stored);
  Task<Result<void>> finishLastTurn(kv::Transaction& stored, std::shared_ptr<Handle> lock);
  Task<Result<void>> findDirectory();
  // Returns the names of the staged files, and adds the notes to `notes_`.
  Task<Result<std::set<std::string>>> listDirectory();
  Task<Result<void>> prepareMove(Move& move, std::shared_ptr<Handle> lock);
  Task<Result<void>> finish(const Move& move, std::shared_ptr<Handle> lock);

  Reactor& reactor_;
  Filesystem& fs_;
  const InodeId collection_, state_;
  const Maker owner_;
  InodeId staged_;
  std::map<std::string, Move> added_;
  std::vector<Move> prepared_;
  std::set<std::string> notes_;
  TimePoint nextRefresh_{};
  std::map<std::string, InodeId, std::less<>> pending_;
  bool pendingRead_ = false;
};

}  // namespace cairn::client::views::documents
