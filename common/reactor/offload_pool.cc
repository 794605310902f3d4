#include "common/reactor/offload_pool.h"

#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>

#include <exception>

namespace cairn {

OffloadPool::~OffloadPool() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  for (auto& t : threads_) t.join();
}

void OffloadPool::submit(std::function<void()> work, Blocks on, Completion& done) {
  std::deque<Job>& queue = on == Blocks::kHere ? local_ : remote_;
  bool grow;
  {
    std::lock_guard lock(mutex_);
    queue.push_back({std::move(work), &done});
    // Local jobs can wait for a remote one: a mount's page drops for a name lookup, for example.
    const size_t most = maxThreads_ + (remote_.empty() ? 0 : 1);
    grow = local_.size() + remote_.size() > idle_ && threads_.size() < most;
  }
  if (!grow) return changed_.notify_one();
  // A thread inherits its creator's signal mask. A pool thread must never receive a signal that the
  // reactor reads from its signalfd.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  std::exception_ptr refusal;
  try {
    threads_.emplace_back([this] { threadMain(); });
  } catch (...) {
    refusal = std::current_exception();
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  // At a container's limit of tasks, the job waits for one of the threads that exist.
  if (!threads_.empty()) return;
  queue.pop_back();
  std::rethrow_exception(refusal);
}

void OffloadPool::takeDone(std::vector<Completion*>& out) {
  std::lock_guard lock(mutex_);
  out.insert(out.end(), done_.begin(), done_.end());
  done_.clear();
}

std::deque<OffloadPool::Job>* OffloadPool::next() {
  if (!local_.empty() && workingHere_ < maxThreads_) return &local_;
  return !remote_.empty() && waitingForOthers_ + 1 < maxThreads_ ? &remote_ : nullptr;
}

void OffloadPool::threadMain() {
  pthread_setname_np(pthread_self(), "offload");
  std::unique_lock lock(mutex_);
  while (true) {
    std::deque<Job>* queue = next();
    while (queue == nullptr) {
      if (stopping_ && remote_.empty()) return;
      ++idle_;
      changed_.wait(lock);
      --idle_;
      queue = next();
    }
    Job job = std::move(queue->front());
    queue->pop_front();
    const bool waits = queue == &remote_;
    size_t& running = waits ? waitingForOthers_ : workingHere_;
    ++running;
    lock.unlock();
    job.work();
    job.work = nullptr;  // destroy its captures before the reactor sees the completion
    lock.lock();
    --running;
    if (waits) changed_.notify_all();  // another thread may take a queued job, or exit
    bool wake = done_.empty();         // otherwise a wake-up is already pending
    done_.push_back(job.done);
    if (wake) eventfd_write(wakeFd_, 1);
  }
}

}  // namespace cairn
