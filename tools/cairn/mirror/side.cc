#include "tools/cairn/mirror/side.h"

#include <fnmatch.h>

#include <algorithm>
#include <cstdio>
#include <ranges>
#include <sstream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/path_walk.h"
#include "tools/cairn/snapshot_list.h"

namespace cairn::tools::mirror {

namespace {

constexpr const char* kRootIdPrefix = "root-";

using FoundWork = std::function<Task<Result<void>>(Env&, const MountEntry&, InodeId)>;

Task<Result<void>> refuse(Error error) {
  co_return fail(std::move(error));
}

Task<Result<void>> enterPath(Env& env, std::string path, FoundWork work) {
  co_return co_await withWalkedFile(
      env, path, [&](Env& there, const MountEntry& mount, const WalkedFile& file) {
        if (S_ISDIR(file.mode) && !inSnapshot(file.ino)) return work(there, mount, file.ino);
        return refuse(
            Error{Errc::kInvalid,
                  quotedName(path) + " is a file, or lies in a snapshot; name a directory"});
      });
}

Task<Result<void>> noteInode(InodeId& found, Env&, const MountEntry&, InodeId ino) {
  found = ino;
  co_return {};
}

}  // namespace

Task<Result<void>> withDirectory(Env& env, std::string path, DirectoryWork work) {
  co_return co_await enterPath(env, path, [&](Env& there, const MountEntry& mount, InodeId ino) {
    return transfer::withSite(there, mount.servers, "cairn mirror",
                              [&work, &path, ino](Site& site) { return work(site, {path, ino}); });
  });
}

Task<Result<InodeId>> resolveDirectory(Env& env, std::string path) {
  InodeId found;
  CO_TRY(co_await enterPath(env, path, std::bind_front(noteInode, std::ref(found))));
  co_return found;
}

Task<Result<Membership>> membershipOf(Site& site, Directory dir) {
  auto ledger = co_await Ledger::open(site, dir);
  if (failedWith(ledger, Errc::kNotFound)) co_return Membership();
  CO_TRY(ledger);
  co_return co_await load<Membership>(*ledger);
}

Task<Result<Ledger>> openMirror(Site& site, Directory dir) {
  auto member = co_await membershipOf(site, dir);
  CO_TRY(member);
  if (member->role != Role::kNone) co_return co_await Ledger::open(site, dir);
  co_return fail(
      Errc::kNotFound,
      quotedName(dir.path) + " belongs to no mirror; make one with: cairn mirror set DIR TARGET");
}

Task<Result<void>> checkOutsideTargets(Site& site, Directory source) {
  for (InodeId dir = source.ino; dir != kRootInode;) {
    auto attr = co_await site.fs.getattr(dir);
    CO_TRY(attr);
    dir = attr->parent;
    auto member = co_await membershipOf(site, {"", dir});
    CO_TRY(member);
    if (member->role != Role::kTarget && member->role != Role::kDemoted) continue;
    co_return fail(Errc::kBusy,
                   quotedName(source.path) +
                       " lies inside the target of another mirror, so its snapshots could show a "
                       "part of a round; pass that whole target on instead (see CHAINS in "
                       "cairn-mirror(7)), or wait until it is promoted");
  }
  co_return {};
}

Task<Result<void>> noteFailure(Ledger& ledger, Error error) {
  auto progress = co_await load<Progress>(ledger);
  CO_TRY(progress);
  progress->error = (error.message.empty() ? error.text() : error.message).substr(0, 4 * kKiB);
  progress->errorNs = ledger.site.fs.mdsTimeNs();
  co_return co_await store(ledger, *progress);
}

std::string randomId(Site& site) {
  char text[9];
  std::snprintf(text, sizeof text, "%08x", static_cast<uint32_t>(site.env.random.next()));
  return text;
}

std::string newMirrorId(Site& site, const Directory& source) {
  return (source.ino == kRootInode ? kRootIdPrefix : "") + randomId(site);
}

bool copiesRoot(const std::string& mirrorId) {
  return mirrorId.starts_with(kRootIdPrefix);
}

// The random end keeps names distinct within a second, and after a clock was set back.
std::string newSnapshotName(Site& site, const std::string& mirrorId) {
  return "mirror-" + mirrorId + "-" + timeText(site.fs.mdsTimeNs()) + "-" + randomId(site);
}

bool isOwnSnapshot(const std::string& mirrorId, const std::string& name) {
  const std::string prefix = "mirror-" + mirrorId + "-";
  return name.starts_with(prefix) &&
         ::fnmatch("??????????T??:??:??Z-????????", name.c_str() + prefix.size(), 0) == 0;
}

Task<Result<std::vector<Snapshot>>> snapshotsOf(Ledger& ledger) {
  auto listed = co_await fetchSnapshots(ledger.site.mds, ledger.dir.ino);
  CO_TRY(listed);
  std::vector<Snapshot> all;
  for (auto s : listed->entries) {
    if (s.getRemoved() || s.getFile().size() != 0) continue;
    const std::string name = nameText(s.getName());
    auto found = co_await lookUp(ledger.site.mds, inView(kListView, ledger.dir.ino), name);
    if (failedWith(found, Errc::kNotFound)) continue;  // it was removed meanwhile
    CO_TRY(found);
    const InodeId top(found->body<schema::MdsReply>().getEntry().getAttr().getIno());
    all.push_back({name, top, s.getNumber(), s.getTimeNs()});
    all.back().locked = s.getLockedUntilNs() != 0;
  }
  co_return all;
}

Task<Result<std::string>> newestOwnSnapshot(Ledger& ledger, std::string mirrorId) {
  auto own = co_await snapshotsOf(ledger);
  CO_TRY(own);
  std::erase_if(*own, [&](const Snapshot& s) { return !isOwnSnapshot(mirrorId, s.name); });
  co_return own->empty() ? "" : own->back().name;
}

Task<Result<void>> noteBase(Ledger& ledger, Snapshot base) {
  auto all = co_await snapshotsOf(ledger);
  CO_TRY(all);
  const uint64_t newest = all->empty() ? base.number : all->back().number;
  co_return co_await ledger.set(kBaseNote,
                                std::to_string(base.number) + " " + std::to_string(newest));
}

Task<Result<Snapshot>> findLastReceived(Ledger& ledger, std::string mirrorId) {
  auto note = co_await ledger.get(kBaseNote);
  CO_TRY(note);
  uint64_t base = 0, undoneUpTo = 0;
  std::istringstream(*note) >> base >> undoneUpTo;
  auto all = co_await snapshotsOf(ledger);
  CO_TRY(all);
  for (const Snapshot& s : *all | std::views::reverse) {
    if (s.revived()) continue;
    if (s.number == base) co_return s;
    if (s.number <= undoneUpTo) continue;
    auto id = co_await ledger.get("id." + std::to_string(s.number));  // ../transfer/FORMAT.md
    CO_TRY(id);
    if (!id->empty() || isOwnSnapshot(mirrorId, s.name)) co_return s;
  }
  co_return fail(Errc::kNotFound,
                 quotedName(ledger.dir.path) + " lacks the snapshot of its last round");
}

Task<Result<void>> prune(Ledger& ledger, std::string mirrorId, uint64_t keep, std::string base,
                         Holds holds) {
  auto own = co_await snapshotsOf(ledger);
  CO_TRY(own);
  // Without the base in the list, this process was stalled, and later rounds have run meanwhile.
  const auto found = std::ranges::find(*own, base, &Snapshot::name);
  if (found == own->end()) co_return {};
  const uint64_t baseNumber = found->number;
  std::erase_if(*own, [&](const Snapshot& s) { return !isOwnSnapshot(mirrorId, s.name); });
  own->resize(own->size() - std::min<uint64_t>(keep, own->size()));
  for (const Snapshot& old : *own) {
    if (old.number >= baseNumber) break;
    if (old.locked || holds.has(old.name)) continue;
    CO_TRY(co_await transfer::dropUnlessInUse(ledger.site, ledger.dir.ino, old.name));
  }
  co_return {};
}

Task<Result<bool>> isLocked(Ledger& ledger, client::LockRequest lock) {
  client::Filesystem& fs = ledger.site.fs;
  auto file = co_await fs.open(ledger.file(), O_RDONLY, false, client::ownCaller());
  CO_TRY(file);
  auto held = co_await fs.testLock(file->handle, lock);
  co_await fs.release(file->handle);
  CO_TRY(held);
  co_return held->type != LockType::kNone;
}

}  // namespace cairn::tools::mirror
