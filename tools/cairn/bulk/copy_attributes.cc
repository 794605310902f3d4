#include "tools/cairn/bulk/copy_attributes.h"

#include <sys/xattr.h>

#include <algorithm>
#include <ranges>

#include "common/base/reserved_names.h"
#include "common/base/text.h"
#include "tools/gateway/s3/bucket_settings.h"

namespace cairn::tools::bulk {

namespace {

constexpr const char* kCapabilityXattr = "security.capability";
constexpr const char* kAccessAclXattr = "system.posix_acl_access";

bool runsAsRoot() {
  static const bool root = ::geteuid() == 0;
  return root;
}

bool isAclXattr(std::string_view name) {
  return name.starts_with("system.posix_acl_");
}

bool isCopiedXattr(std::string_view name) {
  return !isForeignXattr(name) && (runsAsRoot() || !name.starts_with("security."));
}

// Other attributes that the source lacks stay: security labels, and the settings of Cairn's tools.
bool isRemovedXattr(std::string_view name) {
  return isAclXattr(name) || (name == kCapabilityXattr && runsAsRoot()) ||
         (name.starts_with("user.") && !name.starts_with("user.cairn."));
}

bool isBucketSetting(std::string_view name) {
  return name.starts_with(kS3Prefix) &&
         std::ranges::contains(kBucketSettings, name.substr(kS3Prefix.size()));
}

std::vector<std::string> surplusBucketSettings(const Node& copy, const Node& source) {
  std::vector<std::string> names;
  for (const auto& [name, value] : copy.xattrs)
    if (source.xattrError == 0 && isBucketSetting(name) && !source.xattrs.contains(name))
      names.push_back(name);
  return names;
}

// False for a plain directory, whose files may be copied into a bucket that is in use. Also false
// for a bucket on a filesystem that may hide or have lost its settings.
bool showsBucketSettings(const Node& source) {
  if (std::ranges::any_of(source.xattrs | std::views::keys, isBucketSetting)) return true;
  if (!isOnCairn(source.status)) return false;
  const Node work(source.fd(), kBucketWorkName);
  return work.type() == S_IFDIR && OwnedFd(work.reopen()).fd >= 0;
}

struct AttributePlan {
  AttributePlan(const Node& copy, const Node& source) {
    const Status &has = copy.status, &wants = source.status;
    uid = runsAsRoot() ? wants.stx_uid : has.stx_uid;
    const bool mayChoose =
        runsAsRoot() || wants.stx_gid == ::getegid() || ::group_member(wants.stx_gid) != 0;
    gid = mayChoose ? wants.stx_gid : has.stx_gid;
    changesOwner = uid != has.stx_uid || gid != has.stx_gid;
    for (const auto& [name, value] : copy.xattrs)
      if (source.xattrError == 0 && isRemovedXattr(name) && !source.xattrs.contains(name))
        removed.push_back(name);
    if (const auto settings = surplusBucketSettings(copy, source);
        !settings.empty() && showsBucketSettings(source))
      removed.append_range(settings);
    // "user." comes first, because an ACL can take away the permission to set it.
    for (const auto& [name, value] : source.xattrs | std::views::reverse) {
      const auto there = copy.xattrs.find(name);
      if (isCopiedXattr(name) && (there == copy.xattrs.end() || there->second != value))
        set.push_back(name);
    }
  }

  // A set-id bit must not give the rights of another owner than in the source.
  [[nodiscard]] mode_t mode(const Status& wants) const {
    return wants.stx_mode & 07777 & ~(uid == wants.stx_uid ? 0 : S_ISUID) &
           ~(gid == wants.stx_gid ? 0 : S_ISGID);
  }
  [[nodiscard]] bool changesXattrs() const { return !set.empty() || !removed.empty(); }

