#include "mds/history/service.h"

#include <algorithm>

#include "common/base/text.h"
#include "common/logging/log.h"

namespace cairn::mds {
namespace {

constexpr size_t kEventTextBytes = 800, kEventHostBytes = 255;
constexpr size_t kEventWords = 192;  // in a message, at most
constexpr size_t kEventsPerCommand = 32, kEventsPerReply = 500, kMostUnstoredEvents = 10'000;
constexpr Duration kQuietLookInterval = 5s;  // while the map does not change
constexpr int kRestPerLook = 20;             // so looks take at most 5 % of the time
constexpr Duration kReportsArriveWithin = 30s;

// Clients and OSDs choose parts of these texts.
void limitTexts(HistoryEvent& event) {
  event.text = closestUtf8(printable(event.text).substr(0, kEventTextBytes));
  event.host = closestUtf8(printable(event.host).substr(0, kEventHostBytes));
}

}  // namespace

void HistoryService::start(uint32_t self, const std::string& host) {
  startedAt_ = env_.reactor.now();
  osds_ = state_.map().osds;
  const std::string name = "mds." + std::to_string(self);
  std::string previous = name;
  auto stored = state_.history(0, SIZE_MAX);
  if (!stored) env_.log.warning("the history is unreadable", {{"reason", stored.error().text()}});
  for (const HistoryEvent& event : std::move(stored).value_or(std::vector<HistoryEvent>())) {
    retention_.add(event);
    lastId_ = event.id;
    if (event.kind == "mds-start" || event.kind == "mds-takeover") previous = event.subject;
    if (event.phase == HistoryEvent::Phase::BEGIN) open_[event.topic()] = {event, true};
    if (event.phase == HistoryEvent::Phase::END) open_.erase(event.topic());
  }
  if (previous == name)
    record({"mds-start", name, name + " on " + host + " began to serve", host});
  else
    record({"mds-takeover", name, name + " on " + host + " took over from " + previous, host});
}

void HistoryService::applied(schema::Mutation::Reader mutation) {
  const ClusterMap& map = state_.map();
  if (auto event = commandEvent(mutation, map)) record(std::move(*event));
  if (std::exchange(osdsEpoch_, map.epoch) == map.epoch) return;
  for (HistoryEvent& event : osdChanges(osds_, map.osds)) record(std::move(event));
  osds_ = map.osds;
}

void HistoryService::record(HistoryEvent event) {
  if (unstored_.size() >= kMostUnstoredEvents) return;
  limitTexts(event);
  event.timeNs = std::max<WallNs>(env_.reactor.wallNow(), 0);
  // Ids follow the clock, so they also grow across a restore, and a query can start at a time.
  event.id = lastId_ = std::max(lastId_ + 1, static_cast<uint64_t>(event.timeNs / 1000));
  const auto displaces = retention_.add(event);
  unstored_.push_back({std::move(event), displaces});
}

void HistoryService::look() {
  const TimePoint now = env_.reactor.clock().now();
  if (now < (lookedEpoch_ == state_.map().epoch ? latestLook_ : earliestLook_)) return;
  lookedEpoch_ = state_.map().epoch;
  Health health = judge_();
  health_ = health.text;
  undecided_ = std::move(health.undecided);
  compare(std::move(health.alerts));
  earliestLook_ = now + (env_.reactor.clock().now() - now) * kRestPerLook;
  latestLook_ = std::max(earliestLook_, now + kQuietLookInterval);
}

void HistoryService::compare(std::vector<HistoryEvent> alerts) {
  std::set<HistoryEvent::Topic> present;
  for (HistoryEvent& alert : alerts) {
    if (!present.insert(alert.topic()).second) continue;
    const auto [open, begins] = open_.try_emplace(alert.topic());
    alert.phase = HistoryEvent::Phase::BEGIN;
    alert.timeNs = begins ? env_.reactor.wallNow() : open->second.alert.timeNs;
    if (begins) record(alert);
    limitTexts(alert);
    open->second = {std::move(alert)};
  }
  std::erase_if(open_, [&](const auto& entry) {
    if (present.contains(entry.first) || isUnknown(entry.second)) return false;
    // The redundancy and the space of a pool without members cannot be judged.
    const auto& [kind, subject] = entry.first;
    if (kind.starts_with("pool-") && present.contains({"pool-unavailable", subject})) return false;
    HistoryEvent end = withDuration(entry.second.alert);
    end.phase = HistoryEvent::Phase::END;
    end.text = alertEndText(end, state_.map());
    record(std::move(end));
    return true;
  });
}

bool HistoryService::isUnknown(const Open& open) const {
  const std::string& kind = open.alert.kind;
  // These follow from the map, which is durable.
  if (kind == "osd-down" || kind == "pool-degraded" || kind == "pool-unavailable") return false;
  const OsdEntry* osd = state_.map().osd(open.alert.osd);
  if (osd != nullptr && !osd->up && (kind.starts_with("disk-") || kind.ends_with("-full")))
    return true;
  if (!open.inherited) return false;
  return env_.reactor.now() - startedAt_ < kReportsArriveWithin ||
         std::ranges::count(undecided_, open.alert.topic()) != 0;
}

HistoryEvent HistoryService::withDuration(HistoryEvent alert) const {
  const Duration lasted(std::max<WallNs>(env_.reactor.wallNow() - alert.timeNs, 0));
  alert.lastedSec = static_cast<uint32_t>((lasted + 500ms) / 1s);
  return alert;
}

Task<void> HistoryService::flush() {
  const auto lock = co_await flushing_.lock();
  for (size_t left = unstored_.size(); left > 0;) {
    const auto count = static_cast<uint32_t>(std::min(left, kEventsPerCommand));
    Draft draft(count * kEventWords);
    auto command = draft.mutation().initHistoryAdd();
    auto events = command.initEvents(count);
    std::vector<uint64_t> drop;
    for (uint32_t i = 0; i < count; ++i) {
      unstored_[i].event.write(events[i]);
      if (const auto id = unstored_[i].displaces) drop.push_back(*id);
    }
    command.setDrop(kj::ArrayPtr<const uint64_t>(drop.data(), drop.size()));
    if (!co_await proposer_.propose(std::move(draft))) co_return;  // the next call repeats it
    unstored_.erase(unstored_.begin(), unstored_.begin() + count);
    left -= count;
  }
}

Result<OutMessage> HistoryService::page(uint64_t after) {
  const auto events = state_.history(after, kEventsPerReply);
  TRY(events);
  OutMessage out;
  auto list = out.body<schema::MdsReply>().initHistory(static_cast<uint32_t>(events->size()));
  for (uint32_t i = 0; i < list.size(); ++i) (*events)[i].write(list[i]);
  return out;
}

OutMessage HistoryService::alerts() {
  // The periodic looks pause while the log is stuck, so the answer does not rely on them.
  latestLook_ = earliestLook_;
  look();
  std::vector<const HistoryEvent*> all;
  // Hundreds of dead OSDs must not hide an unavailable pool.
  for (bool ofOsd : {false, true})
    for (const auto& [topic, open] : open_)
      if (static_cast<bool>(open.alert.osd) == ofOsd) all.push_back(&open.alert);
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initAlerts();
  reply.setCluster(state_.map().cluster.text());
  reply.setHealth(health_);
  auto list = reply.initAlerts(static_cast<uint32_t>(std::min(all.size(), kEventsPerReply)));
  for (uint32_t i = 0; i < list.size(); ++i) withDuration(*all[i]).write(list[i]);
  reply.setMore(static_cast<uint32_t>(all.size() - list.size()));
  return out;
}

}  // namespace cairn::mds
