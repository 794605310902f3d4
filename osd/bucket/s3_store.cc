#include "osd/bucket/s3_store.h"

#include <poll.h>
#include <sys/eventfd.h>

#include "common/base/owned_fd.h"
#include "common/crypto/secret_file.h"
#include "common/reactor/offload_pool.h"
#include "common/reactor/uring_reactor.h"
#include "osd/bucket/s3_request.h"

namespace cairn::osd {

namespace {

// Limits the requests in flight. Each thread has one connection.
constexpr unsigned kS3Threads = 48;
// Healthy services drop a few requests or answer them with 503, and expect another attempt.
constexpr int kS3Attempts = 3;
constexpr Duration kS3Backoff = 100ms;

Result<S3Credentials> readCredentials(const std::string& path) {
  auto text = readSecretFile(path);
  TRY(text);
  return parseS3Credentials(*text, path);
}

class S3Store final : public ObjectStore, private Completion {
 public:
  S3Store(UringReactor& reactor, BucketUrl url, std::string credentialsFile, int wakeFd)
      : reactor_(reactor),
        url_(std::move(url)),
        credentialsFile_(std::move(credentialsFile)),
        wake_(wakeFd),
        threads_(kS3Threads, wakeFd) {}

  Task<Result<size_t>> get(std::string name, uint64_t offset, Buffer into) override {
    co_return co_await send({S3Request::Method::kGet, std::move(name), into.bytes(), offset});
  }
  Task<Result<void>> put(std::string name, Buffer data) override {
    CO_TRY(co_await send({S3Request::Method::kPut, std::move(name), data.bytes()}));
    co_return {};
  }
  Task<Result<void>> remove(std::string name) override {
    CO_TRY(co_await send({S3Request::Method::kDelete, std::move(name)}));
    co_return {};
  }
  void cancel() override { canceled_ = true; }
  [[nodiscard]] std::string url() const override { return url_.text; }

 private:
  struct Finished final : Completion {
    explicit Finished(Reactor& reactor) : event(reactor) {}
    void complete(int64_t) override { event.set(); }
    Event event;
  };

  Task<Result<size_t>> send(S3Request request) {
    for (int attempt = 1;; ++attempt) {
      Result<size_t> result;
      Finished finished(reactor_);
      threads_.submit([&] { result = sendBlocking(request); }, Blocks::kElsewhere, finished);
      if (running_++ == 0) awaitThreads();
      co_await finished.event.wait();
      if (result || result.error().code != Errc::kBusyTryLater) co_return result;
      if (attempt == kS3Attempts) co_return fail(Errc::kUnavailable, result.error().message);
      co_await sleepFor(reactor_, attempt * kS3Backoff);
    }
  }

  // Runs on a pool thread.
  Result<size_t> sendBlocking(const S3Request& request) const {
    if (canceled_) return fail(Errc::kCanceled, "the OSD is stopping");
    auto credentials = readCredentials(credentialsFile_);
    if (!credentials) return fail(Errc::kUnavailable, credentials.error().message);
    thread_local S3Connection connection;
    return connection.send(url_, *credentials, request, canceled_);
  }

  // The poll is armed exactly while requests run, so an idle store can be destroyed.
  void awaitThreads() { io_uring_prep_poll_add(reactor_.sqe(this), wake_.fd, POLLIN); }
  void complete(int64_t) override {
    eventfd_t count = 0;
    ::eventfd_read(wake_.fd, &count);
    std::vector<Completion*> done;
    threads_.takeDone(done);
    for (Completion* request : done) request->complete(0);
    running_ -= done.size();
    if (running_ != 0) awaitThreads();
  }

  UringReactor& reactor_;
  const BucketUrl url_;
  const std::string credentialsFile_;
  std::atomic<bool> canceled_ = false;
  size_t running_ = 0;
  const OwnedFd wake_;
  OffloadPool threads_;
};

}  // namespace

Result<std::unique_ptr<ObjectStore>> makeS3Store(UringReactor& reactor, const std::string& url,
                                                 const std::string& credentialsFile) {
  auto parsed = parseBucketUrl(url);
  TRY(parsed);
  if (auto credentials = readCredentials(credentialsFile); !credentials)
    return fail(Errc::kInvalid, "the bucket's credentials: " + credentials.error().message);
  const int wakeFd = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (wakeFd < 0) return fail(errnoError(errno, "eventfd"));
  return std::make_unique<S3Store>(reactor, std::move(*parsed), credentialsFile, wakeFd);
}

}  // namespace cairn::osd
