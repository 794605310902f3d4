#include "tools/cairn/long_paths.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdlib>
#include <filesystem>

#include "common/base/owned_fd.h"

namespace cairn::tools {

namespace {

// Calls `call` with an open directory, and with the end of `path` from there.
template <class Call>
int callNearEnd(int from, std::string_view path, const Call& call) {
  const size_t cut = path.size() < PATH_MAX ? path.npos : path.rfind('/', PATH_MAX - 2);
  if (cut == path.npos) return call(from, std::string(path).c_str());
  const OwnedFd above(
      ::openat(from, std::string(path.substr(0, cut + 1)).c_str(), O_PATH | O_CLOEXEC));
  if (above.fd < 0) return -1;
  const size_t rest = path.find_first_not_of('/', cut);
  return callNearEnd(above.fd, rest == path.npos ? "." : path.substr(rest), call);
}

// Moves `at` along `path`. `at` is absolute, and has no symbolic links.
bool followLongPath(std::filesystem::path& at, const std::filesystem::path& path, int& linksLeft) {
  if (path.is_absolute()) at = "/";
  for (const auto& name : path.relative_path()) {
    char text[PATH_MAX];
    const int length = callNearEnd(AT_FDCWD, (at / name).native(), [&](int from, const char* end) {
      return static_cast<int>(::readlinkat(from, end, text, sizeof text));
    });
    if (length < 0 && errno != EINVAL) return false;
    if (length >= 0) {
      errno = ELOOP;
      if (--linksLeft < 0 || !followLongPath(at, std::string(text, length), linksLeft))
        return false;
    } else if (name == "..") {
      at = at.parent_path();
    } else if (name != "." && !name.empty()) {
      at /= name;
    }
  }
  return true;
}

}  // namespace

int openLongPath(const std::string& path, int flags) {
  return callNearEnd(AT_FDCWD, path, [&](int from, const char* end) {
    return ::openat(from, end, flags | O_CLOEXEC);
  });
}

int lstatLongPath(const std::string& path, struct stat& status) {
  return callNearEnd(AT_FDCWD, path, [&](int from, const char* end) {
    return ::fstatat(from, end, &status, AT_SYMLINK_NOFOLLOW);
  });
}

std::optional<std::string> realLongPath(const std::string& path) {
  if (char real[PATH_MAX]; ::realpath(path.c_str(), real) != nullptr) return real;
  if (errno != ENAMETOOLONG) return std::nullopt;
  std::error_code error;
  const auto whole = std::filesystem::absolute(path, error);
  errno = error.value();
  std::filesystem::path at;
  int linksLeft = 40;  // as in Linux
  if (error || !followLongPath(at, whole, linksLeft)) return std::nullopt;
  return at;
}

}  // namespace cairn::tools
