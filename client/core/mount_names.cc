// Names and attributes. The MDS does the work; its replies are merged with this client's unflushed
// changes.
#include <fcntl.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <cstring>

#include "client/core/letter_case.h"
#include "client/core/mount.h"
#include "client/core/totals.h"
#include "common/base/snapshot_inodes.h"
#include "common/logging/log.h"

namespace cairn::client {

namespace {
// Changes the inode's stamp before and after a mutation: a reply in between may show either state.
class Changing {
 public:
  Changing(LeaseTable& leases, InodeId ino) : leases_(leases), ino_(ino) { leases_.changed(ino_); }
  ~Changing() { leases_.changed(ino_); }
  Changing(const Changing&) = delete;
  Changing& operator=(const Changing&) = delete;

 private:
  LeaseTable& leases_;
  const InodeId ino_;
};

class ChangingXattrs {
 public:
  ChangingXattrs(LeaseTable& leases, InodeId ino)
      : leases_(leases), ino_(ino), changing_(leases, ino) {
    leases_.learnBare(ino_, false);
  }
  ~ChangingXattrs() { leases_.learnBare(ino_, false); }
  ChangingXattrs(const ChangingXattrs&) = delete;
  ChangingXattrs& operator=(const ChangingXattrs&) = delete;

 private:
  LeaseTable& leases_;
  const InodeId ino_;
  Changing changing_;
};

// The permission bits, if the access control list says no more than these. `cp -a` sets modes so.
std::optional<uint32_t> modeOfAcl(const std::string& value) {
  struct {
    posix_acl_xattr_header header;
    posix_acl_xattr_entry user, group, other;
  } acl;
  if (value.size() != sizeof acl) return std::nullopt;
  std::memcpy(&acl, value.data(), sizeof acl);
  if (acl.header.a_version != POSIX_ACL_XATTR_VERSION || acl.user.e_tag != ACL_USER_OBJ ||
      acl.group.e_tag != ACL_GROUP_OBJ || acl.other.e_tag != ACL_OTHER ||
      (acl.user.e_perm | acl.group.e_perm | acl.other.e_perm) > 7)
    return std::nullopt;
  return acl.user.e_perm << 6 | acl.group.e_perm << 3 | acl.other.e_perm;
}
}  // namespace

Task<Result<Attr>> Mount::lookup(InodeId parent, std::string name) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  // While a file's commit is in flight, only its File knows the attributes.
  if (const auto file = files_.find(mds_.names().name(parent, name).value_or(InodeId{}));
      file && file->pending() && file->currentUnder(LeaseMode::kWrite))
    co_return access_.shown(file->attr());
  noteLookup(parent, name);
  auto attr = co_await mds_.lookup(parent, std::move(name), readsFiles());
  CO_TRY(attr);
  co_return see(*attr);
}

Task<Result<std::string>> Mount::spelling(InodeId dir, std::string name) {
  constexpr uint32_t kEntriesPerPage = 1024;
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  std::optional<std::string> found = mds_.names().spelling(dir, name);
  if (!found) {
    // The size of the directory tells the cache whether it has all names.
    CO_TRY(co_await mds_.getattr(dir));
    found = mds_.names().spelling(dir, name);
  }
  SpellingChoice choice(std::move(name));
  for (uint64_t cookie = 0; !found;) {
    auto listed = co_await mds_.readdir(dir, cookie, kEntriesPerPage, false);
    CO_TRY(listed);
    for (const DirEntry& entry : listed->page.entries) {
      choice.consider(entry.name);
      cookie = entry.cookie;
    }
    if (listed->page.end) found = choice.best();
  }
  if (found->empty()) co_return fail(Errc::kNotFound);
  co_return std::move(*found);
}

Task<Result<Attr>> Mount::getattr(InodeId ino, bool toRead) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  auto file = files_.find(ino);
  // A local write(2) may put its bytes into a page before this read gets to it. They may be seen
  // only under the write lease.
  if (toRead && file && file->mapped()) {
    CO_TRY(co_await file->holdToMap());
  }
  if (file && file->current()) co_return access_.shown(file->attr());
  const uint64_t asked = core_.nameChanges;
  auto attr = co_await mds_.getattr(ino);
  CO_TRY(attr);
  file = files_.find(ino);
  if (!file) co_return access_.shown(*attr);
  file->learn(*attr, {.nameChanges = asked, .chunkVersion = 0});
  co_return access_.shown(file->attr());
}

// A reply that arrives during the change may show the state before or after it.
Task<Result<void>> Mount::changeNames(Task<Result<void>> change) {
  ++core_.nameChanges;
  auto done = co_await std::move(change);
  ++core_.nameChanges;
  co_return done;
}

