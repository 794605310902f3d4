#include "mds/group/member.h"

#include "common/logging/log.h"
#include "mds/server/rights.h"

namespace cairn::mds {
namespace {

constexpr Duration kViewWait = 20s;
// A leader that stops may take this long for its last commands, such as the audit trail's seal.
constexpr Duration kLastCommandsTime = 2s;

bool isServed(const Identity& peer) {
  return peer.role != schema::Hello::Role::MDS;
}

}  // namespace

Task<Result<std::unique_ptr<Member>>> Member::start(Env& env, MemberOptions options,
                                                    Arbiter& arbiter) {
  options.mds.limits.maxConnections *= 2;  // each client also watches the group
  options.mds.server.backup.remedy = kReplaceMember;
  std::unique_ptr<Member> member(new Member(env, std::move(options), arbiter));
  auto up = co_await member->replica_.open();
  if (up) up = member->rpc_.start(member->options_.mds.listen);
  if (!up) {
    co_await member->stop();
    co_return fail(up.error());
  }
  member->addGauges();
  member->scope_.spawn(member->run());
  co_return member;
}

Member::Member(Env& env, MemberOptions options, Arbiter& arbiter)
    : env_(env),
      options_(std::move(options)),
      arbiter_(arbiter),
      replica_(env, options_),
      follower_(env, options_, replica_, arbiter),
      rpc_(env, *this, options_.mds.limits),
      takeovers_(env.metrics.counter("mds_takeovers", "Times that this member became the leader")),
      changed_(env.reactor),
      viewChanged_(env.reactor),
      scope_(env.reactor) {
  replica_.onRecord = [this] { viewChanged_.fire(); };
}

void Member::addGauges() {
  env_.metrics.gauge("mds_leader", "1 if this member leads its group and answers",
                     [this] { return answers() ? 1 : 0; });
  env_.metrics.gauge("mds_in_sync", "1 if this member answers, or is in sync with the leader",
                     [this] { return health() ? 1 : 0; });
}

Task<void> Member::stop() {
  env_.metrics.removeGauge("mds_leader");
  env_.metrics.removeGauge("mds_in_sync");
  stopping_ = true;
  follower_.stop();
  changed_.fire();
  viewChanged_.fire();
  if (const auto leader = leader_) {
    if (answers() && !failed().isSet()) co_await leader->term().ended.waitFor(kLastCommandsTime);
    leader->term().end("this member stops");
  }
  if (failed().isSet() && replica_.hasData()) replica_.log().cancel();
  co_await scope_.join();
  co_await rpc_.close();
  co_await follower_.close();
  co_await replica_.close();
}

Task<void> Member::run() {
  while (co_await follower_.follow())
    if (!stopping_) co_await lead();
}

Task<void> Member::lead() {
  ++takeovers_;
  env_.log.info("taking over", {{"epoch", replica_.record().epoch}});
  leader_ = std::make_shared<Leader>(env_, options_, replica_, arbiter_, backoff_,
                                     [this] { rpc_.resume(); });
  TaskScope closing(env_.reactor);
  closing.spawn(closeTerm());
  const bool inherited = co_await leader_->inherit();
  if (inherited) co_await serve();
  leader_->term().end("this member stops");
  co_await closing.join();
  server_.reset();
  leader_.reset();
  follower_.noteTermEnded(inherited);
}

// Runs beside serve(), so that a Server with a hanging disk does not delay the handover.
Task<void> Member::closeTerm() {
  co_await leader_->term().ended.wait();
  changed_.fire();
  co_await leader_->close();
}

Task<void> Member::serve() {
  Term& term = leader_->term();
  ServerOptions options = options_.mds.server;
  options.cluster = term.record.cluster;
  options.directory = options_.mds.directory;
  options.id = term.record.leader;
  options.advertise = options_.address;
  options.lastCommandNs = replica_.lastCommandTime();
  options.backup.mayBeOld = [this] { return !answers(); };
  options.onFatal = [this](const Error& error) { replica_.fatal(error); };
  server_ = std::make_unique<Server>(env_, replica_.state(), std::move(options));
  leader_->attach([this](LogIndex first, std::span<const Bytes> commands) {
    return server_->onCommitted(first, commands);
  });
  if (const auto started = co_await server_->start(*leader_); started) {
    env_.log.info("serving", {{"cluster", term.record.cluster.text()}, {"at", options_.address}});
    setServing(true);
    while (!stopping_ && !term.ended.isSet()) co_await changed_.wait();
    setServing(false);
  } else if (!term.ended.isSet()) {
    replica_.fatal(started.error());
  }
  server_->endDump();
  rpc_.disconnectIf(isServed);
  while (served_ != 0) co_await changed_.wait();
  co_await server_->close();
}

void Member::setServing(bool serving) {
  serving_ = serving;
  viewChanged_.fire();
}

std::vector<std::string> Member::problems() const {
  if (leader_) return leader_->group().problems;
  if (std::string problem = follower_.problem(); !problem.empty()) return {std::move(problem)};
  return {};
}

Result<void> Member::health() const {
  if (answers()) return {};
  if (leader_) return fail(Errc::kUnavailable, "the leader waits for another member");
  if (follower_.leaderIsSilent()) return fail(Errc::kUnavailable, "this member hears no leader");
  if (!replica_.record().isInSync(replica_.token()))
    return fail(Errc::kUnavailable, "this member is not in sync");
  return {};
}

Identity Member::identity() {
  const GroupMember* self = replica_.record().withToken(replica_.token());
  return {schema::Hello::Role::MDS, replica_.record().cluster, self != nullptr ? self->id : 0};
}

// A member that does not serve gives a client key only the view of the group.
Result<void> Member::screen(const RpcPeer& peer, ScreenMemo& memo) {
  return serving_ ? server_->screen(peer, memo) : Result<void>{};
}

Task<Result<void>> Member::onHello(const Identity& peer) {
  if (!isServed(peer)) co_return Result<void>{};
  if (answers()) co_return co_await server_->onHello(peer);
  const GroupRecord& record = replica_.record();
  const bool follows = !leader_ && !follower_.leaderIsSilent();
  co_return fail(Errc::kNotLeader,
                 options_.address + ": " +
                     (follows ? "the leader is " + record.withId(record.leader)->label()
                              : health().error().message));
}

bool Member::maySend(const RpcPeer& peer) {
  return !isServed(peer.identity()) || answers();
}

void Member::onConnected(RpcPeer& peer) {
  if (!isServed(peer.identity())) return;
  ++served_;
  server_->onConnected(peer);
  OutMessage push;
  push.body<schema::MdsPush>().setGrouped();
  peer.push(std::move(push));
}

void Member::onClosing(RpcPeer& peer) {
  if (!isServed(peer.identity())) return follower_.onClosing(peer);
  server_->onClosing(peer);
}

void Member::onDisconnected(RpcPeer& peer) {
  if (!isServed(peer.identity())) return follower_.onDisconnected(peer);
  server_->onDisconnected(peer);
  if (--served_ == 0) changed_.fire();
}

Task<Result<OutMessage>> Member::handle(const InMessage& request, RpcPeer& peer) {
  return isServed(peer.identity()) ? server_->handle(request, peer) : answerGroup(request, peer);
}

Task<Result<OutMessage>> Member::answerGroup(const InMessage& message, const RpcPeer& peer) {
  const Credential key = peer.identity().key;
  const auto outer = message.body<schema::MdsRequest>();
  if (!outer.isGroup()) co_return fail(Errc::kInvalid, "this connection is only for the group");
  const auto request = outer.getGroup().getAs<schema::GroupRequest>();
  CO_TRY(key.checkRole(roleNeeded(request)));
  // Only the leader knows which keys are valid. A client needs the view to find it.
  if (key.id && !request.isView()) {
    if (!serving_)
      co_return fail(Errc::kNotLeader, "it does not serve, so it cannot check a client key");
    CO_TRY(server_->checkKey(key.id, {}));
  }
  const uint64_t group = replica_.record().group;
  if (request.isOrder()) {
    const auto order = request.getOrder();
    if (leader_ && order.getGroup() == group && order.getEpoch() > replica_.record().epoch)
      leader_->term().end("another member has taken over");
    co_return co_await follower_.obey(order, message.payload(), peer);
  }
  if (stopping_) co_return fail(Errc::kUnavailable, "this metadata server is stopping");
  if (request.isView()) {
    if (request.getView() == stamp()) co_await viewChanged_.event().waitFor(kViewWait);
    co_return view();
  }
  const auto leader = leader_;  // the term may end during the request
  if (!leader) co_return fail(Errc::kNotLeader, "it does not lead");
  if (request.isJoin() && request.getJoin().getGroup() == group)
    CO_TRY(leader->roster().join(request.getJoin().getToken(), request.getJoin().getAddr().cStr()));
  else if (request.isRemove())
    CO_TRY(co_await leader->roster().remove(request.getRemove()));
  else
    co_return fail(Errc::kInvalid, "the request is unknown, or for another group");
  co_return view();
}

OutMessage Member::view() {
  const GroupRecord& record = leader_ ? leader_->term().record : replica_.record();
  OutMessage out;
  auto view = out.body<schema::GroupView>();
  view.setStamp(stamp());
  view.setEpoch(record.epoch);
  view.setSelf(static_cast<uint32_t>(identity().peer));
  view.setLeading(leader_ != nullptr);
  view.setServing(serving_);
  if (replica_.hasData()) view.setApplied(replica_.applied().index);
  auto members = view.initMembers(static_cast<uint32_t>(record.members.size()));
  for (uint32_t i = 0; const GroupMember& member : record.members) {
    members[i].setId(member.id);
    members[i].setAddr(member.addr);
    members[i++].setInSync(member.inSync);
  }
  const auto all = problems();
  auto list = view.initProblems(static_cast<uint32_t>(all.size()));
  for (uint32_t i = 0; i < list.size(); ++i) list.set(i, all[i]);
  return out;
}

}  // namespace cairn::mds
