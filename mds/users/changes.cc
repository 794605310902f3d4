#include "mds/users/changes.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>

#include "common/base/rename_flags.h"
#include "common/base/reserved_names.h"
#include "mds/ops/xattrs.h"
#include "mds/users/permissions.h"

namespace cairn::mds {
namespace {

class ChangeCheck {
 public:
  ChangeCheck(const KeyUser& user, OpContext& ctx)
      : user_(user), ctx_(ctx), may_(user, std::bind_front(ops::xattrOf, std::ref(ctx))) {}

  // A mutation that is not listed here is refused.
  Result<void> run(schema::Mutation::Reader m) {
    using Kind = schema::Mutation::Which;
    switch (m.which()) {
      case Kind::MAKE:
        return make(m.getMake());
      case Kind::LINK:
        return link(m.getLink());
      case Kind::REMOVE:
        return remove(m.getRemove());
      case Kind::RENAME:
        return rename(m.getRename());
      case Kind::SETATTR:
        return setattr(m.getSetattr());
      case Kind::SETXATTR:
        return setxattr(m.getSetxattr());
      case Kind::REMOVEXATTR:
        return xattr(m.getRemovexattr().getIno(), nameOf(m.getRemovexattr().getName()));
      case Kind::ALLOC_CHUNKS:
        return write(m.getAllocChunks().getIno());
      case Kind::REMOVE_CHUNKS:
        return write(m.getRemoveChunks().getIno());
      case Kind::COMMIT_WRITE:
        return write(m.getCommitWrite().getIno());
      case Kind::TAIL_CLEANED:
        return write(m.getTailCleaned().getIno());
      // The operations on the trash check their caller. The other two change no file.
      case Kind::TRASH_RESTORE:
        return restore(m.getTrashRestore());
      case Kind::TRASH_PURGE:
      case Kind::SESSION_OPEN:
      case Kind::AUDIT:
        return {};
      default:
        return notForUserKeys();
    }
  }

 private:
  struct Entry {
    const Inode* dir;
    const Inode* inode;  // null if the name is free
  };

  static Result<void> require(bool allowed) {
    if (allowed) return {};
    return fail(Errc::kPermission);
  }

  Result<Entry> entry(uint64_t parent, capnp::Data::Reader name) {
    // A view keeps its state under this name, and a new view would adopt a prepared directory.
    TRY(require(nameOf(name) != kViewStateName));
    auto dir = ctx_.directory(InodeId(parent));
    TRY(dir);
    auto inode = ctx_.child(**dir, nameOf(name));
    TRY(inode);
    return Entry{*dir, *inode};
  }

  // Checks the right to add, replace or remove the entry.
  Result<void> change(const Entry& e) {
    TRY(may_.check(*e.dir, W_OK | X_OK));
    return require(e.inode == nullptr || (e.dir->mode & S_ISVTX) == 0 || may_.owns(*e.dir) ||
                   may_.owns(*e.inode));
  }

  Result<void> make(schema::Make::Reader args) {
    auto e = entry(args.getParent(), args.getUnnamed() ? capnp::Data::Reader() : args.getName());
    TRY(e);
    if (e->inode != nullptr) return fail(Errc::kExists);
    TRY(change(*e));
    const uint32_t mode = args.getMode();
    const bool device = S_ISBLK(mode) || (S_ISCHR(mode) && args.getRdev() != 0);  // 0: a whiteout
    const uint32_t gid = (e->dir->mode & S_ISGID) != 0 ? e->dir->gid : args.getGid();
    return require(!device && !may_.lendsForeignGroup(mode, gid));
  }

  Result<void> link(schema::Link::Reader args) {
    auto e = entry(args.getParent(), args.getName());
    TRY(e);
    if (e->inode != nullptr) return fail(Errc::kExists);
    auto found = ctx_.inode(InodeId(args.getIno()));
    TRY(found);
    // As with fs.protected_hardlinks of proc(5).
    if (const Inode& file = **found; !may_.owns(file)) {
      auto writable = may_.checkWriteData(file);
      if (!writable && writable.error().code != Errc::kAccess) return writable;
      TRY(require(writable && file.isRegular()));
    }
    return change(*e);
  }

  Result<void> remove(schema::Remove::Reader args) {
    auto e = entry(args.getParent(), args.getName());
    TRY(e);
    if (e->inode == nullptr) return fail(Errc::kNotFound);
    return change(*e);
  }

  Result<void> restore(schema::TrashRestore::Reader args) {
    TRY(entry(args.getDir(), args.getName()));
    return {};
  }

