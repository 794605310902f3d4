#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>

#include "common/audit/files.h"
#include "common/kv/kv.h"
#include "mds/group/arbiter.h"

namespace cairn::mds {
namespace {

class FileArbiter final : public Arbiter {
 public:
  FileArbiter(Env& env, std::string path) : env_(env), path_(std::move(path)) {}

  Task<Result<std::string>> read() override { return swap("", ""); }

  Task<Result<std::string>> swap(std::string expected, std::string wanted) override {
    Result<std::string> value;
    // flock(2) has no timeout, and the lock's holder may be a stopped process.
    const TimePoint deadline = env_.reactor.now() + 1s;
    while (true) {
      co_await offloaded(env_.reactor, [&] { value = lockAndSwap(expected, wanted); });
      if (value || value.error().code != Errc::kBusyTryLater || env_.reactor.now() >= deadline)
        co_return value;
      co_await sleepFor(env_.reactor, 5ms);
    }
  }

  [[nodiscard]] std::string place() const override { return path_; }

 private:
  static constexpr uint64_t kLongest = 64 * kKiB;

  // Readers take the lock too, so that they see no record before it is durable.
  Result<std::string> lockAndSwap(const std::string& expected, const std::string& wanted) {
    const std::string lock = path_ + ".lock";
    const int fd = ::open(lock.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return fail(errnoError(errno, lock));
    Result<std::string> value;
    if (::flock(fd, (expected == wanted ? LOCK_SH : LOCK_EX) | LOCK_NB) == 0)
      value = swapLocked(expected, wanted);
    else if (errno == EWOULDBLOCK)
      value = fail(Errc::kBusyTryLater, lock + ": another member holds this lock");
    else
      value = fail(errnoError(errno, lock));
    ::close(fd);
    return value;
  }

  Result<std::string> swapLocked(const std::string& expected, const std::string& wanted) {
    auto value = audit::readPart(env_.kv.files(), path_, 0, kLongest);
    if (!value && value.error().code == Errc::kNotFound) value = "";
    // If the value is `wanted` already, an earlier attempt may have failed before its sync.
    if (!value || expected == wanted || (*value != expected && *value != wanted)) return value;
    TRY(audit::replaceFile(env_.kv.files(), path_, wanted));
    return wanted;
  }

  Env& env_;
  const std::string path_;
};

}  // namespace

std::unique_ptr<Arbiter> makeFileArbiter(Env& env, std::string path) {
  return std::make_unique<FileArbiter>(env, std::move(path));
}

}  // namespace cairn::mds
