#include "osd/service/disk_health.h"

#include <algorithm>

#include "common/logging/log.h"

namespace cairn::osd {

namespace {
constexpr Duration kJudgeEvery = 100ms, kExamineEvery = 500ms;
constexpr int kForgiven = 10;  // in multiples of proof_
}  // namespace

DiskHealth::DiskHealth(Env& env, WatchedDisk& disk, DiskHealthOptions options,
                       std::function<void()> changed)
    : env_(env),
      disk_(disk),
      options_(options),
      changed_(std::move(changed)),
      proof_(options.proof),
      stopped_(env.reactor) {}

Task<void> DiskHealth::run() {
  while (!co_await stopped_.waitFor(fit_ ? kJudgeEvery : kExamineEvery)) {
    if (fit_)
      judge();
    else
      co_await examine();
  }
}

void DiskHealth::judge() {
  const Duration lost = disk_.lost();
  if (lost <= options_.mostLost) return;
  const TimePoint now = env_.reactor.now();
  const bool again = fitSince_ != TimePoint{} && now - fitSince_ < kForgiven * proof_;
  proof_ = again ? std::min(2 * proof_, options_.longestProof) : options_.proof;
  fit_ = fail(Errc::kUnavailable, "its disk has kept operations waiting for " +
                                      std::to_string(lost / 1ms) +
                                      " ms in the last few seconds and completed almost none; "
                                      "check the disk and its cables (dmesg, smartctl)");
  env_.log.warning("the disk is not fit to serve", {{"reason", fit_.error().message}});
  changed_();
}

// Probes an unfit disk, even if the OSD keeps serving because no other OSD can take over.
Task<void> DiskHealth::examine() {
  co_await disk_.probe(env_.buffers.get(kBlockSize), env_.random.next());
  const TimePoint now = env_.reactor.now();
  if (now - disk_.slowAt() < proof_) co_return;
  disk_.forgive();
  fit_ = {};
  fitSince_ = now;
  env_.log.info("the disk responds normally again", {{"seconds", proof_ / 1s}});
  changed_();
}

}  // namespace cairn::osd
