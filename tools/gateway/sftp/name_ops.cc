// Lists directories, and makes, removes and renames their entries.
#include <cinttypes>
#include <cstdio>

#include "tools/gateway/sftp/session.h"

namespace cairn::sftp {

namespace {

// A line of `ls -l`. Clients show it, and some parse it.
std::string longName(const Resource& entry, WallNs now) {
  constexpr time_t kHalfYear = 182 * 24 * 3600;
  const client::Attr& attr = *entry.attr;
  std::string mode = entry.isDirectory() ? "drwxrwxrwx" : "-rwxrwxrwx";
  for (size_t bit = 0; bit < 9; ++bit)
    if ((attr.mode >> bit & 1) == 0) mode[9 - bit] = '-';
  char numbers[80];
  std::snprintf(numbers, sizeof numbers, " %3u %-8u %-8u %8" PRIu64 " ", attr.nlink, attr.uid,
                attr.gid, attr.size);
  const time_t modified = attr.mtimeNs / gateway::kSecondNs;
  const bool recent = std::abs(now / gateway::kSecondNs - modified) < kHalfYear;
  return mode + numbers + gateway::formatTime(modified, recent ? "%b %e %H:%M " : "%b %e  %Y ") +
         entry.name();
}

Outcome<void> checkKind(const Resource& entry, bool directory) {
  TRY(entry.exists());
  if (entry.isDirectory() == directory) return {};
  // OpenSSH's server gives the same two statuses.
  return directory ? refuse(404, shown(entry.path) + " is not a directory")
                   : refuse(409, shown(entry.path) + " is a directory");
}

Outcome<Reply> replyToChange(const Outcome<void>& changed, const Resource& victim) {
  if (changed) return Reply();
  if (changed.error().code != Errc::kNotEmpty) return fail(changed.error());
  return refuse(
      409, shown(victim.path) + " is not empty; only a mount shows its links and special files");
}

Answer removeEntry(Call& call, bool directory) {
  share::Tree& tree = call.tree;
  const Resource& victim = call.found[0];
  CO_TRY(checkKind(victim, directory));
  CO_TRY(co_await tree.mayRemove(victim));
  const InodeId parent = victim.parent->ino;
  const auto removed = directory ? co_await tree.fs.rmdir(parent, victim.name(), tree.user.caller)
                                 : co_await tree.fs.unlink(parent, victim.name(), tree.user.caller);
  co_return replyToChange(removed ? Outcome<void>() : fail(removed.error()), victim);
}

Answer renameEntry(Call& call, bool overwrite) {
  const Resource &from = call.found[0], &to = call.found[1];
  CO_TRY(from.exists());
  if (to.attr && !overwrite)
    co_return refuse(409, shown(to.path) + "; remove it first", kNameExists);
  if (from.path == to.path) co_return Reply();
  if (share::overlap(from.path, to.path))
    co_return refuse(409, "one of the two paths lies inside the other");
  if (to.attr) CO_TRY(checkKind(to, from.isDirectory()));
  co_return replyToChange(co_await call.tree.move(from, to, overwrite), to);
}

}  // namespace

// The last name need not exist: clients ask for the path of a directory before they make it.
Answer realPath(Call& call) {
  const std::string path = call.paths[0].empty() ? "/" : call.paths[0];
  co_return Reply(Reply::kName).u32(1).string(path).string(path).u32(0);
}

Answer openDirectory(Call& call) {
  const Resource& directory = call.found[0];
  CO_TRY(checkKind(directory, true));
  CO_TRY(co_await call.tree.may(R_OK | X_OK, *directory.attr, directory.path));
  co_return call.session.add({directory}, "readdir");
}

// A page has 256 entries of less than 700 bytes, so it fits into a packet.
Answer readDirectory(Call& call) {
  Handle& handle = *call.open[0];
  CO_TRY(checkKind(handle.resource, true));
  while (!handle.page.last) {
    auto page = handle.page;  // a failure must not skip entries
    handle.read = co_await call.tree.list(handle.resource, page);
    if (!handle.read) co_return fail(handle.read.error());
    handle.page = {{}, page.cookie, page.last};
    std::erase_if(page.entries, [](const Resource& entry) { return !entry.served(); });
    if (page.entries.empty()) continue;  // clients take an empty list for the end
    const WallNs now = call.session.env.reactor.wallNow();
    Reply reply(Reply::kName);
    reply.u32(page.entries.size());
    for (const Resource& entry : page.entries)
      reply.string(entry.name()).string(longName(entry, now)).attributes(*entry.attr);
    co_return reply;
  }
  co_return Reply(Status::kEnd, "End of directory");
}

Answer makeDirectory(Call& call) {
  const Resource& target = call.found[0];
  if (target.attr) co_return refuse(409, shown(target.path), kNameExists);
  CO_TRY(co_await call.tree.mayWrite(target));
  CO_TRY(co_await call.tree.fs.mkdir(target.parent->ino, target.name(),
                                     call.attributes.mode.value_or(0777), call.tree.maker()));
  co_return Reply();
}

Answer removeFile(Call& call) {
  return removeEntry(call, false);
}

Answer removeDirectory(Call& call) {
  return removeEntry(call, true);
}

Answer renameToNewName(Call& call) {
  return renameEntry(call, false);
}

Answer renameAndReplace(Call& call) {
  return renameEntry(call, true);
}

}  // namespace cairn::sftp
