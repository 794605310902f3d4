#include "common/net/stream_reader.h"

#include <algorithm>
#include <cstring>
#include <optional>

#include "common/reactor/clock.h"

namespace cairn {

namespace {
constexpr size_t kStagingBytes = 64 * 1024;
constexpr Duration kReportEvery = 250ms;
}  // namespace

StreamReader::StreamReader(Stream& stream, BufferPool& buffers)
    : stream_(stream), staging_(buffers.get(kStagingBytes)) {}

Task<Result<void>> StreamReader::fill(MutBytes into) {
  size_t have = std::min(into.size(), to_ - from_);
  if (have != 0) std::memcpy(into.data(), staging_.data() + from_, have);
  from_ += have;
  std::optional<TimePoint> reportAt;
  while (have < into.size()) {
    // The staging buffer is empty here. Bytes beyond `into` are received at its start.
    from_ = to_ = 0;
    iovec parts[2] = {{into.data() + have, into.size() - have}, staging_.iov()};
    auto n = co_await stream_.read(parts);
    CO_TRY(n);
    if (*n == 0) co_return fail(Errc::kUnavailable, "the peer closed the connection");
    size_t mine = std::min(*n, into.size() - have);
    have += mine;
    to_ = *n - mine;
    if (have == into.size() || !report_) continue;
    const TimePoint now = clock_->now();
    if (reportAt && now < *reportAt) continue;
    if (reportAt) report_();
    reportAt = now + kReportEvery;
  }
  co_return Result<void>{};
}

Task<Result<uint8_t>> StreamReader::peek() {
  if (from_ == to_) {
    from_ = to_ = 0;
    const iovec part = staging_.iov();
    auto n = co_await stream_.read({&part, 1});
    CO_TRY(n);
    if (*n == 0) co_return fail(Errc::kUnavailable, "the peer closed the connection");
    to_ = *n;
  }
  co_return staging_.data()[from_];
}

}  // namespace cairn
