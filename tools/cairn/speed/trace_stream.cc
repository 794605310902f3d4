#include "tools/cairn/speed/trace_stream.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>

#include "client/fuse/control.h"
#include "common/base/text.h"

namespace cairn::tools::speed {

namespace {

Error mayNotTrace(const std::string& mount) {
  return Error(Errc::kPermission,
               quotedName(mount) +
                   ": only root and the user who mounted it may trace it, and only in the pid "
                   "namespace of the mount's process; run the command as that user");
}

Result<client::TracePipe> askForPipe(const std::string& mount) {
  const std::string name = quotedName(mount);
  const OwnedFd top(::open(mount.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (top.fd < 0) return fail(errnoError(errno, name));
  client::TracePipe pipe;
  const int err = ::ioctl(top.fd, client::kOpenTrace, &pipe) == 0 ? 0 : errno;
  if (err == EPERM) return fail(mayNotTrace(mount));
  if (err == EBUSY)
    return fail(Errc::kBusy, name + " has too many tracers; end another `cairn trace` first");
  if (err != 0 && err != ENOTTY) return fail(errnoError(err, name));
  if (pipe.version != client::kTraceVersion)
    return fail(Errc::kVersion,
                name + " is served by another release of Cairn; mount it again to trace it");
  return pipe;
}

}  // namespace

Result<std::unique_ptr<TraceStream>> TraceStream::open(const std::string& mount) {
  const auto pipe = askForPipe(mount);
  TRY(pipe);
  const std::string path = "/proc/" + std::to_string(pipe->pid) + "/fd/" + std::to_string(pipe->fd);
  struct stat st{};
  if (::stat(path.c_str(), &st) != 0 || !S_ISFIFO(st.st_mode) || st.st_ino != pipe->ino)
    return fail(mayNotTrace(mount));
  const int fd = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return fail(errnoError(errno, path));
  return std::make_unique<TraceStream>(fd);
}

TraceStream::Received TraceStream::receive(Duration patience) {
  pollfd ready{pipe_.fd, POLLIN, 0};
  // Read after a signal too: a process that was stopped has records waiting.
  if (::poll(&ready, 1, static_cast<int>(patience / 1ms)) == 0) return Received::kSilent;
  char part[64 * kKiB];
  const ssize_t got = ::read(pipe_.fd, part, sizeof part);
  if (got < 0 && errno == EAGAIN) return Received::kSilent;
  if (got <= 0) return Received::kEnded;
  bytes_.erase(0, std::exchange(taken_, 0));
  bytes_.append(part, static_cast<size_t>(got));
  return Received::kData;
}

std::optional<TraceEvent> TraceStream::next() {
  const std::string_view rest = std::string_view(bytes_).substr(taken_);
  client::TraceRecord record;
  if (rest.size() < sizeof record) return std::nullopt;
  std::memcpy(&record, rest.data(), sizeof record);
  const size_t otherAt = sizeof record + record.nameBytes;
  if (rest.size() < otherAt + record.otherNameBytes) return std::nullopt;
  taken_ += otherAt + record.otherNameBytes;
  record.program[sizeof record.program - 1] = '\0';
  return TraceEvent{record, rest.substr(sizeof record, record.nameBytes),
                    rest.substr(otherAt, record.otherNameBytes)};
}

}  // namespace cairn::tools::speed
