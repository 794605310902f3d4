// `cairn client ls`, `files` and `evict`: the mounts and other programs that have a session.
#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/text.h"
#include "common/locks/lock_ranges.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"
#include "tools/cairn/path_walk.h"
#include "tools/nbd/owner.h"

namespace cairn::tools {
namespace clients {
namespace {

using Client = ClusterView::Client;
using File = schema::FilesInUse::File::Reader;

struct Options {
  Target target;
  uint64_t id = 0;
  std::string path;
  bool json = false;
};

Result<void> list(const ClusterView& view, bool json) {
  if (json) {
    printJson(view.json()["clients"]);
    return {};
  }
  std::vector<std::vector<std::string>> rows = {
      {"CLIENT", "HOST", "PROCESS", "MOUNT", "KEY", "OPEN", "LOCKS", "LEASES", "SILENT"}};
  for (const Client& c : view.clients) {
    const ClientKey* key = view.map.keys.find(c.key);
    rows.push_back({std::to_string(c.id), c.host, std::to_string(c.pid), shownName(c.mount),
                    key == nullptr ? "-" : key->name, std::to_string(c.openFiles),
                    std::to_string(c.locks), std::to_string(c.leases),
                    std::to_string(c.silentMs / 1000) + " s"});
  }
  printTable(rows);
  return {};
}

const char* typeName(schema::FileLock::Reader lock) {
  return lock.getType() == schema::LockType::WRITE ? "write" : "read";
}

std::string lockText(schema::FileLock::Reader lock) {
  std::string text = typeName(lock);
  text += lock.getSpace() == schema::LockSpace::FLOCK ? " flock" : " lock";
  // The process that took the lock of a mapped volume has ended.
  if (const std::string device = nbd::mappedDevice(lock.getStart(), lock.getEnd()); !device.empty())
    return text + " by " + device;
  if (lock.getStart() != 0 || lock.getEnd() != kLastLockByte)
    text += " " + std::to_string(lock.getStart()) + "-" +
            (lock.getEnd() == kLastLockByte ? "" : std::to_string(lock.getEnd()));
  return lock.getPid() == 0 ? text : text + " by " + std::to_string(lock.getPid());
}

std::vector<std::string> fileRow(const Client& client, File file) {
  constexpr uint32_t kLocksNamed = 2;
  const auto locks = file.getLocks();
  std::string use = file.getWriting() ? "writing" : "open";
  for (uint32_t i = 0; i < std::min(locks.size(), kLocksNamed); ++i)
    use += ", " + lockText(locks[i]);
  if (locks.size() > kLocksNamed) use += " and more locks";
  const std::string path = nameText(file.getPath());
  return {std::to_string(client.id), client.host, use,
          !path.empty()
              ? shownName(path)
              : (file.getRemoved() ? "removed inode " : "inode ") + std::to_string(file.getIno())};
}

nlohmann::json fileJson(const Client& client, File file) {
  using nlohmann::json;
  json j = {{"client", client.id},          {"host", client.host}, {"inode", file.getIno()},
            {"removed", file.getRemoved()}, {"path", nullptr},     {"writing", file.getWriting()},
            {"locks", json::array()}};
  if (file.getPath().size() != 0) setName(j, "path", nameText(file.getPath()));
  for (auto lock : file.getLocks()) {
    const bool byProcess =
        lock.getPid() != 0 && nbd::mappedDevice(lock.getStart(), lock.getEnd()).empty();
    j["locks"].push_back({{"kind", lock.getSpace() == schema::LockSpace::FLOCK ? "flock" : "range"},
                          {"type", typeName(lock)},
                          {"start", lock.getStart()},
                          {"end", lock.getEnd() == kLastLockByte ? json() : json(lock.getEnd())},
                          {"process", byProcess ? json(lock.getPid()) : json()}});
  }
  return j;
}

Result<Client> findClient(const ClusterView& view, uint64_t id) {
  const auto found = std::ranges::find(view.clients, id, &Client::id);
  if (found != view.clients.end()) return *found;
  return fail(Errc::kNotFound, "there is no client " + std::to_string(id) +
                                   "; list the clients with: cairn client ls");
}

// `only`: an inode, or 0 for all.
Task<Result<void>> printFiles(MdsConnection& mds, const Options& o, InodeId only) {
  auto view = co_await fetchView(mds);
  CO_TRY(view);
  if (o.id != 0) CO_TRY(findClient(*view, o.id));
  std::vector<std::vector<std::string>> rows = {{"CLIENT", "HOST", "USE", "FILE"}};
  nlohmann::json all = nlohmann::json::array();
  for (const Client& client : view->clients) {
    if (o.id != 0 && client.id != o.id) continue;
    uint64_t after = 0;
    do {
      auto reply = co_await mds.ask([&](schema::MdsRequest::Builder request) {
        auto list = request.initFilesInUse();
        list.setSession(client.id);
        list.setIno(only.value);
        list.setAfter(after);
      });
      CO_TRY(reply);
      const auto page = reply->body<schema::MdsReply>().getFilesInUse();
      for (File file : page.getFiles())
        o.json ? all.push_back(fileJson(client, file)) : rows.push_back(fileRow(client, file));
      after = page.getLast();
    } while (after != 0);
  }
  o.json ? printJson(all) : printTable(rows);
  co_return {};
}

Task<Result<void>> evict(MdsConnection& mds, uint64_t id) {
  auto reply = co_await mds.ask(
      [id](schema::MdsRequest::Builder request) { request.initMutate().setClientEvict(id); },
      kRecallPatience);
  CO_TRY(reply);
  std::cout << "client " << id << " is evicted: its locks and leases are released\n";
  if (const uint64_t files = reply->body<schema::MdsReply>().getId(); files != 0)
    std::cerr << "warning: it was still writing " << files << (files == 1 ? " file" : " files")
              << ", whose unsynced changes may be lost\n";
  co_return {};
}

using Work = std::function<Task<Result<void>>(MdsConnection&)>;

Task<Result<void>> connected(Env& env, std::vector<Endpoint> servers, Work work) {
  MdsConnection mds(env, std::move(servers));
  auto done = co_await work(mds);
  co_await mds.close();
  if (!done && done.error().code == Errc::kNotSupported)
    done.error().message += ": upgrade it first";
  co_return done;
}

int onCluster(const Target& target, const Work& work) {
  auto servers = target.endpoints();
  if (!servers) return exitCodeOf(fail(servers.error()));
  return runInWorld([&](Env& env, UringReactor&) { return connected(env, *servers, work); },
                    target.keyFile());
}

// Does not use the mount: a stat(2) would wait for the file's writer, and end its lease.
int showFiles(const Options& o) {
  if (o.path.empty())
    return onCluster(o.target, [&](MdsConnection& mds) { return printFiles(mds, o, {}); });
  const auto show = [&](Env& env, const MountEntry& mount, const WalkedFile& file) {
    return connected(env, mount.servers,
                     [&o, ino = file.ino](MdsConnection& mds) { return printFiles(mds, o, ino); });
  };
  return runInWorld([&](Env& env, UringReactor&) { return withWalkedFile(env, o.path, show); },
                    o.target.keyFile());
}

void addCommands(CLI::App& parent, int& exitCode) {
  auto o = std::make_shared<Options>();
  const auto command = [&](const char* name, const char* help) {
    auto* c = parent.add_subcommand(name, help);
    addTargetOptions(*c, o->target);
    return c;
  };
  auto* ls = command("ls", "List them");
  ls->add_flag("--json", o->json, "Print JSON");
  ls->callback([o, &exitCode] {
    exitCode = withClusterView(o->target, [&](const ClusterView& v) { return list(v, o->json); });
  });
  auto* files = command("files", "List the files that they have open or locked");
  files->add_option("PATH", o->path, "Only this file, on a mount");
  files->add_option("--client", o->id, "Only those of this client")->type_name("ID");
  files->add_flag("--json", o->json, "Print JSON");
  files->callback([o, &exitCode] { exitCode = showFiles(*o); });
  auto* out = command("evict", "End a client's session; it loses its locks and unsynced writes");
  out->add_option("ID", o->id, "Number of the client, from `cairn client ls`")->required();
  out->callback([o, &exitCode] {
    exitCode = onCluster(o->target, [&](MdsConnection& mds) { return evict(mds, o->id); });
  });
}

}  // namespace
}  // namespace clients

void addClientCommand(CLI::App& app, int& exitCode) {
  auto* c = app.add_subcommand("client", "Mounts, gateways and other programs that use files");
  c->require_subcommand(1);
  clients::addCommands(*c, exitCode);
}

}  // namespace cairn::tools
