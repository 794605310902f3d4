#include "client/views/kv/store.h"

#include <fcntl.h>

#include "client/views/state_directory.h"
#include "common/logging/log.h"

namespace cairn::client::views::kv {

namespace {

// A turn takes no more steps beyond this size.
constexpr size_t kTurnBytes = 1 * kMiB;
// A busy mount keeps the lock between turns for so long, because a change of the writer costs the
// log's lease.
constexpr Duration kLockSlice = 20ms;
constexpr Duration kCompactionPause = 1s;  // after a failure

LockRequest wholeFile(uint64_t owner, LockType type) {
  LockRequest request{.space = LockSpace::kFlock, .owner = owner, .piece = {}, .ofView = true};
  request.piece.type = type;
  return request;
}

}  // namespace

Store::Store(Env& env, Filesystem& fs, InodeId directory, Maker owner, SideEffects* effects,
             LogSizes sizes)
    : env_(env),
      files_(env, fs, directory, std::move(owner)),
      map_(files_, sizes),
      effects_(inSnapshot(directory) ? nullptr : effects),
      applied_(0),
      lockOwner_(env.random.next()),
      lockWait_(std::make_shared<LockWait>(env.reactor)),
      tasks_(env.reactor) {}

bool Store::readOnly() const {
  return inSnapshot(files_.directory);
}

Transaction Store::begin() {
  return {map_, static_cast<uint64_t>(files_.fs.mdsTimeNs() / 1'000'000)};
}

Task<Result<void>> Store::write(Step step) {
  if (readOnly()) co_return fail(Errc::kReadOnly, "the view is in a snapshot");
  co_return co_await submit(writes_, std::move(step));
}

Task<Result<void>> Store::betweenTurns(std::function<Task<Result<void>>()> action) {
  if (readOnly()) co_return fail(Errc::kReadOnly, "the view is in a snapshot");
  co_return co_await submit(actions_, [&](Transaction&) { return action(); });
}

Task<Result<void>> Store::submit(Requests& queue, Step step) {
  if (closed_) co_return fail(Errc::kStale, "the view is closed");
  Request request{std::move(step), Event(env_.reactor)};
  queue.push_back(&request);
  if (!std::exchange(working_, true)) tasks_.spawn(work());
  co_await request.done.wait();
  co_return std::move(request.outcome);
}

Task<void> Store::work() {
  while (!reads_.empty() || !writes_.empty() || !actions_.empty()) {
    if (!actions_.empty()) co_await serveActions();
    if (!writes_.empty()) co_await serveWrites();
    if (!reads_.empty()) co_await serveReads();
    if (locked_ && (writes_.empty() || env_.reactor.now() - lockedAt_ > kLockSlice))
      co_await unlock();
  }
  working_ = false;
}

Task<void> Store::serveReads() {
  const Requests batch = std::exchange(reads_, {});
  auto current = co_await catchUp(true);
  for (Request* request : batch) {
    while (current) {
      const uint64_t sequence = map_.sequence();
      Transaction reading = begin();
      request->outcome = co_await request->step(reading);
      if (sequence == map_.sequence()) break;
      current = co_await catchUp(true);
    }
    if (!current) request->outcome = current;
    request->done.set();
  }
  if (!current) co_await unlock();
}

Task<void> Store::serveWrites() {
  // A step that arrives after catchUp() could miss a write, if the lock was lost unnoticed.
  Result<void> stored = co_await lock();
  size_t waiting = writes_.size();
  if (stored) stored = co_await catchUp();
  Transaction turn = begin();
  Requests taken;
  for (; waiting > 0 && turn.acceptedBytes_ < kTurnBytes; --waiting) {
    Request* request = taken.emplace_back(writes_.front());
    writes_.pop_front();
    if (!stored) continue;
    request->outcome = co_await request->step(turn);
    if (request->outcome) request->outcome = turn.checkSize();
    turn.endStep(request->outcome.has_value());
  }
  if (!turn.accepted_.empty()) stored = co_await commit(turn);
  for (Request* request : taken) {
    // A refusal can rest on an earlier step of the turn, so it does not stand either.
    if (!stored) request->outcome = stored;
    request->done.set();
  }
  if (!stored) co_await unlock();
  if (map_.needsCompaction() && env_.reactor.now() >= nextCompaction_ &&
      !std::exchange(compacting_, true))
    tasks_.spawn(compact());
}

Task<void> Store::serveActions() {
  const Requests batch = std::exchange(actions_, {});
  Result<void> current = co_await lock();
  if (current) current = co_await catchUp();
  // Actions do not read the map, so a damaged map does not stop them.
  const bool mayRun = current || (locked_ && current.error().code == Errc::kCorrupt);
  for (Request* request : batch) {
    Transaction unused = begin();
    request->outcome = current;
    if (mayRun) request->outcome = co_await request->step(unused);
    request->done.set();
  }
  if (!current) co_await unlock();
}

Task<Result<void>> Store::commit(Transaction& turn) {
  const uint64_t sequence = map_.sequence() + 1;
  applied_.reset();
  if (effects_ != nullptr) CO_TRY(co_await effects_->prepare(turn, locked_->handle));
  turn.endStep(true);
  CO_TRY(co_await map_.append(turn.accepted_, locked_->handle));
  if (effects_ != nullptr) CO_TRY(co_await effects_->apply(locked_->handle));
  applied_ = sequence;
  co_return {};
}

Task<Result<void>> Store::catchUp(bool onlyReads) {
  CO_TRY(co_await map_.refresh());
  if (effects_ == nullptr || applied_ == map_.sequence()) co_return {};
  // The last writer is still at work, has finished, or has died. The lock waits out the first case.
  if (!locked_) {
    CO_TRY(co_await lock());
    CO_TRY(co_await map_.refresh());
  }
  const uint64_t sequence = map_.sequence();
  Transaction stored = begin();
  applied_.reset();
  const auto recovered = co_await effects_->recover(stored, locked_->handle);
  if (!recovered && onlyReads && SideEffects::refusesChanges(recovered.error())) co_return {};
  CO_TRY(recovered);
  applied_ = sequence;
  co_return {};
}

Task<Result<void>> Store::lock() {
  if (locked_) co_return {};
  if (!lockFile_) {
    auto attr = co_await files_.findOrCreate(kWriteLockName);
    CO_TRY(attr);
    lockFile_ = attr->ino;
  }
  auto file = co_await files_.open(lockFile_, O_RDONLY | O_NOATIME);
  CO_TRY(file);
  auto granted =
      co_await files_.fs.lock((*file)->handle, wholeFile(lockOwner_, LockType::kWrite), lockWait_);
  if (!granted) files_.discard(lockFile_);
  CO_TRY(granted);
  locked_ = std::move(*file);
  lockedAt_ = env_.reactor.now();
  co_return {};
}

Task<void> Store::unlock() {
  const storage::FilePtr file = std::exchange(locked_, nullptr);
  if (!file) co_return;
  if (co_await files_.fs.lock(file->handle, wholeFile(lockOwner_, LockType::kNone), nullptr))
    co_return;
  // The release of the broken handle runs in the background, and must not end the next lock.
  files_.discard(lockFile_);
  lockOwner_ = env_.random.next();
}

Task<void> Store::compact() {
  auto done = co_await map_.compact();
  if (!done) nextCompaction_ = env_.reactor.now() + kCompactionPause;
  if (!done && !closed_ && done.error().code != Errc::kWouldBlock &&
      done.error().code != Errc::kReadOnly)
    env_.log.warning("the compaction of a view failed", {{"reason", done.error().text()}});
  compacting_ = false;
}

Task<void> Store::close() {
  closed_ = true;
  lockWait_->interrupt();
  map_.stop();
  co_await tasks_.join();
  co_await files_.close();
}

}  // namespace cairn::client::views::kv
