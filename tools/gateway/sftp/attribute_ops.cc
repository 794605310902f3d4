// Sizes, owners, modes, times and free space.
#include <algorithm>

#include "tools/gateway/sftp/session.h"

namespace cairn::sftp {

namespace {

// The file or directory that the request names, with its current attributes.
Task<Outcome<Resource>> subjectOf(Call& call) {
  Resource subject = call.open.empty() ? call.found[0] : call.open[0]->resource;
  CO_TRY(subject.exists());
  if (!call.open.empty()) {
    auto attr = co_await call.tree.fs.getattr(subject.attr->ino);
    CO_TRY(attr);
    subject.attr = *attr;
  }
  co_return subject;
}

// The rules of chmod(2), chown(2) and utimes(2).
Outcome<void> checkOwnership(const share::Tree& tree, const Resource& target,
                             const client::AttrChange& change) {
  const share::User& user = tree.user;
  if (user.caller.uid == 0) return {};
  if (change.uid) return refuse(403, "only root may change the owner");
  if ((change.gid || change.mode || change.mtime) && !tree.owns(*target.attr))
    return refuse(403,
                  "only the owner of " + shown(target.path) + " may set its group, mode and times");
  if (change.gid && std::ranges::count(*user.groups, *change.gid) == 0)
    return refuse(403, user.name + " is not in the group " + std::to_string(*change.gid));
  return {};
}

}  // namespace

Answer getAttributes(Call& call) {
  auto subject = co_await subjectOf(call);
  CO_TRY(subject);
  co_return Reply(Reply::kAttributes).attributes(*subject->attr);
}

Answer setAttributes(Call& call) {
  auto target = co_await subjectOf(call);
  CO_TRY(target);
  CO_TRY(checkChangeable(*target));
  const client::Attr& old = *target->attr;
  client::AttrChange& change = call.attributes;
  if (change.uid == old.uid) change.uid.reset();
  if (change.gid == old.gid) change.gid.reset();
  if (change.mode && target->isDirectory()) *change.mode |= old.mode & S_ISGID;
  CO_TRY(checkOwnership(call.tree, *target, change));
  if (change.size) {
    if (target->isDirectory()) co_return refuse(409, shown(target->path) + " is a directory");
    if (const Handle* handle = call.open.empty() ? nullptr : call.open[0];
        handle != nullptr && handle->writable) {
      // After a failed write, a larger size would fill the missing part with zeros. And after a
      // failed reput, OpenSSH 9.2 sets the size 0, which would discard the earlier uploads.
      if (!handle->written && (change.size > old.size || change.size == 0))
        co_return fail(handle->written.error());
      change.through = handle->file->handle;
    } else {
      CO_TRY(co_await call.tree.mayWrite(*target));
    }
    if (!change.mtime) change.mtime = client::AttrChange::Time{.now = true};
  }
  change.clearSuid = !target->isDirectory() && (change.size || change.uid || change.gid);
  change.caller = call.tree.user.caller;
  if (change.uid || change.gid || change.mode || change.mtime)
    CO_TRY(co_await call.tree.fs.setattr(old.ino, change));
  co_return Reply();
}

Answer describeSpace(Call& call) {
  constexpr uint64_t kUnit = 4 * kKiB;
  auto subject = co_await subjectOf(call);
  CO_TRY(subject);
  auto space = co_await call.tree.fs.statfs(subject->attr->ino);
  CO_TRY(space);
  Reply reply(Reply::kExtended);  // the fields of statvfs(3)
  reply.u64(kUnit).u64(kUnit);
  reply.u64(space->bytesTotal / kUnit).u64(space->bytesFree / kUnit).u64(space->bytesFree / kUnit);
  reply.u64(space->inodes + space->inodesFree).u64(space->inodesFree).u64(space->inodesFree);
  co_return reply.u64(0).u64(call.tree.user.readOnly ? 1 : 0).u64(kMaxNameBytes);
}

}  // namespace cairn::sftp
