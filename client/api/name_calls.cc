// Calls that add, move and remove names.
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "client/api/calls.h"
#include "common/base/units.h"

namespace cairn::api {
namespace {

static_assert(CAIRN_NOREPLACE == RENAME_NOREPLACE);

// The place for a new hard or symbolic link.
Task<Outcome<Place>> locateNewLink(Context& c, const char* path) {
  auto place = co_await locate(c, path, Follow::kNever);
  CO_TRY(place);
  if (place->attr) co_return refuse(EEXIST);
  if (place->slash) co_return refuse(ENOENT, "the new name ends in a slash");
  CO_TRY(c.checkWritable());
  co_return place;
}

// The MDS checks the rest.
Outcome<> checkRename(const Place& from, const Place& to, bool replaces) {
  if (!from.named()) return refuse(EBUSY);
  if (!to.named()) return refuse(replaces ? EBUSY : EEXIST);
  if (!from.attr) return fail(existing(from).error());
  if (to.attr && !replaces) return refuse(EEXIST);
  if (!S_ISDIR(from.attr->mode) && (from.slash || to.slash)) return refuse(ENOTDIR);
  TRY(refuseView(*from.attr));
  if (!to.attr) return {};
  if (std::ranges::count(from.directories, to.attr->ino, &client::Attr::ino) != 0)
    return refuse(ENOTEMPTY);
  return refuseView(*to.attr);
}

}  // namespace

Call mkdir(Context& c, const char* path, uint32_t mode) {
  auto place = co_await locate(c, path, Follow::kNever);
  CO_TRY(place);
  if (place->attr) co_return refuse(EEXIST);
  CO_TRY(c.checkWritable());
  CO_TRY(co_await c.fs->mkdir(place->parent(), place->name, mode & (S_ISVTX | 0777), c.maker));
  co_return 0;
}

Call rmdir(Context& c, const char* path) {
  auto place = co_await locate(c, path, Follow::kNever);
  CO_TRY(place);
  if (place->name.empty()) co_return refuse(EBUSY, "the root cannot be removed");
  if (!place->named()) co_return refuse(place->name == "." ? EINVAL : ENOTEMPTY);
  CO_TRY(c.checkWritable());
  CO_TRY(existing(*place));
  CO_TRY(refuseView(*place->attr));
  CO_TRY(co_await c.fs->rmdir(place->parent(), place->name, c.maker.caller));
  co_return 0;
}

Call unlink(Context& c, const char* path) {
  auto place = co_await locate(c, path, Follow::kNever);
  CO_TRY(place);
  CO_TRY(c.checkWritable());
  CO_TRY(existing(*place));
  if (S_ISDIR(place->attr->mode)) co_return refuse(EISDIR);
  CO_TRY(co_await c.fs->unlink(place->parent(), place->name, c.maker.caller));
  co_return 0;
}

Call rename(Context& c, const char* from, const char* to, int flags) {
  if ((flags & ~CAIRN_NOREPLACE) != 0) co_return refuse(EINVAL, "unknown flags");
  auto source = co_await locate(c, from, Follow::kNever);
  CO_TRY(source);
  auto target = co_await locate(c, to, Follow::kNever);
  CO_TRY(target);
  CO_TRY(c.checkWritable());
  CO_TRY(checkRename(*source, *target, flags == 0));
  // The source may still be open. A crash must leave the old file or the whole new one.
  if (target->attr) CO_TRY(co_await c.fs->fsyncInode(source->attr->ino));
  CO_TRY(co_await c.fs->rename(source->parent(), source->name, target->parent(), target->name,
                               static_cast<uint32_t>(flags), c.maker.caller));
  co_return 0;
}

Call link(Context& c, const char* from, const char* to) {
  auto source = co_await resolve(c, from, Follow::kIfSlash);
  CO_TRY(source);
  auto place = co_await locateNewLink(c, to);
  CO_TRY(place);
  CO_TRY(co_await c.fs->link(source->ino, place->parent(), place->name, c.maker.caller));
  co_return 0;
}

Call symlink(Context& c, const char* target, const char* path) {
  if (target == nullptr) co_return refuse(EFAULT, "the target is NULL");
  if (*target == '\0') co_return refuse(ENOENT, "the target is empty");
  if (std::strlen(target) > kMaxSymlinkBytes) co_return refuse(ENAMETOOLONG);
  auto place = co_await locateNewLink(c, path);
  CO_TRY(place);
  CO_TRY(co_await c.fs->symlink(place->parent(), place->name, target, c.maker));
  co_return 0;
}

}  // namespace cairn::api
