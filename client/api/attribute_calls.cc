// Calls that read or change the attributes of a path, including its extended attributes.
#include <sys/stat.h>

#include <cerrno>
#include <string>
#include <string_view>
#include <utility>

#include "client/api/calls.h"
#include "client/views/views.h"
#include "common/base/units.h"

namespace cairn::api {
namespace {

Task<Outcome<client::Attr>> resolveOrdinary(Context& c, const char* path, int flags = 0) {
  if ((flags & ~CAIRN_NOFOLLOW) != 0) co_return refuse(EINVAL, "unknown flags");
  auto attr = co_await resolve(c, path, flags != 0 ? Follow::kIfSlash : Follow::kAlways);
  CO_TRY(attr);
  CO_TRY(refuseView(*attr));
  co_return attr;
}

Call changeAttr(Context& c, const char* path, int flags, client::AttrChange change) {
  auto attr = co_await resolveOrdinary(c, path, flags);
  CO_TRY(attr);
  if (change.size && !S_ISREG(attr->mode)) co_return refuse(S_ISDIR(attr->mode) ? EISDIR : EINVAL);
  CO_TRY(c.checkWritable());
  if (S_ISDIR(attr->mode)) change.clearSuid = false;
  change.caller = c.maker.caller;
  CO_TRY(co_await c.fs->setattr(attr->ino, std::move(change)));
  co_return 0;
}

std::optional<client::AttrChange::Time> timeChange(int64_t ns) {
  if (ns == CAIRN_KEEP_TIME) return std::nullopt;
  if (ns == CAIRN_NOW) return client::AttrChange::Time{.now = true};
  return client::AttrChange::Time{.ns = ns};
}

enum class XattrAccess : uint8_t { kRead, kChange };

// Resolves `path` and applies the rules of xattr(7).
Task<Outcome<InodeId>> resolveForXattr(Context& c, const char* path, const char* xattr,
                                       XattrAccess access) {
  if (xattr == nullptr) co_return refuse(EFAULT, "the attribute's name is NULL");
  const std::string_view name = xattr;
  if (name.empty() || name.size() > kMaxNameBytes)
    co_return refuse(ERANGE, "an attribute's name has 1 to 255 bytes");
  auto attr = co_await resolveOrdinary(c, path);
  CO_TRY(attr);
  const bool changes = access == XattrAccess::kChange;
  if (changes) CO_TRY(c.checkWritable());
  const std::string_view space = name.substr(0, name.find('.') + 1);
  if (space != "user." && space != "trusted." && space != "security." && space != "system.")
    co_return refuse(EOPNOTSUPP, "the attribute's name lacks a namespace such as \"user.\"");
  if (space == "user." && !S_ISREG(attr->mode) && !S_ISDIR(attr->mode))
    co_return refuse(changes ? EPERM : ENODATA);
  if (changes && (name == client::kViewMark || name.starts_with(client::kViewRecord)))
    co_return refuse(EPERM, "the attribute belongs to views; use cairn view");
  co_return attr->ino;
}

}  // namespace

cairn_attr publicAttr(const client::Attr& attr) {
  return {.ino = attr.ino.value,
          .size = S_ISDIR(attr.mode) ? kBlockSize : attr.size,
          .blocks = attr.blocks512,
          .rdev = attr.rdev,
          .atime_ns = attr.atimeNs,
          .mtime_ns = attr.mtimeNs,
          .ctime_ns = attr.ctimeNs,
          .btime_ns = attr.btimeNs,
          .mode = attr.mode,
          .nlink = attr.nlink,
          .uid = attr.uid,
          .gid = attr.gid};
}

Call stat(Context& c, const char* path, Follow follow, cairn_attr* out) {
  if (out == nullptr) co_return refuse(EFAULT, "the buffer is NULL");
  auto attr = co_await resolve(c, path, follow);
  CO_TRY(attr);
  *out = publicAttr(*attr);
  co_return 0;
}

Call truncate(Context& c, const char* path, int64_t size) {
  if (size < 0) co_return refuse(EINVAL, "the size is negative");
  client::AttrChange change;
  change.size = size;
  change.clearSuid = c.clearsSuid();
  co_return co_await changeAttr(c, path, 0, std::move(change));
}

Call chmod(Context& c, const char* path, uint32_t mode) {
  client::AttrChange change;
  change.mode = mode & 07777;
  return changeAttr(c, path, 0, std::move(change));
}

Call chown(Context& c, const char* path, uint32_t uid, uint32_t gid, int flags) {
  client::AttrChange change;
  if (uid != CAIRN_KEEP_ID) change.uid = uid;
  if (gid != CAIRN_KEEP_ID) change.gid = gid;
  change.clearSuid = true;  // even for root, as in Linux
  return changeAttr(c, path, flags, std::move(change));
}

Call utimens(Context& c, const char* path, int64_t atimeNs, int64_t mtimeNs, int flags) {
  client::AttrChange change;
  change.atime = timeChange(atimeNs);
  change.mtime = timeChange(mtimeNs);
  return changeAttr(c, path, flags, std::move(change));
}

Call statfs(Context& c, const char* path, cairn_capacity* out) {
  if (out == nullptr) co_return refuse(EFAULT, "the buffer is NULL");
  auto attr = co_await resolve(c, path, Follow::kAlways);
  CO_TRY(attr);
  auto capacity = co_await c.fs->statfs(attr->ino);
  CO_TRY(capacity);
  *out = {.bytes_total = capacity->bytesTotal,
          .bytes_free = capacity->bytesFree,
          .inodes_used = capacity->inodes,
          .inodes_free = capacity->inodesFree};
  co_return 0;
}

Call readlink(Context& c, const char* path, char* out, size_t size) {
  auto attr = co_await resolve(c, path, Follow::kIfSlash);
  CO_TRY(attr);
  if (!S_ISLNK(attr->mode)) co_return refuse(EINVAL, "not a symbolic link");
  auto target = co_await c.fs->readlink(attr->ino);
  CO_TRY(target);
  co_return copyOut(*target, out, size);
}

Call getxattr(Context& c, const char* path, const char* name, void* out, size_t size) {
  auto ino = co_await resolveForXattr(c, path, name, XattrAccess::kRead);
  CO_TRY(ino);
  auto value = co_await c.fs->getxattr(*ino, name);
  CO_TRY(value);
  co_return copyOut(*value, out, size);
}

Call listxattr(Context& c, const char* path, char* out, size_t size) {
  auto attr = co_await resolveOrdinary(c, path);
  CO_TRY(attr);
  auto names = co_await c.fs->listxattr(attr->ino);
  CO_TRY(names);
  std::string all;
  for (const std::string& name : *names) all.append(name).push_back('\0');
  co_return copyOut(all, out, size);
}

Call setxattr(Context& c, const char* path, const char* name, const void* value, size_t size,
              int flags) {
  if (value == nullptr && size != 0) co_return refuse(EFAULT, "the value is NULL");
  if (size > kMaxXattrBytes) co_return refuse(E2BIG, "an attribute holds at most 64 KiB");
  auto ino = co_await resolveForXattr(c, path, name, XattrAccess::kChange);
  CO_TRY(ino);
  const auto* bytes = static_cast<const char*>(value);
  CO_TRY(co_await c.fs->setxattr(*ino, name, std::string(bytes, bytes + size),
                                 static_cast<uint32_t>(flags), false, c.maker.caller));
  co_return 0;
}

Call removexattr(Context& c, const char* path, const char* name) {
  auto ino = co_await resolveForXattr(c, path, name, XattrAccess::kChange);
  CO_TRY(ino);
  CO_TRY(co_await c.fs->removexattr(*ino, name, c.maker.caller));
  co_return 0;
}

}  // namespace cairn::api
