// getattr, setattr, xattrs, statfs.
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>
#include <string_view>
#include <vector>

#include "client/core/totals.h"
#include "client/fuse/asker.h"
#include "client/fuse/edge.h"

namespace cairn::client {

namespace {

Task<Result<void>> replyChanged(FuseEdge& edge, fuse_req_t request, int valid,
                                Task<Result<Attr>> task) {
  auto attr = co_await std::move(task);
  CO_TRY(attr);
  // During a truncation, a raise could wait for a write-back that waits for this reply.
  const bool raises = (valid & FUSE_SET_ATTR_SIZE) == 0 && edge.doubtsSize(attr->ino);
  if (raises) co_await edge.settleSize(*attr);
  if (S_ISREG(attr->mode)) edge.sizeForced(attr->ino, FuseEdge::threadOf(request).pid);
  struct stat st = edge.statOf(*attr);
  fuse_reply_attr(request, &st, raises ? 0 : edge.attrTimeout(attr->ino));
  co_return Result<void>{};
}

Task<Result<void>> replySettled(FuseEdge& edge, fuse_req_t request,
                                Task<Result<FuseEdge::Settled>> task,
                                std::optional<uint64_t> ownSize, bool throughPages) {
  auto settled = co_await std::move(task);
  CO_TRY(settled);
  if (ownSize) settled->attr.size = *ownSize;
  if (throughPages)
    if (const auto older = edge.pageKeeper.mtimeForRead(settled->attr.ino, settled->attr.mtimeNs,
                                                        settled->attr.size)) {
      settled->attr.mtimeNs = *older;
      settled->timeoutSec = 0;
    }
  struct stat st = edge.statOf(settled->attr);
  fuse_reply_attr(request, &st, settled->timeoutSec);
  co_return Result<void>{};
}

// The two-step protocol of getxattr(2) and listxattr(2): size 0 asks for the size.
Result<void> replyValue(fuse_req_t request, const std::string& value, size_t size) {
  if (size == 0) {
    fuse_reply_xattr(request, value.size());
  } else if (value.size() > size) {
    return fail(Errc::kNoBuffer);
  } else {
    fuse_reply_buf(request, value.data(), value.size());
  }
  return {};
}

Task<Result<void>> replyXattr(fuse_req_t request, size_t size, Task<Result<std::string>> task) {
  auto value = co_await std::move(task);
  CO_TRY(value);
  co_return replyValue(request, *value, size);
}

Task<Result<void>> replyXattrNames(fuse_req_t request, size_t size,
                                   Task<Result<std::vector<std::string>>> task) {
  auto names = co_await std::move(task);
  CO_TRY(names);
  // As on local filesystems, these names are listed only for a process that can read their values.
  const auto trusted = [](const std::string& name) { return name.starts_with("trusted."); };
  if (std::ranges::any_of(*names, trusted) && !Asker(request).mayHave(CAP_SYS_ADMIN))
    std::erase_if(*names, trusted);
  std::string all;
  for (const auto& n : *names) all.append(n).push_back('\0');
  co_return replyValue(request, all, size);
}

Task<Result<void>> replyStatfs(fuse_req_t request, Task<Result<Capacity>> task) {
  auto c = co_await std::move(task);
  CO_TRY(c);
  struct statvfs v{};
  // Many programs multiply the counts by f_bsize, which is right on other filesystems.
  v.f_bsize = v.f_frsize = kBlockSize;
  v.f_blocks = c->bytesTotal / kBlockSize;
  v.f_bfree = v.f_bavail = c->bytesFree / kBlockSize;
  v.f_files = c->inodes + c->inodesFree;
  v.f_ffree = v.f_favail = c->inodesFree;
  v.f_namemax = kMaxNameBytes;
  fuse_reply_statfs(request, &v);
  co_return Result<void>{};
}

// The closest time that can be stored: 64 bits of nanoseconds reach from 1677 to 2262.
int64_t nsOf(const timespec& t) {
  int64_t ns = 0;
  if (!__builtin_mul_overflow(int64_t{t.tv_sec}, int64_t{1'000'000'000}, &ns) &&
      !__builtin_add_overflow(ns, int64_t{t.tv_nsec}, &ns))
    return ns;
  using Limits = std::numeric_limits<int64_t>;
  return t.tv_sec < 0 ? Limits::min() : Limits::max();
}

// For a read(2) or lseek(2) the kernel names the open file, for a stat(2) it does not.
void getattr(fuse_req_t r, fuse_ino_t ino, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  const bool throughPages = info != nullptr && !openFileOf(r, info).direct;
  const auto ownSize = info != nullptr ? e.fs.ownSize(handleOf(r, info)) : std::nullopt;
  const auto checker = info == nullptr ? FuseEdge::threadOf(r).pid : FuseEdge::Checker();
  e.run(r, "getattr",
        replySettled(e, r, e.settledAttr(InodeId(ino), throughPages, checker), ownSize,
                     throughPages));
}

// The kernel sends a SETATTR without fields in two cases. Before it changes the data of a file with
// privileges, the request needs no action, because the change itself clears them. For chown(2) with
// two ids of -1, it must clear the set-id bits, and the kernel has not checked the caller's right.
// Only an open file that can be written tells the cases apart.
Task<Result<Attr>> emptySetattr(FuseEdge& edge, fuse_req_t request, InodeId ino) {
  auto attr = co_await edge.fs.getattr(ino);
  if (!attr || S_ISDIR(attr->mode)) co_return attr;
  constexpr uint32_t kGroupProgram = S_ISGID | S_IXGRP;
  if ((attr->mode & S_ISUID) == 0 && (attr->mode & kGroupProgram) != kGroupProgram) co_return attr;
  if (const auto writers = edge.writersOf(ino); !writers.empty()) {
    for (OpenFile* file : writers) file->setId = true;
    co_return attr;
  }
  if (const Asker asker(request); !asker.isRoot() && !asker.is(attr->uid))
    co_return fail(Errc::kPermission);
  AttrChange change;
  change.clearSuid = true;
  change.caller = edge.callerOf(request);
  co_return co_await edge.fs.setattr(ino, std::move(change));
}

void setattr(fuse_req_t r, fuse_ino_t ino, struct stat* st, int valid, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  // Ignore the truncation after a failed write. Do not wait for page drops, which may be waiting
  // for this reply.
  if ((valid & FUSE_SET_ATTR_SIZE) != 0 && info != nullptr &&
      openFileOf(r, info).failed.explain(static_cast<uint32_t>(fuse_req_ctx(r)->pid),
                                         static_cast<uint64_t>(st->st_size), e.reactor.now()))
    return e.run(r, "setattr", replyChanged(e, r, valid, e.fs.getattr(InodeId(ino))));
  if (valid == 0)
    return e.run(r, "setattr", replyChanged(e, r, valid, emptySetattr(e, r, InodeId(ino))));
  AttrChange c;
  if (info != nullptr && (valid & FUSE_SET_ATTR_SIZE) != 0) c.through = handleOf(r, info);
  c.caller = e.callerOf(r);
  c.clearSuid =
      e.clearsSuid() || ((valid & FUSE_SET_ATTR_SIZE) != 0 && !Asker(r).mayHave(CAP_FSETID));
  if (valid & FUSE_SET_ATTR_MODE) c.mode = st->st_mode & 07777;
  if (valid & FUSE_SET_ATTR_UID) c.uid = st->st_uid;
  if (valid & FUSE_SET_ATTR_GID) c.gid = st->st_gid;
  if (valid & FUSE_SET_ATTR_SIZE) c.size = static_cast<uint64_t>(st->st_size);
  if (valid & FUSE_SET_ATTR_ATIME_NOW)
    c.atime = AttrChange::Time{true, 0};
  else if (valid & FUSE_SET_ATTR_ATIME)
    c.atime = AttrChange::Time{false, nsOf(st->st_atim)};
  if (valid & FUSE_SET_ATTR_MTIME_NOW)
    c.mtime = AttrChange::Time{true, 0};
  else if (valid & FUSE_SET_ATTR_MTIME)
    c.mtime = AttrChange::Time{false, nsOf(st->st_mtim)};
  e.run(r, "setattr", replyChanged(e, r, valid, e.fs.setattr(InodeId(ino), c)));
}

// xattr(7): a name outside these namespaces is refused. The kernel checks access to each namespace.
bool isXattrName(std::string_view name) {
  return name.starts_with("user.") || name.starts_with("trusted.") ||
         name.starts_with("security.") || name.starts_with("system.");
}

// As Linux does where a file system does not know the namespace.
bool refuse(fuse_req_t request, const char* name) {
  if (isXattrName(name)) return false;
  fuse_reply_err(request, EOPNOTSUPP);
  return true;
}

// With vfs_glusterfs_fuse(8), Samba reads this attribute of a directory, followed by a name,
// instead of searching the directory for that name. It expects a C string.
constexpr std::string_view kSpellingXattr = "glusterfs.get_real_filename:";

Task<Result<std::string>> spellingForSamba(Filesystem& fs, InodeId dir, std::string name) {
  auto stored = co_await fs.spelling(dir, std::move(name));
  CO_TRY(stored);
  co_return *stored + '\0';
}

Task<Result<std::string>> totalsFor(Asker asker, Filesystem& fs, InodeId ino, bool onlySize) {
  const auto dir = co_await fs.getattr(ino);
  CO_TRY(dir);
  // Totals include the subdirectories that the caller cannot read.
  if (!asker.isRoot() && !asker.is(dir->uid)) co_return fail(Errc::kPermission);
  // The value could grow before the caller's next request, so give an upper bound.
  if (onlySize) co_return std::string(kMaxTotalsBytes, ' ');
  co_return co_await fs.getxattr(ino, kTotalsXattr);
}

void getxattr(fuse_req_t r, fuse_ino_t ino, const char* name, size_t size) {
  auto& e = FuseEdge::of(r);
  if (std::string_view(name) == kTotalsXattr)
    return e.run(r, "getxattr",
                 replyXattr(r, size, totalsFor(Asker(r), e.fs, InodeId(ino), size == 0)));
  if (std::string_view(name).starts_with(kSpellingXattr))
    return e.run(
        r, "getxattr",
        replyXattr(r, size, spellingForSamba(e.fs, InodeId(ino), name + kSpellingXattr.size())));
  if (refuse(r, name)) return;
  e.run(r, "getxattr", replyXattr(r, size, e.fs.getxattr(InodeId(ino), name)));
}

void listxattr(fuse_req_t r, fuse_ino_t ino, size_t size) {
  auto& e = FuseEdge::of(r);
  e.run(r, "listxattr", replyXattrNames(r, size, e.fs.listxattr(InodeId(ino))));
}

// Setting an access ACL acts like chmod(2): it clears setgid unless the caller is in the file's
// group. For a kernel that does not decide this (privileges.h), the mount does.
Task<Result<void>> setAccessAcl(FuseEdge& edge, fuse_req_t request, InodeId ino, std::string name,
                                std::string value, uint32_t flags) {
  auto attr = co_await edge.fs.getattr(ino);
  CO_TRY(attr);
  const bool dropSgid = (attr->mode & S_ISGID) != 0 && !Asker(request).inGroup(attr->gid);
  co_return co_await edge.fs.setxattr(ino, std::move(name), std::move(value), flags, dropSgid,
                                      edge.callerOf(request));
}

void setxattr(fuse_req_t r, fuse_ino_t ino, const char* name, const char* value, size_t size,
              int flags) {
  if (takeControlXattr(r, InodeId(ino), name, {value, size}) || refuse(r, name)) return;
  auto& e = FuseEdge::of(r);
  std::string bytes(value, size);
  auto how = static_cast<uint32_t>(flags);
  // The kernel also asks to clear setgid for a default ACL, where local file systems keep it.
  const bool accessAcl = std::strcmp(name, "system.posix_acl_access") == 0;
  e.run(r, "setxattr",
        replyDone(r, accessAcl && !e.longSetxattr()
                         ? setAccessAcl(e, r, InodeId(ino), name, std::move(bytes), how)
                         : e.fs.setxattr(InodeId(ino), name, std::move(bytes), how,
                                         accessAcl && e.clearsSuid(), e.callerOf(r))));
}

void removexattr(fuse_req_t r, fuse_ino_t ino, const char* name) {
  if (refuse(r, name)) return;
  auto& e = FuseEdge::of(r);
  e.run(r, "removexattr", replyDone(r, e.fs.removexattr(InodeId(ino), name, e.callerOf(r))));
}

void statfs(fuse_req_t r, fuse_ino_t ino) {
  auto& e = FuseEdge::of(r);
  e.run(r, "statfs", replyStatfs(r, e.fs.statfs(InodeId(ino))));
}

}  // namespace

void addAttributeOps(fuse_lowlevel_ops& ops) {
  ops.getattr = getattr;
  ops.setattr = setattr;
  ops.getxattr = getxattr;
  ops.listxattr = listxattr;
  ops.setxattr = setxattr;
  ops.removexattr = removexattr;
  ops.statfs = statfs;
}

}  // namespace cairn::client
