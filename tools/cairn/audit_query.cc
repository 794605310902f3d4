#include "tools/cairn/audit_query.h"

#include <pwd.h>

#include <charconv>
#include <ctime>
#include <filesystem>

#include "client/fuse/mount_table.h"
#include "common/config/config.h"

namespace cairn::tools {
namespace {

// Operations of administration have a hyphen, and come from the schema of the server's release.
constexpr std::string_view kAuditOps =
    " create mkdir symlink mknod link unlink rmdir rename chmod chown setacl truncate utime "
    "setxattr "
    "removexattr write read mount unmount seal ";

Result<int64_t> auditTimeUs(const std::string& flag, const std::string& text) {
  const int64_t nowUs = std::chrono::system_clock::now().time_since_epoch() / 1us;
  if (auto age = parseDuration(text)) return nowUs - *age / 1us;
  for (const char* form :
       {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%d"}) {
    std::tm tm{};
    const char* rest = ::strptime(text.c_str(), form, &tm);
    if (rest == nullptr || (*rest != '\0' && std::string_view(rest) != "Z")) continue;
    const int day = tm.tm_mday;
    const int64_t seconds = ::timegm(&tm);
    if (tm.tm_mday == day) return std::clamp<int64_t>(seconds * 1'000'000, 1, INT64_MAX / 1000);
  }
  return fail(Errc::kInvalid,
              flag + ": '" + text +
                  "' is not a time; write an age like 30min or 2d, or UTC like 2026-01-31T12:00");
}

Result<uint32_t> auditUid(const std::string& user) {
  uint32_t uid = 0;
  const auto [end, error] = std::from_chars(user.data(), user.data() + user.size(), uid);
  if (error == std::errc() && *end == '\0' && uid != audit::kUnknownId) return uid;
  if (const passwd* entry = ::getpwnam(user.c_str())) return entry->pw_uid;
  return fail(Errc::kInvalid, "--user: this machine has no user '" + user + "'; give the uid");
}

// The path is not looked up, because searches are often for deleted files.
std::string auditPattern(std::string path, Target& target) {
  std::error_code ec;
  if ((path + "/").starts_with("./") || (path + "/").starts_with("../"))
    path = std::filesystem::current_path(ec) / path;
  path = std::filesystem::path(path).lexically_normal();
  client::MountLine best;
  for (client::MountLine& m : client::mountTable())
    if (m.isCairn() && (path + "/").starts_with(m.directory + "/") &&
        m.directory.size() >= best.directory.size())
      best = std::move(m);
  if (best.isCairn()) {
    path.replace(0, best.directory.size(), best.root == "/" ? "" : best.root);
    if (target.cluster.empty() && target.data.empty()) target.cluster = best.source;
  }
  if (path.ends_with('/')) path.pop_back();
  if (path.empty()) return "*";
  return path.starts_with('/') || path.starts_with('*') ? path : "*/" + path;
}

}  // namespace

Result<audit::Query> auditQueryOf(AuditArguments& a) {
  audit::Query query{.host = a.host, .ops = a.ops, .ino = a.inode};
  for (const std::string& op : a.ops)
    if (op.contains(' ') || (!op.contains('-') && !kAuditOps.contains(" " + op + " ")))
      return fail(Errc::kInvalid, "--op: there is no operation '" + op + "'; the operations are" +
                                      std::string(kAuditOps) + "and those in cairn-audit(7)");
  if (!a.path.empty()) query.path = auditPattern(a.path, a.target);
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
