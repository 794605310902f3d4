// lookup, mknod, mkdir, symlink, readlink, link, unlink, rmdir, rename, create.
#include <cstdio>

#include "client/fuse/edge.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::client {

namespace {

Task<Result<void>> replyEntry(FuseEdge& edge, fuse_req_t request, InodeId dir, std::string name,
                              Task<Result<Attr>> task) {
  auto attr = co_await std::move(task);
  CO_TRY(attr);
  // The kernel opens a file handle. The MDS keeps a removed file until its release arrives, which
  // is some milliseconds after the last close.
  if (name == "." && attr->nlink == 0) co_return fail(Errc::kStale);
  fuse_entry_param e = edge.entryOf(request, dir, name, *attr);
  if (fuse_reply_entry(request, &e) == 0) edge.entryGiven(e.ino);
  co_return Result<void>{};
}

Task<Result<void>> replyLink(fuse_req_t request, Task<Result<std::string>> task) {
  auto target = co_await std::move(task);
  CO_TRY(target);
  fuse_reply_readlink(request, target->c_str());
  co_return Result<void>{};
}

Task<Result<void>> replyCreate(FuseEdge& edge, fuse_req_t request, InodeId dir, std::string name,
                               fuse_file_info info, Task<Result<Filesystem::Opened>> task) {
  auto opened = co_await std::move(task);
  CO_TRY(opened);
  auto file = std::make_shared<OpenFile>(*opened, info.flags);
  info.fh = edge.newOpenId();
  info.direct_io = opened->direct || FuseEdge::bypassesPages(info.flags) ? 1 : 0;
  fuse_entry_param e = edge.entryOf(request, dir, name, opened->attr);
  if (fuse_reply_create(request, &e, &info) == -ENOENT) {
    co_await edge.fs.release(file->handle);  // the caller was interrupted: no release will come
  } else {
    edge.handedOut(info.fh, std::move(file));
    edge.entryGiven(e.ino);
  }
  co_return Result<void>{};
}

Maker makerOf(fuse_req_t request) {
  const fuse_ctx* c = fuse_req_ctx(request);
  return {.uid = c->uid,
          .gid = c->gid,
          .umask = c->umask,
          .caller = FuseEdge::of(request).callerOf(request)};
}

// The kernel looks up ".." only to find the path of a directory that is opened by its file handle.
Task<Result<Attr>> parentOf(FuseEdge& edge, InodeId dir, uint32_t thread) {
  // A snapshot may be of a directory above the mount. The path must still end at the mount's top.
  if (inSnapshot(dir) && viewOf(dir) < kListView && liveOf(dir) == edge.top())
    co_return co_await edge.fs.lookup(edge.top(), ".snap");
  auto parent = co_await edge.fs.lookup(dir, "..");
  if (parent && dir == inView(kListView, parent->ino)) edge.seekingSnap[thread] = parent->ino;
  co_return parent;
}

void lookup(fuse_req_t r, fuse_ino_t parent, const char* name) {
  auto& e = FuseEdge::of(r);
  const InodeId dir(parent);
  e.run(r, "lookup",
        replyEntry(e, r, dir, name,
                   std::string_view(name) == ".." ? parentOf(e, dir, FuseEdge::threadOf(r).pid)
                                                  : e.fs.lookup(dir, name)));
}

void mknod(fuse_req_t r, fuse_ino_t parent, const char* name, mode_t mode, dev_t rdev) {
  auto& e = FuseEdge::of(r);
  e.run(r, "mknod",
        replyEntry(e, r, InodeId(parent), name,
                   e.fs.mknod(InodeId(parent), name, mode, rdev, makerOf(r))));
}

void mkdir(fuse_req_t r, fuse_ino_t parent, const char* name, mode_t mode) {
  auto& e = FuseEdge::of(r);
  e.run(
      r, "mkdir",
      replyEntry(e, r, InodeId(parent), name, e.fs.mkdir(InodeId(parent), name, mode, makerOf(r))));
}

void symlink(fuse_req_t r, const char* target, fuse_ino_t parent, const char* name) {
  auto& e = FuseEdge::of(r);
  e.run(r, "symlink",
        replyEntry(e, r, InodeId(parent), name,
                   e.fs.symlink(InodeId(parent), name, target, makerOf(r))));
}

void readlink(fuse_req_t r, fuse_ino_t ino) {
  auto& e = FuseEdge::of(r);
  e.run(r, "readlink", replyLink(r, e.fs.readlink(InodeId(ino))));
}

void link(fuse_req_t r, fuse_ino_t ino, fuse_ino_t parent, const char* name) {
  auto& e = FuseEdge::of(r);
  e.run(r, "link",
        replyEntry(e, r, InodeId(parent), name,
                   e.fs.link(InodeId(ino), InodeId(parent), name, e.callerOf(r))));
}

void unlink(fuse_req_t r, fuse_ino_t parent, const char* name) {
  auto& e = FuseEdge::of(r);
  e.run(r, "unlink", replyDone(r, e.fs.unlink(InodeId(parent), name, e.callerOf(r))));
}

void rmdir(fuse_req_t r, fuse_ino_t parent, const char* name) {
  auto& e = FuseEdge::of(r);
  e.run(r, "rmdir", replyDone(r, e.fs.rmdir(InodeId(parent), name, e.callerOf(r))));
}

Task<Result<void>> renameKept(FuseEdge& edge, InodeId from, std::string name, InodeId to,
                              std::string newName, unsigned flags, Caller caller) {
  CO_TRY(co_await edge.fs.rename(from, name, to, newName, flags, std::move(caller)));
  co_await edge.nameMoves(from, to, std::move(newName));
  if ((flags & RENAME_EXCHANGE) != 0) co_await edge.nameMoves(to, from, std::move(name));
  co_return Result<void>{};
}

void rename(fuse_req_t r, fuse_ino_t parent, const char* name, fuse_ino_t newParent,
            const char* newName, unsigned flags) {
  auto& e = FuseEdge::of(r);
  e.run(r, "rename",
        replyDone(r, renameKept(e, InodeId(parent), name, e.inodeOf(newParent), newName, flags,
                                e.callerOf(r))));
}

void create(fuse_req_t r, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  e.run(r, "create",
        replyCreate(e, r, InodeId(parent), name, *info,
                    e.fs.create(InodeId(parent), name, mode, makerOf(r), info->flags)));
}

}  // namespace

void addNamespaceOps(fuse_lowlevel_ops& ops) {
  ops.lookup = lookup;
  ops.mknod = mknod;
  ops.mkdir = mkdir;
  ops.symlink = symlink;
  ops.readlink = readlink;
  ops.link = link;
  ops.unlink = unlink;
  ops.rmdir = rmdir;
  ops.rename = rename;
  ops.create = create;
}

}  // namespace cairn::client
