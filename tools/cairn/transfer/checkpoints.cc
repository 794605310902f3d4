#include "tools/cairn/transfer/checkpoints.h"

#include <iostream>

#include "common/base/text.h"

namespace cairn::tools::transfer {

namespace {

constexpr uint64_t kFirstCheckpointBytes = 4 * kMiB;
constexpr Duration kCheckpointInterval = 30s;
constexpr size_t kMaxOpenInToken = 1024;  // a token must fit into an extended attribute

struct CheckpointSchedule {
  Site& site;
  StreamInput& input;
  const StepSink sink;
  const TakeCheckpoint take;
  ResumePoint point = input.resumed.value_or(ResumePoint::atStart(input.snapshot, input.base));
  ResumePoint stored = point;
  uint64_t dueBytes = kFirstCheckpointBytes;
  TimePoint storedAt = site.env.reactor.now();
  bool receiverFailed = false;

  Task<Result<void>> run(FinalCheckpoint last) {
    auto done = co_await input.drain(std::bind_front(&CheckpointSchedule::put, this));
    if (receiverFailed || stored.items == 0) co_return done;
    if (done && site.env.reactor.now() - storedAt < last.expendable) co_return done;
    auto taken = co_await checkpoint();
    if (!taken && taken.error().outOfSpace() && !last.needsRoom) co_return done;
    co_return done ? taken : done;
  }

  Task<Result<void>> put(Step step) {
    point.pass(step);
    auto done = co_await sink(std::move(step));
    if (done &&
        (input.bytesRead() >= dueBytes || site.env.reactor.now() - storedAt >= kCheckpointInterval))
      done = co_await checkpoint();
    receiverFailed = !done;
    co_return done;
  }

  Task<Result<void>> checkpoint() {
    if (point == stored || point.open.size() > kMaxOpenInToken) co_return {};
    CO_TRY(co_await take(point));
    stored = point;
    dueBytes = UINT64_MAX;  // later checkpoints depend only on the time
    storedAt = site.env.reactor.now();
    co_return {};
  }
};

}  // namespace

Task<Result<void>> drainWithCheckpoints(Site& site, StreamInput& input, StepSink sink,
                                        TakeCheckpoint take, FinalCheckpoint last) {
  CheckpointSchedule schedule{site, input, std::move(sink), std::move(take)};
  co_return co_await schedule.run(last);
}

Result<void> admitStream(const StreamInput& input, const std::string& token,
                         const std::string& path) {
  if (!input.resumed && !token.empty())
    std::cerr << "cairn: the stream starts anew, so the interrupted receive into "
              << quotedName(path) << " is discarded\n";
  if (!input.resumed || input.resumed->token() == token) return {};
  return fail(
      Errc::kStale,
      quotedName(path) + (token.empty() ? " has no interrupted receive; send without --resume"
                                        : " has another token than the stream was made with"));
}

}  // namespace cairn::tools::transfer
