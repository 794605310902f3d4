#include "tools/cairn/audit_query.h"

#include <pwd.h>

#include <charconv>
#include <filesystem>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "common/base/utc.h"
#include "common/config/config.h"

namespace cairn::tools {
namespace {

// Operations of administration have a hyphen, and come from the schema of the server's release.
constexpr std::string_view kAuditOps =
    " create mkdir symlink mknod link unlink rmdir rename chmod chown chattr setacl truncate "
    "utime setxattr removexattr write read mount unmount seal ";

Result<uint32_t> auditUid(const std::string& user) {
  uint32_t uid = 0;
  const auto [end, error] = std::from_chars(user.data(), user.data() + user.size(), uid);
  if (error == std::errc() && *end == '\0' && uid != audit::kUnknownId) return uid;
  if (const passwd* entry = ::getpwnam(user.c_str())) return entry->pw_uid;
  return fail(Errc::kInvalid, "--user: this machine has no user '" + user + "'; give the uid");
}

// The pattern that matches exactly `text`.
std::string literalPattern(std::string_view text) {
  std::string pattern;
  for (char c : text) {
    if (std::string_view("*?[\\").contains(c)) pattern += '\\';
    pattern += c;
  }
  return pattern;
}

// The innermost Cairn mount that contains `path`, or null.
const client::MountLine* cairnMountOf(const std::vector<client::MountLine>& mounts,
                                      const std::string& path) {
  const client::MountLine* best = nullptr;
  for (const client::MountLine& m : mounts)
    if (m.isCairn() && (path + "/").starts_with(m.directory + "/") &&
        (best == nullptr || m.directory.size() >= best->directory.size()))
      best = &m;
  return best;
}

// If the pattern `rest` in `directory` lies on a mount, returns a pattern from the root of the
// filesystem. Symbolic links are followed only up to the mount. Names on the mount are not looked
// up, because searches are often for deleted files. Any other pattern is only made absolute.
Result<std::string> patternOnMount(std::filesystem::path directory, std::string rest,
                                   Target& target) {
  const std::string whole = (directory / rest).lexically_normal();
  const auto mounts = client::mountTable();
  while (!rest.empty()) {
    const std::string name = rest.substr(0, rest.find('/'));
    const client::MountLine* inside = cairnMountOf(mounts, directory);
    if (name == "..") {
      directory = directory.parent_path();
    } else if (name != ".") {
      if (inside != nullptr && inside == cairnMountOf(mounts, directory / rest)) break;
      directory /= name;
      if (cairnMountOf(mounts, directory) == nullptr) directory = resolved(directory);
    }
    rest.erase(0, name.size() + 1);
  }
  const client::MountLine* mount = cairnMountOf(mounts, directory);
  if (mount == nullptr) return whole;
  if (!mount->subdirectory.empty())
    return fail(
        Errc::kInvalid,
        quotedName(whole) +
            " is on a mount of a subdirectory; give --path from the root of the filesystem");
  if (target.cluster.empty() && target.data.empty()) target.cluster = mount->source;
  const std::string fixed =
      (mount->root == "/" ? "" : mount->root) + directory.string().substr(mount->directory.size());
  return literalPattern(fixed) + "/" + rest;
}

Result<std::string> auditPattern(const std::string& typed, Target& target) {
  Result<std::string> found = std::filesystem::path(typed).lexically_normal().string();
  if ((typed + "/").starts_with("./") || (typed + "/").starts_with("../")) {
    std::error_code ec;
    const std::filesystem::path here = std::filesystem::current_path(ec);
    found = patternOnMount(here, *found, target);
  } else if (found->starts_with('/')) {
    found = patternOnMount("/", found->substr(1), target);
  }
  TRY(found);
  std::string path = std::move(*found);
  if (path.ends_with('/')) path.pop_back();
  if (path.empty()) return "*";
  return path.starts_with('/') || path.starts_with('*') ? path : "*/" + path;
}

}  // namespace

Result<int64_t> auditTimeUs(const std::string& flag, const std::string& text) {
  const int64_t nowUs = std::chrono::system_clock::now().time_since_epoch() / 1us;
  if (auto age = parseDuration(text)) return nowUs - *age / 1us;
  if (auto exact = parseShortUtc(text)) return std::max<int64_t>(*exact / 1000, 1);
  return fail(Errc::kInvalid,
              flag + ": '" + text +
                  "' is not a time; write an age like 30min or 2d, or UTC like 2026-01-31T12:00");
}

Result<audit::Query> auditQueryOf(AuditArguments& a) {
  audit::Query query{.host = a.host, .ops = a.ops, .ino = a.inode};
  for (const std::string& op : a.ops)
    if (op.contains(' ') || (!op.contains('-') && !kAuditOps.contains(" " + op + " ")))
      return fail(Errc::kInvalid, "--op: there is no operation '" + op + "'; the operations are" +
                                      std::string(kAuditOps) + "and those in cairn-audit(7)");
  if (!a.path.empty()) {
    auto pattern = auditPattern(a.path, a.target);
    TRY(pattern);
    query.path = std::move(*pattern);
  }
  auto uid = a.user.empty() ? query.uid : auditUid(a.user);
  TRY(uid);
  auto since = a.since.empty() ? query.sinceUs : auditTimeUs("--since", a.since);
  TRY(since);
  auto until = a.until.empty() ? query.untilUs : auditTimeUs("--until", a.until);
  TRY(until);
  if (*since > *until) return fail(Errc::kInvalid, "--since is later than --until; swap them");
  query.uid = *uid;
  query.sinceUs = *since;
  query.untilUs = *until;
  return query;
}

}  // namespace cairn::tools
