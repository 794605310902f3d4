#include "client/views/kv/database.h"

namespace cairn::client::views::kv {

namespace {

enum class IfExpired : uint8_t { kStop, kRemove, kHide, kShow };

// `ran` is false if expired keys have kept the step from running.
Task<Result<void>> runStep(Transaction& t, const Database::Step& step, IfExpired action,
                           bool& ran) {
  ran = false;
  auto keys = co_await Keys::of(t);
  CO_TRY(keys);
  if (action == IfExpired::kHide) {
    keys->hideExpired();
  } else if (action != IfExpired::kShow && keys->mayExpire(t.nowMs())) {
    if (action == IfExpired::kStop) co_return {};
    CO_TRY(co_await keys->expire());
    t.keepChanges();  // also if the step fails because a key has expired
    if (keys->mayExpire(t.nowMs())) co_return {};
  }
  ran = true;
  co_return co_await step(*keys);
}

}  // namespace

Task<Result<void>> Database::read(Step step) {
  bool ran = false;
  IfExpired action = store_.readOnly() ? IfExpired::kShow : IfExpired::kStop;
  auto attempt = [&](Transaction& t) { return runStep(t, step, action, ran); };
  CO_TRY(co_await store_.read(attempt));
  if (ran) co_return {};
  auto done = co_await write(step);
  if (done || (!done.error().outOfSpace() && done.error().code != Errc::kReadOnly)) co_return done;
  action = IfExpired::kHide;
  co_return co_await store_.read(attempt);
}

Task<Result<void>> Database::write(Step step) {
  for (bool ran = false; !ran;)
    CO_TRY(co_await store_.write(
        [&](Transaction& t) { return runStep(t, step, IfExpired::kRemove, ran); }));
  co_return {};
}

}  // namespace cairn::client::views::kv
