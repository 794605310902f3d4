#include "client/api/cache_slot.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <utility>

#include "common/disk/open_direct.h"

namespace cairn::api {

Outcome<std::string> CacheSlot::take(const std::string& directory) {
  const std::string prefix = directory + "/libcairn-" + std::to_string(::geteuid()) + "-";
  for (unsigned number = 0;; ++number) {
    const std::string path = prefix + std::to_string(number);
    struct stat st{};
    if (::lstat(path.c_str(), &st) == 0 && st.st_uid != ::geteuid()) continue;
    // Workers start together, and makeDirectories() fails if another process makes a parent first.
    for (std::filesystem::path above; const auto& name : std::filesystem::path(path))
      TRY(makeDirectories(above /= name));
    fd_ = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd_ < 0 || ::fstat(fd_, &st) != 0) return fail(errnoError(errno, "cannot open " + path));
    if (st.st_uid != ::geteuid()) return refuse(EPERM, path + " belongs to another user");
    if (::flock(fd_, LOCK_EX | LOCK_NB) == 0) return path;
    if (errno != EWOULDBLOCK) return fail(errnoError(errno, "cannot lock " + path));
    release();
  }
}

// No LOCK_UN: a forked child keeps the lock of the cache's file, so it must keep the slot too.
void CacheSlot::release() {
  if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

}  // namespace cairn::api
