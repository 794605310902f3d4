// Directories: which of them are views, and what is in those.
#include "client/views/mounted_views.h"

#include <xxhash.h>

#include <algorithm>

#include "client/views/state_directory.h"
#include "client/views/timeseries/engine.h"

namespace cairn::client {

std::unique_ptr<Filesystem> withViews(Env& env, std::unique_ptr<Filesystem> below) {
  return std::make_unique<views::MountedViews>(env, std::move(below));
}

namespace views {

namespace {

constexpr uint8_t kDirectoryType = S_IFDIR >> 12, kFileType = S_IFREG >> 12;

Task<void> nothing() {
  co_return;
}

// As the MDS does it: 0 is the start, 1 is ".", 2 is "..".
uint64_t cookieOf(std::string_view name) {
  const uint64_t cookie = XXH3_64bits(name.data(), name.size()) >> 1;
  return cookie > 2 ? cookie : cookie + 3;
}

std::string recordOf(InodeId view) {
  return std::string(kViewRecord) + std::to_string(view.value);
}

}  // namespace

MountedViews::MountedViews(Env& env, std::unique_ptr<Filesystem> below)
    : env_(env), below_(std::move(below)) {
  below_->onForget = [this](InodeId ino, Cached what) {
    return onForget ? onForget(ino, what) : nothing();
  };
  below_->onPageWait = [this](InodeId ino) {
    if (onPageWait) onPageWait(ino);
  };
  below_->onWriteWait = [this](InodeId ino) {
    if (onWriteWait) onWriteWait(ino);
  };
  below_->onLateWrite = [this](InodeId ino, PageWait pages) {
    if (onLateWrite) onLateWrite(ino, pages);
  };
  below_->onHearCloses = [this](InodeId ino) {
    return onHearCloses ? onHearCloses(ino) : nothing();
  };
  below_->describeCaller = [this](Caller c) {
    return describeCaller ? describeCaller(std::move(c)) : c;
  };
  below_->hasInode = [this](InodeId ino) { return hasInode && hasInode(ino); };
  below_->onDataChanged = [this](InodeId ino) {
    if (onDataChanged) onDataChanged(ino);
  };
}

Task<Result<void>> MountedViews::unmount() {
  for (auto& [ino, view] : views_)
    if (view->engine) co_await view->engine->close();
  co_return co_await below_->unmount();
}

// ---- Which directories are views ----

Task<Result<Attr>> MountedViews::noted(Task<Result<Attr>> task) {
  auto attr = co_await std::move(task);
  if (!attr || !S_ISDIR(attr->mode)) co_return attr;
  if (!attr->view) {
    if (auto view = views_.extract(attr->ino); view && view.mapped()->engine)
      co_await view.mapped()->engine->close();
  } else if (!views_.contains(attr->ino)) {
    auto view = co_await load(*attr);
    CO_TRY(view);
    views_.try_emplace(attr->ino, std::move(*view));
  }
  co_return attr;
}

Task<Result<MountedViews::ViewPtr>> MountedViews::load(const Attr& directory) {
  auto view = std::make_shared<View>();
  view->directory = directory.ino;
  auto mark = co_await below_->getxattr(directory.ino, std::string(kViewMark));
  CO_TRY(mark);
  view->kind = std::move(*mark);
  if (isTimeSeriesKind(view->kind)) {
    auto state = co_await stateDirectory(*below_, directory);
    CO_TRY(state);
    view->engine = makeTimeSeries(env_, *below_, directory.ino, *state, ownerOf(directory));
  }
  co_return view;
}

Task<Result<std::vector<DirEntry>>> MountedViews::namesIn(InodeId directory) {
  constexpr uint32_t kPageEntries = 1024;
  std::vector<DirEntry> out;
  uint64_t cookie = 0;
  while (true) {
    auto page = co_await below_->readdir(directory, cookie, kPageEntries, false, true);
    CO_TRY(page);
    for (DirEntry& e : page->entries) {
      cookie = e.cookie;
      if (e.name != "." && e.name != "..") out.push_back(std::move(e));
    }
    if (page->end || page->entries.empty()) co_return out;
  }
}

Task<Result<void>> MountedViews::makeView(InodeId directory, std::string kind, Caller caller) {
  if (kind == "timeseries") kind = kTimeSeriesKind;
  if (kind != kTimeSeriesKind)
    co_return fail(Errc::kNotSupported, "views are of the kind timeseries, not '" + kind + "'");
  auto attr = co_await below_->getattr(directory);
  CO_TRY(attr);
  if (!S_ISDIR(attr->mode)) co_return fail(Errc::kNotDirectory);
  if (directory == kRootInode) co_return fail(Errc::kInvalid, "the root cannot be a view");
  if (attr->view) co_return fail(Errc::kExists, "it is a view already");
  auto names = co_await namesIn(directory);
  CO_TRY(names);
  if (!names->empty()) co_return fail(Errc::kNotEmpty);
  // The record first: `cairn view ls` passes over one without a view.
  CO_TRY(co_await below_->setxattr(kRootInode, recordOf(directory), kind, 0, false, caller));
  CO_TRY(co_await below_->setxattr(directory, std::string(kViewMark), kind, 0, false, caller));
  CO_TRY(co_await noted(below_->getattr(directory)));
  if (const ViewPtr view = viewAt(directory)) co_return co_await view->engine->created();
  CO_TRY(co_await removeView(directory, caller));
  co_return fail(Errc::kNotSupported, "the metadata server knows no views: update it first");
}

Task<Result<void>> MountedViews::removeView(InodeId directory, Caller caller) {
  std::vector<std::string> own;
  if (auto view = views_.extract(directory); view && view.mapped()->engine) {
    own = view.mapped()->engine->ownFiles();
    co_await view.mapped()->engine->close();
  }
  auto state = co_await below_->lookup(directory, kStateName);
  if (state) {
    auto files = co_await namesIn(state->ino);
    CO_TRY(files);
    for (const DirEntry& f : *files) CO_TRY(co_await below_->unlink(state->ino, f.name, caller));
    CO_TRY(co_await below_->rmdir(directory, kStateName, caller));
  }
  for (const std::string& name : own) {
    auto removed = co_await below_->unlink(directory, name, caller);
    if (!removed && removed.error().code != Errc::kNotFound) co_return removed;
  }
  CO_TRY(co_await below_->removexattr(directory, std::string(kViewMark), caller));
  auto record = co_await below_->removexattr(kRootInode, recordOf(directory), caller);
  if (!record && record.error().code != Errc::kNoAttribute) co_return record;
  co_return Result<void>{};
}

Task<Result<void>> MountedViews::removeIfEmpty(InodeId parent, std::string name, Caller caller) {
  auto attr = co_await noted(below_->lookup(parent, name));
  CO_TRY(attr);
  const ViewPtr view = viewAt(attr->ino);
  if (!view || !view->engine) co_return fail(Errc::kNotEmpty);
  auto holds = co_await view->engine->holdsData();
  CO_TRY(holds);
  auto files = co_await namesIn(attr->ino);
  CO_TRY(files);
  const auto own = view->engine->ownFiles();
  const bool others = std::ranges::any_of(*files, [&own](const DirEntry& e) {
    return e.name != kStateName && std::ranges::find(own, e.name) == own.end();
  });
  if (*holds || others) co_return fail(Errc::kNotEmpty);
  CO_TRY(co_await removeView(attr->ino, caller));
  co_return co_await below_->rmdir(parent, std::move(name), caller);
}

// ---- What is derived ----

Result<MountedViews::Place> MountedViews::placeOf(InodeId derived) const {
  auto at = places_.find(derived);
  if (at == places_.end()) return fail(Errc::kStale);
  return at->second;
}

Task<Result<MountedViews::Place>> MountedViews::derivedAt(InodeId parent, std::string name,
                                                          bool& below) {
  below = false;
  if (isDerived(parent)) {
    auto place = placeOf(parent);
    CO_TRY(place);
    co_return Place{place->view, place->path + "/" + name};
  }
  ViewPtr view = viewAt(parent);
  if (!view) {
    below = true;
    co_return fail(Errc::kNotFound);
  }
  if (name == kStateName) co_return fail(Errc::kNotFound);
  if (!view->engine)
    co_return fail(Errc::kNotSupported,
                   "a view of the kind '" + view->kind + "' needs a later release of Cairn");
  auto item = co_await view->engine->find(name);
  if (item) co_return Place{std::move(view), std::move(name)};
  below = item.error().code == Errc::kNotFound;
  co_return fail(item.error());
}

Task<Result<Attr>> MountedViews::directoryOf(View& view) {
  const uint64_t under = below_->stamp(view.directory).lease;
  if (under != 0 && under == view.attrUnder) co_return view.attr;
  auto attr = co_await below_->getattr(view.directory);
  CO_TRY(attr);
  view.attr = *attr;
  // If the lease has changed meanwhile, the attributes may be older than it.
  view.attrUnder = under == below_->stamp(view.directory).lease ? under : 0;
  co_return attr;
}

Attr MountedViews::describe(const Place& place, const Item& item, const Attr& directory) {
  const std::string key = std::to_string(place.view->directory.value) + "/" + place.path;
  Attr attr;
  attr.ino = InodeId(XXH3_64bits(key.data(), key.size()) | kDerivedBit);
  attr.generation = 1;
  attr.nlink = 1;
  attr.uid = directory.uid;
  attr.gid = directory.gid;
  // Users that may make files in the directory may give input. Samples change by input only.
  if (item.directory)
    attr.mode = S_IFDIR | (directory.mode & 0777);
  else
    attr.mode = S_IFREG | (directory.mode & (item.takesInput ? 0666 : 0444));
  attr.size = item.size;
  attr.blocks512 = (item.size + 511) / 512;
  attr.btimeNs = directory.btimeNs;
  attr.mtimeNs = attr.ctimeNs = attr.atimeNs = item.mtimeNs != 0 ? item.mtimeNs : directory.mtimeNs;
  attr.parent = directory.ino;
  places_.try_emplace(attr.ino, place);
  return attr;
}

Task<Result<Attr>> MountedViews::attrOf(Place place) {
  auto directory = co_await directoryOf(*place.view);
  CO_TRY(directory);
  auto item = co_await place.view->engine->find(place.path);
  CO_TRY(item);
  co_return describe(place, *item, *directory);
}

Task<Result<void>> MountedViews::mayMake(InodeId parent, std::string name, bool directory) {
  bool below = true;
  auto place = co_await derivedAt(parent, name, below);
  if (place) co_return fail(isDerived(parent) ? Errc::kPermission : Errc::kExists);
  const ViewPtr view = viewAt(parent);
  if (!below ||
      (view && (name == kStateName || (directory && !view->engine->mayMakeDirectory(name)))))
    co_return fail(Errc::kPermission, name + " cannot be made in a view");
  co_return Result<void>{};
}

Task<Result<std::vector<DirEntry>>> MountedViews::listing(Place place, InodeId dir) {
  auto derived = co_await place.view->engine->list(place.path);
  CO_TRY(derived);
  std::vector<DirEntry> out;
  if (place.path.empty()) {
    auto files = co_await namesIn(dir);
    CO_TRY(files);
    std::erase_if(*files, [&](const DirEntry& e) {
      return e.name == kStateName ||
             std::ranges::any_of(*derived, [&](const Listed& l) { return l.name == e.name; });
    });
    out = std::move(*files);
  }
  out.reserve(out.size() + derived->size() + 2);
  for (Listed& l : *derived) {
    const std::string path = place.path.empty() ? l.name : place.path + "/" + l.name;
    const std::string key = std::to_string(place.view->directory.value) + "/" + path;
    const uint64_t cookie = cookieOf(l.name);
    out.push_back({.name = std::move(l.name),
                   .ino = InodeId(XXH3_64bits(key.data(), key.size()) | kDerivedBit),
                   .type = l.directory ? kDirectoryType : kFileType,
                   .cookie = cookie,
                   .attr = {}});
  }
  std::ranges::sort(out, {}, &DirEntry::cookie);
  for (size_t i = 1; i < out.size(); ++i)  // a place for each, also where hashes are equal
    out[i].cookie = std::max(out[i].cookie, out[i - 1].cookie + 1);
  auto self = [](const char* name, InodeId ino, uint64_t cookie) {
    return DirEntry{.name = name, .ino = ino, .type = kDirectoryType, .cookie = cookie, .attr = {}};
  };
  out.insert(out.begin(), {self(".", dir, 1), self("..", place.view->directory, 2)});
  co_return out;
}

Task<Result<DirPage>> MountedViews::readdir(InodeId dir, uint64_t cookie, uint32_t limit, bool plus,
                                            bool quiet) {
  Place place;
  if (isDerived(dir)) {
    auto found = placeOf(dir);
    CO_TRY(found);
    place = std::move(*found);
  } else if (place.view = viewAt(dir); !place.view) {
    co_return co_await below_->readdir(dir, cookie, limit, plus, quiet);
  }
  if (!place.view->engine) co_return fail(Errc::kNotSupported);
  // A long listing is read in many pages. It is made anew where one begins.
  constexpr size_t kMostListings = 64;
  auto& kept = listings_[dir];
  auto all = kept;
  if (cookie == 0 || !all) {
    auto made = co_await listing(std::move(place), dir);
    CO_TRY(made);
    if (listings_.size() > kMostListings) listings_.clear();
    all = std::make_shared<std::vector<DirEntry>>(std::move(*made));
    listings_[dir] = all;
  }
  DirPage page;
  auto next = std::ranges::upper_bound(*all, cookie, {}, &DirEntry::cookie);
  for (; next != all->end() && page.entries.size() < limit; ++next) page.entries.push_back(*next);
  page.end = next == all->end();
  if (page.end) listings_.erase(dir);
  co_return page;
}

void MountedViews::forgotten(InodeId ino) {
  if (isDerived(ino))
    places_.erase(ino);
  else
    below_->forgotten(ino);
}

}  // namespace views
}  // namespace cairn::client
