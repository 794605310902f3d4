#include "tools/tierd/heat.h"

#include <algorithm>
#include <bit>

#include "tools/tierd/walker.h"

namespace cairn::tiering {
namespace {

// A hot file stays for at least so many periods, however short the age of the next stage is.
constexpr int kPinnedPeriods = 16;
constexpr Duration kLongestPoll = 1min;

}  // namespace

unsigned ReadHistory::note(ChunkId chunk, int64_t period) {
  Reads& reads = chunks_[chunk];
  const int64_t passed = period - reads.last;
  if (passed <= 0) return 0;
  reads.periods = (passed < kHeatPeriods ? reads.periods << passed : 0) | 1;
  reads.last = period;
  return static_cast<unsigned>(std::popcount(reads.periods));
}

void ReadHistory::trim(int64_t period, size_t limit) {
  for (int64_t window = kHeatPeriods;; window /= 2) {
    std::erase_if(chunks_, [&](const auto& c) { return period - c.second.last >= window; });
    if (chunks_.size() <= limit || window == 0) return;
  }
}

void Heat::follow(const std::vector<PlacedPolicy>& policies) {
  std::map<Duration, Scale> scales;
  for (const PlacedPolicy& placed : policies) {
    const Rule& rule = placed.policy.rule;
    if (rule.stages.size() < 2 || rule.heatReads == 0) continue;
    unsigned& fewest = scales[rule.heatPeriod].fewestReads;
    fewest = std::min<unsigned>(fewest, rule.heatReads);
  }
  for (auto& [period, scale] : scales) scale.history = std::move(scales_[period].history);
  scales_ = std::move(scales);
}

Task<void> Heat::collect(std::string address, Duration within, std::map<InodeId, Counts>& warm) {
  OutMessage request;
  request.body<schema::OsdRequest>().setRecentReads(static_cast<uint64_t>(within / 1ms));
  auto reply = co_await link_.askOsd(std::move(address), std::move(request));
  if (!reply) co_return;  // heat is a hint: a file that stays hot is read again
  const WallNs now = link_.now();
  for (auto read : reply->body<schema::OsdReply>().getRecentReads()) {
    const InodeId ino(read.getIno());
    if (!mine_(ino)) continue;
    const Duration at = Duration(now) - read.getAgoMs() * 1ms;
    for (auto& [period, scale] : scales_) {
      const unsigned count = scale.history.note(ChunkId(read.getChunk()), at / period);
      if (count >= scale.fewestReads) warm[ino][period] = std::max(warm[ino][period], count);
    }
  }
}

Task<Result<void>> Heat::pinIfHot(InodeId ino, Counts counts) {
  auto above = co_await link_.inherited(ino);
  CO_TRY(above);
  const WallNs now = link_.now();
  const Policy policy = effective(*above, now);
  const Rule& rule = policy.rule;
  if (rule.stages.size() < 2 || rule.heatReads == 0 || counts[rule.heatPeriod] < rule.heatReads)
    co_return Result<void>{};
  const Duration lasts = std::max(rule.stages[1].after, kPinnedPeriods * rule.heatPeriod);
  const WallNs halfway = now + lasts.count() / 2;
  if (policy.pin.pool && (!policy.pin.byHeat || policy.pin.holdsAt(halfway)))
    co_return Result<void>{};
  // Most hot files are young and in the first stage, and need no record.
  const Pin pin{rule.stages.front().pool, now + lasts.count(), true};
  bool needed = false;
  Walker walker(link_, stop_);
  Walker::Root root{ino, "", policy};
  CO_TRY(co_await walker.walk(std::move(root), now, [&](const Policy&, const FileInfo& file, bool) {
    needed = stageByAge(rule, file, halfway) != 0 ||
             std::ranges::any_of(file.chunks, [&](const auto& c) { return c.pool != pin.pool; });
    return kNever;
  }));
  if (needed) CO_TRY(co_await link_.set(ino, [&](auto set) { pin.write(set.initPin()); }));
  co_return Result<void>{};
}

Task<void> Heat::run() {
  Reactor& reactor = link_.env().reactor;
  TimePoint polled = reactor.now();
  // An OSD tells only the last read of a chunk, so each period needs several polls.
  const auto interval = [this] {
    return scales_.empty() ? kLongestPoll : std::min(scales_.begin()->first / 2, kLongestPoll);
  };
  while (!co_await stop_.waitFor(std::min<Duration>(interval(), 1s))) {
    const Duration within = reactor.now() - polled;
    if (within < interval()) continue;
    polled += within;
    if (scales_.empty()) continue;
    std::map<InodeId, Counts> warm;
    std::vector<Task<void>> polls;
    for (const auto& [id, osd] : link_.map().osds)
      if (osd.up) polls.push_back(collect(osd.addr, within, warm));
    co_await whenAll(reactor, std::move(polls));
    for (auto& [period, scale] : scales_) scale.history.trim(Duration(link_.now()) / period);
    for (auto& [ino, counts] : warm) (void)co_await pinIfHot(ino, std::move(counts));  // a hint
  }
}

}  // namespace cairn::tiering
