// Task<T>: a lazy coroutine. It starts when awaited (or handed to a TaskScope) and runs on the
// reactor thread that resumes it. Asynchronous code can thus be written sequentially. Failures are
// returned as `Result`s. An exception (from a third-party library, or from a malformed Cap'n Proto
// message) propagates to the awaiting coroutine.
//
// Rules that keep buffers and frames safe:
//   - A started Task must not be destroyed before it is done (asserted). To cancel a task, end its
//     wait with Stream::shutdown(), Event::set() or Queue::close(). The task then runs to its end.
//   - A caller may attach a cancellation flag (Task::unless). Each coroutine passes the flag on to
//     the tasks that it awaits, but not to the tasks that it spawns. Setting the flag interrupts
//     nothing. Instead, a coroutine must check the flag itself, with `co_await unwanted()`.
//     Check before each retry. After a wait, check again before changing data. (Compare
//     folly::coro::co_withCancellation.)
//   - A coroutine takes its arguments by value, or by reference to an object that outlives the
//     coroutine. A capturing lambda must not be a coroutine: the captures live in the lambda
//     object, not in the coroutine's frame, so they may be destroyed while the coroutine runs.
//   - GCC 16 miscompiles most statements that have both a co_await and ?:, && or ||; the build
//     refuses those (tools/await_guard). `auto r = c ? co_await a : co_await b` is safe.
//   - In a statement with a co_await, GCC 16 builds temporaries first, even within braces or
//     captures. So do not rely on the order of its parts. The build refuses a statement that would
//     use an object after such a temporary has moved from it. It misses `h.size()` beside
//     `std::move(h.member)`.
//   - GCC 16 loses some temporaries that are made before a co_await in the same statement, as in
//     `a() << co_await b`. The build refuses those too.
//   - Do not await the range of a `for`: GCC 16 destroys the task twice. Do not use `continue` in a
//     `do` whose condition awaits: GCC 16 skips the condition. test/lint/awaits.py checks both.
//   - A coroutine's frame ignores `alignas` on a variable, and aligns no type to more than 16
//     bytes. The build refuses such variables.
//
// Some functions are `noinline`: inlining them at each co_await and co_return would slow the build.
#pragma once

#include <concepts>
#include <coroutine>
#include <exception>
#include <optional>
#include <utility>

#include "common/base/assert.h"
#include "common/reactor/frame_memory.h"

namespace cairn {

template <class T>
class Task;

namespace detail {

struct PromiseBase {
  std::coroutine_handle<> continuation;  // null until the task has waited
  std::exception_ptr exception;
  const bool* unwanted = nullptr;

  // Runs the task up to its first wait. Returns false if it has ended instead.
  // A symmetric transfer would overflow the stack in a loop over tasks that do not wait: GCC makes
  // it a tail call only if it optimises, and never under a sanitizer.
  [[gnu::noinline]] bool start(std::coroutine_handle<> self, std::coroutine_handle<> caller,
                               const bool* callerUnwanted) noexcept {
    if (unwanted == nullptr) unwanted = callerUnwanted;
    self.resume();
    continuation = caller;
    return !self.done();
  }

  struct FinalAwaiter {
    bool await_ready() noexcept { return false; }
    template <class P>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<P> h) noexcept {
      auto next = h.promise().continuation;
      return next ? next : std::noop_coroutine();
    }
    void await_resume() noexcept {}
  };
  std::suspend_always initial_suspend() noexcept { return {}; }
  FinalAwaiter final_suspend() noexcept { return {}; }
  [[gnu::noinline]] void unhandled_exception() noexcept { exception = std::current_exception(); }
  [[noreturn, gnu::noinline]] void rethrow() const { std::rethrow_exception(exception); }

  static void* operator new(size_t size) { return allocateFrame(size); }
  static void operator delete(void* p, size_t size) noexcept { freeFrame(p, size); }
};

template <class T>
struct Promise : PromiseBase {
  std::optional<T> value;
  Task<T> get_return_object() noexcept;
  template <class U = T>  // the default lets `co_return {};` return a value-initialized T
  [[gnu::noinline]] void return_value(U&& v) {
    value.emplace(std::forward<U>(v));
  }
  T take() {
    if (exception) rethrow();
    return std::move(*value);
  }
};

template <>
struct Promise<void> : PromiseBase {
  Task<void> get_return_object() noexcept;
  void return_void() noexcept {}
  void take() {
    if (exception) rethrow();
  }
};

}  // namespace detail

template <class T = void>
class [[nodiscard]] Task {
 public:
  using promise_type = detail::Promise<T>;
  using Handle = std::coroutine_handle<promise_type>;

  Task() = default;
  explicit Task(Handle h) : handle_(h) {}
  Task(Task&& o) noexcept : handle_(std::exchange(o.handle_, {})), started_(o.started_) {}
  Task& operator=(Task&& o) noexcept {
    if (this != &o) {
      reset();
      handle_ = std::exchange(o.handle_, {});
      started_ = o.started_;
    }
    return *this;
  }
  ~Task() { reset(); }

  auto operator co_await() && noexcept {
    CAIRN_ASSERT(handle_ && !started_, "a task is awaited once");
    started_ = true;
    return Awaiter{handle_};
  }

  // Attaches `gone` as the task's cancellation flag. The caller sets the flag when it no longer
  // needs the result. The flag must outlive the task.
  Task unless(const bool& gone) && {
    handle_.promise().unwanted = &gone;
    return std::move(*this);
  }

 private:
  struct Awaiter {
    Handle h;
    bool await_ready() noexcept { return false; }
    template <class P>
    bool await_suspend(std::coroutine_handle<P> caller) noexcept {
      const bool* unwanted = nullptr;
      if constexpr (std::derived_from<P, detail::PromiseBase>) unwanted = caller.promise().unwanted;
      return h.promise().start(h, caller, unwanted);
    }
    [[gnu::noinline]] T await_resume() { return h.promise().take(); }
  };
  [[gnu::noinline]] void reset() noexcept {
    if (!handle_) return;
    CAIRN_ASSERT(!started_ || handle_.done(), "a started task is never dropped");
    handle_.destroy();
    handle_ = {};
  }
  Handle handle_;
  bool started_ = false;
};

// `co_await CancelFlag()` is the coroutine's cancellation flag, or null. Does not suspend.
class [[nodiscard]] CancelFlag {
 public:
  bool await_ready() const noexcept { return false; }
  template <std::derived_from<detail::PromiseBase> P>
  bool await_suspend(std::coroutine_handle<P> h) noexcept {
    flag_ = h.promise().unwanted;
    return false;
  }
  const bool* await_resume() const noexcept { return flag_; }

 private:
  const bool* flag_ = nullptr;
};

struct [[nodiscard]] Unwanted : CancelFlag {
  bool await_resume() const noexcept {
    const bool* flag = CancelFlag::await_resume();
    return flag != nullptr && *flag;
  }
};
// `co_await unwanted()` is true if the coroutine's cancellation flag is set. Does not suspend.
inline Unwanted unwanted() {
  return {};
}

namespace detail {
template <class T>
Task<T> Promise<T>::get_return_object() noexcept {
  return Task<T>(std::coroutine_handle<Promise<T>>::from_promise(*this));
}
inline Task<void> Promise<void>::get_return_object() noexcept {
  return Task<void>(std::coroutine_handle<Promise<void>>::from_promise(*this));
}
}  // namespace detail

}  // namespace cairn