Task<Result<void>> Mount::dropName(Task<Result<InodeId>> change) {
  ++core_.nameChanges;
  auto kept = co_await std::move(change);
  ++core_.nameChanges;
  CO_TRY(kept);
  keepRemoved(*kept);
  co_return Result<void>{};
}

// An inode that loses its last name is kept until the kernel forgets it. `ino` may be 0.
void Mount::keepRemoved(InodeId ino) {
  if (!ino) return;
  files_.keep(ino);
  if (!kernel_.hasInode || !kernel_.hasInode(ino)) files_.forgotten(ino);
}

Task<Result<Attr>> Mount::setattr(InodeId ino, AttrChange change) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  Changing changing(leases_, ino);
  if (change.atime) co_await access_.supersede(ino);
  auto file = files_.find(ino);
  // A query could wait at the MDS for a recall of this mount, and that for this truncation.
  if (change.size && !(file && file->loaded())) {
    auto known = co_await files_.fetch(ino);
    CO_TRY(known);
    file = *known;
  }
  // A later write-back of mapped pages would replace the new mtime. During a truncation the kernel
  // writes no page back.
  const bool dates = change.mtime && !change.mtime->now && !change.size;
  if (dates && file && file->mayHideStores()) co_await core_.dropPages(ino);
  if (file && file->hold(local_.withTimes(ino, change), maps_.mdsTimeNs()))
    co_return access_.shown(file->attr());
  if (const auto changed = local_.setattr(ino, change)) co_return see(*changed);
  if (file) {
    auto attr = co_await file->setattr(std::move(change));
    CO_TRY(attr);
    co_return access_.shown(*attr);
  }
  auto attr = co_await mds_.setattr(ino, std::move(change));
  CO_TRY(attr);
  co_return see(*attr);
}

Task<Result<void>> Mount::protect(InodeId ino, Protection protection, Caller caller) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  Changing changing(leases_, ino);
  if (auto file = co_await files_.fetch(ino)) {
    CO_TRY(co_await (*file)->protect(protection, std::move(caller)));
  } else {
    if (file.error().code != Errc::kIsDirectory) co_return fail(file.error());
    CO_TRY(co_await mds_.protect(ino, protection, std::move(caller)));
  }
  if (core_.kernel.onModeChanged) core_.kernel.onModeChanged(ino);
  co_return Result<void>{};
}

Task<Result<std::string>> Mount::readlink(InodeId ino) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  auto target = co_await mds_.readlink(ino);
  CO_TRY(target);
  access_.read(target->link);
  co_return std::move(target->path);
}

Task<Result<Attr>> Mount::make(MakeRequest what) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  if (viewOf(what.parent) == kListView && !options_.makesSnapshots)
    co_return fail(Errc::kPermission, "this mount has the option nomksnap");
  Changing changing(leases_, what.parent);
  if (const auto made = co_await local_.make(what)) co_return *made;
  auto entry = co_await mds_.make(std::move(what));
  CO_TRY(entry);
  co_return see(entry->attr);
}

Task<Result<Attr>> Mount::mknod(InodeId parent, std::string name, uint32_t mode, uint64_t rdev,
                                Maker maker) {
  return make({.parent = parent,
               .name = std::move(name),
               .mode = mode,
               .uid = maker.uid,
               .gid = maker.gid,
               .umask = maker.umask,
               .rdev = rdev,
               .target = {},
               .open = false,
               .unnamed = false,
               .caller = maker.caller});
}

Task<Result<Attr>> Mount::mkdir(InodeId parent, std::string name, uint32_t mode, Maker maker) {
  return mknod(parent, std::move(name), S_IFDIR | (mode & 07777), 0, maker);
}

Task<Result<Attr>> Mount::symlink(InodeId parent, std::string name, std::string target,
                                  Maker maker) {
  return make({.parent = parent,
               .name = std::move(name),
               .mode = S_IFLNK | 0777,
               .uid = maker.uid,
               .gid = maker.gid,
               .umask = 0,
               .rdev = 0,
               .target = std::move(target),
               .open = false,
               .unnamed = false,
               .caller = maker.caller});
}

// The end of a session breaks the handles of its locks before a new session begins.
Result<std::optional<SessionId>> Mount::sessionOf(const std::shared_ptr<Handle>& lock) const {
  if (!lock) return std::nullopt;
  TRY(lock->usable());
  return session_.id();
}

