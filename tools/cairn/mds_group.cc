#include "tools/cairn/mds_group.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "common/schema/group.capnp.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/output.h"

namespace cairn::tools {
namespace {

struct ListedMember {
  uint32_t id = 0;
  Endpoint address;
  bool inSync = false;
  std::string role = "down";
  std::optional<uint64_t> applied = {};
  std::vector<std::string> problems = {};
};
using ListedMembers = std::vector<ListedMember>;

// Asks for the member's view. If `removed` is not 0, the member first removes the one with this id.
Task<Result<InMessage>> askForView(Env& env, Endpoint member, uint32_t removed = 0) {
  RpcClient::Options options;
  options.to = std::move(member);
  options.self.role = schema::Hello::Role::MDS;
  options.connectTimeout = 1s;
  RpcClient client(env, options);
  OutMessage message;
  auto request = message.body<schema::MdsRequest>().initGroup().initAs<schema::GroupRequest>();
  if (removed != 0) request.setRemove(removed);
  auto reply = co_await client.call(std::move(message), 5s);
  co_await client.close();
  co_return reply;
}

// The members of the newest record that any server knows, each as it describes itself.
Task<Result<ListedMembers>> listMembers(Env& env, std::vector<Endpoint> addresses) {
  std::map<uint32_t, InMessage> views;
  schema::GroupView::Reader newest;
  Error failure;
  for (size_t i = 0; i < addresses.size(); ++i) {
    auto reply = co_await askForView(env, addresses[i]);
    if (!reply && reply.error().code == Errc::kNotSupported && views.empty())
      co_return ListedMembers{{1, addresses[i], true, "leader"}};  // a single server
    if (!reply) {
      failure = reply.error();
      continue;
    }
    const auto view = reply->body<schema::GroupView>();
    if (!views.try_emplace(view.getSelf(), std::move(*reply)).second) continue;
    if (view.getStamp() > newest.getStamp()) newest = view;
    for (auto member : view.getMembers())
      if (auto at = parseEndpoint(member.getAddr().cStr());
          at && std::ranges::count(addresses, *at) == 0)
        addresses.push_back(*at);
  }
  if (views.empty()) co_return fail(failure.code, "no metadata server answers: " + failure.message);
  ListedMembers members;
  if (views.contains(0))  // a server that has not joined
    for (auto problem : views.at(0).body<schema::GroupView>().getProblems())
      printError(Error(Errc::kUnavailable, problem.cStr()));
  for (auto m : newest.getMembers()) {
    auto address = parseEndpoint(m.getAddr().cStr());
    CO_TRY(address);
    ListedMember& member = members.emplace_back(m.getId(), *address, m.getInSync());
    if (!views.contains(member.id)) continue;
    const auto view = views.at(member.id).body<schema::GroupView>();
    member.role = view.getLeading() && view.getEpoch() == newest.getEpoch() ? "leader" : "follower";
    member.applied = view.getApplied();
    for (auto problem : view.getProblems()) member.problems.emplace_back(problem.cStr());
  }
  co_return members;
}

const ListedMember* leaderAmong(const ListedMembers& members) {
  const auto leader = std::ranges::find(members, "leader", &ListedMember::role);
  return leader == members.end() ? nullptr : &*leader;
}

Task<Result<void>> showMembers(Env& env, std::vector<Endpoint> servers, bool json) {
  const auto members = co_await listMembers(env, std::move(servers));
  CO_TRY(members);
  auto list = nlohmann::json::array();
  std::vector<std::vector<std::string>> rows = {{"MDS", "ADDRESS", "ROLE", "IN SYNC", "APPLIED"}};
  for (const ListedMember& m : *members) {
    list.push_back({{"id", m.id},
                    {"addr", m.address.text()},
                    {"role", m.role},
                    {"in_sync", m.inSync},
                    {"applied", m.applied ? nlohmann::json(*m.applied) : nullptr},
                    {"problems", m.problems}});
    rows.push_back({std::to_string(m.id), m.address.text(), m.role, m.inSync ? "yes" : "no",
                    m.applied ? std::to_string(*m.applied) : "-"});
  }
  if (json) {
    printJson(list);
    co_return Result<void>{};
  }
  printTable(rows);
  for (const ListedMember& m : *members)
    for (const std::string& problem : m.problems)
      std::cout << "mds." << m.id << " reports: " << printable(problem) << "\n";
  if (leaderAmong(*members) == nullptr)
    std::cout << "No member leads. Only one that is in sync can; see cairn-mds-group(7).\n";
  co_return Result<void>{};
}

Task<Result<void>> removeMember(Env& env, std::vector<Endpoint> servers, uint32_t id) {
  const auto members = co_await listMembers(env, std::move(servers));
  CO_TRY(members);
  const ListedMember* leader = leaderAmong(*members);
  if (leader == nullptr) co_return fail(Errc::kUnavailable, "no member leads; see: cairn mds ls");
  const auto view = co_await askForView(env, leader->address, id);
  CO_TRY(view);
  std::cout << "mds." << id << " was removed. If it is started again, it joins under a new id.\n";
  size_t inSync = 0;
  for (auto member : view->body<schema::GroupView>().getMembers())
    if (member.getInSync()) ++inSync;
  if (inSync == 1)
    std::cerr << "warning: changes have only one copy until another member is in sync\n";
  co_return Result<void>{};
}

Task<Result<void>> findLeaderPort(Env& env, std::vector<Endpoint> servers, uint16_t& port) {
  const auto members = (co_await listMembers(env, std::move(servers))).value_or(ListedMembers{});
  if (const ListedMember* leader = leaderAmong(members)) port = leader->address.port;
  co_return Result<void>{};
}

}  // namespace

uint16_t leaderPort(const Embedded& cluster) {
  uint16_t port = 0;
  runInWorld(
      [&](Env& env, UringReactor&) { return findLeaderPort(env, cluster.mdsEndpoints(), port); },
      cluster.keyFile());
  return port;
}

void addGroupCommands(CLI::App& mds, int& exitCode) {
  struct Options {
    Target target;
    bool json = false;
    uint32_t id = 0;  // 0 for `ls`
  };
  auto o = std::make_shared<Options>();
  auto* ls = mds.add_subcommand("ls", "List the metadata servers and their roles");
  ls->add_flag("--json", o->json, "Print JSON");
  auto* rm = mds.add_subcommand("rm", "Remove a metadata server that is down from its group");
  rm->add_option("ID", o->id, "Its number in cairn mds ls")
      ->required()
      ->check(CLI::Range(1u, UINT32_MAX));
  for (CLI::App* command : {ls, rm}) {
    addTargetOptions(*command, o->target);
    command->callback([o, &exitCode] {
      const auto servers = o->target.endpoints();
      const auto run = [&](Env& env, UringReactor&) {
        return o->id == 0 ? showMembers(env, *servers, o->json)
                          : removeMember(env, *servers, o->id);
      };
      if (!servers) printError(servers.error());
      exitCode = servers ? runInWorld(run, o->target.keyFile()) : 1;
    });
  }
}

}  // namespace cairn::tools
