// `cairn audit`: the command line, `status` and `watch`.
#include "tools/cairn/audit.h"

#include <CLI/CLI.hpp>
#include <iostream>

#include "common/audit/seal.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace {

constexpr Duration kAuditPatience = 90s;

Task<Result<void>> onAuditServer(Env& env, Target target,
                                 std::function<Task<Result<void>>(Env&, MdsConnection&)> action) {
  auto servers = target.endpoints();
  CO_TRY(servers);
  MdsConnection mds(env, std::move(*servers));
  auto done = co_await action(env, mds);
  co_await mds.close();
  if (!done && done.error().code == Errc::kNotSupported)
    done.error().message = "the metadata server has no audit trail yet: update cairn-mds";
  co_return done;
}

Task<Result<void>> showAuditStatus(MdsConnection& mds, bool json) {
  auto reply = co_await askAudit(mds, [](auto request) { request.setStatus(); });
  CO_TRY(reply);
  auto s = reply->body<schema::MdsReply>().getAudit();
  const auto seal = audit::Seal::decode(auditBytes(s.getSeal()));
  const uint64_t first =
      s.getFiles().size() != 0 ? s.getFiles()[0].getFirst() : std::min<uint64_t>(1, s.getLast());
  const std::string oldest = s.getOldestNs() == 0 ? "" : timeText(s.getOldestNs());
  const std::string forward = s.getForward();
  uint64_t bytes = 0;
  for (auto file : s.getFiles()) bytes += file.getBytes();
  std::vector<std::string> watched, problems;
  for (auto path : s.getWatched()) watched.emplace_back(auditBytes(path));
  for (auto text : s.getProblems()) problems.emplace_back(text.cStr());
  if (json) {
    std::vector<std::string> exact;
    for (const std::string& path : watched) exact.push_back(toBase64(path));
    printJson({{"on", s.getOn()},
               {"first", first},
               {"last", s.getLast()},
               {"oldest", oldest},
               {"seal", seal ? seal->name() : ""},
               {"bytes", bytes},
               {"bytes_limit", s.getSpaceBytes()},
               {"keep_seconds", s.getKeepSec()},
               {"when_full", s.getRefusesWhenFull() ? "refuse" : "drop"},
               {"forward", forward},
               {"forwarded", s.getForwarded()},
               {"watched", watched},
               {"watched_base64", exact},
               {"problems", problems}});
    co_return Result<void>{};
  }
  std::cout << "trail      " << (s.getOn() ? "on" : "off (mds.audit)") << "\n";
  std::cout << "records    " << first << " to " << s.getLast()
            << (oldest.empty() ? "" : ", since " + oldest) << "\n";
  std::cout << "space      " << formatBytes(bytes) << " of " << formatBytes(s.getSpaceBytes())
            << "; when full, "
            << (s.getRefusesWhenFull() ? "changes are refused" : "the oldest records are deleted")
            << "\n";
  std::cout << "kept for   " << formatDuration(std::chrono::seconds(s.getKeepSec())) << "\n";
  if (seal) std::cout << "seal       " << seal->name() << "\n";
  if (!forward.empty())
    std::cout << "forwarded  up to " << s.getForwarded() << " to " << printable(forward) << "\n";
  for (const std::string& path : watched) std::cout << "watched    " << shownName(path) << "\n";
  for (const std::string& text : problems) std::cout << "problem    " << printable(text) << "\n";
  co_return Result<void>{};
}

Task<Result<void>> setAuditWatch(MdsConnection& mds, std::string path, InodeId directory, bool on) {
  auto reply = co_await mds.ask(
      [&](schema::MdsRequest::Builder b) {
        auto change = b.initMutate().initAudit();
        change.setIno(directory.value);
        change.setWatch(on);
      },
      kAuditPatience);
  if (!reply) co_return fail(reply.error().code, quotedName(path) + ": " + reply.error().message);
  co_return Result<void>{};
}

int watchAudit(AuditArguments a, bool on) {
  auto at = mountedPath(a.path);
  if (!at) {
    printError(at.error());
    return 1;
  }
  a.target.cluster = clusterOf(*at);  // the inode number means nothing in another cluster
  return withAuditServer(
      a.target, [&](Env&, MdsConnection& mds) { return setAuditWatch(mds, a.path, at->ino, on); });
}

void addAuditConditions(CLI::App& c, AuditArguments& a) {
  c.add_option("--path", a.path, "Paths that match, and all below them: /projects/a, '*.pdf'")
      ->type_name("GLOB");
  c.add_option("--user", a.user, "Name or uid; also finds what the user did through sudo")
      ->type_name("USER");
  c.add_option("--host", a.host, "Name or address of the machine")->type_name("HOST");
  c.add_option("--op", a.ops, "Operations: rename,unlink")->delimiter(',')->type_name("OP,...");
  c.add_option("--inode", a.inode, "One file, under all its names")
      ->check(CLI::Range(int64_t{1}, INT64_MAX).description(""))
      ->type_name("N");
  c.add_option("--since", a.since, "An age or a time in UTC: 2d, 2026-01-31T12:00")
      ->type_name("WHEN");
  c.add_option("--until", a.until, "Likewise")->type_name("WHEN");
}

}  // namespace

