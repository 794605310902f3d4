// cairn_read_many(): a fixed number of workers take the reads in order.
#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <memory>
#include <span>
#include <utility>

#include "client/api/calls.h"
#include "common/reactor/pulse.h"

namespace cairn::api {
namespace {

constexpr uint32_t kDefaultConcurrency = 64, kMaxConcurrency = 1024;

struct ReadList {
  void finish(size_t index, Outcome<int64_t> outcome) {
    reads[index].result = outcome ? *outcome : -outcome.error().number;
    if (outcome) return;
    ++failures;
    if (index > firstFailed) return;
    firstFailed = index;
    firstFailure = std::move(outcome.error());
  }

  std::span<cairn_read> reads;
  std::optional<Failure>& firstFailure;
  size_t next = 0, failures = 0, firstFailed = SIZE_MAX;
};

Call readOpenFile(Context& c, int fd, cairn_read& r) {
  cairn_attr attr{};
  CO_TRY(co_await fstat(c, fd, &attr));
  if (S_ISDIR(attr.mode)) co_return refuse(EISDIR);
  const auto end = static_cast<int64_t>(attr.size);
  const int64_t offset = std::clamp<int64_t>(r.offset < 0 ? end + r.offset : r.offset, 0, end);
  const size_t size = std::min<uint64_t>(r.size, end - offset);
  std::unique_ptr<void, decltype(&std::free)> own(nullptr, &std::free);
  if (r.data == nullptr && size != 0) {
    own.reset(std::malloc(size));
    if (!own)
      co_return refuse(ENOMEM,
                       "no memory for " + std::to_string(size) + " bytes; read the file in parts");
  }
  const auto done = co_await read(c, fd, own ? own.get() : r.data, size, offset, offset + size);
  if (own && done && *done != 0) r.data = own.release();
  co_return done;
}

Call readByPath(Context& c, cairn_read& r) {
  const auto fd = co_await open(c, r.path, O_RDONLY, 0);
  CO_TRY(fd);
  Outcome<int64_t> done;
  try {
    done = co_await readOpenFile(c, *fd, r);
  } catch (...) {
    done = fail(caughtFailure());
  }
  (void)co_await close(c, *fd);  // has nothing to store
  co_return done;
}

// A worker ends at its first timeout. Otherwise an outage would cost one timeout for each read.
Task<void> workThrough(Context& c, ReadList& list) {
  for (bool timedOut = false; !timedOut && list.next < list.reads.size();) {
    const size_t index = list.next++;
    const TimePoint start = c.reactor.now();
    cairn_read& r = list.reads[index];
    const bool allocates = r.data == nullptr;
    Outcome<int64_t> done = refuse(ESTALE);
    try {
      co_await yield(c.reactor);  // cached reads never wait, and would delay recalls
      for (int i = 0; i < kPathTries && !done && done.error().number == ESTALE; ++i)
        done = co_await readByPath(c, r);
    } catch (...) {
      if (allocates) std::free(std::exchange(r.data, nullptr));
      done = fail(caughtFailure());
    }
    list.finish(index, std::move(done));
    timedOut =
        r.result == -EIO && c.timeout != Duration::zero() && c.reactor.now() - start >= c.timeout;
  }
}

}  // namespace

Call readMany(Context& c, cairn_read* reads, size_t count, uint32_t concurrency,
              std::optional<Failure>* first) {
  if (reads == nullptr && count != 0) co_return refuse(EFAULT, "the list of reads is NULL");
  if (concurrency > kMaxConcurrency)
    co_return refuse(
        EINVAL, "the concurrency is too high; give at most " + std::to_string(kMaxConcurrency));
  if (concurrency == 0) concurrency = kDefaultConcurrency;
  ReadList list{.reads = {reads, count}, .firstFailure = *first};
  TaskScope workers(c.reactor);
  // Making a task can throw, and started workers must be joined.
  Task<void> joined = workers.join();
  try {
    for (size_t i = 0; i < count && i < concurrency; ++i) workers.spawn(workThrough(c, list));
  } catch (const std::bad_alloc&) {
    if (workers.size() == 0) throw;
  }
  co_await std::move(joined);
  while (list.next < count) list.finish(list.next++, refuse(ECANCELED));
  co_return list.failures;
}

}  // namespace cairn::api
