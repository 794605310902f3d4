#include "client/core/open_reports.h"

namespace cairn::client {

namespace {
constexpr Duration kReportDelay = 5ms;
// Limits the opens of one message, and likewise its releases.
constexpr size_t kMaxReported = 1024;

void writeReported(const std::set<InodeId>& inodes, capnp::List<uint64_t>::Builder out) {
  for (uint32_t i = 0; InodeId ino : inodes) out.set(i++, ino.value);
}
}  // namespace

bool OpenReports::acceptsOpen() const {
  return session_.takesOpens() && queued_.opened.size() < kMaxReported;
}

void OpenReports::queueOpen(InodeId ino) {
  queued_.opened.insert(ino);
  queuedAny_.set();
}

void OpenReports::queueRelease(InodeId ino) {
  queued_.released.insert(ino);
  queuedAny_.set();
}

bool OpenReports::openUnreported(InodeId ino) const {
  if (queued_.released.contains(ino)) return false;
  return queued_.opened.contains(ino) || (inFlight_.opened.contains(ino) && !releasing(ino));
}

Task<void> OpenReports::flush() {
  if (queued_.opened.empty() && inFlight_.opened.empty()) co_return;
  const uint64_t needed = queued_.opened.empty() ? begun_ : begun_ + 1;
  if (needed > begun_) urgent_.set();
  while (ended_ < needed && !stop_.isSet()) co_await sent_.wait();
}

Task<void> OpenReports::awaitRelease(InodeId ino) {
  while (releasing(ino)) co_await sent_.wait();
}

std::vector<InodeId> OpenReports::unreleased() const {
  std::vector<InodeId> all(queued_.released.begin(), queued_.released.end());
  all.insert(all.end(), inFlight_.released.begin(), inFlight_.released.end());
  return all;
}

Task<void> OpenReports::run() {
  while (true) {
    co_await queuedAny_.wait();
    co_await urgent_.waitFor(kReportDelay);
    if (stop_.isSet()) co_return;
    urgent_.reset();
    inFlight_.opened.swap(queued_.opened);
    while (!queued_.released.empty() && inFlight_.released.size() < kMaxReported)
      inFlight_.released.insert(queued_.released.extract(queued_.released.begin()));
    if (queued_.released.empty()) queuedAny_.reset();
    if (!inFlight_.opened.empty() || !inFlight_.released.empty()) co_await send();
  }
}

Task<void> OpenReports::send() {
  ++begun_;
  const auto reply = co_await session_.query([this](schema::MdsRequest::Builder request) {
    const auto& [opened, released] = inFlight_;
    writeReported(opened, request.initOpened(static_cast<uint32_t>(opened.size())));
    writeReported(released, request.initRelease(static_cast<uint32_t>(released.size())));
  });
  // After a failure, the reclaim lists the open files. The session's end releases the closed ones.
  if (!reply && !inFlight_.opened.empty() && !stop_.isSet()) session_.reconnect();
  inFlight_ = {};
  ++ended_;
  sent_.fire();
}

void OpenReports::wake() {
  queuedAny_.set();
  urgent_.set();
  sent_.fire();
}

}  // namespace cairn::client