int withAuditServer(const Target& target,
                    const std::function<Task<Result<void>>(Env&, MdsConnection&)>& action) {
  return runInWorld([&](Env& env, UringReactor&) { return onAuditServer(env, target, action); },
                    target.keyFile());
}

Task<Result<InMessage>> askAudit(MdsConnection& mds,
                                 std::function<void(schema::AuditRequest::Builder)> fill) {
  return mds.ask([fill](schema::MdsRequest::Builder b) { fill(b.initAudit()); }, kAuditPatience);
}

Task<Result<audit::Record>> findAuditRecord(
    MdsConnection& mds, std::function<void(schema::AuditRequest::Search::Builder)> conditions) {
  for (uint64_t from = 0;;) {
    auto reply = co_await askAudit(mds, [&](auto request) {
      auto s = request.initSearch();
      conditions(s);
      s.setFrom(from);
      s.setLimit(1);
    });
    CO_TRY(reply);
    auto page = reply->body<schema::MdsReply>().getAudit();
    auto found = audit::decodeRun(auditBytes(page.getData()));
    CO_TRY(found);
    if (!found->empty()) co_return found->front();
    if (page.getEnd()) co_return audit::Record();
    from = page.getNext();
  }
}

std::string clusterOf(const MountedPath& path) {
  std::string text;
  for (const Endpoint& server : path.servers) text += (text.empty() ? "" : ",") + server.text();
  return text;
}

void addAuditCommand(CLI::App& app, int& exitCode) {
  auto* command =
      app.add_subcommand("audit", "The record of changes: user, time, machine and path");
  command->require_subcommand(1);
  auto a = std::make_shared<AuditArguments>();
  auto add = [&](const char* name, const char* help, std::function<int()> run) {
    auto* c = command->add_subcommand(name, help);
    addTargetOptions(*c, a->target);
    c->callback([run, &exitCode] { exitCode = run(); });
    return c;
  };
  const auto positive = CLI::Range(int64_t{1}, INT64_MAX).description("");

  auto* c = add("search", "Show records, the newest first", [a] { return searchAudit(*a, false); });
  addAuditConditions(*c, *a);
  c->add_option("-n,--limit", a->limit, "Maximum number of records")
      ->check(positive)
      ->type_name("N");
  c->add_flag("--json", a->json, "Print one JSON object a line");

  c = add("export", "Print records as JSON lines (Elastic Common Schema), the oldest first",
          [a] { return searchAudit(*a, true); });
  addAuditConditions(*c, *a);
  c->add_option("--from", a->from, "Begin at this record")->check(positive)->type_name("N");
  c->add_flag("-f,--follow", a->follow, "Wait for new records");
  c->add_option("--to", a->to, "Send to syslog://HOST:PORT, or append to a file")
      ->type_name("WHERE");

  c = add("verify", "Check that no record is damaged, altered or missing",
          [a] { return verifyAudit(*a); });
  c->add_option("--seal", a->seals, "A seal from an earlier run, which the trail must contain")
      ->type_name("SEAL");
  c->add_option("--from", a->from, "Check from this record on")->check(positive)->type_name("N");
  c->add_option("--restored-at", a->restoredAt,
                "When you made the restore that --from names; older seals may be missing")
      ->needs("--from")
      ->type_name("WHEN");
  c->add_option("--dir", a->directory, "Check a copy of the files, without a cluster")
      ->type_name("DIR");
  c->add_option("--disk-key", a->diskKey, "The disk key, if that copy is encrypted")
      ->needs("--dir")
      ->type_name("FILE");
  c->add_flag("--json", a->json, "Print JSON");

  c = add("status", "Show the size and the settings of the trail", [a] {
    return withAuditServer(a->target,
                           [a](Env&, MdsConnection& mds) { return showAuditStatus(mds, a->json); });
  });
  c->add_flag("--json", a->json, "Print JSON");

  c = add("watch", "Also record reads below a directory", [a] { return watchAudit(*a, true); });
  c->add_option("DIR", a->path, "Directory on a mount")->required();
  c->add_flag("--reads")->description("Record each open for reading")->required();

  c = add("unwatch", "Stop recording reads below a directory",
          [a] { return watchAudit(*a, false); });
  c->add_option("DIR", a->path, "Directory on a mount")->required();
}

}  // namespace cairn::tools
