// `cairn volume create`, `clone`, `resize`, `rm`, `map`, `unmap`, `iscsi`: volumes as files.
#include "tools/cairn/volume.h"
#include "tools/cairn/output.h"

#include <fcntl.h>
#include <linux/falloc.h>
#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <memory>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/cluster/cluster_map.h"
#include "common/config/config.h"
#include "common/daemon/daemon.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/iscsi/target.h"
#include "tools/cairn/loop_device.h"
#include "tools/cairn/stop_signals.h"
#include "tools/cairn/transfer/file_changes.h"
#include "tools/cairn/tree_diff.h"
#include "tools/cairn/volume_list.h"
#include "tools/cairn/volume_map.h"
#include "tools/cairn/volume_session.h"
#include "tools/nbd/owner.h"

namespace cairn::tools::volume {

namespace {

using client::Filesystem;

constexpr uint64_t kSizeUnit = 4 * kKiB;
constexpr unsigned kStopWithinSec = 10;

struct VolumeCommand {
  Target target;
  std::string name, size, pool, source;
  bool json = false, readOnly = false;
};

using Body = std::function<Task<Result<void>>(Session, const VolumeCommand&)>;

Task<Result<void>> inSession(Env& env, const VolumeCommand& o, const Body& body) {
  client::Options options;
  auto mds = o.target.endpoints();
  CO_TRY(mds);
  options.mds = *mds;
  auto fs =
      co_await Filesystem::mount(env, options, {"cairn volume", Daemon::hostName(), Daemon::pid()});
  CO_TRY(fs);
  auto done = co_await body({env, **fs, *mds}, o);
  auto ended = co_await (*fs)->unmount();
  CO_TRY(done);
  co_return ended;
}

int runInSession(const VolumeCommand& o, const Body& body) {
  return runInWorld([&](Env& env, UringReactor&) { return inSession(env, o, body); },
                    o.target.keyFile());
}

// Also accepts short units such as "10G", as other disk tools do.
Result<uint64_t> parseSize(const std::string& text) {
  const bool shortUnit = !text.empty() && std::string_view("KMGT").contains(text.back());
  auto bytes = parseBytes(shortUnit ? text + "iB" : text);
  if (!bytes) return fail(Errc::kInvalid, text + ": " + bytes.error().message);
  if (*bytes == 0 || *bytes % kSizeUnit != 0)
    return fail(Errc::kInvalid, text + ": the size of a volume must be a multiple of 4 KiB");
  return *bytes;
}

// A new file belongs to the caller if the caller owns `directory`, as in a user's own cluster.
// Otherwise it belongs to root.
Task<Result<client::Maker>> makerIn(Filesystem& fs, InodeId directory) {
  auto attr = co_await fs.getattr(directory);
  CO_TRY(attr);
  const client::Caller& caller = client::ownCaller();
  if (attr->uid != caller.uid) co_return client::Maker{.caller = caller};
  co_return client::Maker{.uid = caller.uid, .gid = caller.gid, .caller = caller};
}

Task<Result<InodeId>> makeDirectory(Filesystem& fs) {
  auto found = co_await findDirectory(fs);
  if (found || found.error().code != Errc::kNotFound) co_return found;
  auto maker = co_await makerIn(fs, fs.root());
  CO_TRY(maker);
  auto made = co_await fs.mkdir(fs.root(), std::string(kDirectory), 0700, *maker);
  if (made) co_return made->ino;
  if (made.error().code != Errc::kExists) co_return fail(made.error());
  co_return co_await findDirectory(fs);  // another command created it first
}

struct Found {
  InodeId directory;
  client::Attr file;
};

Task<Result<Found>> find(Filesystem& fs, const std::string& name) {
  auto directory = co_await findDirectory(fs);
  if (directory) {
    auto file = co_await fs.lookup(*directory, name);
    if (file) co_return Found{*directory, *file};
    if (file.error().code != Errc::kNotFound) co_return fail(file.error());
  } else if (directory.error().code != Errc::kNotFound) {
    co_return fail(directory.error());
  }
  co_return fail(Errc::kNotFound,
                 quotedName(name) + ": there is no such volume; cairn volume ls lists the volumes");
}

// Sets the size of a new file, and its pool unless `pool` is empty.
Task<Result<void>> shape(Session s, uint64_t size, std::string pool,
                         const Filesystem::Opened& file) {
  client::AttrChange change;
  change.size = size;
  change.caller = client::ownCaller();
  CO_TRY(co_await s.fs.setattr(file.attr.ino, change));
  if (pool.empty()) co_return Result<void>{};
  // The MDS creates the first chunk together with the file, in the default pool for new files.
  CO_TRY(co_await s.fs.fallocate(file.handle, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                                 kChunkSize));
  MdsConnection connection(s.env, s.mds);
  auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
    auto layout = b.initMutate().initSetLayout();
    layout.setIno(file.attr.ino.value);
    layout.setPool(pool);
  });
  co_await connection.close();
  CO_TRY(reply);
  co_return Result<void>{};
}

