// The items that engines show: their inodes, attributes and listings.
#include "client/views/mounted_views.h"

#include <xxhash.h>

#include <algorithm>
#include <unordered_set>

#include "client/views/state_directory.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::client {

std::unique_ptr<Filesystem> withViews(Env& env, std::unique_ptr<Filesystem> below,
                                      GroupsOf groupsOf) {
  return std::make_unique<views::MountedViews>(env, std::move(below), groupsOf);
}

namespace views {

namespace {

constexpr uint8_t kDirectoryType = S_IFDIR >> 12, kFileType = S_IFREG >> 12;

// As the MDS does it: 0 is the start, 1 is ".", 2 is "..".
uint64_t cookieOf(std::string_view name) {
  const uint64_t cookie = XXH3_64bits(name.data(), name.size()) >> 1;
  return cookie > 2 ? cookie : cookie + 3;
}

}  // namespace

MountedViews::MountedViews(Env& env, std::unique_ptr<Filesystem> below, GroupsOf groupsOf)
    : env_(env),
      below_(std::move(below)),
      cacheBelow_(below_->kernelCache()),
      groupsOf_(groupsOf),
      closing_(env.reactor) {
  cacheBelow_.onForget = [this](InodeId ino, Cached what) { return forget(ino, what); };
  below_->describeCaller = [this](Caller c) {
    return describeCaller ? describeCaller(std::move(c)) : c;
  };
  // The kernel does not hear that a commit has replaced a stored file, and would keep it alive.
  cacheBelow_.hasInode = [this](InodeId ino) { return hasInode && hasInode(ino) && !isShown(ino); };
}

std::optional<MountedViews::Place> MountedViews::pathAt(InodeId parent,
                                                        const std::string& name) const {
  if (ViewPtr view = viewAt(parent)) return Place{std::move(view), name};
  const auto at = places_.find(parent);
  if (at == places_.end()) return std::nullopt;
  return Place{at->second.view, at->second.path + "/" + name};
}

std::optional<MountedViews::Place> MountedViews::managedAt(InodeId parent,
                                                           const std::string& name) const {
  auto place = pathAt(parent, name);
  if (place && place->view->engine && place->view->engine->manages(place->path)) return place;
  return std::nullopt;
}

bool MountedViews::nests(InodeId parent, const std::string& name) const {
  const ViewPtr view = viewAt(parent);
  return view && view->engine && view->engine->nests(name);
}

Task<Result<std::optional<MountedViews::Place>>> MountedViews::find(InodeId parent,
                                                                    std::string name) {
  auto place = pathAt(parent, name);
  if (!place || place->view->kind.empty()) co_return fail(Errc::kStale);
  if (place->path == kViewStateName) co_return fail(Errc::kNotFound);
  View& view = *place->view;
  if (!view.engine)
    co_return fail(Errc::kNotSupported,
                   "a view of the kind '" + view.kind + "' needs a later release of Cairn");
  // A rollback may have replaced the state. An engine finds names like input.prom without reading
  // it, and so would not notice.
  if (!inSnapshot(view.directory)) co_await reloadIfReplaced(place->view);
  if (const auto renewed = pathAt(parent, name); renewed && renewed->view != place->view)
    co_return co_await find(parent, std::move(name));
  // The snapshots of a closed view must stay within reach, to repeat or undo the rollback.
  if (place->path == ".snap") co_return std::nullopt;
  CO_TRY(co_await checkOpen(place->view));
  co_await view.releasing.lock();
  auto item = co_await view.engine->find(place->path);
  if (!item && item.error().code == Errc::kNotFound && !isDerived(parent) &&
      !view.engine->manages(name))
    co_return std::nullopt;
  CO_TRY(item);
  place->item = std::move(*item);
  co_return place;
}

InodeId MountedViews::numberOf(const View& view, const std::string& path, uint64_t version) {
  const std::string key = std::to_string(view.directory.value) + "/" + path;
  return InodeId(XXH3_64bits_withSeed(key.data(), key.size(), version) | kDerivedBit);
}

Task<Result<Attr>> MountedViews::remember(Place place) {
  if (const std::optional<Attr> file = place.item.file) {
    place.path.erase(0, place.path.rfind('/') + 1);
    places_[file->ino] = std::move(place);
    noteStored(file->ino);
    co_return *file;
  }
  auto directory = co_await directoryOf(*place.view);
  CO_TRY(directory);
  // Versions repeat after a restore or a rollback, while a file of the lost version may be open.
  const bool versioned = !place.item.directory && place.item.version != 0;
  const uint64_t era = place.view->timeline + (place.view->state.value << 32);
  const InodeId ino = numberOf(*place.view, place.path, place.item.version + (versioned ? era : 0));
  Place& known = places_[ino];
  if (known.view && place.item.version != 0 && open_.contains(ino)) place.item = known.item;
  known = std::move(place);
  co_return describe(ino, known.item, *directory);
}

Result<MountedViews::Place> MountedViews::placeOf(InodeId ino) const {
  auto at = places_.find(ino);
  if (at == places_.end()) return fail(Errc::kStale);
  return at->second;
}

Task<Result<MountedViews::Place>> MountedViews::currentPlace(InodeId ino) {
  auto place = placeOf(ino);
  if (!place || place->item.file || place->item.version != 0 || place->created) co_return place;
  auto item = co_await place->view->engine->find(place->path);
  CO_TRY(item);
  place->item = std::move(*item);
  co_return place;
}

std::optional<Attr> MountedViews::storedFileOf(InodeId ino) const {
  const auto at = places_.find(ino);
  return at == places_.end() ? std::nullopt : at->second.item.file;
}

Task<Result<void>> MountedViews::followCommit(InodeId ino, Attr gone) {
  auto place = placeOf(ino);
  CO_TRY(place);
  auto item = co_await place->view->engine->find(place->path);
  // The kernel has checked the caller's rights against the file that is gone.
  if (!item || !item->file || item->file->ino == gone.ino || item->file->mode != gone.mode ||
      item->file->uid != gone.uid || item->file->gid != gone.gid)
    co_return fail(Errc::kStale);
  if (const auto now = storedFileOf(ino); now && now->ino == gone.ino) places_[ino].item = *item;
  co_return {};
}

// A derived directory with a version has only the attributes of the view's directory, so that lease
// covers them. It saves a request for each name of a path.
Duration MountedViews::mayCache(InodeId ino) {
  if (!isShown(ino)) return cacheBelow_.mayCache(ino);
  const auto at = places_.find(ino);
  if (!isDerived(ino) || at == places_.end()) return {};
  const Place& place = at->second;
  if (!place.item.directory || place.item.version == 0) return {};
  place.view->cached.insert(ino);
  return cacheBelow_.mayCache(place.view->directory);
}

// An engine changes names in its view without the kernel.
Duration MountedViews::mayCacheName(InodeId dir, const std::string& name, InodeId ino) {
  if (!viewAt(dir) && !isShown(dir)) return cacheBelow_.mayCacheName(dir, name, ino);
  const auto at = places_.find(ino);
  return at != places_.end() && at->second.item.permanent ? kPermanentName : Duration{};
}

Task<void> MountedViews::forgetDerived(InodeId directory) {
  const ViewPtr view = viewAt(directory);
  if (!view) co_return;
  const auto cached = std::exchange(view->cached, {});
  for (InodeId ino : cached)
    if (onForget) co_await onForget(ino, Cached::kAttributes);
}

Task<void> MountedViews::forget(InodeId ino, Cached what) {
  if (onForget) co_await onForget(ino, what);
  co_await forgetDerived(ino);
}

Attr MountedViews::describe(InodeId ino, const Item& item, const Attr& directory) {
  Attr attr = item.file.value_or(Attr{});
  attr.ino = ino;
  if (item.file) return attr;
  attr.generation = 1;
  attr.nlink = 1;
  attr.uid = directory.uid;
  attr.gid = directory.gid;
  // Users that may make files in the directory may give input.
  if (item.directory)
    attr.mode = S_IFDIR | (directory.mode & 0777);
  else
    attr.mode = S_IFREG | (directory.mode & (item.takesInput ? 0666 : 0444));
  attr.size = item.size;
  attr.blocks512 = (item.size + 511) / 512;
  attr.btimeNs = directory.btimeNs;
  attr.mtimeNs = attr.ctimeNs = attr.atimeNs = item.mtimeNs != 0 ? item.mtimeNs : directory.mtimeNs;
  attr.parent = directory.ino;
  return attr;
}

Task<Result<std::vector<DirEntry>>> MountedViews::listing(Place place, InodeId dir) {
  CO_TRY(co_await checkOpen(place.view));
  co_await place.view->releasing.lock();
  auto derived = co_await place.view->engine->list(place.path);
  if (!derived && derived.error().code == Errc::kStale) {
    co_await reloadIfReplaced(place.view);
    // The kernel repeats a lookup after ESTALE, but not a listing.
    if (ViewPtr view = viewAt(place.view->directory); view && view != place.view && view->engine)
      co_return co_await listing({std::move(view), place.path}, dir);
  }
  CO_TRY(derived);
  std::vector<DirEntry> out;
  if (place.path.empty()) {
    auto files = co_await namesIn(*below_, dir);
    CO_TRY(files);
    if (!inSnapshot(dir)) CO_TRY(co_await checkNotClosed(*below_, place.view->state));
    std::unordered_set<std::string_view> derivedNames;
    for (const Listed& l : *derived) derivedNames.insert(l.name);
    std::erase_if(*files, [&](const DirEntry& e) {
      return e.name == kViewStateName || place.view->engine->hides(e.name) ||
             derivedNames.contains(e.name);
    });
    out = std::move(*files);
  }
  out.reserve(out.size() + derived->size() + 2);
  for (Listed& l : *derived) {
    const std::string path = place.path.empty() ? l.name : place.path + "/" + l.name;
    const uint64_t cookie = cookieOf(l.name);
    out.push_back({.name = std::move(l.name),
                   .ino = numberOf(*place.view, path, 0),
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
  if (const ViewPtr view = viewAt(dir); lostInCrash(dir) || (view && view->provisional))
    CO_TRY(co_await noted(below_->getattr(dir)));
  Place place;
  if (isDerived(dir)) {
    auto found = placeOf(dir);
    CO_TRY(found);
    place = std::move(*found);
  } else if (place.view = viewAt(dir); !place.view) {
    auto page = co_await below_->readdir(dir, cookie, limit, plus, quiet);
    CO_TRY(page);
    // Without attributes the kernel looks the directory up, and noted() learns what it is.
    for (DirEntry& entry : page->entries)
      if (entry.attr && !isNoted(*entry.attr)) entry.attr.reset();
    co_return page;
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
  if (auto at = places_.find(ino); at != places_.end()) at->second.view->cached.erase(ino);
  places_.erase(ino);
  storedNotes_.erase(ino);
  if (isDerived(ino)) return;
  retire(ino);
  cacheBelow_.forgotten(ino);
}

}  // namespace views
}  // namespace cairn::client
