#include "tools/cairn/quota_owners.h"

#include <fcntl.h>
#include <grp.h>
#include <kj/io.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <climits>
#include <filesystem>
#include <set>

#include "client/fuse/control.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"

namespace cairn::tools::quota {
namespace {

std::set<QuotaOwner> ownersOfThisProcess() {
  std::set owners{QuotaOwner::user(::geteuid()), QuotaOwner::group(::getegid())};
  std::vector<gid_t> groups(NGROUPS_MAX);
  groups.resize(static_cast<size_t>(std::max(0, ::getgroups(NGROUPS_MAX, groups.data()))));
  for (gid_t gid : groups) owners.insert(QuotaOwner::group(gid));
  return owners;
}

// The path of the directory `ancestor`, at or above `dir`; `mount` if the mount does not show it.
std::string pathOfAncestor(const std::string& dir, InodeId ancestor, const std::string& mount) {
  for (std::filesystem::path path = resolved(dir); path != mount; path = path.parent_path()) {
    const auto at = locatePath(path);
    if (!at) break;
    if (liveOf(at->ino) == ancestor) return path;
  }
  return mount;
}

}  // namespace

Result<QuotaOwner> parseOwner(QuotaOwner::Kind kind, const std::string& text) {
  QuotaOwner owner{kind};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), owner.id);
  if (error == std::errc() && *end == '\0' && owner.id != UINT32_MAX) return owner;
  if (owner.isUser()) {
    if (const passwd* entry = ::getpwnam(text.c_str())) return QuotaOwner::user(entry->pw_uid);
  } else if (const ::group* entry = ::getgrnam(text.c_str())) {
    return QuotaOwner::group(entry->gr_gid);
  }
  return fail(Errc::kInvalid, "this machine has no " + owner.type() + " " + quotedName(text) +
                                  "; give a known name, or an id below 4294967295");
}

std::optional<std::string> ownerName(QuotaOwner owner) {
  if (owner.isDefault()) return std::nullopt;
  if (owner.isUser()) {
    if (const passwd* entry = ::getpwuid(owner.id)) return entry->pw_name;
  } else if (const ::group* entry = ::getgrgid(owner.id)) {
    return entry->gr_name;
  }
  return std::nullopt;
}

Result<std::vector<Line>> ownUsage(const std::string& path) {
  auto at = mountedPath(path);
  if (!at) return fail(at.error().code, at.error().message + "; give a directory on a Cairn mount");
  // Opening a device or a FIFO would not reach the mount.
  const std::string dir =
      at->isDirectory ? path : std::filesystem::path(resolved(path)).parent_path().string();
  const kj::AutoCloseFd fd(::open(dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (fd.get() < 0) return fail(errnoError(errno, quotedName(dir)));
  std::vector<Line> lines, inScope;
  bool refused = false;
  for (QuotaOwner owner : ownersOfThisProcess()) {
    client::QuotaUsage usage{owner};
    if (::ioctl(fd.get(), client::kOwnerUsage, &usage) == 0) {
      lines.push_back({usage, true});
    } else if (errno == ENOTTY || errno == ENOSYS || errno == EOPNOTSUPP) {
      return fail(Errc::kNotSupported, quotedName(at->mount) +
                                           ": the mount or its metadata server is too old for "
                                           "quotas of users; update them, and mount again");
    } else if (errno == EPERM) {
      refused = true;
    } else if (errno != ENOENT) {
      return fail(errnoError(errno, "the usage of " + owner.text()));
    }
    client::ScopeUsage scoped{{owner}};
    if (::ioctl(fd.get(), client::kScopeUsage, &scoped) == 0)
      inScope.push_back({scoped.usage, true, pathOfAncestor(dir, scoped.scope, at->mount)});
    else if (errno != ENOENT && errno != ENOTTY && errno != EPERM)
      return fail(errnoError(errno, "the usage of " + owner.text()));
  }
  if (refused && inScope.empty())
    return fail(Errc::kPermission,
                quotedName(at->mount) +
                    " may not show your usage: a key that is confined to a directory shows only "
                    "the quotas within that directory; ask an administrator");
  lines.insert(lines.end(), inScope.begin(), inScope.end());
  return lines;
}

}  // namespace cairn::tools::quota
