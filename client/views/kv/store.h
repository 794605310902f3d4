// Serializable transactions on a SortedMap, across all mounts. Key-value views keep their data in a
// Store. Document views keep their index and their change feeds in a Store too.
//
// A *step* is one transaction. One worker runs all steps of this mount, one at a time. Steps that
// write run in batches, called *turns*. In a turn, the worker holds the view's file lock, runs the
// queued writing steps, and stores their changes with one append to the map's log. The append
// succeeds only if the mount's session still holds the lock, so a mount that has lost the lock
// changes nothing.
//
// One reactor thread. Call close() before the object is destroyed.
#pragma once

#include <deque>

#include "client/views/kv/transaction.h"

namespace cairn::client::views::kv {

// An empty file in the store's directory. The view's file lock is taken on this file.
inline constexpr const char* kWriteLockName = "write.lock";

// *Side effects* are changes outside the map, such as renames of files. They must happen if and
// only if their turn is *stored*, that is, appended to the log. After a turn is stored, apply()
// carries out its side effects. If apply() fails or the mount dies, recover() completes the side
// effects. Until they are complete, no step runs on any mount.
// Each function below is called with the view's file lock held; `lock` is the handle that holds it.
class SideEffects {
 public:
  // Called before the append. Records the intended side effects in `turn`.
  virtual Task<Result<void>> prepare(Transaction& turn, std::shared_ptr<Handle> lock) = 0;
  virtual Task<Result<void>> apply(std::shared_ptr<Handle> lock) = 0;
  // Completes the side effects that prepare() recorded in the last stored turn. If prepare() ran
  // for a turn that was never stored, also undoes the work of that prepare() call.
  // If recover() fails and refusesChanges(error) is true, steps that only read still run, although
  // the side effects are incomplete. The store then calls recover() again before later steps.
  virtual Task<Result<void>> recover(Transaction& stored, std::shared_ptr<Handle> lock) = 0;

  // True if the filesystem refuses side effects for now. It does so in a read-only directory, and
  // with kNoSpace while the audit trail is full.
  static bool refusesChanges(const Error& error) {
    return error.code == Errc::kReadOnly || error.code == Errc::kNoSpace;
  }

 protected:
  ~SideEffects() = default;
};

class Store {
 public:
  // A step must not call read() or write().
  using Step = std::function<Task<Result<void>>(Transaction&)>;

  // `directory` holds the store's files. `effects`, if not null, must outlive the store.
  Store(Env& env, Filesystem& fs, InodeId directory, Maker owner, SideEffects* effects = nullptr,
        LogSizes sizes = {});

  // The step sees one consistent state, which includes every write that has completed on any mount.
  // The step may run more than once.
  Task<Result<void>> read(Step step) { return submit(reads_, std::move(step)); }
  // The step runs at most once. Its changes are durable when write() succeeds, and are dropped if
  // the step fails. If write() fails with kIo or kLeaseLost, the changes may or may not be stored.
  Task<Result<void>> write(Step step);
  // Runs `action` once, with the lock held and the side effects of all turns complete. Appends
  // nothing, so it also works in a full pool. `action` must not call the store.
  Task<Result<void>> betweenTurns(std::function<Task<Result<void>>()> action);

  // Like read(), for a step that returns a value.
  template <class T>
  Task<Result<T>> query(std::function<Task<Result<T>>(Transaction&)> step) {
    T result{};
    CO_TRY(co_await read([&](Transaction& t) { return assign(step(t), result); }));
    co_return result;
  }

  // The handle that holds the view's file lock. Requires: a writing step is running.
  [[nodiscard]] std::shared_ptr<Handle> fence() const { return locked_->handle; }
  // True if the store lies in a snapshot.
  [[nodiscard]] bool readOnly() const;
  // Steps submitted after close() fail with kStale.
  Task<void> close();

  template <class T>
  static Task<Result<void>> assign(Task<Result<T>> task, T& to) {
    auto result = co_await std::move(task);
    CO_TRY(result);
    to = std::move(*result);
    co_return {};
  }

 private:
  struct Request {
    Step step;
    Event done;
    Result<void> outcome = {};
  };
  using Requests = std::deque<Request*>;

  Task<Result<void>> submit(Requests& queue, Step step);
  Task<void> work();
  Task<void> serveReads();
  Task<void> serveWrites();
  Task<void> serveActions();
  Task<Result<void>> commit(Transaction& turn);
  Task<Result<void>> catchUp(bool onlyReads = false);
  Task<Result<void>> lock();
  Task<void> unlock();
  Task<void> compact();
  Transaction begin();

  Env& env_;
  storage::Files files_;
  SortedMap map_;
  SideEffects* const effects_;
  Requests reads_, writes_, actions_;
  // The side effects of all turns up to this sequence number (SortedMap::sequence()) are complete.
  std::optional<uint64_t> applied_;

  uint64_t lockOwner_;
  const std::shared_ptr<LockWait> lockWait_;
  InodeId lockFile_;
  storage::FilePtr locked_;  // the open lock file; null while the lock is not held
  TimePoint lockedAt_{}, nextCompaction_{};

  TaskScope tasks_;
  bool working_ = false, compacting_ = false, closed_ = false;
};

}  // namespace cairn::client::views::kv