  uid_t uid;
  gid_t gid;
  bool changesOwner;
  std::vector<std::string> set, removed;
};

}  // namespace

bool isForeignXattr(std::string_view name) {
  return !isAclXattr(name) && !name.starts_with("user.") && !name.starts_with("trusted.") &&
         !name.starts_with("security.");
}

bool grantsPrivileges(const Node& node) {
  return (node.status.stx_mode & (S_ISUID | S_ISGID)) != 0 ||
         node.xattrs.contains(kCapabilityXattr);
}

mode_t modeWhileFilled(const Node& copy, const Node& source) {
  const AttributePlan plan(copy, source);
  mode_t allowed = source.status.stx_mode & (S_IRWXG | S_IRWXO);
  // With another group or ACL, the group bits apply to other users than in the source.
  if (plan.gid != copy.status.stx_gid || std::ranges::contains(plan.set, kAccessAclXattr) ||
      std::ranges::contains(plan.removed, kAccessAclXattr))
    allowed &= S_IRWXO | (allowed & S_IRWXO) << 3;
  return (copy.status.stx_mode & (07700 | allowed)) | (runsAsRoot() ? 0 : S_IRWXU);
}

std::vector<std::string> bucketWarnings(const Node& copy, const Node& source) {
  std::vector<std::string> warnings;
  for (const std::string& name : surplusBucketSettings(copy, source))
    warnings.push_back(showsBucketSettings(source)
                           ? "loses its S3 setting " + name + ", because its source lacks it"
                           : "keeps its S3 setting " + name +
                                 ", because its source does not look like a bucket");
  return warnings;
}

bool hasAttributesOf(const Node& copy, const Node& source) {
  const AttributePlan plan(copy, source);
  return !plan.changesOwner && !plan.changesXattrs() &&
         (copy.type() == S_IFLNK || plan.mode(source.status) == (copy.status.stx_mode & 07777u)) &&
         sameTime(copy.status.stx_mtime, source.status.stx_mtime);
}

Result<void> setAttributes(const Node& copy, const Node& source) {
  const Status &has = copy.status, &wants = source.status;
  const std::string path = copy.path();
  Result<void> outcome;
  if (copy.xattrError != 0)
    outcome = fail(errnoError(copy.xattrError, "cannot read the copy's extended attributes"));
  const auto worked = [&](int returned, const char* what, const std::string& name = {}) {
    if (const int error = errno; returned != 0 && outcome)
      outcome = fail(errnoError(error, what + printable(name)));
    return returned == 0;
  };

  // The owner comes first, because a change of it clears set-id bits and capabilities.
  AttributePlan plan(copy, source);
  if (plan.changesOwner && !worked(::fchownat(copy.fd(), "", plan.uid, plan.gid, AT_EMPTY_PATH),
                                   "cannot set the copy's owner")) {
    plan.uid = has.stx_uid;
    plan.gid = has.stx_gid;
  }

  if (plan.changesXattrs() && !runsAsRoot() && (has.stx_mode & S_IWUSR) == 0)
    ::chmod(path.c_str(), (has.stx_mode & 0777) | S_IWUSR);
  for (const std::string& name : plan.removed)
    worked(::removexattr(path.c_str(), name.c_str()), "cannot remove the copy's attribute ", name);
  for (const std::string& name : plan.set) {
    const std::string& value = source.xattrs.at(name);
    worked(::setxattr(path.c_str(), name.c_str(), value.data(), value.size(), 0),
           "cannot set the copy's attribute ", name);
  }

  const mode_t mode = plan.mode(wants);
  if (copy.type() != S_IFLNK &&
      (mode != (has.stx_mode & 07777u) || plan.changesXattrs() || grantsPrivileges(source)))
    worked(::chmod(path.c_str(), mode), "cannot set the copy's mode");

  const timespec times[] = {{wants.stx_atime.tv_sec, wants.stx_atime.tv_nsec},
                            {wants.stx_mtime.tv_sec, wants.stx_mtime.tv_nsec}};
  worked(::utimensat(copy.fd(), "", times, AT_EMPTY_PATH), "cannot set the copy's times");
  return outcome;
}

}  // namespace cairn::tools::bulk
