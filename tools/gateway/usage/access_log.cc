#include "tools/gateway/usage/access_log.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>

#include "common/base/owned_fd.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"

namespace cairn::gateway {

namespace {

constexpr size_t kMostQueuedBytes = 8 * kMiB;
constexpr Duration kBatchPause = 100ms, kWarningPause = 1min;

int openLog(const std::string& path) {
  return ::open(path.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, 0600);
}

bool endsInsideLine(int fd) {
  const off_t size = ::lseek(fd, 0, SEEK_END);
  char last = 0;
  return size > 0 && ::pread(fd, &last, 1, size - 1) == 1 && last != '\n';
}

// Blocks. Removes the lines that were written from `lines`.
Result<void> appendLines(const std::string& path, std::string_view& lines) {
  const OwnedFd file(openLog(path));
  if (file.fd < 0) return fail(errnoError(errno, path));
  // A crash can leave half a line, which must not spoil the next one.
  if (endsInsideLine(file.fd) && ::write(file.fd, "\n", 1) < 0)
    return fail(errnoError(errno, path));
  for (size_t partial = 0; !lines.empty();) {  // the written bytes of the first line
    const ssize_t wrote = ::write(file.fd, lines.data() + partial, lines.size() - partial);
    if (wrote < 0) {
      const Error error = errnoError(errno, path);
      if (partial != 0)
        std::ignore =
            ::ftruncate(file.fd, ::lseek(file.fd, -static_cast<off_t>(partial), SEEK_END));
      return fail(error);
    }
    partial += static_cast<size_t>(wrote);
    const size_t whole = lines.substr(0, partial).rfind('\n') + 1;
    lines.remove_prefix(whole);
    partial -= whole;
  }
  return {};
}

uint64_t countLines(std::string_view text) {
  return static_cast<uint64_t>(std::ranges::count(text, '\n'));
}

}  // namespace

Result<void> AccessLog::check(const std::string& path) {
  const auto unusable = [](const std::string& reason) {
    return fail(Errc::kInvalid, "gateway.access_log: " + reason +
                                    "; name a file in a directory that the gateway may write, "
                                    "such as /var/log/cairn-gateway for the packaged service");
  };
  if (struct stat status{}; ::stat(path.c_str(), &status) == 0 && !S_ISREG(status.st_mode))
    return unusable(path + " is not a regular file");
  const OwnedFd file(openLog(path));
  if (file.fd >= 0 || errno == ENOSPC || errno == EDQUOT) return {};
  return unusable(errnoError(errno, path).message);
}

AccessLog::AccessLog(Env& env, std::string path)
    : env_(env),
      path_(std::move(path)),
      written_(env.metrics.counter("access_log_written", "Lines written to the access log")),
      dropped_(env.metrics.counter("access_log_dropped", "Lines that the access log has lost")),
      hurry_(env.reactor),
      writer_(env.reactor) {}

void AccessLog::add(std::string_view line) {
  if (queued_.size() + line.size() > kMostQueuedBytes) return drop(1, "its disk is too slow");
  queued_ += line;
  if (queued_.size() >= kMostQueuedBytes / 8) hurry_.set();
  if (!std::exchange(writing_, true)) writer_.spawn(writeBatches());
}

Task<void> AccessLog::close() {
  hurry_.set();
  co_await writer_.join();
}

Task<void> AccessLog::writeBatches() {
  while (!queued_.empty()) {
    co_await hurry_.waitFor(kBatchPause);
    hurry_.reset();
    const std::string batch = std::exchange(queued_, {});
    std::string_view rest = batch;
    Result<void> done;
    // With kHere, a hung disk could block a thread that uploads need for their checksums.
    co_await offloaded(env_.reactor, [&] { done = appendLines(path_, rest); }, Blocks::kElsewhere);
    written_ += countLines(batch) - countLines(rest);
    if (!done) drop(countLines(rest), done.error().message);
  }
  writing_ = false;
}

void AccessLog::drop(uint64_t lines, std::string_view reason) {
  dropped_ += lines;
  if (warnedAt_ && env_.reactor.now() - *warnedAt_ < kWarningPause) return;
  warnedAt_ = env_.reactor.now();
  env_.log.warning("the access log drops lines", {{"reason", reason}, {"total", dropped_}});
}

}  // namespace cairn::gateway