using Fill = std::function<Task<Result<void>>(const Filesystem::Opened&)>;

// Makes the volume `name`. Its file gets that name only after `fill` has set the file up.
Task<Result<void>> makeVolume(Session s, std::string name, Fill fill) {
  const Error taken(Errc::kExists, quotedName(name) + ": there is a volume of this name already");
  CO_TRY(checkName(name));
  auto directory = co_await makeDirectory(s.fs);
  CO_TRY(directory);
  if (co_await s.fs.lookup(*directory, name)) co_return fail(taken);
  auto maker = co_await makerIn(s.fs, *directory);
  CO_TRY(maker);
  auto file = co_await s.fs.tmpfile(*directory, 0600, *maker, O_WRONLY);
  if (!file) co_return nbd::failFor(name, file.error());
  Result<client::Attr> named;
  if (auto filled = co_await fill(*file))
    named = co_await s.fs.link(file->attr.ino, *directory, name, client::ownCaller());
  else
    named = fail(filled.error());
  co_await s.fs.release(file->handle);
  if (!named && named.error().code == Errc::kQuota)
    co_return fail(Errc::kQuota,
                   quotedName(name) + " does not fit into /" + std::string(kDirectory) +
                       " (a volume takes its full size, and one inode): " + named.error().message);
  if (!named && named.error().code == Errc::kNoSpace)
    co_return fail(transfer::errorAt(name, named.error()));
  if (!named) co_return fail(named.error().code == Errc::kExists ? taken : named.error());
  std::cout << "volume " << name << " of " << formatBytes(named->size)
            << "; attach it with: cairn volume export " << name << ", or: cairn volume map " << name
            << "\n";
  co_return Result<void>{};
}

Task<Result<void>> create(Session s, const VolumeCommand& o) {
  auto size = parseSize(o.size);
  CO_TRY(size);
  co_return co_await makeVolume(s, o.name, std::bind_front(shape, s, *size, o.pool));
}

// `source` is NAME or NAME@SNAPSHOT.
Task<Result<client::Attr>> findSource(Filesystem& fs, std::string source) {
  const size_t at = source.find('@');
  const std::string name = source.substr(0, at);
  CO_TRY(checkName(name));
  if (at == source.npos) {
    auto live = co_await find(fs, name);
    CO_TRY(live);
    co_return live->file;
  }
  // A snapshot of the directory also has the volumes that were removed since.
  auto inode = co_await fs.lookup(fs.root(), std::string(kDirectory));
  for (const std::string& step : {std::string(".snap"), source.substr(at + 1), name})
    if (inode) inode = co_await fs.lookup(inode->ino, step);
  if (inode || (inode.error().code != Errc::kNotFound && inode.error().code != Errc::kInvalid))
    co_return inode;
  co_return fail(Errc::kNotFound, quotedName(source) +
                                      ": no snapshot of this name has this volume; on a mount, " +
                                      "/.volumes/.snap shows the snapshots");
}

Task<Result<void>> copyVolume(Session s, const VolumeCommand& o, const Filesystem::Opened& from,
                              const Filesystem::Opened& to) {
  const std::string remedy = "take a snapshot of /.volumes, and clone NAME@SNAPSHOT";
  if (!inSnapshot(from.attr.ino)) {
    auto locked = co_await nbd::own(s.env, s.fs, s.mds, from.attr.ino, from.handle, true);
    if (!locked && locked.error().code == Errc::kBusy)
      co_return fail(Errc::kBusy,
                     quotedName(o.source) + ": " + locked.error().message + ", or " + remedy);
    CO_TRY(locked);
    // The lock is only a test. Holding it would make an export fail that restarts meanwhile.
    co_await s.fs.unlockRanges(from.handle, nbd::kLockOwner);
  }
  auto before = co_await s.fs.getattr(from.attr.ino);
  CO_TRY(before);
  MdsConnection connection(s.env, s.mds);
  auto stored = co_await transfer::findMainPool(connection, *before);
  co_await connection.close();
  CO_TRY(stored);
  if (*stored != to.attr.pool && before->size != 0) {  // blocks are shared only in one pool
    auto map = co_await fetchMap(s);
    CO_TRY(map);
    if (const Pool* pool = map->pool(*stored))
      CO_TRY(co_await shape(s, 1, pool->name, to));  // the copy extends the file
  }
  uint64_t done = 0;
  while (done < before->size) {
    auto copied = co_await s.fs.copyRange(from.handle, done, to.handle, done, before->size - done);
    if (stopSignalled()) co_return fail(Errc::kInterrupted, "interrupted; no volume was made");
    CO_TRY(copied);
    if (*copied == 0) break;
    done += *copied;
  }

  auto after = co_await s.fs.getattr(from.attr.ino);
  CO_TRY(after);
  if (done != before->size || dataDiffers(*before, *after))
    co_return fail(Errc::kBusy, quotedName(o.source) + " was written during the copy; " + remedy);
  co_return co_await s.fs.fsync(to.handle);
}

