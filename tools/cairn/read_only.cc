#include "tools/cairn/read_only.h"

#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace read_only {
namespace {

struct Arguments {
  Target target;
  std::string path;
  bool json = false;
};

Task<Result<InMessage>> ask(MdsConnection& mds,
                            std::function<void(schema::MdsRequest::Builder)> fill) {
  auto reply = co_await mds.ask(std::move(fill), kRecallPatience);
  if (!reply && reply.error().code == Errc::kNotSupported)
    reply.error().message = "the metadata server has no read-only directories: update cairn-mds";
  co_return reply;
}

std::string pathOf(schema::ReadOnlyDir::Reader dir) {
  return {dir.getPath().asChars().begin(), dir.getPath().size()};
}

struct Listed {
  uint64_t dir;
  std::string path;
  int64_t sinceNs;
};

// An older MDS has no read-only directories. It answers a client key with kPermission, because it
// reserves all unknown requests for the cluster's key.
Task<Result<std::vector<Listed>>> pageAfter(MdsConnection& mds, uint64_t after) {
  std::vector<Listed> page;
  auto reply = co_await mds.ask([=](schema::MdsRequest::Builder b) { b.setReadOnlyDirs(after); });
  if (!reply && reply.error().code == Errc::kNotSupported) co_return page;
  if (!reply && reply.error().code == Errc::kPermission) {
    // This older request needs the same role.
    CO_TRY(co_await mds.ask([](schema::MdsRequest::Builder b) { b.setTrashBins(UINT64_MAX); }));
    co_return page;
  }
  CO_TRY(reply);
  for (auto dir : reply->body<schema::MdsReply>().getReadOnlyDirs())
    page.push_back({dir.getDir(), pathOf(dir), dir.getSinceNs()});
  co_return page;
}

Task<Result<void>> change(Env& env, const Arguments& a, decltype(&setReadOnly) action) {
  auto at = mountedPath(a.path);
  CO_TRY(at);
  Result<void> done = fail(
      Errc::kInvalid, "name a directory outside of snapshots; for a single file, use `chattr +i`");
  MdsConnection mds(env, at->servers);
  if (at->isDirectory && viewOf(at->ino) == 0) done = co_await action(mds, at->ino);
  co_await mds.close();
  if (!done) done.error().message.insert(0, quotedName(a.path) + ": ");
  co_return done;
}

Task<Result<void>> printAll(MdsConnection& mds, bool json) {
  std::multimap<std::string, int64_t> sinceNs;  // by path
  for (uint64_t after = 0;;) {
    auto page = co_await pageAfter(mds, after);
    CO_TRY(page);
    if (page->empty()) break;
    for (const Listed& dir : *page) sinceNs.emplace(dir.path, dir.sinceNs);
    after = page->back().dir;
  }
  nlohmann::json all = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows{{"SINCE", "DIRECTORY"}};
  for (const auto& [path, timeNs] : sinceNs) {
    all.push_back(nlohmann::json::object({{"since", timeText(timeNs)}}));
    setName(all.back(), "dir", path);
    rows.push_back({timeText(timeNs), shownName(path)});
  }
  if (json)
    printJson(all);
  else if (all.empty())
    std::cout << "No directory is read-only; protect one with: cairn readonly set DIR\n";
  else
    printTable(rows);
  co_return {};
}

Task<Result<void>> list(Env& env, const Arguments& a) {
  auto servers = a.target.endpoints();
  CO_TRY(servers);
  MdsConnection mds(env, std::move(*servers));
  auto done = co_await printAll(mds, a.json);
  co_await mds.close();
  co_return done;
}

}  // namespace
}  // namespace read_only

Task<Result<void>> setReadOnly(MdsConnection& mds, InodeId dir) {
  CO_TRY(co_await read_only::ask(mds, [dir](schema::MdsRequest::Builder b) {
    b.initMutate().initReadonlySet().setDir(dir.value);
  }));
  co_return {};
}

Task<Result<void>> unsetReadOnly(MdsConnection& mds, InodeId dir) {
  auto reply = co_await read_only::ask(mds, [dir](schema::MdsRequest::Builder b) {
    b.initMutate().initReadonlyUnset().setDir(dir.value);
  });
  CO_TRY(reply);
  const auto above = reply->body<schema::MdsReply>().getReadOnlyDirs();
  if (above.size() == 0) co_return {};
  co_return fail(Errc::kReadOnly, "it stays read-only, because it lies below " +
                                      quotedName(read_only::pathOf(above[0])) +
                                      "; run `cairn readonly unset` on that directory");
}

Task<Result<bool>> isSetReadOnly(MdsConnection& mds, InodeId dir) {
  auto page = co_await read_only::pageAfter(mds, dir.value - 1);
  CO_TRY(page);
  co_return !page->empty() && page->front().dir == dir.value;
}

void addReadOnlyCommand(CLI::App& app, int& exitCode) {
  auto* group = app.add_subcommand("readonly", "Protect a whole tree from changes, on all mounts");
  group->require_subcommand(1);
  const auto a = std::make_shared<read_only::Arguments>();
  const auto add = [&](const char* name, const char* help, decltype(&setReadOnly) action) {
    auto* command = group->add_subcommand(name, help);
    addTargetOptions(*command, a->target);
    if (action != nullptr) command->add_option("DIR", a->path, "Directory on a mount")->required();
    return command->callback([a, action, &exitCode] {
      const auto body = [&](Env& env, UringReactor&) {
        return action != nullptr ? read_only::change(env, *a, action) : read_only::list(env, *a);
      };
      exitCode = runInWorld(body, a->target.keyFile());
    });
  };
  add("set", "Store the buffered writes below a directory, and refuse further changes",
      setReadOnly);
  add("unset", "Allow changes again", unsetReadOnly);
  add("ls", "List the read-only directories", nullptr)->add_flag("--json", a->json, "Print JSON");
}

}  // namespace cairn::tools
