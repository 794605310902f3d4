// `cairn quota`: limits on the bytes and inodes below a directory. See cairn-quota(7).
#include <CLI/CLI.hpp>
#include <charconv>
#include <iostream>
#include <nlohmann/json.hpp>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"
#include "tools/tierd/rule_text.h"

namespace cairn::tools {
namespace quota {
namespace {

using Meter = schema::QuotaReport::Meter::Reader;
constexpr uint64_t kKeep = schema::QuotaSet::KEEP;
// Allows time for clients to write back their buffered data, and for a silent client to expire.
constexpr Duration kAnswerWithin = 90s;

struct Arguments {
  Target target;
  std::optional<std::string> path;
  InodeId ino;  // of `path`
  uint64_t softBytes = kKeep, hardBytes = kKeep, softInodes = kKeep, hardInodes = kKeep;
  uint64_t graceSec = 0;
  bool json = false;
};

Result<uint64_t> parseCount(std::string_view text) {
  uint64_t count = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), count);
  if (error == std::errc() && end == text.end()) return count;
  return fail(Errc::kInvalid, "'" + std::string(text) + "' is not a number like 100000");
}

// Other tools disagree on whether 0 allows nothing or everything, so 0 is refused.
template <Result<uint64_t> (*parse)(std::string_view)>
Result<uint64_t> parseLimit(std::string_view text) {
  if (text == "none") return 0;
  auto limit = parse(text);
  if (limit && (*limit == 0 || *limit > INT64_MAX))
    return fail(Errc::kInvalid, "a limit is above 0 and below 2^63; to lift it, give 'none'");
  return limit;
}

Result<uint64_t> parseGrace(std::string_view text) {
  auto grace = tiering::parseAge(text);
  if (grace && *grace >= 1s && *grace <= 366 * 24h) return static_cast<uint64_t>(*grace / 1s);
  return fail(Errc::kInvalid, "give a time from a second to a year, like 12h or 7d");
}

Task<Result<InMessage>> fetchPage(MdsConnection& mds, InodeId ino, uint64_t after) {
  return mds.ask(
      [=](schema::MdsRequest::Builder b) {
        b.initQuotas().setIno(ino.value);
        b.getQuotas().setAfter(after);
      },
      kAnswerWithin);
}

bool isOver(Meter m) {
  return m.getGraceEndsNs() != 0 || (m.getHard() != 0 && m.getUsed() >= m.getHard());
}

nlohmann::json meterJson(Meter m) {
  nlohmann::json j{{"used", m.getUsed()}, {"exceeded", isOver(m)}};
  j["soft"] = j["hard"] = j["grace_ends"] = nullptr;
  if (m.getSoft() != 0) j["soft"] = m.getSoft();
  if (m.getHard() != 0) j["hard"] = m.getHard();
  if (m.getGraceEndsNs() != 0) j["grace_ends"] = timeText(m.getGraceEndsNs());
  return j;
}

std::string graceLeft(Meter m, int64_t nowNs) {
  if (m.getGraceEndsNs() == 0) return "-";
  const Duration left(m.getGraceEndsNs() - nowNs);
  if (left <= 0s) return "ended";
  const Duration unit = left > 48h ? 24h : left > 2h ? 1h : left > 2min ? 1min : Duration(1s);
  return tiering::ageText((left + unit - 1ns) / unit * unit);
}

void addColumns(std::vector<std::string>& row, Meter m, std::string (*text)(uint64_t),
                int64_t nowNs) {
  row.push_back(text(m.getUsed()) + (isOver(m) ? "*" : ""));
  for (uint64_t limit : {m.getSoft(), m.getHard()}) row.push_back(limit != 0 ? text(limit) : "-");
  row.push_back(graceLeft(m, nowNs));
}

Task<Result<void>> list(Env&, MdsConnection& mds, const Arguments& a) {
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{
      {"SIZE", "SOFT", "HARD", "GRACE", "INODES", "SOFT", "HARD", "GRACE", "DIRECTORY"}};
  bool counting = false;
  uint64_t after = 0;
  for (bool more = true; more;) {
    auto page = co_await fetchPage(mds, a.ino, after);
    CO_TRY(page);
    const auto report = page->body<schema::MdsReply>().getQuotas();
    more = report.getMore();
    counting = report.getCounting();
    for (auto q : report.getEntries()) {
      after = q.getDir();
      const std::string path(q.getPath().asChars().begin(), q.getPath().size());
      all.push_back({{"bytes", meterJson(q.getBytes())},
                     {"inodes", meterJson(q.getInodes())},
                     {"grace_seconds", q.getGraceSec()},
                     {"counting", counting}});
      setName(all.back(), "dir", path);
      auto& row = rows.emplace_back();
      addColumns(row, q.getBytes(), formatBytes, report.getClockNs());
      addColumns(row, q.getInodes(), std::to_string, report.getClockNs());
      row.push_back(shownName(path));
    }
  }
  if (a.json) {
    printJson(all);
  } else if (rows.size() > 1) {
    std::ranges::sort(rows.begin() + 1, rows.end(), {}, [](const auto& row) { return row.back(); });
    printTable(rows);
    if (counting) std::cout << "Files are still being counted, so the usage may be out of date.\n";
  }
  co_return Result<void>{};
}

Task<Result<void>> set(Env& env, MdsConnection& mds, const Arguments& a) {
  CO_TRY(co_await mds.ask(
      [&](schema::MdsRequest::Builder b) {
        auto q = b.initMutate().initQuotaSet();
        q.setDir(a.ino.value);
        q.setSoftBytes(a.softBytes);
        q.setHardBytes(a.hardBytes);
        q.setSoftInodes(a.softInodes);
        q.setHardInodes(a.hardInodes);
        q.setGraceSec(static_cast<uint32_t>(a.graceSec));
      },
      kAnswerWithin));
  for (int polls = 0;; ++polls) {
    auto page = co_await fetchPage(mds, a.ino, UINT64_MAX);
    CO_TRY(page);
    if (!page->body<schema::MdsReply>().getQuotas().getCounting()) break;
    if (polls == 10)
      std::cerr << "cairn: the quota is set; counting its files (this goes on after Ctrl-C)\n";
    co_await sleepFor(env.reactor, 100ms);
  }
  co_return co_await list(env, mds, a);
}

Task<Result<void>> remove(Env&, MdsConnection& mds, const Arguments& a) {
  CO_TRY(co_await mds.ask([&](schema::MdsRequest::Builder b) {
    b.initMutate().initQuotaRemove().setDir(a.ino.value);
  }));
  co_return Result<void>{};
}

using Action = Task<Result<void>> (*)(Env&, MdsConnection&, const Arguments&);

// Sets `a.ino`. An inode number means nothing in another cluster, so a path decides the cluster.
Result<std::vector<Endpoint>> locate(Arguments& a, bool needsDirectory) {
  if (!a.path) return a.target.endpoints();
  auto at = mountedPath(*a.path);
  TRY(at);
  if (viewOf(at->ino) != 0)
    return fail(Errc::kInvalid, quotedName(*a.path) +
                                    " is inside a snapshot or a view; name an ordinary directory");
  if (needsDirectory && !at->isDirectory)
    return fail(Errc::kNotDirectory,
                quotedName(*a.path) + " is not a directory; only directories have quotas");
  a.ino = at->ino;
  return at->servers;
}

Task<Result<void>> perform(Env& env, Arguments& a, Action action) {
  auto servers = locate(a, action != list);
  CO_TRY(servers);
  MdsConnection mds(env, std::move(*servers));
  auto done = co_await action(env, mds, a);
  co_await mds.close();
  if (!done && done.error().code == Errc::kNotSupported)
    done.error().message = "the metadata server does not support quotas: update cairn-mds";
  if (!done && a.path) done.error().message.insert(0, quotedName(*a.path) + ": ");
  co_return done;
}

void addLimitOptions(CLI::App& command, Arguments& a) {
  auto* limits =
      command.add_option_group("Limits", "A limit that is not given stays; 'none' lifts it");
  limits->require_option();
  auto add = [&](const char* name, const char* type, uint64_t& to,
                 Result<uint64_t> (*parse)(std::string_view), const char* help) {
    auto store = [=, &to](const std::string& text) {
      auto value = parse(text);
      if (!value) throw CLI::ValidationError(name, value.error().message);
      to = *value;
    };
    limits->add_option_function<std::string>(name, store, help)->type_name(type);
  };
  add("--size", "SIZE", a.hardBytes, parseLimit<parseBytes>,
      "Hard limit on the size of all files: 100GiB");
  add("--inodes", "N", a.hardInodes, parseLimit<parseCount>,
      "Hard limit on the number of files and directories");
  add("--soft-size", "SIZE", a.softBytes, parseLimit<parseBytes>,
      "Like --size, but may be exceeded for the grace period");
  add("--soft-inodes", "N", a.softInodes, parseLimit<parseCount>,
      "Like --inodes, but may be exceeded for the grace period");
  add("--grace", "TIME", a.graceSec, parseGrace, "The grace period (at first 7d)");
}

}  // namespace
}  // namespace quota

void addQuotaCommand(CLI::App& app, int& exitCode) {
  auto* group =
      app.add_subcommand("quota", "Limit the size and the number of files below a directory");
  group->require_subcommand(1);
  auto a = std::make_shared<quota::Arguments>();
  auto add = [&](const char* name, const char* help, quota::Action action) {
    auto* command = group->add_subcommand(name, help);
    addTargetOptions(*command, a->target);
    const bool lists = action == quota::list;
    command
        ->add_option_function<std::string>(
            lists ? "PATH" : "DIR", [a](const std::string& path) { a->path = path; },
            lists ? "Directory or file on a mount" : "Directory on a mount")
        ->required(!lists);
    if (action != quota::remove) command->add_flag("--json", a->json, "Print JSON");
    command->callback([a, action, &exitCode] {
      exitCode =
          runInWorld([&](Env& env, UringReactor&) { return quota::perform(env, *a, action); },
                     a->target.keyFile());
    });
    return command;
  };
  quota::addLimitOptions(*add("set", "Give a directory a quota, or change its limits", quota::set),
                         *a);
  add("ls", "List the quotas that apply to a path, or all", quota::list);
  add("rm", "Remove a directory's quota; its files stay", quota::remove);
}

}  // namespace cairn::tools
