#include "osd/bucket/recent_downloads.h"

#include <algorithm>

namespace cairn::osd {

namespace {

constexpr size_t kDownloadsKept = 64;
// Short, so that a scrub sees the state of the bucket, and a restored object is noticed.
constexpr Duration kDownloadKeptFor = 10s;
// From the second small read of an object on, downloads are aligned to this size.
constexpr uint64_t kDownloadWindow = 256 * kKiB;

}  // namespace

Task<Result<Buffer>> RecentDownloads::read(ObjectId id, uint64_t offset, size_t bytes) {
  const TimePoint now = env_.reactor.now();
  std::erase_if(recent_, [&](const auto& d) { return d->expiresAt <= now; });
  const auto found = std::ranges::find_if(recent_, [&](const auto& d) {
    return d->id == id && d->from <= offset && offset + bytes <= d->to;
  });
  std::shared_ptr<Download> download;
  if (found != recent_.end()) {
    download = *found;
    co_await download->done.wait();
  } else {
    const bool again = std::ranges::any_of(recent_, [&](const auto& d) { return d->id == id; });
    const uint64_t alignment = again && bytes < kDownloadWindow ? kDownloadWindow : kBlockSize;
    download = std::make_shared<Download>(env_.reactor);
    download->id = id;
    download->from = roundDown(offset, alignment);
    download->to = roundUp(offset + bytes, alignment);
    if (recent_.size() == kDownloadsKept) recent_.pop_front();
    recent_.push_back(download);
    co_await run(*download);
  }
  const Result<Buffer>& data = download->data;
  if (!data) co_return data;
  const size_t skipped = std::min(offset - download->from, data->size());
  co_return data->slice(skipped, std::min(bytes, data->size() - skipped));
}

Task<void> RecentDownloads::run(Download& download) {
  const Buffer data = env_.buffers.get(download.to - download.from);
  auto got = co_await bucket_.get(download.id, download.from, data);
  download.data = got ? Result<Buffer>(data.slice(0, *got)) : fail(got.error());
  const bool answered = got || got.error().code == Errc::kNotFound;
  download.expiresAt = env_.reactor.now() + (answered ? kDownloadKeptFor : Duration::zero());
  download.done.set();
}

}  // namespace cairn::osd
