#include "client/fuse/access_options.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mount.h>
#include <unistd.h>

#include <cerrno>
#include <optional>

#include "client/fuse/mount_table.h"

namespace cairn::client {

namespace {

using When = AccessPolicy::When;

// The last line that `matches`: it is on top.
template <class F>
std::optional<MountLine> findMount(F matches) {
  std::optional<MountLine> found;
  for (MountLine& m : mountTable())
    if (matches(m)) found = std::move(m);
  return found;
}

bool has(std::string_view options, std::string_view word) {
  for (size_t at = 0; at <= options.size();) {
    const size_t comma = std::min(options.find(',', at), options.size());
    if (options.substr(at, comma - at) == word) return true;
    at = comma + 1;
  }
  return false;
}

}  // namespace

AccessPolicy accessPolicyOf(std::string_view mountOptions) {
  AccessPolicy policy;
  if (has(mountOptions, "ro") || has(mountOptions, "noatime"))
    policy.when = When::kNever;
  else if (!has(mountOptions, "relatime"))
    policy.when = When::kAlways;
  policy.directories = !has(mountOptions, "nodiratime");
  return policy;
}

Result<void> setAccessOptions(const std::string& directory, AccessPolicy policy) {
  mount_attr attributes{};
  attributes.attr_clr = MOUNT_ATTR__ATIME | MOUNT_ATTR_NODIRATIME;
  attributes.attr_set = policy.when == When::kNever    ? MOUNT_ATTR_NOATIME
                        : policy.when == When::kAlways ? MOUNT_ATTR_STRICTATIME
                                                       : MOUNT_ATTR_RELATIME;
  if (!policy.directories) attributes.attr_set |= MOUNT_ATTR_NODIRATIME;
  if (::mount_setattr(AT_FDCWD, directory.c_str(), 0, &attributes, sizeof attributes) == 0)
    return {};
  return fail(errnoError(errno, directory));
}

Result<void> followNoLinks(const std::string& directory) {
  mount_attr attributes{};
  attributes.attr_set = MOUNT_ATTR_NOSYMFOLLOW;
  if (::mount_setattr(AT_FDCWD, directory.c_str(), 0, &attributes, sizeof attributes) == 0)
    return {};
  if (errno == EPERM)
    return fail(Errc::kPermission, directory + ": only root may mount with the option nosymfollow");
  return fail(errnoError(errno, directory + ": mount option nosymfollow (Linux 5.14)"));
}

MountTableWatch::MountTableWatch(UringReactor& reactor, Filesystem& fs,
                                 const std::string& directory)
    : reactor_(reactor), fs_(fs), fd_(::open(kMountTable, O_RDONLY | O_CLOEXEC)) {
  auto mount = findMount([&](const MountLine& m) { return m.directory == directory; });
  if (!mount) return;
  id_ = std::move(mount->id);
  options_ = std::move(mount->options);
}

MountTableWatch::~MountTableWatch() {
  if (fd_ >= 0) ::close(fd_);
}

Task<void> MountTableWatch::run(std::function<void()> onChanged) {
  while (fd_ >= 0 && !id_.empty() && !ended_) {
    // The table signals POLLPRI once for each change.
    if (co_await reactor_.pollFd(fd_, POLLPRI) < 0 || ended_) co_return;
    auto mount = findMount([this](const MountLine& m) { return m.id == id_; });
    if (!mount || mount->options == options_) continue;
    options_ = std::move(mount->options);
    fs_.recordAccesses(accessPolicyOf(options_));
    onChanged();
  }
}

void MountTableWatch::end() {
  ended_ = true;
  if (fd_ >= 0) reactor_.cancelPoll(fd_);
}

}  // namespace cairn::client
