// Snapshots as directories. DIR/.snap lists the snapshots that contain DIR. DIR/.snap/NAME is DIR
// as it was, or holds the single files of DIR that have a snapshot NAME. Clients see ordinary
// inodes, whose numbers encode the view (versions.h).
#include <sys/stat.h>

#include <algorithm>
#include <iterator>

#include "mds/state/keys.h"
#include "mds/state/machine.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {

constexpr uint8_t kSnapshotType = 4;      // DT_DIR
constexpr uint8_t kSnapshotFileType = 8;  // DT_REG
constexpr int kDeepest = 1 << 16;

}  // namespace

std::vector<Snapshot> Machine::snapshots() const {
  std::vector<Snapshot> out;
  for (const auto& [number, snapshot] : state_.snapshots.all) out.push_back(snapshot);
  return out;
}

Result<const Snapshot*> Machine::snapshotIn(InodeId ino) const {
  for (const auto& [number, snapshot] : state_.snapshots.all)
    if (snapshot.view == viewOf(ino) && !snapshot.removed) return &snapshot;
  return fail(Errc::kStale);
}

// Whether the directory's `.snap` lists the snapshot.
Result<bool> Machine::shows(const Snapshot& snapshot, InodeId dir) {
  if (snapshot.isOfFile()) return dir == snapshot.fileDir;
  for (int depth = 0; depth < kDeepest; ++depth) {
    if (dir == snapshot.source) return true;
    if (dir == kRootInode) return false;
    auto at = state_.inodeAt(dir, snapshot.number);
    TRY(at);
    if (!*at || (*at)->nlink == 0) return false;
    dir = (*at)->parent;
  }
  return false;
}

// The snapshots in a filesDirectory(), oldest first; at least one.
Result<std::vector<const Snapshot*>> Machine::filesIn(InodeId ino) const {
  const auto& all = state_.snapshots.all;
  const auto oldest = all.find(ino.value & (kFilesBit - 1));
  if (oldest == all.end() || oldest->second.removed || !oldest->second.isOfFile())
    return fail(Errc::kStale);
  std::vector<const Snapshot*> out;
  for (auto it = oldest; it != all.end(); ++it)
    if (it->second.isAt(oldest->second.fileDir, oldest->second.name)) out.push_back(&it->second);
  return out;
}

Result<Inode> Machine::viewedFiles(InodeId ino) {
  auto files = filesIn(ino);
  TRY(files);
  auto dir = inode(files->front()->fileDir);
  TRY(dir);
  auto out = viewed(inView(kListView, dir->ino));
  TRY(out);
  out->parent = std::exchange(out->ino, ino);
  out->mode = S_IFDIR | 0111 | (dir->mode & 0444);  // the names are as secret as in the directory
  out->size = files->size();
  out->mtimeNs = files->back()->timeNs;
  return out;
}

Result<Inode> Machine::viewed(InodeId ino) {
  if (isFilesDirectory(ino)) return viewedFiles(ino);
  const InodeId live = liveOf(ino);
  if (viewOf(ino) == kListView) {
    auto dir = inode(live);
    TRY(dir);
    if (!dir->isDirectory()) return fail(Errc::kStale);
    Inode list;
    list.ino = ino;
    list.generation = dir->generation;
    list.mode = S_IFDIR | 0755;
    list.nlink = 2;
    list.uid = dir->uid;
    list.gid = dir->gid;
    list.atimeNs = list.btimeNs = dir->btimeNs;
    // NFS clients keep a listing until these times change.
    list.mtimeNs = list.ctimeNs = std::max(dir->btimeNs, state_.snapshots.changedNs);
    list.pool = dir->pool;
    list.realm = dir->realm;
    list.parent = live;
    list.changeVersion = state_.snapshots.last + 1;
    return list;
  }
  auto snapshot = snapshotIn(ino);
  TRY(snapshot);
  auto then = state_.inodeAt(live, (*snapshot)->number);
  TRY(then);
  if (!*then) return fail(Errc::kStale);
  Inode& i = **then;
  i.ino = ino;
  i.tailUnclean = false;  // it is never made longer
  i.writer = {};
  if (i.isDirectory())
    i.parent = inView(live == (*snapshot)->source ? kListView : viewOf(ino),
                      live == (*snapshot)->source ? live : i.parent);
  return std::move(i);
}

