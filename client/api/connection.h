// A reactor thread with a Context. Other threads use run() to execute calls on that thread.
// Thread-safe.
#pragma once

#include <semaphore.h>

#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "client/api/context.h"
#include "client/api/outcome.h"
#include "common/reactor/offload_pool.h"
#include "common/reactor/uring_reactor.h"

namespace cairn::api {

class Connection final : private Completion {
 public:
  using Work = std::function<Call(Context&)>;

  Connection() = default;
  // Ends the thread. Requires: no session is open.
  ~Connection();
  // Starts the thread. The functions below require that this has succeeded.
  Outcome<> start();
  // Runs `work` on the thread, concurrently with other calls, and waits for its end. So the work
  // may use the caller's memory.
  Outcome<int64_t> run(const Work& work);
  // Suspends the thread until resume() is called. The suspended thread holds no lock. One caller at
  // a time.
  void pause();
  void resume() { resumed_.post(); }

 private:
  // Unlike std::binary_semaphore, a Wakeup may be destroyed as soon as wait() returns.
  class Wakeup {
   public:
    Wakeup() { ::sem_init(&semaphore_, 0, 0); }
    ~Wakeup() { ::sem_destroy(&semaphore_); }
    Wakeup(const Wakeup&) = delete;
    Wakeup& operator=(const Wakeup&) = delete;
    void post() { ::sem_post(&semaphore_); }
    void wait();

   private:
    sem_t semaphore_;
  };
  struct Request {
    const Work& work;
    Outcome<int64_t> outcome = {};
    Wakeup done = {};
  };
  struct Inbox {
    std::vector<Request*> requests;
    bool pause = false, stop = false;
  };

  void complete(int64_t) override {}
  void send(const std::function<void(Inbox&)>& change);
  Outcome<> threadMain();
  Task<void> serve(UringReactor& reactor, Context& context);
  static Task<void> answer(Context& context, Request& request);

  int wakeFd_ = -1;
  std::optional<OffloadPool> thread_;  // one job: threadMain(), with all signals blocked
  Outcome<> startOutcome_;
  Wakeup started_, paused_, resumed_;

  std::mutex mutex_;  // guards inbox_
  Inbox inbox_;
};

}  // namespace cairn::api
