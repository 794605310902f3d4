#include "tools/cairn/web/monitor.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "tools/cairn/cluster_view.h"
#include "tools/cairn/history.h"
#include "tools/cairn/status.h"

namespace cairn::tools::web {

namespace {

constexpr Duration kPollInterval = 2s;
constexpr Duration kCurrentFor = 5s;
constexpr Duration kHistorySpan = 300s;
constexpr size_t kEventsShown = 20;

std::string compactText(const nlohmann::json& j) {
  return j.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

// Sums one rate over a list of topJson(). Empty if the list has entries, but none has figures.
std::optional<uint64_t> totalRate(const nlohmann::json& list, const char* rate) {
  double sum = 0;
  bool known = list.empty();
  for (const auto& entry : list) {
    if (entry["load"].is_null()) continue;
    sum += entry["load"][rate].get<double>();
    known = true;
  }
  if (!known) return std::nullopt;
  return std::llround(sum);
}

void noteBacklog(uint64_t left, uint64_t& most) {
  most = left == 0 ? 0 : std::max(most, left);
}

}  // namespace

Monitor::Monitor(Env& env, std::vector<Endpoint> servers)
    : env_(env),
      silence_("no metadata server has answered in time at " + endpointsText(servers) +
               "; check that it runs and can be reached"),
      mds_(env, std::move(servers)),
      warm_(env.reactor),
      closed_(env.reactor),
      tasks_(env.reactor) {
  noteFailure(silence_);
}

void Monitor::start() {
  tasks_.spawn(poll());
}

Task<void> Monitor::close() {
  closed_.set();
  co_await mds_.close();
  co_await tasks_.join();
}

Task<void> Monitor::warmUp() {
  if (!warm_.isSet()) co_await warm_.waitFor(kPollInterval);
}

const Report& Monitor::report() {
  if (report_.answered && env_.reactor.now() - answeredAt_ > kCurrentFor) noteFailure(silence_);
  return report_;
}

Task<void> Monitor::poll() {
  for (bool failing = false; !closed_.isSet();) {
    const auto view = co_await fetchView(mds_);
    if (closed_.isSet()) break;
    if (view) {
      noteAnswer(*view);
    } else {
      const Error& error = view.error();
      noteFailure(error.message.empty() ? error.text() : error.message);
      if (!failing) printError(error);
    }
    failing = !view;
    warm_.set();
    if (view) co_await fetchEvents();
    co_await closed_.waitFor(kPollInterval);
  }
}

// The events appear in the next report, so they never delay the status.
Task<void> Monitor::fetchEvents() {
  const auto events = co_await fetchHistory(mds_, events_.empty() ? 0 : events_.front().id);
  if (!events) co_return;  // an older MDS has no history
  events_.insert(events_.begin(), events->rbegin(), events->rend());
  if (events_.size() > kEventsShown) events_.resize(kEventsShown);
}

void Monitor::noteAnswer(const ClusterView& v) {
  const TimePoint now = env_.reactor.now();
  const Duration waited = now - std::exchange(answeredAt_, now);
  answerTime_ = timeText(env_.reactor.wallNow());
  // A rate across an outage would not be the current load.
  if (!report_.answered || waited > kCurrentFor) looks_.clear();
  forgetAbsent(v, looks_);
  noteAll(v, waited, looks_);
  nlohmann::json top = topJson(v, looks_);
  history_.push_back({now, totalRate(top["mounts"], "read_bytes_per_sec"),
                      totalRate(top["mounts"], "written_bytes_per_sec"),
                      totalRate(top["mds"], "ops_per_sec"), totalRate(top["osds"], "ops_per_sec")});
  while (now - history_.front().at > kHistorySpan) history_.pop_front();
  noteBacklog(v.recovery.chunksLeft, mostChunks_);
  noteBacklog(v.scrub.groupsLeft, mostScrubGroups_);

  nlohmann::json j = {
      {"time", answerTime_},
      {"status", v.json()},
      {"df", dfJson(v)},
      {"top", std::move(top)},
      {"advice", adviceLines(v)},
      {"osd_states", nlohmann::json::object()},
      {"largest_backlog", {{"chunks", mostChunks_}, {"scrub_groups", mostScrubGroups_}}},
      {"events", nlohmann::json::array()},
      {"history", historyJson()}};
  for (const HistoryEvent& event : events_) j["events"].push_back(historyEventJson(event));
  for (const auto& [id, osd] : v.map.osds)
    j["osd_states"][std::to_string(id.value)] = osdStateText(osd);
  report_ = {true, needsAttention(v), v.health, compactText(j)};
}

void Monitor::noteFailure(const std::string& reason) {
  nlohmann::json j = {{"error", reason}, {"time", nullptr}};
  if (!answerTime_.empty()) j["time"] = answerTime_;
  report_ = {.json = compactText(j)};
}

nlohmann::json Monitor::historyJson() const {
  auto orNull = [](std::optional<uint64_t> n) { return n ? nlohmann::json(*n) : nlohmann::json(); };
  auto list = nlohmann::json::array();
  for (const Sample& s : history_)
    list.push_back({{"age_ms", (answeredAt_ - s.at) / 1ms},
                    {"read_bytes_per_sec", orNull(s.readBytes)},
                    {"written_bytes_per_sec", orNull(s.writtenBytes)},
                    {"mds_ops_per_sec", orNull(s.mdsOps)},
                    {"osd_ops_per_sec", orNull(s.osdOps)}});
  return list;
}

}  // namespace cairn::tools::web
