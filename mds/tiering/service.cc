#include "mds/tiering/service.h"

#include <deque>

#include "mds/server/admission.h"
#include "mds/state/path_finder.h"
#include "mds/state/versions.h"
#include "mds/tiering/listing.h"
#include "mds/tiering/ops.h"
#include "mds/tiering/records.h"

namespace cairn::mds {
namespace {

using schema::TierRequest;

constexpr size_t kPoliciesPerReply = 64;
constexpr size_t kMaxDaemons = 16;
constexpr size_t kMaxTierRequestWords = 1536;  // all reports fit into one answer beside the map
constexpr Duration kDaemonSilence = 10s;
constexpr Duration kTieringStoppedAfter = 1min;

Result<void> checkTierRequest(TierRequest::Reader request) {
  // Follows every pointer: a damaged message throws here, and not halfway through a move.
  if (request.totalSize().wordCount > kMaxTierRequestWords)
    return fail(Errc::kTooBig, "a tiering request is limited to 12 KiB");
  if (request.isReplacePool() &&
      request.getReplacePool().getInodes().size() > tiering::kInodesPerReplacement)
    return fail(Errc::kTooBig, "too many inodes for one change of their pool");
  InodeId ino;
  if (request.isPath()) ino = InodeId(request.getPath());
  if (request.isSet()) ino = InodeId(request.getSet().getIno());
  if (request.isList()) ino = InodeId(request.getList().getIno());
  if (request.isBeginMove()) ino = InodeId(request.getBeginMove().getIno());
  if (viewOf(ino) == 0) return {};
  return fail(Errc::kReadOnly,
              "the data of a snapshot moves with the live files; name the live files instead");
}

Result<void> writeTierPath(StateMachine& state, InodeId ino, schema::TierReply::Builder reply) {
  auto path = PathFinder(state).of(ino);
  if (!path && path.error().code == Errc::kStale) path = "";  // its directory is not recorded
  TRY(path);
  if (path->size() > kMaxPathBytes) path->clear();
  reply.setPath(kj::StringPtr(path->c_str(), path->size()).asBytes());
  return {};
}

}  // namespace

TierService::TierService(Env& env, StateMachine& state, Proposer& proposer, Leases& leases,
                         const Sessions& sessions, RemovalGate& opens, const OsdMonitor& osds,
                         RestoreJournal& journal, Options options)
    : env_(env),
      state_(state),
      proposer_(proposer),
      leases_(leases),
      osds_(osds),
      options_(std::move(options)),
      // A mount sends four keepalives in the time of its lease.
      moves_(env, state, proposer, leases, sessions, opens, osds, journal,
             options_.clientLease / 2),
      steering_(env.reactor, state, osds) {}

Task<Result<void>> TierService::start() {
  startedAt_ = env_.reactor.now();
  version_ = state_.applied().value;
  CO_TRY(state_.tiering().eachPolicy({}, [this](const tiering::Policy& policy) {
    if (policy.rule.overflow) steering_.enableOverflow();
    return !policy.rule.overflow;
  }));
  co_return co_await moves_.recover();
}

Task<void> TierService::run(Event& stopped) {
  while (!co_await stopped.waitFor(500ms)) co_await moves_.sweep();
}

void TierService::disconnected(const Caller& caller) {
  moves_.disconnected(caller);
  std::erase_if(daemons_, [&](const auto& d) { return d.second.connection == &caller; });
}

std::set<std::string> TierService::notices() const {
  std::set<std::string> all;
  for (const auto& [id, daemon] : daemons_)
    all.insert(daemon.notices.begin(), daemon.notices.end());
  if (const std::string stopped = whyStopped(); !stopped.empty()) all.insert(stopped);
  return all;
}

std::string TierService::whyStopped() const {
  if (env_.reactor.now() - lastReport_.value_or(startedAt_) < kTieringStoppedAfter) return {};
  if (state_.tiering().paused().value_or(false)) return {};
  bool hasRule = false;
  const auto read = state_.tiering().eachPolicy({}, [&](const tiering::Policy& policy) {
    hasRule = static_cast<bool>(policy.rule);
    return !hasRule;
  });
  if (!read || !hasRule) return {};
  return "tiering has rules, but no cairn-tierd is at work; start one, or stop all moves: cairn "
         "tier pause";
}

bool TierService::awaitsDaemons() const {
  return !lastReport_ && env_.reactor.now() - startedAt_ < kTieringStoppedAfter;
}

void TierService::listDaemons(schema::StatusReply::Builder status) const {
  auto daemon = daemons_.begin();
  for (auto entry : status.initTierds(static_cast<uint32_t>(daemons_.size()))) {
    const auto report = daemon++->second.report->getRoot<schema::TierReport>().asReader();
    entry.setHost(report.getHost());
    entry.setPid(report.getPid());
    entry.setVersion(report.getRelease());
  }
}

Task<Result<OutMessage>> TierService::handle(TierRequest::Reader request, Caller& caller,
                                             Origin origin) {
  CO_TRY(checkTierRequest(request));
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initTier().initAs<schema::TierReply>();
  CO_TRY(co_await answer(request, caller, origin, reply));
  co_return out;
}

Task<Result<void>> TierService::answer(TierRequest::Reader request, Caller& caller,
                                       const Origin& origin, schema::TierReply::Builder reply) {
  switch (request.which()) {
    case TierRequest::STATE:
      co_return state(request.getState(), caller, reply.initState());
    case TierRequest::POLICIES:
    case TierRequest::INHERITED:
      co_return policies(request, reply);
    case TierRequest::LIST:
      co_return listForTiering(state_, request.getList(), reply.initListing());
    case TierRequest::SET:
    case TierRequest::PAUSE:
      co_return co_await change(request, caller, origin);
    case TierRequest::USERS:
      co_return state_.tiering().usersOfPool(request.getUsers(), reply.initUsers());
    case TierRequest::REPLACE_POOL:
      co_return co_await replacePool(request.getReplacePool(), caller, origin);
    case TierRequest::PATH:
      co_return writeTierPath(state_, InodeId(request.getPath()), reply);
    case TierRequest::BEGIN_MOVE:
      co_return co_await moves_.begin(request.getBeginMove(), caller, reply.initMove());
    case TierRequest::RENEW_MOVE:
      co_return moves_.renew(request.getRenewMove());
    case TierRequest::FINISH_MOVE:
      co_return co_await moves_.finish(request.getFinishMove(), caller);
    case TierRequest::DROP_MOVE:
      moves_.drop(request.getDropMove());
      co_return Result<void>{};
  }
  co_return fail(Errc::kNotSupported, "this metadata server does not know that request");
}

Result<void> TierService::state(TierRequest::State::Reader args, const Caller& caller,
                                schema::TierReply::State::Builder reply) {
  const TimePoint now = env_.reactor.now();
  std::erase_if(daemons_, [now](const auto& d) { return now - d.second.heard > kDaemonSilence; });
  if (args.hasReport()) {
    const uint64_t id = args.getReport().getId();
    if (!daemons_.contains(id) && daemons_.size() == kMaxDaemons)
      return fail(Errc::kBusy,
                  std::to_string(kMaxDaemons) + " cairn-tierd daemons are running already");
    auto report = std::make_unique<capnp::MallocMessageBuilder>();
    report->setRoot(args.getReport());
    daemons_[id] = {&caller, now, std::move(report)};
    lastReport_ = now;
    for (auto problem : args.getReport().getProblems())
      daemons_[id].notices.push_back(std::string("tiering: ") + problem.cStr());
  }
  auto paused = state_.tiering().paused();
  TRY(paused);
  reply.setPaused(*paused || state_.map().rebalancePaused);
  reply.setNowNs(env_.reactor.wallNow());
  reply.setVersion(version_);
  uint64_t us = options_.clientUs();
  for (const auto& [id, activity] : osds_.activities()) us += activity.opsUs;
  reply.setClientUs(us);
  auto list = reply.initDaemons(static_cast<uint32_t>(daemons_.size()));
  uint32_t i = 0;
  for (auto& [id, daemon] : daemons_)
    list.setWithCaveats(i++, daemon.report->getRoot<schema::TierReport>().asReader());
  if (args.getWithMap()) osds_.currentMap().write(reply.initMap());
  return {};
}

Result<void> TierService::policies(TierRequest::Reader request, schema::TierReply::Builder reply) {
  std::vector<tiering::Policy> found;
  bool directoryPaths = true, filePaths = false;
  if (request.isInherited()) {
    const auto args = request.getInherited();
    auto path = state_.tiering().inherited(InodeId(args.getIno()), InodeId(args.getDirectory()));
    TRY(path);
    found = std::move(*path);
    directoryPaths = args.getPaths();
  } else {
    filePaths = request.getPolicies().getFilePaths();
    const InodeId after(request.getPolicies().getAfter());
    TRY(state_.tiering().eachPolicy(after, [&](tiering::Policy policy) {
      found.push_back(std::move(policy));
      return found.size() < kPoliciesPerReply;
    }));
  }
  PathFinder finder(state_);
  auto list = reply.initPolicies(static_cast<uint32_t>(found.size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    found[i].write(list[i]);
    auto inode = state_.inode(found[i].ino);
    TRY(inode);
    list[i].setDirectory(inode->isDirectory());
    // Files that heat has pinned can be very many.
    const bool wanted = inode->isDirectory() ? directoryPaths : filePaths && !found[i].pin.byHeat;
    if (!wanted || !inode->parent) continue;
    auto path = finder.of(inode->ino);
    TRY(path);
    if (path->size() <= kMaxPathBytes)
      list[i].setPath(kj::StringPtr(path->c_str(), path->size()).asBytes());
  }
  return {};
}

Task<Result<void>> TierService::change(TierRequest::Reader request, Caller& caller,
                                       const Origin& origin) {
  Draft draft(request.totalSize().wordCount + 16 + Origin::kWords);
  // Pins that come and go by themselves are no administration, and get no audit record.
  const bool automatic =
      request.isSet() && (request.getSet().isExpire() ||
                          (request.getSet().isPin() && request.getSet().getPin().getByHeat()));
  if (!automatic) origin.write(draft.command());
  auto command = draft.mutation().initTier().initAs<schema::TierCommand>();
  std::optional<Leases::Claim> claim;
  if (request.isPause()) {
    command.setPause(request.getPause());
  } else {
    const auto set = request.getSet();
    command.setSet(set);
    if (set.isRule() && set.getRule().getOverflow()) steering_.enableOverflow();
    if (ops::changesLayout(set)) {
      claim.emplace(leases_, caller, SessionId(), ClaimKind::kChange,
                    std::initializer_list<InodeId>{InodeId(set.getIno())});
      CO_TRY(co_await claim->wait());
    }
  }
  auto done = co_await proposer_.propose(std::move(draft));
  CO_TRY(done);
  version_ = state_.applied().value;
  co_return Result<void>{};
}

Task<Result<void>> TierService::replacePool(schema::TierReplacePool::Reader args, Caller& caller,
                                            const Origin& origin) {
  // A writer may flush for long. Its file changes alone, so that no other inode waits for it.
  std::vector<uint64_t> idle, written;
  for (uint64_t ino : args.getInodes()) {
    const bool hasWriter = leases_.table().othersHoldMore(InodeId(ino), {}, LeaseMode::kRead);
    (hasWriter ? written : idle).push_back(ino);
  }
  if (!idle.empty()) CO_TRY(co_await replacePoolIn(idle, args, caller, origin));
  for (const uint64_t& ino : written)
    CO_TRY(co_await replacePoolIn({&ino, 1}, args, caller, origin));
  co_return Result<void>{};
}

Task<Result<void>> TierService::replacePoolIn(std::span<const uint64_t> inodes,
                                              schema::TierReplacePool::Reader args, Caller& caller,
                                              const Origin& origin) {
  bool anyPolicy = false;
  for (uint64_t ino : inodes) {
    CO_TRY(moves_.checkRecallable(InodeId(ino)));
    auto policy = state_.tiering().policy(InodeId(ino));
    CO_TRY(policy);
    anyPolicy = anyPolicy || *policy;
  }
  // The claims are entered together, so no other request is behind one and ahead of another.
  std::deque<Leases::Claim> claims;
  for (uint64_t ino : inodes)
    claims.emplace_back(leases_, caller, SessionId(), ClaimKind::kChange,
                        std::initializer_list<InodeId>{InodeId(ino)});
  for (Leases::Claim& claim : claims) (void)claim.ready();  // sends all recalls before any wait
  for (Leases::Claim& claim : claims) CO_TRY(co_await claim.wait());
  Draft draft(args.totalSize().wordCount + 16 + Origin::kWords);
  origin.write(draft.command());
  auto command = draft.mutation().initTier().initAs<schema::TierCommand>().initReplacePool();
  command.setFrom(args.getFrom());
  command.setTo(args.getTo());
  command.setInodes(kj::arrayPtr(inodes.data(), inodes.size()));
  CO_TRY(co_await proposer_.propose(std::move(draft)));
  if (anyPolicy) version_ = state_.applied().value;
  co_return Result<void>{};
}

}  // namespace cairn::mds
