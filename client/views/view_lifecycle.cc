// Which directories are views: making, loading and unloading them.
#include <algorithm>

#include "client/views/documents/engine.h"
#include "client/views/kv/engine.h"
#include "client/views/mounted_views.h"
#include "client/views/state_directory.h"
#include "client/views/timeseries/engine.h"

namespace cairn::client::views {

namespace {

// The mark of a new view. `kind` can leave out the version.
Result<std::string> markOf(const std::string& kind) {
  for (const std::string_view mark : {kTimeSeriesKind, kDocumentsKind, kKeyValueKind})
    if (kind == mark || kind == mark.substr(0, mark.find(' '))) return std::string(mark);
  return fail(Errc::kNotSupported, "the kinds are timeseries, documents and kv, not " + kind);
}

}  // namespace

bool MountedViews::isNoted(const Attr& attr) const {
  const ViewPtr view = viewAt(attr.ino);
  if (!attr.view) return !view;
  return view && !view->stateRemoved && !view->provisional && view->timeline == timeline();
}

Task<Result<Attr>> MountedViews::noted(Task<Result<Attr>> task) {
  auto attr = co_await std::move(task);
  if (attr && !places_.contains(attr->ino)) storedNotes_.erase(attr->ino);  // it has left its view
  if (!attr || !S_ISDIR(attr->mode) || isNoted(*attr)) co_return attr;
  if (attr->view)
    CO_TRY(co_await load(*attr));
  else
    retire(attr->ino);
  co_return attr;
}

Task<Result<void>> MountedViews::load(Attr directory) {
  // A rollback opens the new state last. If that has happened, the kind and the owner are final.
  const auto before = co_await below_->lookup(directory.ino, kViewStateName);
  const auto current = co_await below_->getattr(directory.ino);
  CO_TRY(current);
  directory = *current;
  auto kind = co_await below_->getxattr(directory.ino, std::string(kViewMark));
  CO_TRY(kind);
  Result<InodeId> state;
  if (isTimeSeriesKind(*kind) || *kind == kDocumentsKind || *kind == kKeyValueKind)
    state = co_await stateDirectory(*below_, directory);
  CO_TRY(state);
  if (isNoted(directory)) co_return {};  // another request was first
  const ViewPtr outdated = viewAt(directory.ino);
  retire(directory.ino);
  const auto view = std::make_shared<View>(env_.reactor, crashNotes(), directory.ino, *kind);
  view->state = *state;
  view->provisional = before && *state && (isClosedState(before->mode) || before->ino != *state);
  view->timeline = timeline();
  views_[directory.ino] = view;
  // The kernel keeps the names of some derived directories, and does not look them up again.
  if (outdated && outdated->kind == *kind)
    for (auto& [ino, place] : places_)
      if (place.view == outdated && place.item.directory) place.view = view;
  view->owner = ownerOf(directory);
  startEngine(*view);
  co_return {};
}

void MountedViews::startEngine(View& view) {
  if (isTimeSeriesKind(view.kind))
    view.engine = makeTimeSeries(env_, *below_, view.directory, view.state, view.owner);
  else if (view.kind == kDocumentsKind)
    view.engine =
        documents::makeEngine(env_, *below_, view.directory, view.state, view.owner, groupsOf_);
  else if (view.kind == kKeyValueKind)
    view.engine = kv::makeEngine(env_, *below_, view.state, view.owner);
}

Task<void> MountedViews::reloadIfReplaced(ViewPtr view) {
  // Without this lookup, load() would make the hidden directory of a view that is being removed.
  auto state = co_await below_->lookup(view->directory, kViewStateName);
  if (!state) co_return;
  if (state->ino == view->state && (!view->provisional || isClosedState(state->mode))) co_return;
  view->stateRemoved = true;
  (void)co_await noted(below_->getattr(view->directory));  // the next lookup tries again
}

Task<Result<void>> MountedViews::checkOpen(ViewPtr view) {
  if (view->provisional) co_return fail(closedError());
  if (inSnapshot(view->directory)) co_return {};
  auto open = co_await checkNotClosed(*below_, view->state);
  co_return !open && open.error().code == Errc::kBusy ? open : Result<void>{};
}

void MountedViews::retire(InodeId directory) {
  const auto node = views_.extract(directory);
  if (!node || !node.mapped()->engine) return;
  retired_.push_back(node.mapped());
  if (!ended_) closing_.spawn(closeRetired(node.mapped()));
}

// Requests and open files can use a retired view, and start work in its engine. So the engine is
// closed once more when its last user has gone.
Task<void> MountedViews::closeRetired(ViewPtr view) {
  co_await view->engine->close();
  view.reset();
  while (true) {
    const auto unused = std::ranges::find(retired_, 1, [](auto& v) { return v.use_count(); });
    if (unused == retired_.end()) co_return;
    const ViewPtr last = std::move(*unused);
    retired_.erase(unused);
    co_await last->engine->close();
  }
}

Task<void> MountedViews::closeEngines() {
  ended_ = true;
  std::vector<ViewPtr> all(retired_.begin(), retired_.end());
  for (const auto& [ino, view] : views_)
    if (view->engine) all.push_back(view);
  for (const ViewPtr& view : all) co_await view->engine->close();
  co_await closing_.join();
}

Task<Result<void>> MountedViews::unmount() {
  co_await closeEngines();
  co_return co_await below_->unmount();
}

Task<void> MountedViews::abandon() {
  co_await below_->abandon();
  co_await closeEngines();
}

Task<Result<void>> MountedViews::makeView(InodeId directory, std::string kind, Caller caller) {
  auto mark = markOf(kind);
  CO_TRY(mark);
  auto attr = co_await below_->getattr(directory);
  CO_TRY(attr);
  if (!S_ISDIR(attr->mode)) co_return fail(Errc::kNotDirectory);
  if (directory == root()) co_return fail(Errc::kInvalid, "the root cannot be a view");
  if (attr->view) co_return fail(Errc::kExists, "the directory is a view already");
  auto names = co_await namesIn(*below_, directory);
  CO_TRY(names);
  if (!names->empty()) co_return fail(Errc::kNotEmpty);
  // The record first: `cairn view ls` passes over one without a view.
  CO_TRY(co_await below_->setxattr(root(), recordOf(directory), *mark, 0, false, caller));
  CO_TRY(co_await below_->setxattr(directory, std::string(kViewMark), *mark, 0, false, caller));
  Result<void> done;
  if (auto loaded = co_await noted(below_->getattr(directory)); !loaded)
    done = fail(loaded.error());
  else if (const ViewPtr view = viewAt(directory))
    done = co_await view->engine->created();
  else
    done = fail(Errc::kNotSupported, "the metadata server does not support views: update it first");
  // A view without room for its hidden directory would fail every lookup.
  if (!done && (done.error().outOfSpace() || done.error().code == Errc::kNotSupported))
    CO_TRY(co_await removeView(directory, caller));
  co_return done;
}

// The directory gets its name last, so no mount can use it as an ordinary directory.
Task<Result<Attr>> MountedViews::makeNested(ViewPtr parent, std::string name, uint32_t mode,
                                            Maker maker) {
  const InodeId in = parent->directory;
  const std::string temporary =
      std::string(kViewStateName) + "." + std::to_string(env_.random.next());
  auto made = co_await below_->mkdir(in, temporary, mode, maker);
  CO_TRY(made);
  auto done = co_await below_->setxattr(made->ino, std::string(kViewMark), parent->kind, 0, false,
                                        maker.caller);
  if (done)
    if (auto state = co_await stateDirectory(*below_, *made); !state) done = fail(state.error());
  if (done) done = co_await below_->rename(in, temporary, in, name, RENAME_NOREPLACE, maker.caller);
  if (!done) (void)co_await removeTree(*below_, in, temporary, 1, maker.caller);
  CO_TRY(done);
  co_return co_await noted(below_->getattr(made->ino));
}

}  // namespace cairn::client::views
