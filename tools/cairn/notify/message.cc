#include "tools/cairn/notify/message.h"

#include <nlohmann/json.hpp>

#include "common/base/text.h"
#include "tools/cairn/history.h"

namespace cairn::tools::notify {
namespace {

using Alerts = std::vector<HistoryEvent>;

std::map<std::string, Alerts> byKind(const Alerts& alerts) {
  std::map<std::string, Alerts> kinds;
  for (const HistoryEvent& alert : alerts) kinds[alert.kind].push_back(alert);
  return kinds;
}

std::string summary(const std::string& title, const Alerts& alerts) {
  std::string text;
  for (const auto& [kind, list] : byKind(alerts)) {
    text += (text.empty() ? "; " + title + ": " : ", ") + kind;
    if (list.size() > 1) text += " (" + std::to_string(list.size()) + ")";
  }
  return text;
}

// An alert is named as `--ignore` takes it.
std::string section(const std::string& title, const Alerts& alerts, bool withTexts) {
  constexpr size_t kShownPerKind = 3;
  if (alerts.empty()) return {};
  std::string text = "\n" + title + ":\n";
  for (const auto& [kind, list] : byKind(alerts)) {
    for (size_t i = 0; i < std::min(list.size(), kShownPerKind); ++i) {
      const HistoryEvent& a = list[i];
      text += printable("- " + kind + (a.subject.empty() ? "" : ":" + a.subject) + " (" +
                        lastedText(a.lastedSec) + ")" + (withTexts ? ": " + a.text : ""));
      text += "\n";
    }
    if (list.size() > kShownPerKind)
      text += "- and " + std::to_string(list.size() - kShownPerKind) +
              " more of this kind; see: cairn history\n";
  }
  return text;
}

// Slack takes <...> as a link or a mention, and a client chooses the name of its mount.
std::string withoutMarkup(const std::string& text) {
  std::string out;
  for (char c : text)
    out += c == '<' ? "&lt;" : c == '>' ? "&gt;" : c == '&' ? "&amp;" : std::string(1, c);
  return out;
}

nlohmann::json alertsJson(const Alerts& alerts) {
  auto list = nlohmann::json::array();
  for (const HistoryEvent& alert : alerts)
    list.emplace_back(historyEventJson(alert)).erase("phase");
  return list;
}

}  // namespace

std::string Message::subject() const {
  // A failing disk leaves the health "ok", but its mail must not look like good news.
  const bool warns = health == "ok" && !(news.begun.empty() && news.lasting.empty());
  return printable((test ? "Test: Cairn " : "Cairn ") + cluster +
                   (warns ? " needs attention" : " is " + health) + summary("new", news.begun) +
                   summary("ended", news.ended) + summary("still", news.lasting));
}

std::string Message::text() const {
  return subject() + "\n" + section("New", news.begun, true) + section("Ended", news.ended, false) +
         section("Still present", news.lasting, true);
}

std::string Message::json() const {
  const nlohmann::json j = {{"text", withoutMarkup(text())},
                            {"subject", subject()},
                            {"cluster", cluster},
                            {"health", health},
                            {"test", test},
                            {"begun", alertsJson(news.begun)},
                            {"lasting", alertsJson(news.lasting)},
                            {"ended", alertsJson(news.ended)}};
  return j.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace cairn::tools::notify
