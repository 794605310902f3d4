// A few threads for jobs that block. A job waits either for local resources or for other machines
// (see `Blocks`). Threads are started when jobs need them. Jobs that wait for other machines may
// occupy at most `maxThreads` - 1 threads, so one thread is left for local work. If local jobs
// occupy all threads, the pool starts one extra thread for the jobs that wait for other machines.
// An eventfd tells the reactor that jobs have finished. submit() and takeDone() are called on the
// reactor's thread.
// Jobs run on a pool thread, with every signal blocked.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "common/reactor/reactor.h"

namespace cairn {

class OffloadPool {
 public:
  // `wakeFd` is an eventfd that outlives the pool.
  OffloadPool(unsigned maxThreads, int wakeFd) : maxThreads_(maxThreads), wakeFd_(wakeFd) {}
  // Finishes all submitted jobs, then joins the threads.
  ~OffloadPool();
  OffloadPool(const OffloadPool&) = delete;
  OffloadPool& operator=(const OffloadPool&) = delete;

  void submit(std::function<void()> work, Blocks on, Completion& done);
  // Appends to `out` the Completions of the jobs that finished since the last call. The pool writes
  // to the eventfd when the first of these jobs finishes, not once per job.
  void takeDone(std::vector<Completion*>& out);

 private:
  struct Job {
    std::function<void()> work;
    Completion* done;
  };
  void threadMain();
  // The queue whose first job may start, or null. Requires: the mutex is held.
  std::deque<Job>* next();

  const unsigned maxThreads_;
  const int wakeFd_;
  std::vector<std::thread> threads_;  // accessed only by the reactor's thread

  std::mutex mutex_;  // guards the members below
  std::condition_variable changed_;
  std::deque<Job> local_, remote_;
  size_t waitingForOthers_ = 0;  // threads that run a job from `remote_`
  size_t workingHere_ = 0;       // likewise for `local_`; at most maxThreads_
  std::vector<Completion*> done_;
  size_t idle_ = 0;
  bool stopping_ = false;
};

}  // namespace cairn
