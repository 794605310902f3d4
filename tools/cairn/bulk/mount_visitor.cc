#include "tools/cairn/bulk/mount_visitor.h"

#include <cstdio>
#include <map>
#include <mutex>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"

namespace cairn::tools::bulk {

int statusOf(const TreeEntry& entry, Status& status) {
  const int flags = AT_SYMLINK_NOFOLLOW | (entry.parent ? AT_NO_AUTOMOUNT : 0);
  const int done =
      ::statx(entry.at(), entry.name.c_str(), flags, STATX_BASIC_STATS | STATX_MNT_ID, &status);
  return done == 0 ? 0 : errno;
}

void warn(const std::string& text) {
  std::fprintf(stderr, "%scairn: %s\n", ::isatty(STDERR_FILENO) == 1 ? "\r\x1b[K" : "",
               text.c_str());
}

bool isOnCairn(const Status& status) {
  static std::mutex mutex;
  static std::map<std::string, bool> known;  // by the mount's id
  const std::string id = std::to_string(status.stx_mnt_id);
  const std::lock_guard lock(mutex);
  // An automount can appear after the table was read.
  if (!known.contains(id))
    for (const client::MountLine& m : client::mountTable()) known[m.id] = m.isCairn();
  return known[id];
}

bool MountVisitor::accept(TreeEntry& top, const Status& status) {
  top.type = IFTODT(status.stx_mode);
  if (isOnCairn(status)) return true;
  report(quotedName(top.name) + " is not on a mounted Cairn filesystem");
  return false;
}

void MountVisitor::report(const std::string& text) {
  failed_ = true;
  warn(text);
}

void MountVisitor::report(const TreeEntry& entry, int error) {
  report(errnoError(error, quotedName(entry.path())).message +
         (error == EMFILE ? "; the tree is too deep for the limit of `ulimit -Hn`" : ""));
}

}  // namespace cairn::tools::bulk