Result<Inode> Machine::viewedLookup(InodeId parent, std::string_view name) {
  if (isFilesDirectory(parent)) {
    auto files = filesIn(parent);
    TRY(files);
    for (const Snapshot* s : *files)
      if (s->file == name) return viewed(inView(s->view, s->source));
    return fail(Errc::kNotFound);
  }
  const InodeId dir = liveOf(parent);
  if (viewOf(parent) == kListView) {
    // Among snapshots with the same name, that of the nearest ancestor wins.
    const Snapshot* best = nullptr;
    for (const auto& [number, snapshot] : state_.snapshots.all) {
      if (snapshot.removed || snapshot.name != name) continue;
      auto shown = shows(snapshot, dir);
      TRY(shown);
      if (!*shown) continue;
      if (snapshot.isOfFile()) return viewed(filesDirectory(number));
      if (best == nullptr) {
        best = &snapshot;
        continue;
      }
      auto nearer = shows(*best, snapshot.source);
      TRY(nearer);
      if (*nearer) best = &snapshot;
    }
    if (best == nullptr) return fail(Errc::kNotFound);
    return viewed(inView(best->view, dir));
  }
  auto snapshot = snapshotIn(parent);
  TRY(snapshot);
  auto entry = state_.dentryAt(dir, name, (*snapshot)->number);
  TRY(entry);
  if (!*entry) return fail(Errc::kNotFound);
  return viewed(inView(viewOf(parent), (*entry)->ino));
}

// In `.snap` a snapshot's position follows from its number.
Result<std::vector<Dentry>> Machine::viewedReaddir(const Inode& dir, uint64_t cookie,
                                                   size_t limit) {
  const uint32_t view = viewOf(dir.ino);
  const InodeId live = liveOf(dir.ino);
  if (view != kListView) {
    auto snapshot = snapshotIn(dir.ino);
    TRY(snapshot);
    auto out = state_.dentriesAt(live, (*snapshot)->number, cookie, limit);
    TRY(out);
    for (Dentry& entry : *out) entry.ino = inView(view, entry.ino);
    return out;
  }
  std::vector<Dentry> out;
  if (isFilesDirectory(dir.ino)) {
    auto files = filesIn(dir.ino);
    TRY(files);
    for (const Snapshot* s : *files)
      if (const uint64_t at = s->number + kCookieDotDot; at > cookie && out.size() < limit)
        out.push_back({s->file, inView(s->view, s->source), kSnapshotFileType, at});
    return out;
  }
  std::set<std::string_view> names;
  const auto& all = state_.snapshots.all;
  for (const auto& [number, snapshot] : all) {
    if (out.size() == limit) break;
    if (snapshot.removed) continue;
    auto shown = shows(snapshot, live);
    TRY(shown);
    if (!*shown || !names.insert(snapshot.name).second || number + kCookieDotDot <= cookie)
      continue;
    auto found = viewedLookup(dir.ino, snapshot.name);
    TRY(found);
    out.push_back({snapshot.name, found->ino, kSnapshotType, number + kCookieDotDot});
  }
  return out;
}

// Returns one page of the keys of a snapshot's versions. `after` is a cursor, as in onlyHeldBy().
Result<std::vector<std::string>> Machine::listVersions(uint64_t number, LogIndex& after,
                                                       size_t limit) {
  std::vector<std::string> versions;
  Result<void> failure;
  const LogIndex from(after.value + 1);
  bool any = false;
  TRY(state_.txn.scan(keys::versionsKept(number), keys::versionsKept(number, from),
                      [&](std::string_view key, std::string_view value) {
                        if (versions.size() >= limit) return false;
                        any = true;
                        after = LogIndex(keys::be64(key, 10));
                        auto kept = decodeKept(key, value);
                        if (!kept) {
                          failure = fail(std::move(kept).error());
                          return false;
                        }
                        std::ranges::move(*kept, std::back_inserter(versions));
                        return true;
                      }));
  TRY(failure);
  if (!any) after = {};
  return versions;
}

