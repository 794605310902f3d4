#include "tools/cairn/bulk/node.h"

#include <linux/limits.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>

#include <cstring>
#include <filesystem>
#include <utility>

namespace cairn::tools::bulk {

namespace {

// The kernel allocates as much as the buffer holds, so the first call uses a small one.
template <class Call>
ssize_t readSized(std::string& into, Call call) {
  ssize_t n = -1;
  for (const size_t room : {1024, XATTR_SIZE_MAX}) {
    into.resize(room);
    n = call(into.data(), room);
    if (n >= 0 || errno != ERANGE) break;
  }
  if (n >= 0) into.resize(static_cast<size_t>(n));
  return n;
}

}  // namespace

Node::Node(int opened) : fd_(opened) {
  error = opened < 0 ? errno : readStatus();
}

Node::Node(int directory, const std::string& name)
    : Node(::openat(directory, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC)) {}

int Node::close() {
  return fd_ < 0 || ::close(std::exchange(fd_, -1)) == 0 ? 0 : errno;
}

std::string Node::path() const {
  return "/proc/self/fd/" + std::to_string(fd());
}

int Node::reopen(int flags) const {
  const std::string self = path();
  const int opened = ::open(self.c_str(), flags | O_RDONLY | O_CLOEXEC | O_NOATIME);
  return opened < 0 && errno == EPERM ? ::open(self.c_str(), flags | O_RDONLY | O_CLOEXEC) : opened;
}

dev_t Node::device() const {
  return makedev(status.stx_dev_major, status.stx_dev_minor);
}

std::string Node::linkText() const {
  char text[PATH_MAX];
  const ssize_t n = ::readlinkat(fd(), "", text, sizeof text);
  return {text, n < 0 ? 0 : static_cast<size_t>(n)};
}

int Node::readStatus() {
  const int done = ::statx(fd(), "", AT_EMPTY_PATH, STATX_BASIC_STATS | STATX_MNT_ID, &status);
  return done == 0 ? 0 : errno;
}

void Node::readXattrs() {
  xattrs.clear();
  xattrError = 0;
  const std::string self = path();
  std::string names;
  if (readSized(names, [&](char* to, size_t n) { return ::listxattr(self.c_str(), to, n); }) < 0) {
    if (errno != EOPNOTSUPP) xattrError = errno;
    return;
  }
  for (size_t at = 0; at < names.size(); at += std::strlen(&names[at]) + 1) {
    const auto get = [&](char* to, size_t n) {
      return ::getxattr(self.c_str(), &names[at], to, n);
    };
    if (std::string value; readSized(value, get) >= 0)
      xattrs.emplace(&names[at], std::move(value));
    else if (errno != ENODATA)
      xattrError = errno;
  }
}

// O_PATH triggers an automount only together with O_DIRECTORY.
int openMounting(int directory, const std::string& name) {
  constexpr int kFlags = O_PATH | O_NOFOLLOW | O_CLOEXEC;
  const int opened = ::openat(directory, name.c_str(), kFlags | O_DIRECTORY);
  return opened < 0 && errno == ENOTDIR ? ::openat(directory, name.c_str(), kFlags) : opened;
}

std::unique_ptr<Node> openBelow(const Node& directory, const std::string& path) {
  auto at = std::make_unique<Node>(directory.fd(), ".");
  for (const auto& part : std::filesystem::path(path).relative_path())
    if (at->error == 0 && !part.empty()) at = std::make_unique<Node>(at->fd(), part);
  return at;
}

std::unexpected<Error> callFailed(const char* what) {
  const int number = errno;
  Error error = errnoError(number, what);
  if (number == ESTALE) error.code = Errc::kStale;  // errnoError() gives kIo
  return fail(std::move(error));
}

}  // namespace cairn::tools::bulk
