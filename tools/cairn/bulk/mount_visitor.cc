#include "tools/cairn/bulk/mount_visitor.h"

#include <cstdio>
#include <set>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"

namespace cairn::tools::bulk {

int statusOf(const TreeEntry& entry, Status& status) {
  const int done = ::statx(entry.at(), entry.name.c_str(), AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT,
                           STATX_BASIC_STATS | STATX_MNT_ID, &status);
  return done == 0 ? 0 : errno;
}

void warn(const std::string& text) {
  std::fprintf(stderr, "%scairn: %s\n", ::isatty(STDERR_FILENO) == 1 ? "\r\x1b[K" : "",
               text.c_str());
}

bool isOnCairn(const Status& status) {
  static const std::set<std::string> ids = [] {
    std::set<std::string> found;
    for (const client::MountLine& m : client::mountTable())
      if (m.isCairn()) found.insert(m.id);
    return found;
  }();
  return ids.contains(std::to_string(status.stx_mnt_id));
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
