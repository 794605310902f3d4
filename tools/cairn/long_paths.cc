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

// Resolves a path one name at a time. Each step begins at the open directory of the previous one.
class Resolver {
 public:
  // Requires: `path` is absolute in the first call.
  bool follow(const std::filesystem::path& path) {
    if (path.is_absolute() && !enter("/")) return false;
    for (const auto& name : path.relative_path()) {
      if (name.empty()) continue;
      char text[PATH_MAX];
      const ssize_t length = ::readlinkat(at_->fd, name.c_str(), text, sizeof text);
      if (length < 0) {
        if (errno != EINVAL || !enter(name)) return false;
      } else {
        errno = ELOOP;
        if (--linksLeft_ < 0 || !follow(std::string(text, length))) return false;
      }
    }
    return true;
  }
  [[nodiscard]] std::string path() const { return path_.empty() ? "/" : path_; }

 private:
  bool enter(const std::string& name) {
    const int fd = ::openat(at_ ? at_->fd : AT_FDCWD, name.c_str(), O_PATH | O_CLOEXEC);
    if (fd < 0) return false;
    at_.emplace(fd);
    if (name == "/")
      path_.clear();
    else if (name == "..")
      path_.resize(path_.empty() ? 0 : path_.rfind('/'));
    else if (name != ".")
      path_ += '/' + name;
    return true;
  }

  std::optional<OwnedFd> at_;
  std::string path_;    // of `at_`, without symbolic links; empty for the root
  int linksLeft_ = 40;  // as in Linux
};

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
  Resolver resolver;
  if (error || !resolver.follow(whole)) return std::nullopt;
  return resolver.path();
}

std::string resolvedLongPath(const std::string& path) {
  return realLongPath(path).value_or(path);
}

}  // namespace cairn::tools
