#include "osd/bucket/s3_store.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <pugixml.hpp>

#include "common/base/owned_fd.h"
#include "common/base/text.h"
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
constexpr size_t kListingBytes = 2 * kMiB;  // a page has at most 1,000 objects

Result<S3Credentials> readCredentials(const std::string& path) {
  auto text = readSecretFile(path);
  TRY(text);
  return parseS3Credentials(*text, path);
}

// Removes `base` from the start of each name.
Result<ObjectPage> parseListing(MutBytes xml, const std::string& base) {
  pugi::xml_document document;
  const bool parsed = document.load_buffer_inplace(xml.data(), xml.size());
  const pugi::xml_node root = document.child("ListBucketResult");
  const bool more = root.child("IsTruncated").text().as_bool();
  ObjectPage page{{}, more ? root.child_value("NextContinuationToken") : ""};
  if (!parsed || !root || (more && page.next.empty()))
    return fail(Errc::kUnavailable, "the service's answer is not a list of objects");
  for (const pugi::xml_node object : root.children("Contents"))
    if (const std::string key = object.child_value("Key"); key.starts_with(base))
      page.objects.push_back({key.substr(base.size()), object.child("Size").text().as_ullong()});
  return page;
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
    co_return co_await send({S3Request::Method::kGet, urlOf(name), into.bytes(), offset});
  }
  Task<Result<void>> put(std::string name, Buffer data) override {
    CO_TRY(co_await send({S3Request::Method::kPut, urlOf(name), data.bytes()}));
    co_return {};
  }
  Task<Result<void>> remove(std::string name) override {
    CO_TRY(co_await send({S3Request::Method::kDelete, urlOf(name)}));
    co_return {};
  }
  // A URL does not show whether its host or its path names the bucket, so this tries both.
  Task<Result<ObjectPage>> list(std::string prefix, std::string token) override {
    if (bucketEnd_ != 0) co_return co_await listAt(bucketEnd_, prefix, token);
    const std::string top = urlOf("");
    const size_t host = top.find('/', top.find("//") + 2) + 1, path = top.find('/', host);
    auto page = co_await listAt(path == top.npos ? host : path, prefix, token);
    if (page || path == top.npos) co_return page;
    auto second = co_await listAt(host, prefix, token);
    co_return second ? second : page;
  }
  void cancel() override { canceled_ = true; }
  [[nodiscard]] bool canceled() const override { return canceled_; }
  [[nodiscard]] std::string url() const override { return url_.text; }

 private:
  struct Finished final : Completion {
    explicit Finished(Reactor& reactor) : event(reactor) {}
    void complete(int64_t) override { event.set(); }
    Event event;
  };

  [[nodiscard]] std::string urlOf(const std::string& name) const { return url_.text + "/" + name; }

  // Assumes that the first `bucketEnd` bytes of the URL name the bucket.
  Task<Result<ObjectPage>> listAt(size_t bucketEnd, std::string prefix, std::string token) {
    std::string url = urlOf("").substr(0, bucketEnd) + "?", base = urlOf("").substr(bucketEnd);
    if (base.starts_with('/')) base.erase(0, 1);
    // libcurl 7 signs the query as it is, so the query must be sorted and fully encoded.
    if (!token.empty()) url += "continuation-token=" + percentEncoded(token) + "&";
    url += "list-type=2&prefix=" + percentEncoded(base + prefix);
    std::vector<uint8_t> xml(kListingBytes);
    auto got = co_await send({S3Request::Method::kList, std::move(url), xml});
    CO_TRY(got);
    auto page = parseListing(MutBytes(xml).first(*got), base);
    if (page) bucketEnd_ = bucketEnd;
    co_return page;
  }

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
  size_t bucketEnd_ = 0;  // 0 until a listing has succeeded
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