Task<Result<void>> clone(Session s, const VolumeCommand& o) {
  // The unnamed copy counts for quotas until the session ends, so a signal must not skip that end.
  catchStopSignals(kStopWithinSec);
  auto source = co_await findSource(s.fs, o.source);
  CO_TRY(source);
  auto from = co_await s.fs.open(source->ino, O_RDONLY, false, client::ownCaller());
  CO_TRY(from);
  auto made = co_await makeVolume(s, o.name, std::bind_front(copyVolume, s, std::cref(o), *from));
  co_await s.fs.release(from->handle);
  co_return made;
}

// Locks the volume until the handle is released. Fails if it is attached; with `shared`, only if
// it is attached for a single writer.
Task<Result<std::shared_ptr<client::Handle>>> take(Session s, const std::string& name, InodeId ino,
                                                   bool shared = false) {
  auto opened = co_await s.fs.open(ino, shared ? O_RDONLY : O_WRONLY);
  if (!opened) co_return nbd::failFor(name, opened.error());
  auto owned = co_await nbd::own(s.env, s.fs, s.mds, ino, opened->handle, shared);
  if (owned) co_return opened->handle;
  co_await s.fs.release(opened->handle);
  const std::string& why = owned.error().message;
  co_return fail(owned.error().code, quotedName(name) + ": " + why + ", with: cairn volume " +
                                         (why.starts_with(nbd::kMapped) ? "unmap " : "unexport ") +
                                         quotedName(name));
}

// Calls on a mount run on another thread: the mount may recall a lease of this command's session.
template <class Work>
auto viaMount(Session s, Work work) -> Task<decltype(work())> {
  decltype(work()) result;
  co_await offloaded(s.env.reactor, [&] { result = work(); });
  co_return result;
}

// The guest of an earlier export may still wait for its server. It must not resume on a disk that
// this command has changed. `change` is a participle, such as "mapped".
Task<Result<void>> forbidResume(Filesystem& fs, InodeId ino, const char* change) {
  auto last = co_await fs.getxattr(ino, nbd::kAttachedBy);
  if (!last && last.error().code == Errc::kNoAttribute) co_return {};
  CO_TRY(last);
  if (last->starts_with(nbd::kNoMachine)) co_return {};
  const std::string reason =
      "host " + Daemon::hostName() + " has " + change + " the volume since its last export";
  co_return co_await fs.setxattr(ino, nbd::kAttachedBy, std::string(nbd::kNoMachine) + reason, 0,
                                 false);
}

// Closing `locked.file` is a call on the mount, so `locked` must outlive the session.
Task<Result<void>> lockOnMount(LockedVolume& locked, Session s, const VolumeCommand& o) {
  CO_TRY(checkName(o.name));
  auto found = co_await find(s.fs, o.name);
  CO_TRY(found);
  const InodeId ino = found->file.ino;
  // The mapping takes the lock through a mount. That refusal would not name the owner.
  auto tried = co_await take(s, o.name, ino, o.readOnly);
  CO_TRY(tried);
  co_await s.fs.release(*tried);
  auto file = co_await viaMount(s, [&] { return lockForMapping(s.mds, o.name, ino, o.readOnly); });
  if (!file) co_return nbd::failFor(o.name, file.error());
  locked = {o.name, found->file, std::move(*file), o.readOnly};
  Result<void> marked;  // before the device exists, because this command can be killed
  if (!o.readOnly) marked = co_await forbidResume(s.fs, ino, "mapped");
  if (!marked) co_return nbd::failFor(o.name, marked.error());
  co_return {};
}

