#include "client/api/connection.h"

#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "common/base/buffer.h"
#include "common/base/units.h"
#include "common/disk/uring_disk.h"
#include "common/kv/kv.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "common/net/uring_network.h"
#include "common/reactor/clock.h"
#include "common/wire/cluster_key.h"

namespace cairn::api {
namespace {
constexpr size_t kKeptBufferBytes = 64 * kMiB;
}  // namespace

void Connection::Wakeup::wait() {
  while (::sem_wait(&semaphore_) != 0) continue;  // a signal handler has run
}

Connection::~Connection() {
  if (wakeFd_ < 0) return;
  send([](Inbox& inbox) { inbox.stop = true; });
  thread_.reset();
  ::close(wakeFd_);
}

Outcome<> Connection::start() {
  wakeFd_ = ::eventfd(0, EFD_CLOEXEC);
  if (wakeFd_ < 0) return refuse(errno);
  const auto main = [this] {
    if (auto ran = threadMain(); !ran) {
      startOutcome_ = std::move(ran);
      started_.post();
    }
  };
  thread_.emplace(1, wakeFd_).submit(main, Blocks::kHere, *this);
  started_.wait();
  return startOutcome_;
}

void Connection::send(const std::function<void(Inbox&)>& change) {
  {
    const std::lock_guard lock(mutex_);
    change(inbox_);
  }
  ::eventfd_write(wakeFd_, 1);
}

Outcome<int64_t> Connection::run(const Work& work) {
  Request request{.work = work};
  send([&request](Inbox& inbox) { inbox.requests.push_back(&request); });
  request.done.wait();
  return std::move(request.outcome);
}

void Connection::pause() {
  send([](Inbox& inbox) { inbox.pause = true; });
  paused_.wait();
}

Outcome<> Connection::threadMain() {
  ::pthread_setname_np(::pthread_self(), "libcairn");
  BufferPool buffers(kKeptBufferBytes);
  auto made = UringReactor::create();
  TRY(made);
  UringReactor& reactor = **made;
  Log silent(reactor.clock(), -1, "libcairn");
  MetricsRegistry metrics;
  SystemRandom random;
  UringNetwork network(reactor);
  UringDisk disk(reactor);
  auto kv = makeLevelKvFactory();
  ClusterKeys keys(ClusterKeys::ofProcess({}));
  Env env{reactor, random, network, disk, *kv, buffers, silent, metrics, &keys};
  Context context{.env = env, .reactor = reactor};
  started_.post();
  reactor.run(serve(reactor, context));
  return {};
}

Task<void> Connection::serve(UringReactor& reactor, Context& context) {
  TaskScope calls(reactor);
  for (Inbox taken; !taken.stop;) {
    eventfd_t count = 0;
    UringOp woken;
    io_uring_prep_read(reactor.sqe(&woken), wakeFd_, &count, sizeof count, kNoOffset);
    co_await woken;
    {
      const std::lock_guard lock(mutex_);
      taken = std::exchange(inbox_, {});
    }
    for (Request* request : taken.requests) calls.spawn(answer(context, *request));
    if (taken.pause) {
      paused_.post();
      resumed_.wait();
    }
  }
  co_await calls.join();
}

Task<void> Connection::answer(Context& context, Request& request) {
  OpTimer timer(context.env.metrics.op("call"), context.env.reactor.clock());  // for cairn top
  try {
    request.outcome = co_await request.work(context);
  } catch (...) {
    request.outcome = fail(caughtFailure());
  }
  if (request.outcome) timer.ok();
  request.done.post();
}

}  // namespace cairn::api
