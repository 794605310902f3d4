#include "client/fuse/tracers.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>

#include "common/reactor/system_clock.h"

namespace cairn::client {

namespace {

constexpr ptrdiff_t kMostTracers = 8;
constexpr int kTracePipeBytes = 1 * kMiB;
constexpr size_t kTraceBacklogBytes = 256 * kKiB;
constexpr size_t kTraceBatchBytes = 32 * kKiB;  // fewer bytes wait for the next tick
constexpr Duration kTraceTick = 50ms;
constexpr Duration kAttachWithin = 10s;

}  // namespace

bool Tracers::Tracer::hasRoom() const {
  return attached && backlog.size() < kTraceBacklogBytes;
}

bool Tracers::Tracer::alive() const {
  pollfd error{pipe.fd, 0, 0};
  return !attached || ::poll(&error, 1, 0) != 1;
}

bool Tracers::Tracer::flush() {
  const ssize_t written = ::write(pipe.fd, backlog.data(), backlog.size());
  const bool hasReader = written >= 0 || errno == EAGAIN;
  if (written > 0) backlog.erase(0, static_cast<size_t>(written));
  stalled = !backlog.empty();
  return hasReader;
}

Result<TracePipe> Tracers::add() {
  if (std::ranges::count_if(tracers_, &Tracer::alive) >= kMostTracers) return fail(Errc::kBusy);
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) return fail(Errc::kTooManyFiles);
  ::close(ends[0]);
  ::fcntl(ends[1], F_SETPIPE_SZ, kTracePipeBytes);  // a smaller pipe only drops sooner
  struct stat st{};
  ::fstat(ends[1], &st);
  tracers_.emplace_back(ends[1], reactor_.now());
  if (tracers_.size() == 1) scope_.spawn(keepTicking());
  return TracePipe{.version = kTraceVersion,
                   .pid = static_cast<uint32_t>(::getpid()),
                   .fd = static_cast<uint32_t>(ends[1]),
                   .ino = st.st_ino};
}

void Tracers::begin(std::span<const uint8_t> request, bool longSetxattr) {
  auto traced = TracedRequest::of(request, longSetxattr, inodeOf_);
  if (!traced) return;
  // Reading proc(5) is most of the cost of a trace, so it is not done for stopped tracers.
  if (std::ranges::none_of(tracers_, &Tracer::hasRoom)) {
    for (Tracer& tracer : tracers_) tracer.dropped += tracer.attached ? 1 : 0;
    return;
  }
  TraceRecord& r = traced->record;
  const bool background = r.opcode == FUSE_READ || r.opcode == FUSE_WRITE ||
                          r.opcode == FUSE_RELEASE || r.opcode == FUSE_RELEASEDIR;
  const Caller caller = processes_.describe({.uid = r.uid, .pid = r.thread}, !background);
  r.pid = caller.pid;
  r.uid = caller.uid;
  caller.process.copy(r.program, sizeof r.program - 1);
  traced->arrival = reactor_.now();
  const uint64_t unique = traced->unique;
  unanswered_.insert_or_assign(unique, std::move(*traced));
}

void Tracers::end(uint64_t unique, std::span<const iovec> reply) {
  auto found = unanswered_.extract(unique);
  if (!found) return;
  TracedRequest& traced = found.mapped();
  traced.record.latencyNs = (reactor_.now() - traced.arrival).count();
  traced.record.atNs = reactor_.clock().wallNow();
  std::string names;
  traced.takeReply(reply, inodeOf_, [&](uint64_t ino, uint32_t, std::string_view name) {
    appendTraceRecord(
        names, {.kind = TraceRecord::Kind::kName, .ino = ino, .dir = traced.record.ino}, name);
  });
  for (Tracer& tracer : tracers_) {
    if (!tracer.hasRoom()) {
      tracer.dropped += tracer.attached ? 1 : 0;
      continue;
    }
    appendTraceRecord(tracer.backlog, traced.record, traced.name, traced.otherName);
    tracer.backlog += names;
    if (tracer.backlog.size() >= kTraceBatchBytes && !tracer.stalled) tracer.flush();
  }
}

bool Tracers::tick(Tracer& tracer) {
  const TimePoint now = reactor_.now();
  const TimePoint monotonic = now - suspendedTime(reactor_.clock());
  if (tracer.stalled) tracer.flush();  // or records would take all the room of a slow tracer
  if (tracer.backlog.size() < kTraceBacklogBytes)
    appendTraceRecord(tracer.backlog, {.kind = TraceRecord::Kind::kTick,
                                       .atNs = monotonic.time_since_epoch().count(),
                                       .dropped = tracer.dropped});
  if (tracer.flush()) return tracer.attached = true;
  tracer.backlog.clear();
  return !tracer.attached && now - tracer.addedAt < kAttachWithin;
}

Task<void> Tracers::keepTicking() {
  while (!tracers_.empty()) {
    const bool unmounted = co_await unmounted_.waitFor(kTraceTick);
    tracers_.remove_if([&](Tracer& tracer) { return !tick(tracer) || unmounted; });
  }
  unanswered_ = {};
  processes_ = {};
}

}  // namespace cairn::client
