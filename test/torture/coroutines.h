// The objects and awaitables of coroutines.py. Each evaluation is recorded, and each object checks
// that it is alive and has not been copied bytewise.
#pragma once

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <coroutine>
#include <cstdio>
#include <cstring>
#include <utility>
#include <vector>

struct Record {
  std::vector<int> events;
  int result = -1, live = 0;
  bool usedDead = false;
};
inline Record record;
inline unsigned seed;
inline std::coroutine_handle<> waiting;

inline void note(int event) {
  record.events.push_back(event);
}
// 0, 1 or 2, whatever the order of calls with other ids. From the fourth call on it is 0, so that
// loops end.
inline int ev(int id) {
  const auto calls = static_cast<unsigned>(std::ranges::count(record.events, id));
  note(id);
  return calls > 2 ? 0 : static_cast<int>((id * 977 + calls * 131 + seed) * 2654435761U >> 20) % 3;
}

struct Obj {
  Obj(int n) : value(n) { ++record.live; }
  Obj(const Obj& o) : Obj(o.get()) {}
  Obj(Obj&& o) : Obj(o.get()) { o.value = 0; }
  void operator=(const Obj& o) { value = o.get(); }
  ~Obj() {
    get();
    self = nullptr;
    --record.live;
  }
  int get() const {
    record.usedDead |= self != this;
    return value;
  }
  const Obj& ref() const { return *this; }
  int operator[](int n) const { return get() + n; }
  explicit operator bool() const { return get() != 0; }
  int value;
  const Obj* volatile self = this;
};
struct Pair {
  int get() const { return n + 3 * o.get(); }
  int n;
  Obj o;
};
struct Outer {
  int get() const { return p.get() + 5 * q.get(); }
  Pair p;
  Obj q = 7;
};
struct Pod {
  int get() const { return a + 3 * b + c[1]; }
  int a, b, c[2];
};
struct Sink {
  virtual int plus(int n) const { return sum + n; }
  Sink& operator<<(const Obj& o) {
    sum = sum * 3 + o.get();
    return *this;
  }
  int sum = 0;
};
inline Sink* sinkAt(int n) {
  static Sink sinks[2];
  return &sinks[n & 1];
}
inline int total(std::initializer_list<Obj> all) {
  Sink sink;
  for (const Obj& o : all) sink << o;
  return sink.sum;
}

// `co_await later` suspends, and then gives the same as `later.get()`.
template <class F>
struct Later {
  struct Awaiter {
    bool await_ready() { return false; }
    void await_suspend(std::coroutine_handle<> h) { waiting = h; }
    auto await_resume() { return later->get(); }
    Later* later;
  };
  Awaiter operator co_await() && { return {this}; }
  auto get() {
    alive.get();
    return compute();
  }
  F compute;
  Obj alive = 0;
};
inline auto anInt(int id, const int& n = 0) {
  return Later{[id, &n] { return (ev(id) + n) % 3; }};
}
inline auto anObj(int id, Obj o = 0) {
  return Later{[id, o = std::move(o)] { return Obj(ev(id) + o.get()); }};
}
inline auto aPair(int id, Pair p) {
  return Later{[id, p = std::move(p)] { return Pair{ev(id), p.get()}; }};
}
template <class T>
auto reading(int id, const T& t) {
  return Later{[id, &t] { return ev(id) + t.get(); }};
}

struct Coroutine {
  struct promise_type {
    Coroutine get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_value(int n) { record.result = n; }
    void unhandled_exception() {}
  };
};

inline void overwriteStack() {
  char area[8192];
  ::explicit_bzero(area, sizeof area);
}

// The order of events does not count: GCC is known to change it.
inline const char* difference(Coroutine (*coroutine)(), int (*function)()) {
  for (seed = 0; seed < 16; ++seed) {
    record.result = function();
    Record wanted = std::exchange(record, {});
    coroutine();
    for (; waiting; std::exchange(waiting, {}).resume()) overwriteStack();
    Record got = std::exchange(record, {});
    if (got.usedDead) return "uses a dead object";
    if (got.live != 0) return "leaks an object";
    if (got.result != wanted.result || !std::ranges::is_permutation(got.events, wanted.events))
      return "computes something else";
  }
  return nullptr;
}

// Prints a line if the two differ.
inline void compare(int number, Coroutine (*coroutine)(), int (*function)()) {
  if (::fork() == 0) {
    ::alarm(10);
    if (const char* how = difference(coroutine, function)) ::dprintf(1, "%d %s\n", number, how);
    ::_exit(0);
  }
  int status = 0;
  ::wait(&status);
  if (status != 0) ::dprintf(1, "%d crashes or hangs\n", number);
}