Result<std::vector<Chunk>> Machine::onlyHeldBy(uint64_t number, LogIndex& after, size_t limit) {
  auto versions = listVersions(number, after, limit);
  TRY(versions);
  std::vector<Chunk> out;
  std::map<InodeId, uint64_t> bounds;  // of the next older snapshot that sees the file
  for (const std::string& version : *versions) {
    const std::string key = keys::versioned(version);
    if (key[0] != keys::kChunk) continue;
    const InodeId file(keys::be64(key, 1));
    if (!bounds.contains(file)) {
      auto older = state_.newestBefore(file, number);
      TRY(older);
      bounds[file] = state_.snapshots.bound(*older);
    }
    auto value = state_.txn.get(version);
    TRY(value);
    if (!*value) continue;
    auto chunk = decodeChunk(key, **value);
    TRY(chunk);
    if (chunk->birth().value >= bounds[file])
      out.push_back({keys::be32(key, 9), chunk->id, chunk->pool, chunk->written, true, {}});
  }
  return out;
}

Result<uint64_t> Machine::versionsKept(uint64_t number, uint64_t limit) {
  Result<uint64_t> count = 0;
  const std::string prefix = keys::versionsKept(number);
  TRY(state_.txn.scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    if (auto kept = decodeKept(key, value))
      *count += kept->size();
    else
      count = fail(std::move(kept).error());
    return count && *count < limit;
  }));
  return count;
}

Result<std::vector<Snapshot>> Machine::snapshotsOf(InodeId ino) {
  std::vector<Snapshot> out;
  const InodeId live = liveOf(ino);
  for (const auto& [number, snapshot] : state_.snapshots.all) {
    if (snapshot.removed) continue;
    if (snapshot.isOfFile()) {
      if (snapshot.source == live) out.push_back(snapshot);
      continue;
    }
    auto then = state_.inodeAt(live, number);
    TRY(then);
    if (!*then || (*then)->nlink == 0) continue;
    Result<bool> shown = !(*then)->knowsAllParents();
    for (InodeId dir : (*then)->isDirectory() ? std::span(&live, 1) : (*then)->parents())
      if (shown && !*shown) shown = shows(snapshot, dir);
    TRY(shown);
    if (*shown) out.push_back(snapshot);
  }
  return out;
}

Result<bool> Machine::maybeBelow(InodeId ino, InodeId dir) {
  for (int depth = 0; depth < kDeepest && dir != kRootInode; ++depth) {
    if (ino == dir) return true;
    if (ino == kRootInode) return false;
    auto at = state_.inode(ino);
    TRY(at);
    if (!*at || (*at)->nlink == 0) return false;
    if (!(*at)->knowsAllParents()) return true;
    for (InodeId other : (*at)->parents().subspan(1))
      if (auto below = maybeBelow(other, dir); !below || *below) return below;
    ino = (*at)->parents().front();
  }
  return true;
}

Result<bool> Machine::holdsFrozen(InodeId file) {
  auto newest = state_.newestOf(file);
  TRY(newest);
  if (*newest == 0) return false;
  const uint64_t bound = state_.snapshots.bound(*newest);
  constexpr size_t kChunksLookedAt = 1024;
  for (uint32_t from = 0;;) {
    auto chunks = state_.chunkRecords(file, from, kMaxChunkIndex, kChunksLookedAt);
    TRY(chunks);
    if (std::ranges::any_of(*chunks, [&](const Chunk& c) { return c.birth().value < bound; }))
      return true;
    if (chunks->size() < kChunksLookedAt) return false;
    from = chunks->back().index + 1;
  }
}

}  // namespace cairn::mds
