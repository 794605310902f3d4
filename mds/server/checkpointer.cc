#include "mds/server/checkpointer.h"

#include "mds/backup/change_writer.h"

namespace cairn::mds {
namespace {
constexpr double kFullness = 0.5;
constexpr Duration kWriteBackInterval = 1s;
constexpr int kWriteBacksPerCheckpoint = 30;
// A hanging disk under mds.backup must not let the log run full.
constexpr Duration kLongestWaitForChanges = 500ms;
}  // namespace

Checkpointer::Checkpointer(Env& env, StateMachine& state, LogSpace& log, ChangeWriter* changes)
    : state_(state), log_(log), changes_(changes), work_(env.reactor) {}

void Checkpointer::noteAppended() {
  if (log_.fullness() > kFullness) work_.set();
}

void Checkpointer::stop() {
  stopped_ = true;
  work_.set();
}

Task<Result<void>> Checkpointer::run() {
  while (!stopped_) {
    for (int i = 0; i < kWriteBacksPerCheckpoint; ++i) {
      if (co_await work_.waitFor(kWriteBackInterval)) break;
      CO_TRY(state_.writeBack());
    }
    if (stopped_) break;
    work_.reset();
    CO_TRY(co_await checkpoint());
  }
  co_return Result<void>{};
}

Task<Result<void>> Checkpointer::checkpoint() {
  const LogIndex upTo = state_.applied();
  if (upTo == trimmed_) co_return Result<void>{};
  CO_TRY(co_await state_.sync());
  if (changes_ != nullptr && changes_->on()) {
    const bool written = co_await changes_->flush(kLongestWaitForChanges);
    if (!written && log_.fullness() < kFullness) co_return Result<void>{};
    // The last command stays, as proof that the log continues the change files.
    log_.trim(LogIndex(upTo.value - 1));
  } else {
    log_.trim(upTo);
  }
  trimmed_ = upTo;
  co_return Result<void>{};
}

}  // namespace cairn::mds
