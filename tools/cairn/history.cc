#include "tools/cairn/history.h"

#include <CLI/CLI.hpp>
#include <iomanip>
#include <iostream>
#include <thread>

#include <nlohmann/json.hpp>
#include "common/base/text.h"
#include "tools/cairn/audit_query.h"

namespace cairn::tools {
namespace {

struct HistoryOptions {
  Target target;
  int64_t sinceUs = 0;
  uint32_t osd = 0;
  std::string host;
  bool follow = false, json = false;

  [[nodiscard]] bool selects(const HistoryEvent& e) const {
    return e.timeNs / 1000 >= sinceUs && (osd == 0 || e.osd.value == osd) &&
           (host.empty() || e.host == host);
  }
};

const char* phaseName(const HistoryEvent& e, const char* once) {
  if (e.phase == HistoryEvent::Phase::BEGIN) return "begin";
  return e.phase == HistoryEvent::Phase::END ? "end" : once;
}

void printHistoryEvent(const HistoryEvent& e, bool json) {
  if (json) {
    std::cout << historyEventJson(e).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  } else {
    std::cout << timeText(e.timeNs) << "  " << std::left << std::setw(6) << phaseName(e, "-")
              << std::setw(17) << printable(e.kind) << " " << printable(e.text);
    if (e.phase == HistoryEvent::Phase::END)
      std::cout << " (after " << lastedText(e.lastedSec) << ")";
  }
  std::cout << std::endl;
}

Task<Result<void>> printHistory(MdsConnection& mds, const HistoryOptions& o) {
  auto after = static_cast<uint64_t>(std::max<int64_t>(o.sinceUs - 1, 0));
  for (bool first = true, failing = false; std::cout; first = false) {
    const auto events = co_await fetchHistory(mds, after);
    if (events) {
      for (const HistoryEvent& event : *events) {
        if (o.selects(event)) printHistoryEvent(event, o.json);
        after = event.id;
      }
    } else if (first || !events.error().retryable()) {
      co_return fail(events.error());
    } else if (!failing) {
      printError(events.error());
    }
    if (!o.follow) break;
    failing = !events;
    std::this_thread::sleep_for(1s);
  }
  co_return Result<void>{};
}

}  // namespace

Task<Result<std::vector<HistoryEvent>>> fetchHistory(MdsConnection& mds, uint64_t after) {
  std::vector<HistoryEvent> events;
  while (true) {
    const auto answer = co_await mds.ask([after](auto request) { request.setHistory(after); });
    CO_TRY(answer);
    const auto reply = answer->body<schema::MdsReply>();
    if (!reply.isHistory()) co_return fail(unreadableAnswer());
    if (reply.getHistory().size() == 0) co_return events;
    for (auto event : reply.getHistory()) events.push_back(HistoryEvent::read(event));
    if (events.back().id <= after) co_return fail(unreadableAnswer());
    after = events.back().id;
  }
}

nlohmann::json historyEventJson(const HistoryEvent& e) {
  return {{"time", timeText(e.timeNs)},
          {"phase", phaseName(e, "once")},
          {"kind", e.kind},
          {"subject", e.subject},
          {"osd", e.osd ? nlohmann::json(e.osd.value) : nlohmann::json()},
          {"host", e.host},
          {"text", e.text},
          {"planned", e.planned},
          {"lasted_sec", e.lastedSec}};
}

std::string lastedText(uint32_t seconds) {
  const uint32_t minutes = seconds / 60, hours = minutes / 60;
  if (minutes < 2) return std::to_string(seconds) + " s";
  if (hours == 0) return std::to_string(minutes) + " min";
  if (hours < 48) return std::to_string(hours) + " h " + std::to_string(minutes % 60) + " min";
  return std::to_string(hours / 24) + " days";
}

void addHistoryCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("history", "Show past failures, repairs and changes of the cluster");
  auto o = std::make_shared<HistoryOptions>();
  addTargetOptions(*c, o->target);
  const auto setSince = [o](const std::string& text) {
    const auto time = auditTimeUs("--since", text);
    if (!time) throw CLI::ValidationError(time.error().message);
    o->sinceUs = *time;
  };
  c->add_option_function<std::string>("--since", setSince,
                                      "An age like 12h, or UTC like 2026-01-31T22:00")
      ->type_name("TIME");
  c->add_option("--osd", o->osd, "Only the events of this OSD")
      ->type_name("ID")
      ->check(CLI::Range(1u, UINT32_MAX).description(""));
  c->add_option("--host", o->host, "Only the events of this machine")->type_name("NAME");
  c->add_flag("--follow", o->follow, "Wait for new events, until interrupted");
  c->add_flag("--json", o->json, "Print one JSON object a line");
  c->callback([o, &exitCode] {
    exitCode = runWithMds(o->target, [&](MdsConnection& mds) { return printHistory(mds, *o); });
  });
}

}  // namespace cairn::tools
