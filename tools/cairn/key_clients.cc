// The secret of a client key is derived in this process. It is never sent to a server.
#include "tools/cairn/key_clients.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "common/cluster/key_terms.h"
#include "common/crypto/key_file.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/key_options.h"
#include "tools/cairn/output.h"
#include "tools/cairn/path_walk.h"
#include "tools/cairn/quota_owners.h"

namespace cairn::tools {
namespace {

struct ClientKeyArguments {
  Target target;
  std::string name, file, role = "mount";
  std::optional<std::string> directory, user;
  std::vector<std::string> groups;
  KeyTermOptions terms;
  bool json = false, force = false;
};

// What each of the commands starts with.
struct KeyCommand {
  const ClientKeyArguments& arguments;
  const ClusterKeys& secrets;
  MdsConnection& mds;
  schema::StatusReply::Reader status;
  ClientKeys keys;
  WallNs now;
};
using KeyAction = Task<Result<void>> (*)(const KeyCommand&);

Result<void> writeClientKey(const KeyCommand& c, const Credential& key) {
  if (!c.secrets.known() || !c.status.getConnections().getKeyRequired())
    return fail(Errc::kInvalid,
                "this cluster accepts peers without a key, so a client key would restrict nothing; "
                "see KEY in cairn-mds(8), or for an embedded cluster: cairn up --secure");
  TRY(c.secrets.own().checkRole(KeyRole::CLUSTER));
  return createKeyFile(c.arguments.file, "# The secret client key " + c.arguments.name +
                                             " of a Cairn cluster. See cairn-keys(7).\n" +
                                             c.secrets.linesOf(key));
}

// The primary group comes first.
Result<std::vector<uint32_t>> groupsOfAccount(uint32_t uid) {
  const passwd* account = ::getpwuid(uid);
  if (account == nullptr)
    return fail(Errc::kInvalid, "this machine does not know the groups of user " +
                                    std::to_string(uid) + "; give them with --groups");
  const std::string name = account->pw_name;
  std::vector<uint32_t> groups(KeyUser::kMaxGroups + 1);  // KeyUser::check() refuses a full list
  auto count = static_cast<int>(groups.size());
  if (::getgrouplist(name.c_str(), account->pw_gid, groups.data(), &count) >= 0)
    groups.resize(static_cast<size_t>(count));
  return groups;
}

// Resolves --user and --groups.
Result<KeyUser> findKeyUser(const ClientKeyArguments& a) {
  auto account = quota::parseOwner(QuotaOwner::Kind::kUser, *a.user);
  TRY(account);
  KeyUser user{account->id, {}};
  for (const std::string& name : a.groups) {
    auto group = quota::parseOwner(QuotaOwner::Kind::kGroup, name);
    TRY(group);
    if (!user.inGroup(group->id)) user.groups.push_back(group->id);
  }
  if (a.groups.empty()) {
    auto groups = groupsOfAccount(user.uid);
    TRY(groups);
    user.groups = std::move(*groups);
  }
  TRY(user.check());
  return user;
}

// Like "alice:staff,1042".
std::string keyUserText(const KeyUser& user) {
  const auto name = [](QuotaOwner owner) {
    return printable(quota::ownerName(owner).value_or(std::to_string(owner.id)));
  };
  std::string text = name(QuotaOwner::user(user.uid));
  for (char separator = ':'; uint32_t gid : user.groups)
    text += std::exchange(separator, ',') + name(QuotaOwner::group(gid));
  return text;
}

// Finds the directory of a confined key.
Task<Result<InodeId>> findRealm(const KeyCommand& c) {
  const std::string path = c.arguments.directory.value_or("/");
  if (c.arguments.role == "admin" || c.arguments.role == "monitor")
    co_return fail(Errc::kInvalid,
                   "a key with the role " + c.arguments.role +
                       " cannot be confined to a directory or a user; choose another role");
  auto reply = co_await c.mds.ask([&](schema::MdsRequest::Builder b) { b.setResolve(path); },
                                  kRecallPatience);
  if (!reply && reply.error().code == Errc::kNotFound)
    reply.error().message +=
        "; --dir takes a path from the root of the filesystem, without the mount point";
  CO_TRY(reply);
  const auto attr = reply->body<schema::MdsReply>().getEntry().getAttr();
  if (!S_ISDIR(attr.getMode()))
    co_return fail(Errc::kNotDirectory, quotedName(path) + " is not a directory; name one");
  co_return InodeId{attr.getIno()};
}

// The file comes first: it is worthless until the cluster lists the key.
Task<Result<void>> createClientKey(const KeyCommand& c) {
  const ClientKeyArguments& a = c.arguments;
  CO_TRY(ClientKeys::checkName(a.name));
  const auto terms = a.terms.appliedTo({}, c.now);
  CO_TRY(terms);
  const bool limited = *terms != KeyTerms{};
  if (limited) CO_TRY(co_await checkServerKnowsTerms(c.mds));
  Credential key{KeyId{systemRandom64() | 1}, clientRoleNamed(a.role).value()};
  Result<InodeId> realm;
  const auto user = a.user ? findKeyUser(a) : KeyUser{};
  CO_TRY(user);
  if (a.directory || a.user) {
    realm = co_await findRealm(c);
    CO_TRY(realm);
    key.role = clientRoleNamed((a.user ? "user-" : "realm-") + a.role).value();
  }
  const Secret permits = c.secrets.random();
  CO_TRY(writeClientKey(c, key));
  const auto fill = [&](schema::MdsRequest::Builder request) {
    auto create = request.initMutate().initKeyCreate();
    create.setName(a.name);
    create.setRole(key.role);
    create.setId(key.id.value);
    create.setRealm(realm->value);
    if (key.confined()) create.setPermitSecret({permits.data(), permits.size()});
    if (key.isOfUser()) user->write(create.initUser());
    if (limited) terms->write(create.initTerms());
  };
  auto made = co_await c.mds.ask(fill, kRecallPatience);
  if (!made) {
    ::unlink(a.file.c_str());
    Error why = made.error();
    if (why.code == Errc::kInvalid && key.role == KeyRole::MONITOR && !limited)
      why = Error(Errc::kNotSupported, "the metadata server does not know the role monitor");
    if (why.code == Errc::kNotSupported) why.message += "; upgrade the servers first";
    if (why.retryable() || why.code == Errc::kIo)
      why.message += "; if `cairn key ls` shows the key, `cairn key export` writes its file";
    co_return fail(std::move(why));
  }
  std::cout << "Created the key " << a.name << " with the role " << a.role
            << (a.directory ? " for " + shownName(*a.directory) : "")
            << (a.user ? " as " + keyUserText(*user) : "") << " in " << shownName(a.file)
            << (limited ? ".\nIt " + describeKeyTerms(*terms) : "")
            << ".\nMove the file to its machine. Mounts and commands find it there as "
            << shownName(c.status.getConnections().getKeyFile().cStr())
            << ", or with -o key=FILE and --key FILE.\n";
  co_return Result<void>{};
}

Task<Result<void>> setClientKey(const KeyCommand& c) {
  const ClientKeyArguments& a = c.arguments;
  if (!a.terms.given())
    co_return fail(Errc::kInvalid, "nothing to change; give --expires or --from");
  const ClientKey* key = validOrExpiredKey(c.keys, a.name);
  if (key == nullptr)
    co_return fail(Errc::kNotFound,
                   "there is no valid or expired key " + a.name + "; see: cairn key ls");
  const auto terms = a.terms.appliedTo(key->terms, c.now);
  CO_TRY(terms);
  if (isExpired(*key) && terms->expiresNs == key->terms.expiresNs)
    co_return fail(Errc::kInvalid,
                   "the key " + a.name + " has expired; give a new time with --expires");
  CO_TRY(co_await checkServerKnowsTerms(c.mds));
  if (!a.force) CO_TRY(checkNoClientCutOff(c.status, *key, *terms));
  const auto fill = [&](schema::MdsRequest::Builder request) {
    auto set = request.initMutate().initKeySet();
    set.setId(key->id.value);
    terms->write(set.initTerms());
  };
  CO_TRY(co_await c.mds.ask(fill, kRecallPatience));
  std::cout << "The key " << a.name << " " << describeKeyTerms(*terms) << ".\n";
  co_return Result<void>{};
}

Task<Result<void>> exportClientKey(const KeyCommand& c) {
  const ClientKey* key = c.keys.validNamed(c.arguments.name);
  if (key == nullptr)
    co_return fail(Errc::kNotFound,
                   "there is no valid key " + c.arguments.name + "; see: cairn key ls");
  CO_TRY(writeClientKey(c, {key->id, key->role}));
  std::cout << "Wrote the key " << key->name << " to " << shownName(c.arguments.file) << ".\n";
  co_return Result<void>{};
}

Task<Result<void>> revokeClientKey(const KeyCommand& c) {
  const std::string& name = c.arguments.name;
  auto done = co_await c.mds.ask(
      [&](schema::MdsRequest::Builder request) { request.initMutate().setKeyRevoke(name); },
      kRecallPatience);
  CO_TRY(done);
  std::cout << "The key " << name << " is revoked, and its sessions have ended.\n";
  if (!c.status.getConnections().getKeyRequired())
    std::cerr << "warning: this cluster accepts peers without a key; see KEY in cairn-mds(8)\n";
  co_return Result<void>{};
}

nlohmann::json clientsWithKey(schema::StatusReply::Reader status, KeyId key) {
  auto clients = nlohmann::json::array();
  for (auto client : status.getClients()) {
    if (client.getKey() != key.value) continue;
    nlohmann::json j{{"id", client.getId()},
                     {"addr", client.getAddr().cStr()},
                     {"host", client.getHost().cStr()},
                     {"pid", client.getPid()}};
    setName(j, "mount", client.getMount().cStr());
    clients.push_back(std::move(j));
  }
  return clients;
}

using RealmPaths = std::map<InodeId, std::string>;

void printKeysAsJson(const std::vector<ClientKey>& keys, const RealmPaths& paths,
                     schema::StatusReply::Reader status) {
  const auto time = [](int64_t ns) {
    return ns != 0 ? nlohmann::json(timeText(ns)) : nlohmann::json();
  };
  auto list = nlohmann::json::array();
  for (const ClientKey& key : keys) {
    list.push_back({{"name", key.name},
                    {"role", roleName(baseRole(key.role))},
                    {"uid", key.isOfUser() ? nlohmann::json(key.user.uid) : nlohmann::json()},
                    {"groups", key.user.groups},
                    {"created", time(key.createdNs)},
                    {"revoked", time(key.revokedNs)},
                    {"expires", time(key.terms.expiresNs)},
                    {"expired", isExpired(key)},
                    {"from", key.terms.networks},
                    {"clients", clientsWithKey(status, key.id)}});
    setName(list.back(), "dir", paths.at(key.realm));
  }
  printJson(list);
}

void printKeysAsTable(const std::vector<ClientKey>& keys, const RealmPaths& paths,
                      schema::StatusReply::Reader status) {
  const auto time = [](int64_t ns) { return ns != 0 ? timeText(ns) : "-"; };
  std::vector<std::vector<std::string>> rows{
      {"NAME", "ROLE", "DIR", "USER", "CREATED", "REVOKED", "EXPIRES", "FROM", "CLIENTS"}};
  for (const ClientKey& key : keys) {
    rows.push_back({key.name, roleName(baseRole(key.role)), shownName(paths.at(key.realm)),
                    key.isOfUser() ? keyUserText(key.user) : "-", time(key.createdNs),
                    isExpired(key) ? "(expired)" : time(key.revokedNs), time(key.terms.expiresNs),
                    key.terms.networks.empty() ? "-" : networksText(key.terms), "-"});
    for (bool first = true; auto client : status.getClients()) {
      if (client.getKey() != key.id.value) continue;
      if (!std::exchange(first, false)) rows.emplace_back(rows.front().size());
      rows.back().back() = shownName(client.getMount().cStr()) + " on " +
                           printable(client.getHost().cStr()) + " (" +
                           printable(client.getAddr().cStr()) + ")";
    }
  }
  printTable(rows);
}

Task<Result<void>> listClientKeys(const KeyCommand& c) {
  std::vector<ClientKey> keys;
  if (c.secrets.known()) keys.push_back({KeyId{}, "(cluster)", KeyRole::CLUSTER});
  for (const auto& [id, key] : c.keys.all) keys.push_back(key);
  std::ranges::sort(keys, {},
                    [](const ClientKey& key) { return std::tie(key.name, key.createdNs); });
  RealmPaths paths{{InodeId{}, "/"}, {kRootInode, "/"}};
  for (const ClientKey& key : keys) {
    if (paths.contains(key.realm)) continue;
    if (c.secrets.own().role == KeyRole::MONITOR) {
      paths[key.realm] = "(hidden)";
      continue;
    }
    auto path = co_await pathOfDirectory(c.mds, key.realm);
    if (!path && path.error().code != Errc::kStale && path.error().code != Errc::kNotFound)
      co_return fail(path.error());
    paths[key.realm] = path.value_or("(removed)");
  }
  if (c.arguments.json)
    printKeysAsJson(keys, paths, c.status);
  else
    printKeysAsTable(keys, paths, c.status);
  co_return Result<void>{};
}

Task<Result<void>> runKeyAction(Env& env, const ClientKeyArguments& a, KeyAction action) {
  auto servers = a.target.endpoints();
  CO_TRY(servers);
  MdsConnection mds(env, *servers);
  auto reply = co_await mds.ask([](schema::MdsRequest::Builder request) { request.setStatus(); });
  Result<void> done = fail(reply ? unreadableAnswer() : reply.error());
  if (reply && reply->body<schema::MdsReply>().isStatus()) {
    const auto status = reply->body<schema::MdsReply>().getStatus();
    const KeyCommand command{
        a, *env.keys, mds, status, ClientKeys::read(status.getMap()), env.reactor.wallNow()};
    done = co_await action(command);
  }
  co_await mds.close();
  co_return done;
}

}  // namespace

void addClientKeyCommands(CLI::App& key, int& exitCode) {
  auto a = std::make_shared<ClientKeyArguments>();
  const auto add = [&](const char* name, const char* help, KeyAction action) {
    auto* command = key.add_subcommand(name, help);
    addTargetOptions(*command, a->target);
    command->callback([a, action, &exitCode] {
      exitCode = runInWorld([&](Env& env, UringReactor&) { return runKeyAction(env, *a, action); },
                            a->target.keyFile());
    });
    return command;
  };
  auto* create =
      add("create", "Create a key for a client machine; see cairn-keys(7)", createClientKey);
  auto* list = add("ls", "List the client keys, and the clients that use each", listClientKeys);
  auto* set = add("set", "Change when and from where a client key works", setClientKey);
  auto* revoke = add("revoke", "Shut out a client key at once, and for good", revokeClientKey);
  auto* write = add("export", "Write the file of a client key again", exportClientKey);
  for (auto* command : {create, set, revoke, write})
    command->add_option("NAME", a->name, "The key's name, such as that of its machine")->required();
  for (auto* command : {create, write})
    command->add_option("FILE", a->file, "Where to write the key; it must not exist")->required();
  create->add_option("--role", a->role, "What the key may do (default: mount)")
      ->check(CLI::IsMember({"monitor", "read-only", "mount", "admin"}));
  create
      ->add_option("--dir", a->directory,
                   "Confine the key to this directory: a path from the root of the filesystem")
      ->type_name("PATH");
  auto* user =
      create
          ->add_option("--user", a->user,
                       "Give the key only the permissions of this user; see cairn-user-keys(7)")
          ->type_name("NAME|UID");
  create
      ->add_option("--groups", a->groups,
                   "The user's groups, the primary one first (default: as on this machine)")
      ->type_name("GROUP,...")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->needs(user);
  for (auto* command : {create, set}) a->terms.addTo(*command);
  set->add_flag("--force", a->force, "Also if that cuts off a connected client");
  list->add_flag("--json", a->json, "Print JSON");
}

}  // namespace cairn::tools
