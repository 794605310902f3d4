#include "tools/cairn/snapshot_transfer.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <csignal>
#include <filesystem>

#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/parsed_option.h"

namespace cairn::tools::transfer {

namespace {

struct Invocation {
  Task<Result<void>> (*action)(Site&, const Request&) = nullptr;
  Target target;
  Request request;
  std::vector<Endpoint> servers;
};

// Both parts of DIR@NAME can contain '@'. The longest DIR that exists counts.
Result<void> splitSource(Request& request) {
  const std::string text = request.dir.path;
  for (size_t at = text.find('@', text.rfind('/') + 1); at != text.npos;
       at = text.find('@', at + 1)) {
    std::error_code ignored;
    if (!request.name.empty() && !std::filesystem::is_directory(text.substr(0, at), ignored))
      continue;
    request.dir.path = text.substr(0, at);
    request.name = text.substr(at + 1);
  }
  if (!request.name.empty() && !request.dir.path.empty()) return {};
  return fail(Errc::kInvalid, quotedName(text) + " does not name a snapshot; write DIR@NAME");
}

Result<void> checkUsage(Invocation& call) {
  if (call.action == sendSnapshot && ::isatty(STDOUT_FILENO))
    return fail(Errc::kInvalid, "the output is a terminal; send the stream to a file or a pipe");
  const bool reads =
      call.action == receiveSnapshot && !call.request.printsToken && !call.request.aborts;
  if (reads && ::isatty(STDIN_FILENO))
    return fail(Errc::kInvalid, "the input is a terminal; take the stream from a file or a pipe");
  if (call.action == sendSnapshot || call.action == cloneSnapshot) return splitSource(call.request);
  return {};
}

// Also sets `call.servers`.
Result<void> locateDirectory(Invocation& call, const std::string& path, InodeId& ino) {
  auto at = mountedPath(path);
  TRY(at);
  if (!at->isDirectory || inSnapshot(at->ino))
    return fail(Errc::kInvalid,
                quotedName(path) +
                    " is a file, or lies in a snapshot or a view; name a directory above it");
  if (!call.servers.empty() &&
      !std::ranges::is_permutation(call.servers, at->servers, {}, &Endpoint::text, &Endpoint::text))
    return fail(Errc::kCrossDevice,
                quotedName(path) + " is on another cluster; use cairn snapshot send and receive");
  call.servers = at->servers;
  ino = at->ino;
  return {};
}

Result<void> locateDestination(Invocation& call) {
  Destination& to = call.request.to;
  while (to.path.size() > 1 && to.path.ends_with('/')) to.path.pop_back();
  const std::filesystem::path path = resolved(to.path);
  if (auto at = mountedPath(to.path); to.path.empty() || (at && at->mount == path))
    return fail(
        Errc::kInvalid,
        quotedName(to.path) + " is not below a mount point; name a directory inside the mount");
  to.name = path.filename();
  return locateDirectory(call, path.has_parent_path() ? path.parent_path() : ".", to.parent);
}

// The mount decides the cluster, because its inode numbers mean other files elsewhere.
Result<void> checkTarget(const Invocation& call) {
  if (call.target.cluster.empty() && call.target.data.empty()) return {};
  auto named = call.target.endpoints();
  TRY(named);
  for (const Endpoint& server : *named)
    if (std::ranges::count(call.servers, server.text(), &Endpoint::text) != 0) return {};
  return fail(Errc::kInvalid, std::string(call.target.data.empty() ? "--cluster" : "--data") +
                                  " does not name the cluster of the directory's mount (" +
                                  call.servers.front().text() +
                                  "); leave it out, or use a mount of that cluster");
}

Task<Result<void>> runOnSite(Env& env, Invocation& call, Work work) {
  Request& request = call.request;
  if (call.action != receiveSnapshot)
    CO_TRY(locateDirectory(call, request.dir.path, request.dir.ino));
  if (call.action == receiveSnapshot || call.action == cloneSnapshot)
    CO_TRY(locateDestination(call));
  CO_TRY(checkTarget(call));
  co_return co_await withSite(env, call.servers, "cairn snapshot",
                              [&](Site& site) { return work(site, request); });
}

int runTransfer(Invocation& call) {
  if (auto usable = checkUsage(call); !usable) {
    printError(usable.error());
    return 2;
  }
  std::signal(SIGPIPE, SIG_IGN);  // the session must end in order, or its leases delay mounts
  return runInWorld([&](Env& env, UringReactor&) { return runOnSite(env, call, call.action); },
                    call.target.keyFile());
}

// `receive --token` prints nothing if the stream must start anew.
Result<std::optional<ResumePoint>> parseResume(const std::string& token) {
  if (token.empty()) return std::nullopt;
  auto point = ResumePoint::parse(token);
  TRY(point);
  return *point;
}

}  // namespace

int runOnSnapshot(const Target& target, const std::string& source, const Work& work) {
  Invocation call;
  call.target = target;
  call.request.dir.path = source;
  if (exitCodeOf(splitSource(call.request)) != 0) return 2;
  return runInWorld([&](Env& env, UringReactor&) { return runOnSite(env, call, work); },
                    target.keyFile());
}

void addCommands(CLI::App& snapshot, int& exitCode) {
  auto add = [&](const char* name, const char* help, decltype(Invocation::action) action) {
    auto call = std::make_shared<Invocation>();
    call->action = action;
    auto* c = snapshot.add_subcommand(name, help);
    addTargetOptions(*c, call->target);
    c->callback([call, &exitCode] { exitCode = runTransfer(*call); });
    return std::pair(c, &call->request);
  };
  {
    auto [c, r] = add("send", "Write a snapshot to standard output, as a stream", sendSnapshot);
    c->add_option("SNAPSHOT", r->dir.path, "DIR@NAME, with DIR on a mount")->required();
    c->add_option_function<std::string>(
         "--since", [r](const std::string& name) { r->since = name; },
         "Send only the changes since this snapshot, which the receiver has")
        ->type_name("NAME");
    addParsed(*c, "--resume", "TOKEN", r->resume, parseResume,
              "Send only what an interrupted receive lacks");
    addParsed(*c, "--bwlimit", "SIZE", r->rateBytesPerSec, parseRate,
              "Most bytes to send in a second (default: 0, no limit)");
    c->add_flag("--progress", r->showsProgress, "Show the progress on standard error");
  }
  {
    auto [c, r] = add("receive", "Apply a stream from standard input, and take its snapshot",
                      receiveSnapshot);
    c->add_option("NEWDIR", r->to.path, "New directory on a mount, or one with the stream's base")
        ->required();
    auto* token =
        c->add_flag("--token", r->printsToken, "Only print the token of an interrupted receive");
    c->add_flag("--abort", r->aborts, "Only discard what an interrupted receive has kept")
        ->excludes(token);
  }
  {
    auto [c, r] =
        add("clone", "Make a writable copy of a snapshot that shares its blocks", cloneSnapshot);
    c->add_option("SNAPSHOT", r->dir.path, "DIR@NAME, with DIR on a mount")->required();
    c->add_option("NEWDIR", r->to.path, "New directory on the same cluster")->required();
  }
  {
    auto [c, r] = add("rollback", "Return a directory to a snapshot; a new one keeps its state",
                      rollBackToSnapshot);
    c->add_option("DIR", r->dir.path, "Directory on a mount")->required();
    c->add_option("NAME", r->name, "One of its snapshots")->required();
  }
}

}  // namespace cairn::tools::transfer
