#include "tools/gateway/token.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "common/reactor/clock.h"

namespace cairn::gateway {

namespace {

constexpr size_t kMinTokenBytes = 16, kMaxTokenBytes = 1024;

struct Descriptor {
  explicit Descriptor(int f) : fd(f) {}
  ~Descriptor() {
    if (fd >= 0) ::close(fd);
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  const int fd;
};

// Writes the file atomically: a partial token would be refused at the next start.
Result<void> make(const std::string& path) {
  char token[65];
  for (int i = 0; i < 4; ++i)
    std::snprintf(token + i * 16, 17, "%016llx", static_cast<unsigned long long>(systemRandom64()));
  const std::string fresh = path + ".new";
  ::unlink(fresh.c_str());
  const Descriptor file(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.fd < 0 && errno == ENOENT)
    return fail(Errc::kInvalid,
                path + ": its directory does not exist; make it, or change gateway.token");
  if (file.fd < 0) return fail(errnoError(errno, fresh));
  token[64] = '\n';
  if (::write(file.fd, token, sizeof token) != sizeof token || ::fsync(file.fd) != 0 ||
      ::rename(fresh.c_str(), path.c_str()) != 0)
    return fail(errnoError(errno, path));
  return {};
}

}  // namespace

Result<std::string> loadToken(const std::string& path) {
  if (::access(path.c_str(), F_OK) != 0 && errno == ENOENT) TRY(make(path));
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat st {};
  if (file.fd < 0 || ::fstat(file.fd, &st) != 0) return fail(errnoError(errno, path));
  if ((st.st_mode & 077) != 0)
    return fail(Errc::kAccess,
                path + ": other users may read the token; make it yours alone: chmod 600 " + path);
  std::string token(kMaxTokenBytes, '\0');
  const ssize_t got = ::read(file.fd, token.data(), token.size());
  if (got < 0) return fail(errnoError(errno, path));
  token.resize(static_cast<size_t>(got));
  while (!token.empty() && (token.back() == '\n' || token.back() == '\r')) token.pop_back();
  if (token.size() < kMinTokenBytes || token.size() == kMaxTokenBytes)
    return fail(Errc::kInvalid, path +
                                    ": a token must have from 16 to 1023 bytes; remove the file, "
                                    "and the next start makes a new one");
  return token;
}

bool admits(std::string_view authorization, std::string_view token) {
  constexpr std::string_view kScheme = "Bearer ";
  if (!authorization.starts_with(kScheme)) return false;
  authorization.remove_prefix(kScheme.size());
  unsigned different = authorization.size() == token.size() ? 0 : 1;
  for (size_t i = 0; i < authorization.size(); ++i)
    different |= static_cast<unsigned char>(authorization[i] ^ token[i % token.size()]);
  return different == 0;
}

}  // namespace cairn::gateway
