#include "client/fuse/kernel_names.h"

#include <algorithm>

namespace cairn::client {

namespace {
// The kernel rounds a timeout up to ticks of at most 10 ms, and the last tick counts.
constexpr Duration kTickSlack = 20ms;
constexpr Duration kSweepPeriod = 20ms;
// On its way out of a lookup a thread may wait for a lock or for memory. A longer uninterruptible
// sleep belongs to a later system call, and must not hold the lease for ever.
constexpr Duration kLongestBlock = 1s;
// A thread that is starved for longer must not cost the mount its session. It may then keep one
// stale name for kTimeout.
constexpr Duration kLongestStarving = 10s;
// Far more CPU time than the kernel needs for the longest answer.
constexpr Duration kTakeUpTime = 5ms;
constexpr Duration kMountPause = 2s, kFirstNamePause = 10s, kLongestNamePause = 600s;
}  // namespace

Duration KernelNames::give(InodeId dir, uint32_t thread) {
  const TimePoint now = reactor_.now();
  // Thread 0 is in a namespace of processes that cannot be seen from here.
  if (thread == 0 || suspended_ || waiting_ != 0 || now < pausedUntil_) return {};
  if (auto pause = pauses_.find(dir); pause != pauses_.end() && now < pause->second.until)
    return {};
  add(replyTo(thread), dir);
  return kTimeout;
}

KernelNames::Untaken& KernelNames::replyTo(uint32_t thread) {
  Untaken& answer = untaken_[thread];
  answer.givenAt = reactor_.now();
  answer.cpuTime.reset();
  if (!std::exchange(sweeping_, true)) scope_.spawn(sweep());
  return answer;
}

void KernelNames::giveSize(InodeId file, uint32_t thread) {
  if (thread != 0) replyTo(thread).sized = file;
}

Task<void> KernelNames::sizeConsumed(InodeId file) {
  constexpr Duration kPause = 100us;  // the thread only has to wake up, and that sends no signal
  const auto pending = [&](auto& reply) {
    return reply.second.sized == file && !hasRun(reply.first, reply.second);
  };
  while (std::ranges::any_of(untaken_, pending))
    if (co_await unmounted_.waitFor(kPause)) break;
}

void KernelNames::add(Untaken& answer, InodeId dir) {
  if (std::ranges::count(answer.dirs, dir) != 0) return;
  answer.dirs.push_back(dir);
  ++dirs_[dir].untaken;
}

void KernelNames::asked(uint32_t thread) {
  auto answer = untaken_.extract(thread);
  if (!answer) return;
  for (InodeId dir : answer.mapped().dirs) {
    Directory& d = dirs_.at(dir);
    --d.untaken;
    d.until = reactor_.now() + kTimeout + kTickSlack;
  }
}

void KernelNames::moved(InodeId from, InodeId to) {
  if (!kept(from)) return;
  Directory& target = dirs_[to];
  target.until = std::max(target.until, dirs_.at(from).until);
  for (auto& [thread, answer] : untaken_)
    if (std::ranges::count(answer.dirs, from) != 0) add(answer, to);
}

bool KernelNames::kept(InodeId dir) const {
  auto it = dirs_.find(dir);
  return it != dirs_.end() && (it->second.untaken != 0 || reactor_.now() < it->second.until);
}

bool KernelNames::hasRun(uint32_t thread, Untaken& answer) const {
  const std::optional<ThreadState> now = probe_(thread);
  if (!now || (now->state != 'R' && now->state != 'D')) return true;
  // The kernel takes a size before it can block. The thread may now wait for a caller of ours.
  if (now->state == 'D' && answer.dirs.empty()) return true;
  if ((now->state == 'D' || !now->cpuTime) && reactor_.now() - answer.givenAt > kLongestBlock)
    return true;
  if (reactor_.now() - answer.givenAt > kLongestStarving) return true;
  if (!answer.cpuTime) answer.cpuTime = now->cpuTime;
  return now->cpuTime && *now->cpuTime > *answer.cpuTime + kTakeUpTime;
}

Task<void> KernelNames::sweep() {
  while (!dirs_.empty() || !untaken_.empty()) {
    if (co_await unmounted_.waitFor(kSweepPeriod)) break;
    std::vector<uint32_t> ran;
    for (auto& [thread, answer] : untaken_)
      if (hasRun(thread, answer)) ran.push_back(thread);
    for (uint32_t thread : ran) asked(thread);
    std::erase_if(dirs_, [this](const auto& entry) { return !kept(entry.first); });
  }
  sweeping_ = false;
}

Task<void> KernelNames::runOut(InodeId dir) {
  if (!kept(dir)) co_return;
  ++waiting_;
  while (kept(dir)) {
    const Directory& d = dirs_.at(dir);
    const Duration wait = d.untaken != 0 ? kSweepPeriod : d.until - reactor_.now();
    if (co_await unmounted_.waitFor(wait)) break;
  }
  --waiting_;
  const TimePoint now = reactor_.now();
  pausedUntil_ = now + kMountPause;
  std::erase_if(pauses_, [now](const auto& p) { return p.second.until + p.second.length < now; });
  Pause& pause = pauses_[dir];
  pause.length = std::clamp(2 * pause.length, kFirstNamePause, kLongestNamePause);
  pause.until = now + pause.length;
}

}  // namespace cairn::client