// Stores a file that a new name is about to publish. Fails once if some of its data was lost.
Task<Result<void>> Mount::storeWhole(std::shared_ptr<File> file) {
  auto synced = co_await file->sync(false);
  if (auto lost = file->errors().atPublish()) co_return fail(std::move(*lost));
  co_return synced;
}

Task<Result<Attr>> Mount::link(InodeId ino, InodeId newParent, std::string newName, Caller caller,
                               std::shared_ptr<Handle> lock) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  auto only = sessionOf(lock);
  CO_TRY(only);
  // Programs such as ostree trust a file from O_TMPFILE once it has a name, unless the machine has
  // rebooted. But a mount can also crash, or lose its session, without a reboot.
  if (auto file = files_.find(ino); file && file->attr().nlink == 0 && kernel_.hasInode)
    CO_TRY(co_await storeWhole(std::move(file)));
  Changing inode(leases_, ino);
  Changing directory(leases_, newParent);
  if (!lock)
    if (const auto linked = co_await local_.link(ino, newParent, newName, caller))
      co_return see(*linked);
  auto attr = co_await mds_.link(ino, newParent, std::move(newName), std::move(caller), *only);
  CO_TRY(attr);
  co_return see(*attr);
}

Task<Result<void>> Mount::remove(RemoveRequest what, std::shared_ptr<Handle> lock,
                                 const Attr* victim) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  auto only = sessionOf(lock);
  CO_TRY(only);
  const auto kept = lock || victim != nullptr ? std::nullopt : co_await local_.remove(what);
  if (!kept) co_return co_await dropName(mds_.remove(std::move(what), *only, victim));
  keepRemoved(*kept);
  co_return Result<void>{};
}

Task<Result<void>> Mount::unlink(InodeId parent, std::string name, Caller caller,
                                 std::shared_ptr<Handle> lock, const Attr* victim) {
  return remove({parent, std::move(name), false, !!kernel_.hasInode, std::move(caller)},
                std::move(lock), victim);
}

Task<Result<void>> Mount::rmdir(InodeId parent, std::string name, Caller caller) {
  return remove({parent, std::move(name), true, !!kernel_.hasInode, std::move(caller)}, nullptr,
                nullptr);
}

// "Write, close, rename" must leave the old file or the whole new one, also after a crash or a late
// error. The kernel has just looked both names up, so they are cached.
Task<Result<void>> Mount::storeReplacement(InodeId parent, std::string name, InodeId newParent,
                                           std::string newName) {
  auto target = co_await mds_.lookup(newParent, std::move(newName));
  if (!target && target.error().code == Errc::kNotFound) co_return Result<void>{};
  CO_TRY(target);
  auto source = co_await mds_.lookup(parent, std::move(name));
  CO_TRY(source);
  auto file = files_.find(source->ino);
  if (!file) co_return Result<void>{};
  co_return co_await storeWhole(std::move(file));
}

// Fails once if the process has lost data of a file, unless that file was synced, emptied or
// removed, or this rename replaces it.
Task<Result<void>> Mount::warnWriter(uint32_t pid, InodeId newParent, std::string newName) {
  const auto damaged = warnings_.take(pid, env_.reactor.now());
  if (damaged.empty()) co_return {};
  const auto replaced = co_await mds_.lookup(newParent, std::move(newName));
  for (const InodeId ino : damaged) {
    const auto file = files_.find(ino);
    if (!file || file->attr().nlink == 0 || (replaced && replaced->ino == ino)) continue;
    if (auto lost = file->errors().unsynced()) {
      env_.log.error("a rename fails, because its process has lost written data",
                     {{"pid", pid}, {"inode", ino.value}});
      co_return fail(std::move(*lost));
    }
  }
  co_return {};
}

Task<Result<void>> Mount::rename(InodeId parent, std::string name, InodeId newParent,
                                 std::string newName, uint32_t flags, Caller caller,
                                 std::shared_ptr<Handle> lock, const Attr* victim) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  auto only = sessionOf(lock);
  CO_TRY(only);
  // Programs on a kernel mount may also rename a file that is still open, or ignore a failed close.
  Result<void> stored, warned;  // both run, so that only one rename fails
  if (!options_.closeWaits || kernel_.hasInode)
    stored = co_await storeReplacement(parent, name, newParent, newName);
  if (kernel_.hasInode) warned = co_await warnWriter(caller.pid, newParent, newName);
  CO_TRY(stored);
  CO_TRY(warned);
  RenameRequest what{parent, std::move(name),    newParent,        std::move(newName),
                     flags,  !!kernel_.hasInode, std::move(caller)};
  const auto kept = lock || victim != nullptr ? std::nullopt : co_await local_.rename(what);
  if (!kept) co_return co_await dropName(mds_.rename(std::move(what), *only, victim));
  keepRemoved(*kept);
  co_return Result<void>{};
}

