// `cairn quota`: limits for directories, users and groups. See cairn-quota(7).
#include <CLI/CLI.hpp>
#include <charconv>
#include <iostream>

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

// The last entry of the previous page.
struct After {
  uint64_t dir = 0;
  std::optional<QuotaOwner> owner = {};
};

// `a` must outlive the task.
Task<Result<InMessage>> fetchPage(MdsConnection& mds, const Arguments& a, After after) {
  return mds.ask(
      [&a, after](schema::MdsRequest::Builder b) {
        if (a.ofOwners()) {
          auto request = b.initOwnerQuotas();
          if (a.owner) a.owner->write(request.initOnly());
          if (after.owner) after.owner->write(request.initAfter());
        } else {
          b.initQuotas().setIno(a.ino.value);
          b.getQuotas().setAfter(after.dir);
          b.getQuotas().setSubdirs(a.subdirs);
        }
      },
      kAnswerWithin);
}

Task<Result<void>> list(Env&, MdsConnection& mds, const Arguments& a) {
  std::vector<Line> lines;
  bool ownerQuotas = false;
  After after;
  for (bool more = true; more;) {
    auto page = co_await fetchPage(mds, a, after);
    CO_TRY(page);
    const auto report = page->body<schema::MdsReply>().getQuotas();
    if (a.subdirs && !report.getKnowsSubdirs()) co_return fail(Errc::kNotSupported);
    more = report.getMore();
    ownerQuotas = report.getOwnerQuotas();
    for (auto q : report.getEntries()) {
      auto usage = client::QuotaUsage::read(report, q);
      after = {q.getDir(), usage.owner};
      const bool unwanted = a.users != a.groups && usage.owner.isUser() != a.users;
      if (unwanted) continue;
      if (!a.ofOwners() && !report.getKnowsSubdirs()) usage.ownLimits = 1;
      lines.push_back({usage, nameText(q.getPath())});
      if (q.hasSubdirs()) lines.back().subdirs = client::QuotaUsage::read(report, q.getSubdirs());
    }
  }
  printReport(std::move(lines), a.json);
  if (a.ofOwners() && !ownerQuotas)
    std::cerr << "cairn: no user or group has a quota, so their usage is not counted; to count "
                 "without limits: cairn quota set --default-user --size none\n";
  if (!a.ofOwners() && !a.path && !a.json && ownerQuotas)
    std::cerr << "cairn: for the quotas of users and groups, add --users or --groups\n";
  co_return Result<void>{};
}

Result<void> listMine(const Arguments& a) {
  auto lines = ownUsage(a.path.value_or("."));
  TRY(lines);
  if (lines->empty())
    std::cerr << "cairn: no user or group has a quota, so their usage is not counted\n";
  printReport(std::move(*lines), a.json);
  return {};
}

// An older MDS would ignore `owner` and `subdirs` in a change. A query shows whether it knows them.
Task<Result<void>> checkSupported(MdsConnection& mds, const Arguments& a) {
  if (!a.owner && !a.subdirs) co_return Result<void>{};
  auto page = co_await fetchPage(mds, a, {UINT64_MAX});
  CO_TRY(page);
  if (a.subdirs && !page->body<schema::MdsReply>().getQuotas().getKnowsSubdirs())
    co_return fail(Errc::kNotSupported);
  co_return Result<void>{};
}

Task<Result<void>> awaitCount(Env& env, MdsConnection& mds, const Arguments& a) {
  for (int polls = 0;; ++polls) {
    auto page = co_await fetchPage(mds, a, {UINT64_MAX});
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
  shown.subdirs = false;  // there can be very many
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
  if (a.owner && changes && resolved(*a.path) != at->mount)
    return fail(Errc::kInvalid, quotedName(*a.path) + " is not a mount point, and a " +
                                    a.owner->type() +
                                    "'s quota covers the whole filesystem; name " +
                                    quotedName(at->mount) + ", or no path");
  if (a.owner && changes && at->ino != kRootInode)
    return fail(Errc::kInvalid,
                quotedName(*a.path) + " shows only one directory, and a " + a.owner->type() +
                    "'s quota covers the whole filesystem; give --cluster instead of a path");
  if (a.ofOwners()) return at->servers;
  if (viewOf(at->ino) != 0)
    return fail(Errc::kInvalid, quotedName(*a.path) +
                                    " is inside a snapshot or a view; name an ordinary directory");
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
  addNamed("--user", "NAME|UID", Kind::kUser, "The quota of this user, in the whole filesystem");
  addNamed("--group", "NAME|GID", Kind::kGroup, "The quota of this group, in the whole filesystem");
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
