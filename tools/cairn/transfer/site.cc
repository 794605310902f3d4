#include "tools/cairn/transfer/site.h"

#include <fcntl.h>

#include "client/views/documents/document_file.h"
#include "client/views/views.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/daemon/daemon.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/snapshot_list.h"

namespace cairn::tools::transfer {

namespace {

// Interrupts a lock request after `patience`.
struct LockDeadline : Timer {
  LockDeadline(Reactor& reactor, Duration patience) : Timer(reactor) {
    if (patience == 0s) return;
    wait = std::make_shared<client::LockWait>(reactor);
    arm(reactor.now() + patience);
  }
  void fire() override { wait->interrupt(); }

  std::shared_ptr<client::LockWait> wait;
};

Task<Result<void>> askRemoval(Site& site, InodeId dir, std::string name, bool unlessInUse) {
  auto request = [&](schema::MdsRequest::Builder b) {
    auto args = b.initMutate().initSnapshotRemove();
    args.setDir(dir.value);
    args.setName(nameData(name));
    args.setUnlessInUse(unlessInUse);
  };
  CO_TRY(co_await site.mds.ask(request, kRecallPatience));
  co_return {};
}

}  // namespace

Task<Result<void>> withSite(Env& env, std::vector<Endpoint> servers, std::string title,
                            std::function<Task<Result<void>>(Site&)> work) {
  client::Options options;
  options.mds = servers;
  options.readaheadBytes = 2 * kMiB;  // many files are read at once
  options.access.when = client::AccessPolicy::When::kNever;
  options.ignoresReadOnly = true;
  auto fs =
      co_await client::Filesystem::mount(env, options, {title, Daemon::hostName(), Daemon::pid()});
  CO_TRY(fs);
  MdsConnection mds(env, servers);
  Site site{env, **fs, mds};
  site.fs.onSessionLost = [&site] { site.expired = true; };
  auto done = co_await work(site);
  for (auto& file : std::exchange(site.used, {})) co_await site.fs.release(file);
  co_await mds.close();
  auto ended = co_await site.fs.unmount();
  co_return done ? ended : done;
}

Result<void> checkSession(const Site& site) {
  if (!site.expired) return {};
  return fail(Errc::kSessionExpired, "this command was silent for too long; run it again");
}

Task<Result<Snapshot>> findSnapshot(Site& site, Directory dir, std::string name) {
  const Error missing(Errc::kNotFound, quotedName(dir.path) + " is in no snapshot " +
                                           quotedName(name) + "; see: cairn snapshot ls");
  if (name.empty() || name == "." || name == ".." || name.contains('/')) co_return fail(missing);
  auto found = co_await lookUp(site.mds, inView(kListView, dir.ino), name);
  if (failedWith(found, Errc::kNotFound)) co_return fail(missing);
  CO_TRY(found);
  const InodeId top(found->body<schema::MdsReply>().getEntry().getAttr().getIno());
  if (viewOf(top) == kListView)
    co_return fail(Errc::kInvalid, "the snapshot " + quotedName(name) +
                                       " holds only single files; take one of " +
                                       quotedName(dir.path) + " under another name");
  InodeId list = top;  // ends as the `.snap` of the directory of which the snapshot was taken
  while (viewOf(list) != kListView) {
    auto attr = co_await site.fs.getattr(list);
    CO_TRY(attr);
    list = attr->parent;
  }
  auto all = co_await fetchSnapshots(site.mds, liveOf(list));
  CO_TRY(all);
  for (auto s : all->entries)
    if (!s.getRemoved() && nameText(s.getName()) == name)
      co_return Snapshot{name,
                         top,
                         s.getNumber(),
                         s.getTimeNs(),
                         liveOf(list) != dir.ino,
                         s.getLockedUntilNs() != 0};
  co_return fail(missing);
}

Result<void> checkSnapshotRight(const Site& site, const std::string& path) {
  const ClusterKeys* keys = site.env.keys;
  if (keys == nullptr || keys->own().checkRole(KeyRole::ADMIN)) return {};
  return fail(Errc::kPermission,
              quotedName(path) + ": this command takes snapshots, but its key has the role " +
                  roleName(baseRole(keys->own().role)) + "; use a key with the role admin");
}

Task<Result<Snapshot>> takeSnapshot(Site& site, Directory dir, std::string name, IfFull ifFull) {
  auto request = [&](schema::MdsRequest::Builder b) {
    auto args = b.initMutate().initSnapshotCreate();
    args.setEvenIfFull(ifFull == IfFull::kTake);
    args.setDir(dir.ino.value);
    args.setName(nameData(name));
  };
  CO_TRY(co_await site.mds.ask(request, kRecallPatience));
  co_return co_await findSnapshot(site, dir, name);
}

Task<Result<void>> dropSnapshot(Site& site, InodeId dir, std::string name) {
  return askRemoval(site, dir, std::move(name), false);
}

Task<Result<void>> dropUnlessInUse(Site& site, InodeId dir, std::string name) {
  CO_TRY(checkSession(site));  // without its locks, the caller's choice may be outdated
  auto dropped = co_await askRemoval(site, dir, std::move(name), true);
  if (failedWith(dropped, Errc::kBusy)) co_return {};
  co_return dropped;
}

// Exports and QEMU take range locks, which never conflict with a lock of flock(2).
Task<Result<void>> useSnapshot(Site& site, InodeId ino) {
  auto opened = co_await site.fs.open(ino, O_RDONLY, false, client::ownCaller());
  CO_TRY(opened);
  site.used.push_back(opened->handle);
  const client::LockRequest shared{LockSpace::kFlock, 1, {.type = LockType::kRead}};
  auto locked = co_await site.fs.lock(opened->handle, shared, nullptr);
  if (failedWith(locked, Errc::kWouldBlock)) co_return {};  // that other lock keeps it for now
  co_return locked;
}

client::Maker ownMaker() {
  const client::Caller& caller = client::ownCaller();
  return {.uid = caller.uid, .gid = caller.gid, .caller = caller};
}

Task<Result<client::Filesystem::Opened>> lockFile(Site& site, InodeId dir, std::string name,
                                                  std::string path, Duration patience,
                                                  LockPiece piece) {
  // The maker is root, because create() opens an existing file only for root.
  auto file = co_await site.fs.create(dir, name, 0644, {.caller = client::ownCaller()}, O_RDWR);
  if (!file) co_return fail(errorAt(path, file.error()));
  LockDeadline deadline(site.env.reactor, patience);
  auto locked = co_await site.fs.lock(file->handle, {.owner = 1, .piece = piece}, deadline.wait);
  // The previous holder may have removed the file.
  auto named = co_await site.fs.lookup(dir, name);
  if (locked && named && named->ino == file->attr.ino) co_return file;
  co_await site.fs.release(file->handle);
  if (!failedWith(locked, Errc::kWouldBlock) && !failedWith(locked, Errc::kInterrupted))
    CO_TRY(locked);
  co_return fail(Errc::kBusy,
                 quotedName(path) +
                     ": another receive, clone, rollback or mirror is using it; wait for its end");
}

Task<Result<std::string>> readBytes(Site& site, OpenFile file, uint64_t offset, uint64_t length) {
  return client::views::documents::readRange(site.fs, std::move(file), offset, length);
}

Task<Result<void>> writeBytes(Site& site, OpenFile file, uint64_t offset, std::string_view bytes) {
  if (bytes.empty()) co_return {};
  const Bytes raw(reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  co_return co_await site.fs.write(file, offset, site.env.buffers.copyOf(raw));
}

Task<Result<void>> removeEntry(Site& site, InodeId dir, std::string name) {
  const client::Caller& caller = client::ownCaller();
  auto attr = co_await site.fs.lookup(dir, name);
  CO_TRY(attr);
  if (!S_ISDIR(attr->mode)) co_return co_await site.fs.unlink(dir, name, caller);
  CO_TRY(co_await site.fs.rmdir(dir, name, caller));
  // A nested view has no record, and a record that stays is ignored.
  if (attr->view) (void)co_await site.fs.removexattr(kRootInode, viewRecord(attr->ino), caller);
  co_return {};
}

Task<void> exemptFromTrash(Site& site, InodeId dir) {
  if (site.env.keys != nullptr && !site.env.keys->own().checkRole(KeyRole::ADMIN)) co_return;
  // A failure only leaves a useless entry in the trash.
  (void)co_await site.mds.ask(
      [&](schema::MdsRequest::Builder b) { b.initMutate().initTrashSet().setDir(dir.value); });
}

Task<Result<void>> choosePool(Site& site, InodeId ino, PoolId pool) {
  auto status = co_await site.mds.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
  CO_TRY(status);
  const ClusterView view = ClusterView::read(status->body<schema::MdsReply>().getStatus());
  if (view.map.pool(pool) == nullptr) co_return {};
  auto request = [&](schema::MdsRequest::Builder b) {
    auto layout = b.initMutate().initSetLayout();
    layout.setIno(ino.value);
    layout.setPool(view.map.pool(pool)->name);
  };
  CO_TRY(co_await site.mds.ask(request, kRecallPatience));
  co_return {};
}

Task<Result<void>> setFlags(Site& site, InodeId ino, Protection flags) {
  CO_TRY(checkSession(site));
  co_return co_await site.fs.protect(ino, flags, client::ownCaller());
}

std::string viewRecord(InodeId view) {
  return std::string(client::kViewRecord) + std::to_string(view.value);
}

Error errorAt(const std::string& path, const Error& error) {
  std::string reason = error.message.empty() ? error.text() : error.message;
  if (error.code == Errc::kQuota)
    reason += "; raise the limit with `cairn quota set`, or make room, and try again";
  if (error.code == Errc::kNoSpace) reason += "; make room, and try again";
  if (error.code == Errc::kNotEmpty)
    reason =
        "the directory has snapshots or new entries, and cannot be removed; move it out of the "
        "tree";
  return Error(error.code, quotedName(path) + ": " + reason);
}

}  // namespace cairn::tools::transfer