// Locks the volume for a mapping, ends the session, and calls `use`. Returns the exit code.
int runLocked(const VolumeCommand& o, const std::function<Result<void>(const LockedVolume&)>& use) {
  LockedVolume locked;
  if (runInSession(o, std::bind_front(lockOnMount, std::ref(locked))) != 0) return 1;
  const auto used = use(locked);
  return used ? 0 : exitCodeOf(nbd::failFor(o.name, used.error()));
}

Result<void> mapVolume(const LockedVolume& locked) {
  const auto device = startMapping(*locked.file, locked.readOnly);
  TRY(device);
  std::cout << *device << "\n";
  return {};
}

// Shrinks the file only while `alone` holds its lock.
Task<Result<void>> setSize(Filesystem& fs, InodeId ino, uint64_t size,
                           std::shared_ptr<client::Handle> alone) {
  client::AttrChange change;
  change.size = size;
  change.caller = client::ownCaller();
  change.onlyGrows = !alone;
  change.through = std::move(alone);
  CO_TRY(co_await fs.setattr(ino, change));
  co_return {};
}

Task<Result<void>> resize(Session s, const VolumeCommand& o) {
  auto size = parseSize(o.size);
  CO_TRY(size);
  auto found = co_await find(s.fs, o.name);
  CO_TRY(found);
  std::shared_ptr<client::Handle> alone;
  if (*size < found->file.size) {
    auto taken = co_await take(s, o.name, found->file.ino);
    CO_TRY(taken);
    alone = *taken;
  }
  Result<void> done;
  if (alone) done = co_await forbidResume(s.fs, found->file.ino, "shrunk");
  if (done) done = co_await setSize(s.fs, found->file.ino, *size, alone);
  if (alone) co_await s.fs.release(alone);
  if (!done) co_return nbd::failFor(o.name, done.error());
  auto grown = co_await viaMount(s, [&] { return growMapping(s.mds, o.name, found->file.ino); });
  if (!grown) co_return nbd::failFor(o.name, grown.error());
  std::cout << "volume " << o.name << " has " << formatBytes(*size);
  if (!grown->empty())
    std::cout << ", and so has " << *grown;
  else if (!alone)
    std::cout << "; NBD clients see the new size when they reconnect, a vhost-user guest within a "
                 "second, and a mapping when this command runs on its host";
  std::cout << "\n";
  co_return Result<void>{};
}

// The wait for a lock can take seconds, in which the name may pass to another volume.
Task<Result<void>> unlinkVolume(Filesystem& fs, const std::string& name, InodeId locked) {
  auto found = co_await find(fs, name);
  CO_TRY(found);
  if (found->file.ino != locked)
    co_return fail(Errc::kBusy, quotedName(name) + ": was replaced meanwhile; nothing was removed");
  co_return co_await fs.unlink(found->directory, name, client::ownCaller());
}

Task<Result<void>> remove(Session s, const VolumeCommand& o) {
  auto found = co_await find(s.fs, o.name);
  CO_TRY(found);
  auto alone = co_await take(s, o.name, found->file.ino);
  CO_TRY(alone);
  auto done = co_await unlinkVolume(s.fs, o.name, found->file.ino);
  co_await s.fs.release(*alone);
  if (!done && done.error().code == Errc::kPermission)
    done.error().message.insert(0, "/.volumes/" + shownName(o.name) + " or its directory: ");
  co_return done;
}

Task<Result<void>> list(Session s, const VolumeCommand& o) {
  return listVolumes(s, o.json);
}

std::shared_ptr<VolumeCommand> addCommand(CLI::App& volume, int& exitCode, const char* name,
                                          const char* description, Body body) {
  auto o = std::make_shared<VolumeCommand>();
  auto* c = volume.add_subcommand(name, description);
  addTargetOptions(*c, o->target);
  c->callback([o, body, &exitCode] {
    exitCode = runInSession(*o, body);
    if (exitCode != 0) raiseStopSignal();
  });
  return o;
}

// Opens a session only if it must, so that it also works while the cluster is down.
int unmapVolume(const VolumeCommand& o) {
  std::optional<InodeId> ino;
  const auto identify = [&ino](Session s, const VolumeCommand& named) -> Task<Result<void>> {
    auto found = co_await find(s.fs, named.name);
    CO_TRY(found);
    ino = found->file.ino;
    co_return {};
  };
  if (isAmbiguous(o.target, o.name) && runInSession(o, identify) != 0)
    return exitCodeOf(fail(
        Errc::kNotFound,
        o.name + ": cannot tell which device maps it; give the device instead (see: losetup)"));
  return exitCodeOf(unmap(o.target, o.name, ino));
}

