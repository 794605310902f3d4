// `cairn quota`: limits for directories, users and groups. See cairn-quota(7).
#include <CLI/CLI.hpp>
#include <charconv>
#include <filesystem>
#include <iostream>
#include <map>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/command.h"
#include "tools/cairn/quota_owners.h"
#include "tools/cairn/quota_report.h"
#include "tools/tierd/rule_text.h"

namespace cairn::tools {
namespace quota {
namespace {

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
  std::optional<QuotaOwner> owner;
  bool users = false, groups = false, mine = false, subdirs = false;

  [[nodiscard]] bool ofOwners() const { return owner || users || groups; }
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

// `ino` and `subdirs` select as in schema::QuotaList.
Task<Result<InMessage>> fetchDirs(MdsConnection& mds, InodeId ino, bool subdirs, bool scopes,
                                  uint64_t after) {
  return mds.ask(
      [=](schema::MdsRequest::Builder b) {
        auto request = b.initQuotas();
        request.setIno(ino.value);
        request.setSubdirs(subdirs);
        request.setScopes(scopes);
        request.setAfter(after);
      },
      kAnswerWithin);
}

Task<Result<InMessage>> fetchOwners(MdsConnection& mds, InodeId scope,
                                    std::optional<QuotaOwner> only,
                                    std::optional<QuotaOwner> after = {}) {
  return mds.ask(
      [=](schema::MdsRequest::Builder b) {
        auto request = b.initOwnerQuotas();
        request.setIno(scope.value);
        if (only) only->write(request.initOnly());
        if (after) after->write(request.initAfter());
      },
      kAnswerWithin);
}

// A short reply that shows whether the MDS is counting, and which kinds of quotas it knows.
Task<Result<InMessage>> fetchState(MdsConnection& mds, const Arguments& a) {
  return a.owner ? fetchOwners(mds, a.ino, a.owner)
                 : fetchDirs(mds, a.ino, false, false, UINT64_MAX);
}

struct DirLines {
  std::map<InodeId, Line> lines;
  bool ownerQuotas = false;  // true if users or groups have quotas, in any of the lines or in all
};

// With Arguments::ofOwners(), lists only the scopes.
Task<Result<DirLines>> dirLines(MdsConnection& mds, const Arguments& a) {
  DirLines out;
  uint64_t after = 0;
  for (bool more = true; more;) {
    auto page = co_await fetchDirs(mds, a.ino, a.subdirs, a.ofOwners(), after);
    CO_TRY(page);
    const auto report = page->body<schema::MdsReply>().getQuotas();
    if (a.subdirs && !report.getKnowsSubdirs()) co_return fail(Errc::kNotSupported);
    if (a.ofOwners() && !report.getKnowsScopes()) break;
    more = report.getMore();
    out.ownerQuotas |= report.getOwnerQuotas();
    for (auto q : report.getEntries()) {
      after = q.getDir();
      Line& line = out.lines[InodeId(after)];
      line = {client::QuotaUsage::read(report, q), false, nameText(q.getPath()), q.getScope()};
      if (!report.getKnowsSubdirs()) line.usage.ownLimits = 1;
      if (q.hasSubdirs()) line.subdirs = client::QuotaUsage::read(report, q.getSubdirs());
      out.ownerQuotas |= line.isScope;
    }
  }
  co_return out;
}

Task<Result<void>> listDirs(MdsConnection& mds, const Arguments& a) {
  auto dirs = co_await dirLines(mds, a);
  CO_TRY(dirs);
  std::vector<Line> lines;
  for (auto& [ino, line] : dirs->lines) lines.push_back(std::move(line));
  printReport(std::move(lines), a.json);
  if (!a.path && !a.json && dirs->ownerQuotas)
    std::cerr << "cairn: for the quotas of users and groups, add --users or --groups\n";
  co_return Result<void>{};
}

Task<Result<void>> listOwners(MdsConnection& mds, const Arguments& a) {
  auto scopes = co_await dirLines(mds, a);
  CO_TRY(scopes);
  scopes->lines[InodeId()] = {};  // the whole filesystem
  std::vector<Line> lines;
  bool counted = false;
  for (const auto& [ino, scope] : scopes->lines) {
    std::optional<QuotaOwner> after;
    for (bool more = true; more;) {
      auto page = co_await fetchOwners(mds, ino, a.owner, after);
      CO_TRY(page);
      const auto report = page->body<schema::MdsReply>().getQuotas();
      more = report.getMore();
      counted |= report.getOwnerQuotas();
      for (auto q : report.getEntries()) {
        const auto usage = client::QuotaUsage::read(report, q);
        after = usage.owner;
        const bool wanted = a.users == a.groups || usage.owner.isUser() == a.users;
        // If the directory has just lost its last quota, the reply is about a scope above it.
        if (wanted && q.getDir() == ino.value) lines.push_back({usage, true, scope.dir});
      }
    }
  }
  printReport(std::move(lines), a.json);
  if (!counted)
    std::cerr << "cairn: no user or group has a quota" << (a.path ? " here" : "")
              << ", so their usage is not counted; to count without limits: cairn quota set "
              << (a.path ? "[DIR] " : "") << "--default-user --size none\n";
  co_return Result<void>{};
}

Task<Result<void>> list(Env&, MdsConnection& mds, const Arguments& a) {
  return a.ofOwners() ? listOwners(mds, a) : listDirs(mds, a);
}

Result<void> listMine(const Arguments& a) {
  auto lines = ownUsage(a.path.value_or("."));
  TRY(lines);
  if (lines->empty())
    std::cerr << "cairn: no usage to show: no user or group has a quota here, or the mount has the "
                 "key of another user\n";
  printReport(std::move(*lines), a.json);
  return {};
}

// An older MDS would ignore `owner`, `subdirs`, or the directory of an owner in a change. A query
// shows whether it knows them.
Task<Result<void>> checkSupported(MdsConnection& mds, const Arguments& a) {
  if (!a.owner && !a.subdirs) co_return Result<void>{};
  auto page = co_await fetchState(mds, a);
  CO_TRY(page);
  const auto report = page->body<schema::MdsReply>().getQuotas();
  if (a.subdirs ? !report.getKnowsSubdirs() : a.ino && !report.getKnowsScopes())
    co_return fail(Errc::kNotSupported);
  co_return Result<void>{};
}

Task<Result<void>> awaitCount(Env& env, MdsConnection& mds, const Arguments& a) {
  for (int polls = 0;; ++polls) {
    auto page = co_await fetchState(mds, a);
    CO_TRY(page);
    if (!page->body<schema::MdsReply>().getQuotas().getCounting()) co_return Result<void>{};
    if (polls == 10)
      std::cerr << "cairn: the change is made; counting the files (this goes on after Ctrl-C)\n";
    co_await sleepFor(env.reactor, 100ms);
  }
}

Task<Result<void>> set(Env& env, MdsConnection& mds, const Arguments& a) {
  CO_TRY(co_await checkSupported(mds, a));
  CO_TRY(co_await mds.ask(
      [&](schema::MdsRequest::Builder b) {
        auto q = b.initMutate().initQuotaSet();
        q.setDir(a.ino.value);
        q.setSubdirs(a.subdirs);
        if (a.owner) a.owner->write(q.initOwner());
        q.setSoftBytes(a.softBytes);
        q.setHardBytes(a.hardBytes);
        q.setSoftInodes(a.softInodes);
        q.setHardInodes(a.hardInodes);
        q.setGraceSec(static_cast<uint32_t>(a.graceSec));
      },
      kAnswerWithin));
  CO_TRY(co_await awaitCount(env, mds, a));
  Arguments shown = a;
  shown.subdirs = false;                   // there can be very many
  if (!shown.ino) shown.ino = kRootInode;  // leaves out the scopes
  co_return co_await list(env, mds, shown);
}

Task<Result<void>> remove(Env& env, MdsConnection& mds, const Arguments& a) {
  CO_TRY(co_await checkSupported(mds, a));
  CO_TRY(co_await mds.ask(
      [&](schema::MdsRequest::Builder b) {
        auto q = b.initMutate().initQuotaRemove();
        q.setDir(a.ino.value);
        q.setSubdirs(a.subdirs);
        if (a.owner) a.owner->write(q.initOwner());
      },
      kAnswerWithin));
  if (a.subdirs) CO_TRY(co_await awaitCount(env, mds, a));
  co_return Result<void>{};
}

using Action = Task<Result<void>> (*)(Env&, MdsConnection&, const Arguments&);

// Sets `a.ino`. An inode number means nothing in another cluster, so a path decides the cluster.
Result<std::vector<Endpoint>> locate(Arguments& a, bool changes) {
  if (!a.path) return a.target.endpoints();
  auto at = mountedPath(*a.path);
  TRY(at);
  // Only the mount knows the inodes that a view derives. They count in the view's directory.
  for (std::filesystem::path path = resolved(*a.path);
       !changes && a.ofOwners() && viewOf(at->ino) > kListView && path != at->mount;) {
    path = path.parent_path();
    at = locatePath(path);
    TRY(at);
  }
  if (viewOf(at->ino) != 0 && (changes || !a.ofOwners()))
    return fail(Errc::kInvalid, quotedName(*a.path) +
                                    " is inside a snapshot or a view; name an ordinary directory");
  if (a.owner && changes && at->ino == kRootInode) return at->servers;  // the whole filesystem
  if ((changes || a.subdirs) && !at->isDirectory)
    return fail(Errc::kNotDirectory,
                quotedName(*a.path) + " is not a directory; only directories have quotas");
  a.ino = at->ino;
  return at->servers;
}

Task<Result<void>> perform(Env& env, Arguments& a, Action action) {
  if (a.mine) co_return listMine(a);
  auto servers = locate(a, action != list);
  CO_TRY(servers);
  MdsConnection mds(env, std::move(*servers));
  auto done = co_await action(env, mds, a);
  co_await mds.close();
  if (!done && done.error().code == Errc::kNotSupported)
    done.error().message = "the metadata server does not support such quotas: update cairn-mds";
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

void addOwnerOptions(CLI::App& command, Arguments& a, bool lists) {
  using Kind = QuotaOwner::Kind;
  std::vector<CLI::Option*> choices;
  auto exclusive = [&](CLI::Option* option) {
    for (CLI::Option* other : choices) option->excludes(other);
    return option;
  };
  auto addNamed = [&](const char* name, const char* type, Kind kind, const char* help) {
    auto store = [=, &a](const std::string& text) {
      auto owner = parseOwner(kind, text);
      if (!owner) throw CLI::ValidationError(name, owner.error().message);
      a.owner = *owner;
    };
    choices.push_back(
        exclusive(command.add_option_function<std::string>(name, store, help)->type_name(type)));
  };
  auto addDefault = [&](const char* name, Kind kind, const char* help) {
    auto store = [kind, &a] { a.owner = QuotaOwner{kind}; };
    choices.push_back(exclusive(command.add_flag_callback(name, store, help)));
  };
  addNamed("--user", "NAME|UID", Kind::kUser, "The quota of this user, in the directory or in all");
  addNamed("--group", "NAME|GID", Kind::kGroup,
           "The quota of this group, in the directory or in all");
  choices.push_back(exclusive(
      command
          .add_flag("--subdirs", a.subdirs,
                    lists ? "The quotas of this directory and of those directly in it"
                          : "The limits of each subdirectory without a quota, also of future ones")
          ->needs(lists ? "PATH" : "DIR")));
  if (lists) {
    choices.push_back(
        exclusive(command.add_flag("--mine", a.mine, "Your own user and groups; needs no key")));
    exclusive(command.add_flag("--users", a.users, "All users that have files or limits"));
    exclusive(command.add_flag("--groups", a.groups, "All groups that have files or limits"));
  } else {
    addDefault("--default-user", Kind::kDefaultUser, "The limits of each user without a quota");
    addDefault("--default-group", Kind::kDefaultGroup, "The limits of each group without a quota");
  }
}

}  // namespace
}  // namespace quota

void addQuotaCommand(CLI::App& app, int& exitCode) {
  auto* group = app.add_subcommand(
      "quota", "Limit the size and the number of files of a directory, user or group");
  group->require_subcommand(1);
  auto a = std::make_shared<quota::Arguments>();
  auto add = [&](const char* name, const char* help, quota::Action action) {
    auto* command = group->add_subcommand(name, help);
    addTargetOptions(*command, a->target);
    const bool lists = action == quota::list;
    command->add_option_function<std::string>(
        lists ? "PATH" : "DIR", [a](const std::string& path) { a->path = path; },
        lists ? "Directory or file on a mount" : "Directory on a mount");
    quota::addOwnerOptions(*command, *a, lists);
    if (action != quota::remove) command->add_flag("--json", a->json, "Print JSON");
    command->callback([a, action, lists, &exitCode] {
      if (!lists && !a->path && !a->owner)
        throw CLI::RequiredError("DIR, --user, --group, --default-user or --default-group");
      exitCode =
          runInWorld([&](Env& env, UringReactor&) { return quota::perform(env, *a, action); },
                     a->target.keyFile());
    });
    return command;
  };
  quota::addLimitOptions(
      *add("set", "Give a directory, user or group a quota, or change its limits", quota::set), *a);
  add("ls", "List the quotas that apply to a path, or those of all directories, users or groups",
      quota::list);
  add("rm", "Remove a quota; its files stay", quota::remove);
}

}  // namespace cairn::tools
