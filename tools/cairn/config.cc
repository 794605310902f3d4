// `cairn config`: the settings of the running cluster. The MDS checks names and values, so this
// command also works with the settings of a later release.
#include <fnmatch.h>

#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/text.h"
#include "common/config/live_config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/output.h"
#include "tools/cairn/parsed_option.h"

namespace cairn::tools {
namespace config_command {
namespace {

using nlohmann::json;

struct Entry {
  std::string key = {}, value = {};
  uint32_t osd = 0;
  std::string host = {}, deviceClass = {};
  uint32_t forSec = 0;

  [[nodiscard]] std::string scope() const {
    if (osd != 0) return "osd." + std::to_string(osd);
    if (!host.empty()) return "host " + printable(host);
    return deviceClass.empty() ? "all" : "class " + deviceClass;
  }

  void write(schema::ConfigChange::Builder out) const {
    out.setName(key);
    if (!value.empty()) out.setValue(value);
    out.setOsd(osd);
    if (!host.empty()) out.setHost(host);
    if (!deviceClass.empty()) out.setDeviceClass(deviceClass);
    out.setForSec(forSec);
  }
};

struct Options : Entry {
  Target target;
  bool asJson = false;
};

struct Reporter {
  std::string name, state;
  UsedSettings settings;

  [[nodiscard]] bool hasSectionOf(const std::string& key) const {
    return key.starts_with(name.substr(0, name.find('.') + 1));
  }
};

struct Report {
  std::vector<Entry> stored;
  std::vector<Reporter> daemons;
};

Task<Result<Report>> fetchReport(MdsConnection& mds) {
  Report report;
  uint32_t next = 0;
  do {
    auto answer = co_await mds.ask([&](auto request) { request.setConfig(next); });
    CO_TRY(answer);
    const auto reply = answer->body<schema::MdsReply>();
    if (!reply.isConfig()) co_return fail(unreadableAnswer());
    for (auto s : reply.getConfig().getStored())
      report.stored.push_back(
          {s.getName(), s.getValue(), s.getOsd(), s.getHost(), s.getDeviceClass(), s.getForSec()});
    for (auto d : reply.getConfig().getDaemons())
      report.daemons.push_back({d.getName(), d.getState(), readUsedSettings(d.getSettings())});
    next = reply.getConfig().getNext();
  } while (next != 0);
  co_return report;
}

std::string shownValue(const std::string& value) {
  return value.empty() ? "\"\"" : printable(value);
}

std::string timeLeft(uint32_t seconds) {
  const Duration left = seconds * 1s;
  if (left >= 3h) return formatDuration(std::chrono::round<std::chrono::hours>(left));
  return formatDuration(left >= 3min ? std::chrono::round<std::chrono::minutes>(left) : left);
}

bool isOfMounts(const std::string& key) {
  return key.starts_with("client.");
}

// The host may mount later, so this is no error.
Task<void> warnOfUnknownHost(MdsConnection& mds, const std::string& pattern) {
  const auto view = co_await fetchView(mds);
  if (!view) co_return;
  for (const auto& client : view->clients)
    if (::fnmatch(pattern.c_str(), client.host.c_str(), 0) == 0) co_return;
  std::cerr << "warning: `cairn client ls` shows no host that matches " << quotedName(pattern)
            << "\n";
}

Task<Result<void>> setValue(MdsConnection& mds, const Options& o) {
  const auto before = co_await fetchReport(mds);
  CO_TRY(before);
  CO_TRY(co_await mds.ask([&](auto request) { o.write(request.initMutate().initConfigSet()); }));
  std::cout << o.key << " = " << shownValue(o.value) << " for " << o.scope()
            << (o.forSec == 0 ? "" : "; ends in " + formatDuration(o.forSec * 1s)) << std::endl;
  for (const Entry& old : before->stored) {
    if (old.key != o.key) continue;
    if (old.scope() != o.scope())
      std::cout << "also stored: " << shownValue(old.value) << " for " << old.scope() << "\n";
    else if (o.forSec != 0 && old.forSec == 0)
      std::cerr << "warning: this replaces the stored value " << shownValue(old.value)
                << ", which does not return afterwards\n";
  }
  if (isOfMounts(o.key) && !o.host.empty()) co_await warnOfUnknownHost(mds, o.host);
  for (const Reporter& d : before->daemons)
    if (d.state == "too old" && d.hasSectionOf(o.key) && (o.osd == 0 || o.scope() == d.name))
      std::cerr << "warning: " << d.name << " is too old for stored settings; upgrade it\n";
  co_return {};
}

Task<Result<void>> unsetValue(MdsConnection& mds, const Options& o) {
  CO_TRY(co_await mds.ask([&](auto request) { o.write(request.initMutate().initConfigUnset()); }));
  std::cout << o.key << " is unset for " << o.scope() << "\n";
  co_return {};
}

template <class T>
json orNull(const T& value) {
  return value == T() ? json() : json(value);
}

Task<Result<void>> listStored(MdsConnection& mds, const Options& o) {
  const auto report = co_await fetchReport(mds);
  CO_TRY(report);
  json all = json::array();
  std::vector<std::vector<std::string>> rows{{"KEY", "VALUE", "SCOPE", "ENDS"}};
  for (const Entry& e : report->stored) {
    all.push_back({{"key", e.key},
                   {"value", e.value},
                   {"osd", orNull(e.osd)},
                   {"host", orNull(e.host)},
                   {"class", orNull(e.deviceClass)},
                   {"seconds_left", orNull(e.forSec)}});
    rows.push_back({e.key, shownValue(e.value), e.scope(),
                    e.forSec == 0 ? "never" : "in " + timeLeft(e.forSec)});
  }
  if (o.asJson)
    printJson(all);
  else if (all.empty())
    std::cout << "no values are stored; `cairn config show` lists those in use\n";
  else
    printTable(rows);
  co_return {};
}

// Keeps only the daemons and settings that the command line asks for.
Result<void> narrow(std::vector<Reporter>& daemons, const Options& o) {
  if (o.osd != 0) std::erase_if(daemons, [&](const Reporter& d) { return d.name != o.scope(); });
  if (daemons.empty())
    return fail(Errc::kNotFound, "there is no " + o.scope() + "; list the OSDs with: cairn osd ls");
  if (o.key.empty()) return {};
  for (Reporter& d : daemons)
    std::erase_if(d.settings, [&](const UsedSetting& s) { return s.name != o.key; });
  if (std::ranges::all_of(daemons, [](const Reporter& d) { return d.settings.empty(); }))
    TRY(liveSettingNamed(o.key));
  if (isOfMounts(o.key))
    return fail(Errc::kInvalid, o.key +
                                    ": mounts do not report their values; use `cairn config ls`, "
                                    "or `cairn limit MOUNT` on that machine");
  std::erase_if(daemons, [&](const Reporter& d) { return !d.hasSectionOf(o.key); });
  if (daemons.empty() && o.osd != 0)
    return fail(Errc::kInvalid, o.key + ": is not a setting of OSDs; omit --osd");
  return {};
}

json usedJson(const std::vector<Reporter>& daemons) {
  json all = json::array();
  for (const Reporter& d : daemons) {
    json settings = json::object();
    for (const UsedSetting& s : d.settings)
      settings[s.name] = {
          {"value", s.value}, {"source", orNull(s.source)}, {"problem", orNull(s.problem)}};
    all.push_back({{"daemon", d.name}, {"state", d.state}, {"settings", settings}});
  }
  return all;
}

// Daemons that agree share a line: "osd.1,2,5".
void printUsed(const std::vector<Reporter>& daemons) {
  std::map<std::array<std::string, 3>, std::string> users;
  std::string notes;
  for (const Reporter& d : daemons) {
    if (d.state == "too old")
      notes += d.name + " is too old: it uses only its own values; upgrade it\n";
    else if (d.state != "up")
      notes += d.name + " is " + d.state + ": it takes the stored values when it connects\n";
    for (const UsedSetting& s : d.settings) {
      if (!s.problem.empty())
        notes += printable(d.name + " ignores the stored " + s.name + ": " + s.problem) + "\n";
      if (s.source.empty()) continue;
      std::string& names = users[{s.name, s.value, s.source}];
      names += names.empty() ? d.name : "," + d.name.substr(d.name.find('.') + 1);
    }
  }
  std::vector<std::vector<std::string>> rows{{"KEY", "VALUE", "SOURCE", "DAEMONS"}};
  for (const auto& [use, names] : users)
    rows.push_back({use[0], shownValue(use[1]), use[2], names});
  if (!users.empty()) printTable(rows);
  std::cout << notes;
}

Task<Result<void>> showUsed(MdsConnection& mds, const Options& o) {
  auto report = co_await fetchReport(mds);
  CO_TRY(report);
  CO_TRY(narrow(report->daemons, o));
  if (o.asJson)
    printJson(usedJson(report->daemons));
  else
    printUsed(report->daemons);
  co_return {};
}

CLI::Option* addOsdOption(CLI::App& c, Options& o) {
  return c.add_option("--osd", o.osd, "Only this OSD")
      ->type_name("ID")
      ->check(CLI::Range(1u, UINT32_MAX).description(""));
}

// An empty name, as from an unset variable of a script, must not mean all OSDs.
Result<std::string> parseScopeName(const std::string& text) {
  if (text.empty()) return fail(Errc::kInvalid, "the name is empty; for all OSDs, omit the option");
  return text;
}

void addKeyAndScope(CLI::App& c, Options& o) {
  c.add_option("KEY", o.key, "A setting that `cairn config show` lists, or a rate limit of mounts")
      ->required();
  auto* osd = addOsdOption(c, o);
  auto* host = addParsed(c, "--host", "NAME", o.host, parseScopeName,
                         "Only the OSDs or mounts on this host");
  host->excludes(osd);
  addParsed(c, "--class", "CLASS", o.deviceClass, parseScopeName, "Only the OSDs of this class")
      ->excludes(osd, host);
}

void addCommands(CLI::App& parent, int& exitCode) {
  const auto o = std::make_shared<Options>();
  const auto add = [&](const char* name, const char* help, decltype(&setValue) body) {
    auto* c = parent.add_subcommand(name, help);
    addTargetOptions(*c, o->target);
    return c->callback([o, body, &exitCode] {
      exitCode = runWithMds(o->target, [&](MdsConnection& mds) { return body(mds, *o); });
    });
  };
  auto* set = add("set", "Store a value, which the daemons use at once", setValue);
  addKeyAndScope(*set, *o);
  set->add_option("VALUE", o->value, "As in cairn.conf(5)")->required();
  addParsed(*set, "--for", "TIME", o->forSec, parseSeconds, "Unset it after this time");
  addKeyAndScope(*add("unset", "Remove a stored value", unsetValue), *o);
  add("ls", "List the stored values", listStored)->add_flag("--json", o->asJson, "Print JSON");
  auto* show = add("show", "Show the values that the daemons use", showUsed);
  show->add_option("KEY", o->key, "Only this setting");
  addOsdOption(*show, *o);
  show->add_flag("--json", o->asJson, "Print JSON");
}

}  // namespace
}  // namespace config_command

void addConfigCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("config", "Settings of the running cluster");
  c->require_subcommand(1);
  config_command::addCommands(*c, exitCode);
}

}  // namespace cairn::tools