void addMappingCommands(CLI::App& volume, int& exitCode) {
  auto o = std::make_shared<VolumeCommand>();
  const auto add = [&](const char* name, const char* description) {
    auto* c = volume.add_subcommand(name, description);
    addTargetOptions(*c, o->target);
    c->add_option("NAME", o->name, "The volume")->required();
    c->add_flag("--read-only", o->readOnly, "The device refuses writes");
    return c;
  };
  auto t = std::make_shared<iscsi::TargetOptions>();
  auto* c = add("iscsi", "Serve a volume over iSCSI until this command is stopped; needs tgt");
  c->add_option("--listen", t->listen, "HOST:PORT, or several with commas")
      ->type_name("ADDR")
      ->required();
  c->add_option("--chap", t->chapFile, "Users and their secrets; a missing file is created")
      ->type_name("FILE")
      ->required();
  c->add_option("--threads", t->threads,
                "Requests at a time (default: 1); see cairn-iscsi(7) first")
      ->type_name("N")
      ->check(CLI::Range(1, 128));
  c->add_flag("--thin", t->thin, "Let initiators free space with UNMAP; see cairn-iscsi(7) first");
  c->callback([o, t, &exitCode] {
    const auto settings = iscsi::prepare(*t);
    exitCode = settings ? runLocked(*o, std::bind_front(iscsi::serve, *settings))
                        : exitCodeOf(fail(settings.error()));
  });
  c = add("map", "Make a volume a block device of this machine; prints the device");
  c->callback([o, &exitCode] { exitCode = runLocked(*o, mapVolume); });
}

}  // namespace

KeyId confinedKeyIn(const std::string& file) {
  ClusterKeys keys(ClusterKeys::ofProcess(file));
  return keys.load() && keys.own().confined() ? keys.own().id : KeyId{};
}

Result<void> checkName(const std::string& name) {
  constexpr size_t kMaxName = 64;
  constexpr std::string_view kAllowed =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  if (name.empty() || name.size() > kMaxName || std::string_view("._-").contains(name[0]) ||
      name.find_first_not_of(kAllowed) != std::string::npos)
    return fail(Errc::kInvalid, quotedName(name) +
                                    ": the name of a volume has 1 to 64 letters, digits, dots, "
                                    "dashes and underscores, and begins with a letter or a digit");
  return {};
}

}  // namespace cairn::tools::volume

namespace cairn::tools {

void addVolumeCommand(CLI::App& app, int& exitCode) {
  auto* v = app.add_subcommand("volume", "Block volumes, for virtual machines or as local devices");
  v->require_subcommand(1);
  auto sized = [&](const char* name, const char* description, volume::Body body) {
    auto o = volume::addCommand(*v, exitCode, name, description, std::move(body));
    auto* c = v->get_subcommand(name);
    c->add_option("NAME", o->name, "The volume")->required();
    c->add_option("SIZE", o->size, "Like 20GiB")->required();
    return o;
  };
  auto create =
      sized("create", "Create a volume; it takes space as it is written to", volume::create);
  v->get_subcommand("create")
      ->add_option("--pool", create->pool, "Pool for its data (default: as other new files)")
      ->type_name("NAME");
  auto clone = volume::addCommand(*v, exitCode, "clone",
                                  "Make a volume that shares the blocks of another", volume::clone);
  v->get_subcommand("clone")
      ->add_option("SOURCE", clone->source, "A volume, or VOLUME@SNAPSHOT")
      ->required();
  v->get_subcommand("clone")->add_option("NAME", clone->name, "The new volume")->required();
  auto ls = volume::addCommand(*v, exitCode, "ls", "List the volumes, and where they are attached",
                               volume::list);
  v->get_subcommand("ls")->add_flag("--json", ls->json, "Print JSON");
  sized("resize", "Change the size; a volume that is attached can only grow", volume::resize);
  auto rm = volume::addCommand(*v, exitCode, "rm", "Remove a volume with its data", volume::remove);
  v->get_subcommand("rm")->add_option("NAME", rm->name, "The volume")->required();
  volume::addTransferCommands(*v, exitCode);
  volume::addExportCommands(*v, exitCode);
  volume::addMappingCommands(*v, exitCode);
  auto unmapped = std::make_shared<volume::VolumeCommand>();
  auto* unmap = v->add_subcommand("unmap", "Remove the block device of a mapped volume");
  addTargetOptions(*unmap, unmapped->target);
  unmap->add_option("NAME", unmapped->name, "The volume, or its device")->required();
  unmap->callback([unmapped, &exitCode] { exitCode = volume::unmapVolume(*unmapped); });
}

}  // namespace cairn::tools
