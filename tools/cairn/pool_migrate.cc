// `cairn pool migrate`: the command line, progress and report of tools/tierd/migration.h.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"
#include "tools/tierd/migration.h"
#include "tools/tierd/migration_checks.h"

namespace cairn::tools {
namespace migrate {
namespace {

using tiering::Link;
using tiering::Migration;
using tiering::PoolUsers;

struct Options {
  Target target;
  std::string from, to;
  unsigned sharePercent = tiering::Mover::Options().sharePercent;
  bool dryRun = false, json = false, snapshots = false;
};

struct Report {
  PoolUsers moved;
  tiering::PoolSurvey left;
  std::vector<std::pair<std::string, std::string>> failures = {};   // path and reason
  std::vector<std::pair<std::string, std::string>> snapshots = {};  // directory and name

  // A list that has reached its limit may lack entries.
  [[nodiscard]] bool allFailures() const { return failures.size() < Migration::kMaxFailures; }
  [[nodiscard]] bool allSnapshots() const { return snapshots.size() < tiering::kMaxNamedSnapshots; }
};

std::string chunksText(uint64_t n) {
  return std::to_string(n) + (n == 1 ? " chunk" : " chunks");
}

std::string usersText(const PoolUsers& u) {
  return formatBytes(u.bytes) + " in " + chunksText(u.chunks) + ", " + std::to_string(u.layouts) +
         (u.layouts == 1 ? " layout, " : " layouts, ") + std::to_string(u.policies) +
         (u.policies == 1 ? " rule or pin" : " rules and pins") +
         (u.keptChunks == 0 ? "" : ", " + chunksText(u.keptChunks) + " of snapshots");
}

nlohmann::json usersJson(const PoolUsers& u) {
  return {{"policies", u.policies},
          {"layouts", u.layouts},
          {"chunks", u.chunks},
          {"bytes", u.bytes},
          {"snapshot_chunks", u.keptChunks}};
}

void printAsJson(const Options& o, const Report& r) {
  nlohmann::json left = usersJson(r.left.users);
  left["snapshot_chunks"] = r.left.heldChunks;
  left["unfreed_chunks"] = r.left.unfreedChunks;
  left["files_complete"] = r.allFailures();
  left["snapshots_complete"] = r.allSnapshots();
  left["files"] = left["snapshots"] = nlohmann::json::array();
  for (const auto& [path, why] : r.failures) {
    nlohmann::json& file = left["files"].emplace_back();
    setName(file, "path", path);
    file["why"] = why;
  }
  for (const auto& [directory, name] : r.snapshots) {
    nlohmann::json& snapshot = left["snapshots"].emplace_back();
    setName(snapshot, "directory", directory);
    setName(snapshot, "name", name);
  }
  printJson({{"from", o.from},
             {"to", o.to},
             {"dry_run", o.dryRun},
             {"moved", usersJson(r.moved)},
             {"left", std::move(left)},
             {"removable", r.left.unused()}});
}

void printAsText(const Options& o, const Report& r) {
  std::cout << (o.dryRun ? "would move" : "moved") << " from pool " << o.from << " to pool " << o.to
            << ": " << usersText(r.moved) << "\n";
  if (r.left.unused()) {
    if (o.dryRun)
      std::cout << "after that, nothing would use pool " << o.from << "\n";
    else
      std::cout << "nothing uses pool " << o.from << "; to remove it: cairn pool rm " << o.from
                << "\n";
    return;
  }
  std::cout << "pool " << o.from << (o.dryRun ? " would keep:\n" : " still has:\n");
  if (r.left.users.count() != 0) std::cout << "  " << usersText(r.left.users) << "\n";
  for (const auto& [path, why] : r.failures)
    std::cout << "    " << shownName(path) << ": " << printable(why) << "\n";
  if (!r.allFailures()) std::cout << "    (further files are not listed)\n";
  if (r.left.heldChunks != 0)
    std::cout << "  " << chunksText(r.left.heldChunks) << " that only snapshots hold; "
              << (o.snapshots ? "" : "add --snapshots, or ")
              << "wait until these expire, or remove them:\n";
  for (const auto& [directory, name] : r.snapshots)
    std::cout << "    cairn snapshot rm " << shownName("MOUNT" + directory) << " "
              << shownName(name) << "\n";
  if (!r.allSnapshots()) std::cout << "    (further snapshots are not listed)\n";
  if (r.left.unfreedChunks != 0)
    std::cout << "  " << chunksText(r.left.unfreedChunks)
              << " that the OSDs have yet to delete; if that stalls, see: cairn status\n";
}

Task<Result<Report>> reportOf(Migration& migration, bool dryRun) {
  Report report{migration.done(), migration.left()};
  if (dryRun) {
    std::swap(report.moved, report.left.users);
    report.left.unfreedChunks = 0;
    if (report.moved.keptChunks != 0) report.left = {};
  }
  for (const auto& [ino, error] : migration.failures()) {
    auto path = co_await migration.pathOf(ino);
    CO_TRY(path);
    report.failures.emplace_back(*path, error.message.empty() ? error.text() : error.message);
  }
  for (const auto& [directory, name] : report.left.snapshots) {
    auto path = co_await migration.pathOf(directory);
    CO_TRY(path);
    report.snapshots.emplace_back(*path, name);
  }
  co_return report;
}

// `total` is empty during the first survey. The references must outlive the task.
Task<void> showProgress(const Migration& migration, const std::optional<PoolUsers>& total,
                        Event& over) {
  while (!co_await over.waitFor(250ms)) {
    const PoolUsers& done = migration.done();
    if (!total)
      std::cerr << "\rfound " << chunksText(migration.left().users.chunks);
    else if (done.keptChunks != 0)
      std::cerr << "\r" << done.keptChunks << " of "
                << chunksText(std::max(done.keptChunks, total->keptChunks)) << " of snapshots";
    else
      std::cerr << "\r" << done.layouts << " layouts, " << done.chunks << " of "
                << chunksText(std::max(done.chunks, total->chunks)) << ", "
                << formatBytes(done.bytes) << " of "
                << formatBytes(std::max(done.bytes, total->bytes));
    std::cerr << "\x1b[K";
  }
  std::cerr << "\r\x1b[K";
}

Task<Result<void>> work(Reactor& reactor, Migration& migration, bool dryRun) {
  std::optional<PoolUsers> total;
  Event over(reactor);
  TaskScope scope(reactor);
  const bool terminal = ::isatty(STDERR_FILENO) == 1;
  if (terminal) scope.spawn(showProgress(migration, total, over));
  migration.onWait = [terminal](const std::string& why) {
    std::cerr << (terminal ? "\r\x1b[K" : "") << "cairn: waiting for " << printable(why) << "\n";
  };
  auto done = co_await migration.prepare();
  if (done && !dryRun) {
    total = migration.left().users;
    done = co_await migration.run();
    if (!done) done.error().message += ". To continue the migration, run this command again";
  }
  over.set();
  co_await scope.join();
  if (!done && done.error().code == Errc::kNotSupported)
    done.error().message = "the metadata server is too old for this migration: update cairn-mds";
  co_return done;
}

Task<Result<void>> run(Link& link, const Options& o) {
  CO_TRY(co_await link.refresh());
  for (const std::string& name : {o.from, o.to})
    if (link.map().poolByName(name) == nullptr)
      co_return fail(Errc::kNotFound, "there is no pool '" + name + "'; see: cairn pool ls");
  Migration migration(link, link.map().poolByName(o.from)->id, link.map().poolByName(o.to)->id,
                      o.sharePercent, o.snapshots);
  CO_TRY(co_await work(link.env().reactor, migration, o.dryRun));
  auto report = co_await reportOf(migration, o.dryRun);
  CO_TRY(report);
  (o.json ? printAsJson : printAsText)(o, *report);
  if (report->left.users.count() == 0) co_return Result<void>{};
  co_return fail(tiering::unfinishedMigration(o.from, report->failures.size()));
}

Task<Result<void>> connectAndRun(Env& env, const Options& o) {
  auto servers = o.target.endpoints();
  CO_TRY(servers);
  Link link(env, *servers);
  link.nameCaller = nameThisProcess;
  auto done = co_await run(link, o);
  co_await link.close();
  co_return done;
}

}  // namespace
}  // namespace migrate

void addPoolMigrate(CLI::App& pool, int& exitCode) {
  auto* c =
      pool.add_subcommand("migrate", "Move everything from one pool to another, while in use");
  auto o = std::make_shared<migrate::Options>();
  addTargetOptions(*c, o->target);
  c->add_option("OLD", o->from, "The pool to empty")->required();
  c->add_option("NEW", o->to, "The pool that takes its place")->required();
  c->add_flag("--dry-run", o->dryRun, "Only check, and show what would move and what would stay");
  c->add_flag("--snapshots", o->snapshots, "Also move the data that only snapshots hold");
  c->add_option("--share", o->sharePercent,
                "While clients are active, copy for this share of the time (default: 10)")
      ->check(CLI::Range(1, 100))
      ->type_name("PERCENT");
  c->add_flag("--json", o->json, "Print JSON");
  c->callback([o, &exitCode] {
    if (o->from == o->to) {
      printError(Error(
          Errc::kInvalid,
          "pool " + o->from + " cannot replace itself; make another with: cairn pool create"));
      exitCode = 2;
      return;
    }
    exitCode = runInWorld([&](Env& env, UringReactor&) { return migrate::connectAndRun(env, *o); },
                          o->target.keyFile());
  });
}

}  // namespace cairn::tools