  Result<void> rename(schema::Rename::Reader args) {
    TRY(require((args.getFlags() & kRenameParks) == 0));
    auto from = entry(args.getParent(), args.getName());
    TRY(from);
    auto to = entry(args.getNewParent(), args.getNewName());
    TRY(to);
    if (from->inode == nullptr) return fail(Errc::kNotFound);
    TRY(change(*from));
    TRY(change(*to));
    if (from->dir == to->dir) return {};
    // A directory that moves gets a new entry "..".
    const bool exchange = (args.getFlags() & RENAME_EXCHANGE) != 0;
    for (const Inode* moved : {from->inode, exchange ? to->inode : nullptr})
      if (moved != nullptr && moved->isDirectory()) TRY(may_.check(*moved, W_OK));
    return {};
  }

  Result<void> setattr(schema::Setattr::Reader args) {
    auto found = ctx_.inode(InodeId(args.getIno()));
    TRY(found);
    const Inode& inode = **found;
    if (args.getSetSize()) TRY(may_.checkWriteData(inode));
    if (!may_.owns(inode)) return setattrOfOther(inode, args);
    const uint32_t gid = args.getSetGid() ? args.getGid() : inode.gid;
    TRY(require(!args.getSetUid() || args.getUid() == inode.uid));
    TRY(require(gid == inode.gid || user_.inGroup(gid)));
    if (!args.getSetMode()) return {};
    const uint32_t mode = (inode.mode & S_IFMT) | (args.getMode() & ALLPERMS);
    const bool addsSgid = (mode & ~inode.mode & S_ISGID) != 0;
    return require(addsSgid ? user_.inGroup(gid) : !may_.lendsForeignGroup(mode, gid));
  }

  Result<void> setattrOfOther(const Inode& inode, schema::Setattr::Reader args) {
    TRY(require(!args.getSetMode() && !args.getSetUid() && !args.getSetGid()));
    TRY(require(!args.getSetAtime() || args.getAtimeNow()));
    // A writer chooses the time of its changes in any case.
    TRY(require(!args.getSetMtime() || args.getMtimeNow() || args.getSetSize()));
    return may_.check(inode, W_OK);
  }

  Result<void> setxattr(schema::Setxattr::Reader args) {
    const auto name = nameOf(args.getName());
    TRY(xattr(args.getIno(), name));
    if (name != ops::kAccessAcl) return require(!args.getDropSgid());
    auto found = ctx_.inode(InodeId(args.getIno()));
    TRY(found);
    const uint32_t mode = (*found)->mode | S_IXGRP;  // the list may set that bit
    return require(args.getDropSgid() || !may_.lendsForeignGroup(mode, (*found)->gid));
  }

  // The rules of xattr(7).
  Result<void> xattr(uint64_t ino, std::string_view name) {
    auto found = ctx_.inode(InodeId(ino));
    TRY(found);
    const Inode& inode = **found;
    if (name == ops::kAccessAcl || name == ops::kDefaultAcl) return require(may_.owns(inode));
    TRY(require(name.starts_with("user.") && name != ops::kViewMark));
    TRY(require(inode.isRegular() ||
                (inode.isDirectory() && ((inode.mode & S_ISVTX) == 0 || may_.owns(inode)))));
    return may_.check(inode, W_OK);
  }

  Result<void> write(uint64_t ino) {
    auto file = ctx_.inode(InodeId(ino));
    TRY(file);
    return may_.checkWriteData(**file);
  }

  const KeyUser& user_;
  OpContext& ctx_;
  const Permissions may_;
};

}  // namespace

void attributeTo(const KeyUser& user, schema::Command::Builder command) {
  const uint32_t primary = user.groups.front();
  const auto attribute = [&](schema::Caller::Builder caller) {
    caller.setUid(user.uid);
    caller.setGid(primary);
    caller.setLoginUid(user.uid);
  };
  attribute(command.getCaller());
  auto m = command.getMutation();
  if (m.isCommitWrite())
    for (auto writer : m.getCommitWrite().getWriters()) attribute(writer);
  if (m.isTrashRestore())
    m.getTrashRestore().setGroups(kj::arrayPtr(user.groups.data(), user.groups.size()));
  if (m.isMake()) {
    auto make = m.getMake();
    make.setUid(user.uid);
    if (!user.inGroup(make.getGid())) make.setGid(primary);
  }
}

Result<void> checkChangeBy(const KeyUser& user, OpContext& ctx) {
  return ChangeCheck(user, ctx).run(ctx.command().getMutation());
}

}  // namespace cairn::mds
