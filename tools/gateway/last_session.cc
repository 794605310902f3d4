#include "tools/gateway/last_session.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <sstream>

namespace cairn::gateway {

namespace {
// "IDENTITY SESSION PID", padded with spaces, so that one write replaces it.
constexpr size_t kSessionLineBytes = 128;
constexpr const char* kBootId = "/proc/sys/kernel/random/boot_id";
}  // namespace

LastSession::~LastSession() {
  ::close(fd_);
}

Result<std::unique_ptr<LastSession>> LastSession::open(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (fd < 0) return fail(errnoError(errno, path));
  std::unique_ptr<LastSession> last(new LastSession(fd));
  struct stat st{};
  if (::fstat(fd, &st) != 0) return fail(errnoError(errno, path));
  if (!(std::ifstream(kBootId) >> last->identity_))
    return fail(Errc::kNotSupported, std::string(kBootId) + " cannot be read");
  last->identity_ += ":" + std::to_string(st.st_dev) + ":" + std::to_string(st.st_ino);
  if (::flock(fd, LOCK_EX | LOCK_NB) == 0) return last;
  if (errno != EWOULDBLOCK) return fail(errnoError(errno, path));
  return fail(Errc::kBusy, path + ": another gateway uses it; give each its own token file");
}

client::Options::Predecessor LastSession::predecessor() const {
  std::string line(kSessionLineBytes, ' ');
  if (::pread(fd_, line.data(), line.size(), 0) < 0) return {};
  std::istringstream in(line);
  std::string identity;
  client::Options::Predecessor before;
  if (!(in >> identity >> before.session.value >> before.pid) || identity != identity_) return {};
  return before;
}

void LastSession::record(SessionId session, uint32_t pid) {
  std::string line = identity_ + " " + std::to_string(session.value) + " " + std::to_string(pid);
  line.resize(kSessionLineBytes, ' ');
  line.back() = '\n';
  (void)!::pwrite(fd_, line.data(), line.size(), 0);
}

}  // namespace cairn::gateway
