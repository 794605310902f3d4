#include "common/crypto/secret_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "common/base/owned_fd.h"
#include "common/reactor/clock.h"

namespace cairn {

// Writes the file atomically: a partial secret would be refused at the next start.
Result<void> ensureSecretFile(const std::string& path, std::string_view setting,
                              const std::string& content) {
  if (::access(path.c_str(), F_OK) == 0 || errno != ENOENT) return {};
  const std::string fresh = path + ".new";
  ::unlink(fresh.c_str());
  const OwnedFd file(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.fd < 0 && errno == ENOENT)
    return fail(Errc::kInvalid, path + ": its directory does not exist; make it, or change " +
                                    std::string(setting));
  if (file.fd < 0) return fail(errnoError(errno, fresh));
  if (::write(file.fd, content.data(), content.size()) != std::ssize(content) ||
      ::fsync(file.fd) != 0 || ::rename(fresh.c_str(), path.c_str()) != 0)
    return fail(errnoError(errno, path));
  return {};
}

Result<std::string> readSecretFile(const std::string& path) {
  const OwnedFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat st{};
  if (file.fd < 0 || ::fstat(file.fd, &st) != 0) return fail(errnoError(errno, path));
  if ((st.st_mode & 077) != 0)
    return fail(
        Errc::kAccess,
        path + ": other users may read this secret; make it yours alone: chmod 600 " + path);
  for (std::string content; content.size() <= kMiB;) {
    char piece[4096];
    const ssize_t got = ::read(file.fd, piece, sizeof piece);
    if (got < 0) return fail(errnoError(errno, path));
    if (got == 0) return content;
    content.append(piece, static_cast<size_t>(got));
  }
  return fail(Errc::kInvalid,
              path + ": the file has more than 1 MiB; check that the path is right");
}

std::string randomHex(size_t digits) {
  std::string out;
  for (uint64_t bits = 0; out.size() < digits; bits >>= 4) {
    if (out.size() % 16 == 0) bits = systemRandom64();
    out += "0123456789abcdef"[bits & 15];
  }
  return out;
}

}  // namespace cairn
