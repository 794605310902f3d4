#include "tools/cairn/exit_note.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace cairn::tools {

namespace {

constexpr const char* kExitNotes = "/run/cairn-mounts/";
constexpr off_t kServingByte = 0, kRunningByte = 1;

bool setByteLock(int fd, off_t byte, short type) {
  struct flock lock{.l_type = type, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1, .l_pid = 0};
  return ::fcntl(fd, F_OFD_SETLK, &lock) == 0;
}

bool isByteLocked(int fd, off_t byte) {
  struct flock lock{
      .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1, .l_pid = 0};
  return ::fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

}  // namespace

ExitNote::~ExitNote() {
  if (fd_ >= 0) ::close(fd_);
}

Result<void> ExitNote::create(const std::string& device) {
  if (::geteuid() != 0 || device.empty()) return {};
  const std::string path = kExitNotes + device;
  ::mkdir(kExitNotes, 0700);
  ::unlink(path.c_str());
  fd_ = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd_ < 0 || !setByteLock(fd_, kRunningByte, F_WRLCK) ||
      !setByteLock(fd_, kServingByte, F_WRLCK))
    return fail(errnoError(errno, path));
  return {};
}

void ExitNote::inherit(int fd) {
  fd_ = fd;
  ::fcntl(fd_, F_SETFD, FD_CLOEXEC);
}

void ExitNote::unmounted() {
  if (fd_ >= 0) setByteLock(fd_, kServingByte, F_UNLCK);
}

void ExitNote::finish(const Result<void>& outcome) {
  if (fd_ < 0) return;
  const std::string line = (outcome ? "" : outcome.error().text()) + "\n";
  // After a failed write the reader takes the process for killed, which errs on the safe side.
  [[maybe_unused]] const ssize_t written = ::write(fd_, line.data(), line.size());
  setByteLock(fd_, kRunningByte, F_UNLCK);
}

bool ExitNote::open(const std::string& device) {
  fd_ = ::open((kExitNotes + device).c_str(), O_RDONLY | O_CLOEXEC);
  return fd_ >= 0 && !finished();
}

bool ExitNote::serving() const {
  return isByteLocked(fd_, kServingByte);
}

bool ExitNote::finished() const {
  return !isByteLocked(fd_, kRunningByte);
}

Result<void> ExitNote::outcome() const {
  char line[1024];
  const ssize_t n = ::pread(fd_, line, sizeof line, 0);
  if (n <= 0) return fail(Errc::kIo, "its process was killed");
  if (line[0] == '\n') return {};
  return fail(Errc::kIo, std::string(line, line[n - 1] == '\n' ? n - 1 : n));
}

}  // namespace cairn::tools