Task<Result<DirPage>> Mount::readdir(InodeId dir, uint64_t cookie, uint32_t limit, bool plus,
                                     bool quiet) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  auto page = co_await mds_.readdir(dir, cookie, limit, plus, readsFiles());
  CO_TRY(page);
  auto& [out, attrs, directory] = *page;
  if (!quiet) access_.read(directory);
  walks_.listed(dir, cookie, out.entries);
  for (size_t i = 0; i < attrs.size(); ++i)
    if (attrs[i].ino) out.entries[i].attr = see(attrs[i]);
  co_return std::move(out);
}

// The kernel asks for xattrs (ACLs, security.capability) of nearly every inode in use, and hardly
// any inode has one.
bool Mount::hasNoXattrs(InodeId ino) {
  const bool leased =
      leases_.tryUse(ino, LeaseMode::kRead) || leases_.tryUse(ino, LeaseMode::kShared);
  return leased && leases_.bare(ino);
}

Task<Result<std::string>> Mount::getxattr(InodeId ino, std::string name) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  // The kernel caches an ACL, or its absence, until the inode is invalidated.
  if (auto file = files_.find(ino); file && name.starts_with("system.posix_acl_"))
    file->kernel().attrsKept();
  if (hasNoXattrs(ino) && name != kTotalsXattr) co_return fail(Errc::kNoAttribute);
  const bool capability = name == "security.capability";
  const auto before = leases_.stamp(ino);
  auto value = co_await mds_.getxattr(ino, std::move(name));
  // The kernel asks before the first write, which then need not remove the attribute.
  if (capability && !value && value.error().code == Errc::kNoAttribute &&
      before == leases_.stamp(ino))
    if (auto file = files_.find(ino)) file->noCapability();
  co_return value;
}

Task<Result<std::vector<std::string>>> Mount::listxattr(InodeId ino) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  if (hasNoXattrs(ino)) co_return std::vector<std::string>{};
  co_return co_await mds_.listxattr(ino);
}

// A held chmod or chown would otherwise undo a later access control list or capability.
Task<Result<void>> Mount::sendHeld(InodeId ino) {
  if (auto file = files_.find(ino); file && file->holds()) CO_TRY(co_await file->sync(false));
  co_return Result<void>{};
}

Task<Result<void>> Mount::setxattr(InodeId ino, std::string name, std::string value, uint32_t flags,
                                   bool dropSgid, Caller caller) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  const auto mode =
      name == "system.posix_acl_access" && flags == 0 ? modeOfAcl(value) : std::nullopt;
  if (auto file = files_.find(ino); file && mode) {
    AttrChange change;
    change.mode = (file->attr().mode & 07000) | *mode;
    change.caller = caller;
    leases_.changed(ino);
    if (file->hold(change, maps_.mdsTimeNs())) co_return Result<void>{};
  }
  if (const auto inode = delegations_.changeable(ino); inode && mode && !dropSgid) {
    AttrChange change;
    change.mode = (inode->mode & 07000) | *mode;
    change.caller = caller;
    if (local_.setattr(ino, change)) co_return Result<void>{};
  }
  CO_TRY(co_await sendHeld(ino));
  ChangingXattrs changing(leases_, ino);
  auto set = co_await changeNames(
      mds_.setxattr(ino, std::move(name), std::move(value), flags, dropSgid, std::move(caller)));
  if (auto file = files_.find(ino)) file->doubtCapability();
  co_return set;
}

Task<Result<void>> Mount::removexattr(InodeId ino, std::string name, Caller caller) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  // `cp -a` removes the default list of each directory. Removing an absent list succeeds.
  if (const auto inode = delegations_.changeable(ino);
      inode && inode->bare && name == "system.posix_acl_default")
    co_return Result<void>{};
  ChangingXattrs changing(leases_, ino);
  co_return co_await changeNames(mds_.removexattr(ino, std::move(name), std::move(caller)));
}

Task<Result<void>> Mount::audit(Audited what, InodeId ino, std::string path, Caller caller) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  if (caller.process.empty() && describeCaller) caller = describeCaller(std::move(caller));
  co_return co_await mds_.audit(what, ino, std::move(path), std::move(caller));
}

Task<Result<Capacity>> Mount::statfs(InodeId ino) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  co_return co_await mds_.statfs(ino);
}

}  // namespace cairn::client
