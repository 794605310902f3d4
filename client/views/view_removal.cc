// Removes views. A view is closed before its first file goes, so an interrupted removal cannot show
// a part of the state as the whole.
#include <algorithm>
#include <map>

#include "client/core/own_snapshots.h"
#include "client/views/mounted_views.h"
#include "client/views/state_directory.h"
#include "client/views/storage/manifest.h"

namespace cairn::client::views {

namespace {

Task<Result<void>> setStateMode(Filesystem& fs, InodeId state, uint32_t mode, Caller caller) {
  AttrChange change;
  change.caller = std::move(caller);
  change.mode = mode;
  CO_TRY(co_await fs.setattr(state, std::move(change)));
  co_return {};
}

// The inodes in a hidden directory, with the sizes of the logs. Each commit changes the result.
using StateFiles = std::map<InodeId, uint64_t>;
Task<Result<StateFiles>> stateFiles(Filesystem& fs, InodeId state) {
  auto entries = co_await namesIn(fs, state);
  CO_TRY(entries);
  StateFiles files;
  for (const DirEntry& e : *entries) {
    Result<Attr> log;
    if (e.name.starts_with(storage::kLogPrefix)) log = co_await fs.lookup(state, e.name);
    if (!log && log.error().code != Errc::kNotFound) co_return fail(log.error());
    files[e.ino] = log ? log->size : 0;
  }
  co_return files;
}

Task<Result<void>> checkEmpty(Filesystem& fs, Engine& engine, InodeId directory) {
  auto holds = co_await engine.holdsData();
  CO_TRY(holds);
  auto files = co_await namesIn(fs, directory);
  CO_TRY(files);
  const auto own = engine.ownFiles();
  const bool others = std::ranges::any_of(*files, [&own](const DirEntry& e) {
    return e.name != kViewStateName && std::ranges::find(own, e.name) == own.end();
  });
  if (*holds || others) co_return fail(Errc::kNotEmpty);
  // The rmdir would fail, and leave an ordinary directory.
  auto held = co_await hasOwnSnapshots(fs, directory);
  CO_TRY(held);
  if (*held) co_return fail(Errc::kNotEmpty, "the view has snapshots");
  co_return {};
}

// An engine cannot read a closed view, so the check comes first. The state's files then tell
// whether a commit came between the check and the closing. A later commit is not acknowledged
// (SharedLog::appendTo()). The view stays open after an error.
Task<Result<void>> closeIfEmpty(Filesystem& fs, Engine& engine, InodeId directory, InodeId state,
                                Caller caller) {
  constexpr int kMostChecks = 8;  // a compaction changes the files too
  for (int i = 0; i < kMostChecks; ++i) {
    auto before = co_await stateFiles(fs, state);
    CO_TRY(before);
    CO_TRY(co_await checkEmpty(fs, engine, directory));
    CO_TRY(co_await checkNotClosed(fs, state));
    CO_TRY(co_await setStateMode(fs, state, kClosedStateMode, caller));
    auto after = co_await stateFiles(fs, state);
    if (after && *after == *before) co_return {};
    CO_TRY(co_await setStateMode(fs, state, kOpenStateMode, caller));
    CO_TRY(after);
  }
  co_return fail(Errc::kNotEmpty, "the view is being written");
}

// `closed`: true if the caller has closed the view for this removal.
Task<Result<void>> dissolve(Filesystem& fs, InodeId directory, std::vector<std::string> own,
                            bool closed, Caller caller) {
  auto state = co_await fs.lookup(directory, kViewStateName);
  if (!state && state.error().code != Errc::kNotFound) co_return fail(state.error());
  if (state && !isClosedState(state->mode)) {
    CO_TRY(co_await setStateMode(fs, state->ino, kClosedStateMode, caller));
    closed = true;
  }
  for (const std::string& name : own) {
    auto removed = co_await removeTree(fs, directory, name, 2, caller);
    // The state is still whole, and users can reach the obstacle only in an open view.
    if (!removed && state && closed)
      CO_TRY(co_await setStateMode(fs, state->ino, kOpenStateMode, caller));
    CO_TRY(removed);
  }
  if (state) CO_TRY(co_await removeEntries(fs, state->ino, 1, caller));
  // A mount that loaded a view of a known kind would make its hidden directory anew.
  auto marked =
      co_await fs.setxattr(directory, std::string(kViewMark), "removed", 0, false, caller);
  if (!marked && !marked.error().outOfSpace())
    co_return marked;  // a removal must be able to make room
  // Each writer that saw the view open can still make one file.
  for (int passesLeft = 8;;) {
    auto removed = co_await removeTree(fs, directory, kViewStateName, 2, caller);
    if (removed) break;
    if (removed.error().code != Errc::kNotEmpty || --passesLeft == 0) co_return removed;
  }
  co_return co_await fs.removexattr(directory, std::string(kViewMark), caller);
}

}  // namespace

Task<Result<void>> MountedViews::removeView(InodeId directory, Caller caller, bool closed) {
  std::vector<std::string> own;
  if (const ViewPtr view = viewAt(directory); view && view->engine) {
    auto entries = co_await namesIn(*below_, directory);
    CO_TRY(entries);
    own = view->engine->ownFiles();
    for (DirEntry& e : *entries)
      if (e.type == S_IFREG >> 12 && view->engine->manages(e.name))
        own.push_back(std::move(e.name));
    co_await view->engine->close();
  }
  const auto done = co_await dissolve(*below_, directory, std::move(own), closed, caller);
  // Only now, because a lookup in between would load the view again.
  retire(directory);
  if (!done) (void)co_await noted(below_->getattr(directory));
  CO_TRY(done);
  auto record = co_await below_->removexattr(root(), recordOf(directory), caller);
  if (!record && record.error().code != Errc::kNoAttribute) co_return record;
  co_return {};
}

Task<Result<void>> MountedViews::removeIfEmpty(InodeId parent, std::string name, Caller caller) {
  auto attr = co_await noted(below_->lookup(parent, name));
  CO_TRY(attr);
  const ViewPtr view = viewAt(attr->ino);
  if (!view || !view->engine) co_return fail(Errc::kNotEmpty);
  if (!co_await checkOpen(view))
    co_return fail(Errc::kNotEmpty, "the view is closed, so its data is unknown");
  CO_TRY(co_await closeIfEmpty(*below_, *view->engine, view->directory, view->state, caller));
  CO_TRY(co_await removeView(attr->ino, caller, true));
  co_return co_await below_->rmdir(parent, std::move(name), caller);
}

}  // namespace cairn::client::views
