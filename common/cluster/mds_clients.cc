#include "common/cluster/mds_clients.h"

#include <algorithm>
#include <map>

#include "common/schema/group.capnp.h"
#include "common/schema/mds.capnp.h"

namespace cairn {
namespace {

constexpr Duration kWatchTimeout = 30s;  // longer than a member holds the request
constexpr Duration kWatchAgainAfter = 250ms;
constexpr Duration kAnnouncementWait = 1s;
constexpr Duration kLeaderPatience = 5s;
constexpr Duration kBriefConnect = 1s;

RpcClient::Options watchOptions(const Endpoint& to) {
  RpcClient::Options options;
  options.to = to;
  options.connectTimeout = kBriefConnect;
  return options;
}

}  // namespace

MdsClients::Server::Server(Env& env, const RpcClient::Options& options)
    : calls(env, options), watch(env, watchOptions(options.to)) {}

MdsClients::MdsClients(Env& env, const std::vector<Endpoint>& addresses, RpcClient::Options options)
    : env_(env),
      options_(std::move(options)),
      configured_(addresses.size()),
      cluster_(options_.self.cluster),
      announced_(env.reactor),
      closed_(env.reactor),
      scope_(env.reactor) {
  // Each run of a tool begins with the first address, even if that machine has long been off.
  if (addresses.size() > 1 && options_.self.role == schema::Hello::Role::ADMIN)
    options_.connectTimeout = std::min(options_.connectTimeout, kBriefConnect);
  for (const Endpoint& address : addresses) add(address);
}

void MdsClients::add(const Endpoint& address) {
  RpcClient::Options options = options_;
  options.to = address;
  options.onConnect = [this](RpcClient& client) { return onConnect(client); };
  options.onPush = [this](const InMessage& push) {
    if (push.body<schema::MdsPush>().isGrouped())
      watchAll();
    else if (options_.onPush)
      options_.onPush(push);
  };
  servers_.emplace_back(env_, options);
}

Task<Result<void>> MdsClients::onConnect(RpcClient& client) {
  // A late grant of the previous leader would be missing from a mount's reclaim.
  disconnectOthers(&client);
  ++connections_;
  if (options_.onConnect) co_return co_await options_.onConnect(client);
  co_return Result<void>{};
}

Task<Result<InMessage>> MdsClients::call(OutMessage message, Duration timeout,
                                         const bool* withdrawn) {
  if (const Server& s = servers_[current_];
      watching_ && s.leadsIn == 0 && !s.calls.isConnected() && !closed_.isSet())
    co_await announced_.event().waitFor(std::min(timeout, kAnnouncementWait));
  const size_t asked = current_;
  Server& server = servers_[asked];
  auto reply = co_await server.calls.call(std::move(message), timeout, withdrawn);
  asked_ = asked;
  if (reply) co_return reply;
  const Errc code = reply.error().code;
  if (code == Errc::kTimeout) server.calls.disconnect();
  if (code == Errc::kNotLeader) watchAll();
  const bool absent =
      (reply.error().retryable() && code != Errc::kBusyTryLater) || code == Errc::kCanceled;
  if (absent && asked == current_ && server.leadsIn == 0) {
    do current_ = (current_ + 1) % servers_.size();
    while (servers_[current_].retired);
  }
  co_return reply;
}

Task<Result<InMessage>> MdsClients::callAny(std::function<OutMessage()> make, Duration timeout) {
  TimePoint deadline = TimePoint::max();
  std::optional<Error> refusal;             // of a member that does not lead
  std::map<size_t, std::string> unreached;  // by server; one of them may be the leader
  for (size_t tried = 1;; ++tried) {
    OutMessage message = make();
    const bool changes = message.body<schema::MdsRequest>().isMutate();
    const bool connected = servers_[current_].calls.isConnected();
    const uint64_t before = connections_;
    auto reply = co_await call(std::move(message), timeout);
    if (reply || !reply.error().retryable()) co_return reply;
    if (reply.error().code != Errc::kNotLeader && !asked().isConnected())
      unreached[asked_] = "; this machine does not reach " + asked().endpoint().text() + ": " +
                          reply.error().message;
    else
      unreached.erase(asked_);
    if (reply.error().code == Errc::kNotLeader) {
      refusal = reply.error();
    } else if (watching_ && (connected || connections_ != before)) {  // the leader may have got it
      if (asked().isConnected()) co_return reply;
      if (changes)
        co_return fail(Errc::kIo,
                       reply.error().message +
                           "; the change may have been made, so check that before you repeat it");
    }
    deadline = std::min(deadline, env_.reactor.now() + kLeaderPatience);
    if (!watching_ && tried >= configured_) co_return reply;
    if (!watching_) continue;
    if (env_.reactor.now() >= deadline) {
      if (!refusal) co_return reply;
      for (const auto& [server, why] : unreached) refusal->message += why;
      co_return fail(*refusal);
    }
    if (servers_[current_].leadsIn == 0 || current_ == asked_)
      co_await announced_.event().waitFor(kWatchAgainAfter);
  }
}

void MdsClients::watchAll() {
  watching_ = true;
  for (size_t i = 0; i < servers_.size() && !closed_.isSet(); ++i)
    if (!servers_[i].retired && !std::exchange(servers_[i].watched, true)) scope_.spawn(watch(i));
}

Task<void> MdsClients::watch(size_t server) {
  Server& s = servers_[server];
  uint64_t stamp = 0;
  // A short-lived tool would wait in close() for the connection to a machine that is off.
  if (server != current_ && servers_[current_].calls.isConnected())
    co_await closed_.waitFor(kWatchAgainAfter);
  while (watching_ && !closed_.isSet() && !s.retired) {
    OutMessage message;
    message.body<schema::MdsRequest>().initGroup().initAs<schema::GroupRequest>().setView(stamp);
    s.watch.setIdentity({schema::Hello::Role::MDS, cluster_, 0});
    auto reply = co_await s.watch.call(std::move(message), kWatchTimeout);
    const Result<uint64_t> noted = reply ? noteView(server, *reply) : fail(reply.error());
    stamp = noted.value_or(0);
    if (noted) continue;
    s.leadsIn = 0;
    if (noted.error().code == Errc::kNotSupported) forgetGroup(server);
    if (!noted.error().retryable()) break;
    co_await closed_.waitFor(kWatchAgainAfter);
  }
  s.watch.disconnect();
  s.leadsIn = 0;
  s.watched = false;
}

Result<uint64_t> MdsClients::noteView(size_t server, const InMessage& reply) try {
  const auto view = reply.body<schema::GroupView>();
  if (!watching_ || closed_.isSet() || view.getStamp() == 0) return fail(Errc::kCanceled);
  Server& s = servers_[server];
  cluster_ = s.watch.peerIdentity().cluster;
  s.leadsIn = view.getServing() ? view.getEpoch() : 0;

  // Only the leader's list is recent enough to drop an address.
  for (size_t i = configured_; i < servers_.size() && view.getServing(); ++i)
    servers_[i].retired = i != server;
  for (auto member : view.getMembers()) {
    const auto address = parseEndpoint(member.getAddr().cStr());
    if (!address) continue;
    auto known = std::ranges::find(servers_, *address,
                                   [](const Server& other) { return other.calls.endpoint(); });
    if (known != servers_.end())
      known->retired = false;
    else if (member.getId() != view.getSelf())
      add(*address);
  }
  watchAll();

  if (s.leadsIn > servers_[current_].leadsIn) {
    current_ = server;
    disconnectOthers(&s.calls);
  }
  if (s.leadsIn != 0 && current_ == server) {
    // The leader makes changes wait until all mounts have reclaimed, including idle ones.
    s.calls.connect();
    announced_.fire();
  }
  return view.getStamp();
} catch (const kj::Exception&) {
  return fail(Errc::kBadMessage);
}

// The group was ended by a recovery. Former members that come back have old metadata.
void MdsClients::forgetGroup(size_t single) {
  watching_ = false;
  for (size_t i = 0; i < servers_.size(); ++i) {
    servers_[i].retired = i >= configured_ && i != single;
    servers_[i].watch.disconnect();
  }
  announced_.fire();
}

void MdsClients::setIdentity(Identity self) {
  options_.self = self;
  for (Server& s : servers_) s.calls.setIdentity(self);
}

void MdsClients::disconnectOthers(const RpcClient* kept) {
  for (Server& s : servers_)
    if (&s.calls != kept) s.calls.disconnect();
}

void MdsClients::disconnect() {
  disconnectOthers(nullptr);
}

Task<void> MdsClients::close() {
  closed_.set();
  announced_.fire();
  for (Server& s : servers_) co_await s.calls.close();
  for (Server& s : servers_) co_await s.watch.close();
  co_await scope_.join();
}

}  // namespace cairn
