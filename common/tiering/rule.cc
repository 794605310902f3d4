#include "common/tiering/rule.h"

#include <algorithm>
#include <string>

#include "common/cluster/cluster_map.h"

namespace cairn::tiering {
namespace {

// A number that would overflow stays too large for Rule::check.
Duration fromMs(uint64_t ms) {
  return static_cast<int64_t>(std::min<uint64_t>(ms, kLongestAge / 1ms + 1)) * Duration(1ms);
}

}  // namespace

uint64_t bytesAtMark(const OsdEntry& osd, unsigned percent) {
  return (osd.bytesTotal - std::min(osd.bytesReserved, osd.bytesTotal)) / 100 * percent;
}

size_t Rule::stageOf(PoolId pool) const {
  return static_cast<size_t>(std::ranges::find(stages, pool, &Stage::pool) - stages.begin());
}

Result<void> Rule::check() const {
  const auto wrong = [](std::string why) { return fail(Errc::kInvalid, std::move(why)); };
  if (stages.empty() || stages.size() > kMaxStages)
    return wrong("a rule has 1 to " + std::to_string(kMaxStages) + " stages");
  if (stages[0].after != 0s || stages[0].largerBytes != 0)
    return wrong(
        "the first stage takes all new files, so it has no after= or larger=; put a stage with "
        "the pool of new files before it");
  for (size_t i = 1; i < stages.size(); ++i) {
    const std::string name = "stage " + std::to_string(i + 1);
    if (stageOf(stages[i].pool) != i)
      return wrong(name + " names the pool of an earlier stage; name each pool once");
    if (stages[i].after > kLongestAge) return wrong(name + ": the age must be at most 100 years");
    if (stages[i].byMtime == stages[i - 1].byMtime && stages[i].after < stages[i - 1].after &&
        stages[i].largerBytes <= stages[i - 1].largerBytes)
      return wrong(name + " has a shorter age than the stage before it; order the stages by age");
  }
  if (lowPercent >= highPercent || highPercent > kFullPercent)
    return wrong("the low mark must be below the high mark, and the high mark at most " +
                 std::to_string(kFullPercent) + " %");
  if (heatReads > kHeatPeriods)
    return wrong("heat counts reads in at most " + std::to_string(kHeatPeriods) + " periods");
  if (heatPeriod < 100ms || heatPeriod > 24h)
    return wrong("the heat period must be between 100ms and 1d");
  return {};
}

Rule Rule::read(schema::TierRule::Reader in) {
  Rule rule;
  for (auto s : in.getStages())
    rule.stages.push_back(
        {PoolId(s.getPool()), fromMs(s.getAfterMs()), s.getByMtime(), s.getLargerBytes()});
  if (!rule) return rule;
  rule.highPercent = in.getHighPercent();
  rule.lowPercent = in.getLowPercent();
  rule.overflow = in.getOverflow();
  rule.heatReads = in.getHeatReads();
  rule.heatPeriod = fromMs(in.getHeatPeriodMs());
  return rule;
}

void Rule::write(schema::TierRule::Builder out) const {
  auto list = out.initStages(static_cast<uint32_t>(stages.size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    list[i].setPool(stages[i].pool.value);
    list[i].setAfterMs(static_cast<uint64_t>(stages[i].after / 1ms));
    list[i].setByMtime(stages[i].byMtime);
    list[i].setLargerBytes(stages[i].largerBytes);
  }
  out.setHighPercent(highPercent);
  out.setLowPercent(lowPercent);
  out.setOverflow(overflow);
  out.setHeatReads(heatReads);
  out.setHeatPeriodMs(static_cast<uint64_t>(heatPeriod / 1ms));
}

Pin Pin::read(schema::TierPin::Reader in) {
  return {PoolId(in.getPool()), in.getUntilNs(), in.getByHeat()};
}

void Pin::write(schema::TierPin::Builder out) const {
  out.setPool(pool.value);
  out.setUntilNs(untilNs);
  out.setByHeat(byHeat);
}

Policy Policy::refinedBy(const Policy& own, WallNs now) const {
  Policy out = own.rule ? Policy{own.ino, own.rule, {}} : *this;
  // A heat pin never overrides an administrator's pin, and is void if the rule's first stage
  // changes.
  const bool overruled =
      own.pin.byHeat && (out.pin.pool || !out.rule || out.rule.stages.front().pool != own.pin.pool);
  if (own.pin.holdsAt(now) && !overruled) out.pin = own.pin;
  return out;
}

Policy Policy::withPoolReplaced(PoolId from, PoolId to) const {
  Policy out = *this;
  for (Stage& stage : out.rule.stages)
    if (stage.pool == from) stage.pool = to;
  if (out.pin.pool == from) out.pin.pool = to;
  return out;
}

Policy Policy::read(schema::TierPolicy::Reader in) {
  return {InodeId(in.getIno()), Rule::read(in.getRule()), Pin::read(in.getPin())};
}

void Policy::write(schema::TierPolicy::Builder out) const {
  out.setIno(ino.value);
  if (rule) rule.write(out.initRule());
  if (pin.pool) pin.write(out.initPin());
}

Policy effective(std::span<const Policy> path, WallNs now) {
  Policy out;
  for (const Policy& own : path) out = out.refinedBy(own, now);
  return out;
}

}  // namespace cairn::tiering
