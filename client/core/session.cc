#include "client/core/session.h"

#include <algorithm>

#include "client/core/decode.h"
#include "client/core/mds_codec.h"
#include "client/core/request_inodes.h"
#include "client/core/throttle.h"
#include "common/logging/log.h"

namespace cairn::client {

namespace {
// The timeout of one attempt. A silent peer is noticed sooner (RpcClient::Options::silenceTimeout);
// this covers a peer that answers other requests but not this one.
constexpr Duration kAttemptTimeout = 15s;
constexpr Duration kReclaimTimeout = 5s;
constexpr size_t kReclaimBatch = 60'000;  // inodes in one message
constexpr size_t kLockBatch = 8'000;      // locks; both batches together fit into one message
constexpr Duration kEndTimeout = 3s;
// A garbled reply breaks the connection. The request is retried at most this many times.
constexpr int kMaxGarbled = 5;
// Completed mutations that follow an outstanding one are acknowledged in ranges. Short ranges are
// left out: they lie between concurrent mutations and soon merge into longer ones.
constexpr size_t kMaxRanges = 64;
constexpr uint64_t kShortestRange = 32;

bool worthRepeating(const Error& error, int& garbled) {
  if (error.retryable()) return true;
  // The peer is shutting down. The caller checks `stop` for our own shutdown.
  if (error.code == Errc::kCanceled) return true;
  return error.code == Errc::kBadMessage && ++garbled <= kMaxGarbled;
}

// Errors that guarantee that the request was not executed.
bool refused(const Error& error) {
  return error.code == Errc::kNotLeader || error.code == Errc::kBusyTryLater ||
         error.code == Errc::kSessionExpired;
}

// How much a request counts for the limit on metadata. The requests that store data, or that keep
// the session, leases and locks in order, are free.
uint64_t weightOf(schema::MdsRequest::Reader r) {
  if (r.isBatch()) return r.getBatch().size();
  if (!r.isMutate())
    return r.isLookup() || r.isGetattr() || r.isReaddir() || r.isReadlink() || r.isOpen() ||
           r.isGetxattr() || r.isListxattr();
  const auto m = r.getMutate();
  return m.isMake() || m.isLink() || m.isRemove() || m.isRename() || m.isSetxattr() ||
         m.isRemovexattr() || (m.isSetattr() && m.getSetattr().getHeldNs() == 0);
}

schema::ReadOnlyRule readOnlyRule(const Options& options) {
  return options.ignoresReadOnly ? schema::ReadOnlyRule::EXEMPT : schema::ReadOnlyRule::OBEYS;
}

}  // namespace

Session::Session(Env& env, const Options& options, MountInfo info, Event& stop, Hooks hooks)
    : env_(env),
      options_(options),
      info_(std::move(info)),
      stop_(stop),
      hooks_(std::move(hooks)),
      mds_(env, options.mds, connectionOptions()),
      renewing_(env.reactor) {}

RpcClient::Options Session::connectionOptions() {
  RpcClient::Options o;
  o.self.role = schema::Hello::Role::CLIENT;
  o.onPush = [this](const InMessage& message) {
    auto push = message.body<schema::MdsPush>();
    if (push.isMapChanged()) hooks_.onMapChanged(MapEpoch{push.getMapChanged()});
    if (push.isRecall()) {
      auto recall = push.getRecall();
      hooks_.onRecall(InodeId{recall.getIno()}, recall.getSerial(), recall.getToRead());
    }
    if (push.isAccessed()) {
      std::vector<InodeId> inodes;
      for (uint64_t ino : push.getAccessed()) inodes.emplace_back(ino);
      hooks_.onAccessed(std::move(inodes));
    }
    if (push.isLockGranted()) {
      const auto grant = push.getLockGranted();
      if (options_.parallelWrites && grant.getBarrier() != 0)
        hooks_.onBarrier(MapEpoch{grant.getBarrier()});
      hooks_.onLockGranted(grant.getId(), grant.getSerial());
    }
    if (push.isLockProbe())
      hooks_.onLockProbe(InodeId{push.getLockProbe().getIno()}, push.getLockProbe().getSerial());
  };
  o.onConnect = [this](RpcClient& client) { return reclaim(client); };
  return o;
}

Task<Result<void>> Session::reclaim(RpcClient& client) {
  if (client.peerIdentity().cluster) cluster_ = client.peerIdentity().cluster;
  takesOpens_ = false;
  if (!id_) co_return Result<void>{};
  Holdings held = hooks_.holdings();
  held.write.insert(held.write.end(), held.shared.begin(), held.shared.end());
  const size_t all = held.open.size() + held.read.size() + held.write.size();
  size_t told = 0, locksTold = 0;
  uint64_t serial = 0;
  do {
    OutMessage message;
    auto request = message.body<schema::MdsRequest>();
    request.setSession(id_.value);
    auto reclaim = request.initReclaim();
    // Send the range [told, end) of the concatenated lists.
    const size_t end = std::min(all, told + kReclaimBatch);
    size_t at = 0;
    auto part = [&](const std::vector<InodeId>& list, auto init) {
      const size_t from = std::clamp(told, at, at + list.size()) - at;
      const size_t to = std::clamp(end, at, at + list.size()) - at;
      at += list.size();
      auto out = init(static_cast<uint32_t>(to - from));
      for (size_t i = from; i < to; ++i) out.set(static_cast<uint32_t>(i - from), list[i].value);
    };
    part(held.open, [&](uint32_t n) { return reclaim.initOpen(n); });
    part(held.read, [&](uint32_t n) { return reclaim.initRead(n); });
    part(held.write, [&](uint32_t n) { return reclaim.initWrite(n); });
    at -= held.shared.size();  // the end of `write` is listed a second time
    part(held.shared, [&](uint32_t n) { return reclaim.initShared(n); });
    // Locks are larger, so they go in smaller batches, starting in the message with the last
    // inodes.
    const size_t locks = end < all ? 0 : std::min(kLockBatch, held.locks.size() - locksTold);
    auto list = reclaim.initLocks(static_cast<uint32_t>(locks));
    for (uint32_t i = 0; i < locks; ++i) writeLock(held.locks[locksTold++], list[i]);
    reclaim.setLast(end == all && locksTold == held.locks.size());
    reclaim.setLeases(true);
    reclaim.setSnapshots(true);
    reclaim.setProtection(true);
    reclaim.setReadOnly(readOnlyRule(options_));
    reclaim.setLapses(true);
    reclaim.setSerial(held.serial);
    auto reply = co_await client.callNow(std::move(message), kReclaimTimeout);
    CO_TRY(reply);
    auto given = decode(*reply, [this](const InMessage& m) -> Result<uint64_t> {
      takesOpens_ = m.body<schema::MdsReply>().getTakesOpens();
      return m.body<schema::MdsReply>().getLeaseSerial();
    });
    CO_TRY(given);
    serial = *given;
    told = end;
  } while (told < all || locksTold < held.locks.size());
  hooks_.onReclaimed(serial);
  co_return Result<void>{};
}

Task<Result<InMessage>> Session::attempt(const Fill& fill, SessionId session, uint64_t seq,
                                         Duration timeout, bool onlyIfDone, const bool* withdrawn) {
  OutMessage message;
  auto request = message.body<schema::MdsRequest>();
  request.setSession(session.value);
  request.setSeq(seq);
  request.setOnlyIfDone(onlyIfDone);
  acknowledge(request);
  fill(request);
  passes_.addTo(request);
  const TimePoint sentAt = env_.reactor.now();
  const auto listed = cancelable_.insert(cancelable_.end(), withdrawn);
  KJ_DEFER(cancelable_.erase(listed));
  auto reply = co_await mds_.call(std::move(message), timeout, withdrawn);
  if (reply && session && session == id_) {
    auto barrier = decode(*reply, [](const InMessage& m) -> Result<uint64_t> {
      return m.body<schema::MdsReply>().getBarrier();
    });
    hooks_.onAnswered(sentAt);  // may end read leases, whose data the barrier then puts in doubt
    if (barrier && *barrier != 0) hooks_.onBarrier(MapEpoch{*barrier});
  }
  co_return reply;
}

bool Session::limited() const {
  return throttle_ != nullptr && throttle_->limitsMetadata();
}

// Ends early if the caller is killed. numbered() then decides whether the request is still sent.
Task<void> Session::awaitTurn(const Fill& fill) {
  OutMessage message;
  const auto request = message.body<schema::MdsRequest>();
  fill(request);
  (void)co_await throttle_->passToMds(weightOf(request.asReader()));
}

Result<void> Session::allow(const Fill& fill) const {
  const auto allowed = hooks_.allowChange ? hooks_.allowChange() : Result<void>{};
  if (allowed) return {};
  OutMessage message;
  const auto request = message.body<schema::MdsRequest>();
  fill(request);
  return isNewChange(request.asReader()) ? allowed : Result<void>{};
}

// Acknowledges replies so that the MDS can discard them; it stores only a limited number.
void Session::acknowledge(schema::MdsRequest::Builder request) const {
  request.setAckedBelow(unanswered_.empty() ? nextSeq_ : *unanswered_.begin());
  std::vector<std::pair<uint64_t, uint64_t>> ranges;
  uint64_t end = nextSeq_;
  // Newest first: the MDS remembers the older ranges from earlier requests.
  for (auto it = unanswered_.rbegin(); it != unanswered_.rend(); ++it) {
    if (end - *it > kShortestRange) ranges.emplace_back(*it + 1, end);
    if (ranges.size() == kMaxRanges) break;
    end = *it;
  }
  if (ranges.empty()) return;
  auto list = request.initAnswered(static_cast<uint32_t>(ranges.size()));
  for (uint32_t i = 0; i < ranges.size(); ++i) {
    list[i].setFrom(ranges[i].first);
    list[i].setTo(ranges[i].second);
  }
}

Task<Result<InMessage>> Session::query(Fill fill) {
  return query(std::move(fill), [] { return false; }, nullptr);
}

Task<Result<InMessage>> Session::query(Fill fill, std::function<bool()> givenUp, Event* early) {
  if (options_.batches) co_await hooks_.admit(fill);
  if (limited()) co_await awaitTurn(fill);
  Retry retry(env_, stop_, options_.requestTimeout, "mds");
  int garbled = 0;
  while (!stop_.isSet()) {
    SessionId session = id_;
    if (!session) {
      CO_TRY(co_await renew(session, options_.requestTimeout));
      continue;
    }
    auto reply = co_await attempt(fill, session, 0, retry.limit(kAttemptTimeout));
    if (reply) co_return reply;
    if (reply.error().code == Errc::kSessionExpired) {
      CO_TRY(co_await renew(session, options_.requestTimeout));
    } else if (!worthRepeating(reply.error(), garbled)) {
      co_return reply;
    }
    if (givenUp()) co_return reply;
    CO_TRY(co_await retry.pause(reply.error(), early));
    if (givenUp()) co_return reply;
  }
  co_return fail(Errc::kCanceled, "unmounting");
}

Task<Result<InMessage>> Session::mutate(Fill fill, Repeat repeat, std::optional<SessionId> only) {
  if (options_.batches) co_await hooks_.admit(fill);
  co_return co_await numbered(std::move(fill), 1, repeat, only);
}

Task<Result<InMessage>> Session::numbered(Fill fill, uint32_t count, Repeat repeat,
                                          std::optional<SessionId> only) {
  if (limited()) co_await awaitTurn(fill);
  Retry retry(env_, stop_, options_.requestTimeout, "mds");
  int garbled = 0;
  SessionId session;  // the session that `seq` belongs to
  uint64_t seq = 0;
  bool mayHaveHappened = false;
  Result<InMessage> outcome = fail(Errc::kCanceled, "unmounting");
  while (!stop_.isSet()) {
    if (!id_ && !only) {
      if (auto r = co_await renew(id_, options_.requestTimeout); !r) {
        outcome = fail(r.error());
        break;
      }
      continue;
    }
    const bool over = only && (!id_ || id_ != *only);
    if (over || session != id_) {
      if (mayHaveHappened && repeat == Repeat::kNever) {
        outcome = fail(Errc::kIo, "the session expired: the outcome of the request is unknown");
        break;
      }
      if (over) {
        outcome = fail(Errc::kLeaseLost, "the session expired: its leases are lost");
        break;
      }
      session = id_;
      seq = nextSeq_;
      for (uint32_t i = 0; i < count; ++i) unanswered_.insert(nextSeq_++);
    }
    // Checked for each attempt, because the first one may be how the mount learns of its expiry.
    if (auto allowed = allow(fill); !allowed) {
      outcome = fail(allowed.error());
      break;
    }
    // A killed caller's mutation must not undo later changes by others. (A lease holder's mutation
    // cannot, because others wait for it.)
    const bool* flag = co_await CancelFlag();
    if (only) flag = nullptr;
    const bool gone = flag != nullptr && *flag;
    if (gone && !mayHaveHappened) {
      outcome = fail(Errc::kCanceled, "the calling process was killed");
      break;
    }
    if (gone) flag = nullptr;  // this attempt only asks for the outcome
    outcome = co_await attempt(fill, session, seq, retry.limit(kAttemptTimeout), gone, flag);
    if (outcome || (gone && outcome.error().code == Errc::kCanceled)) break;
    Error why = outcome.error();
    if (!refused(why)) mayHaveHappened = true;
    if (why.code == Errc::kSessionExpired) {
      if (auto r = co_await renew(session, options_.requestTimeout); !r) {
        outcome = fail(r.error());
        break;
      }
    } else if (!worthRepeating(why, garbled)) {
      break;
    }
    if (auto r = co_await retry.pause(why); !r) {
      outcome = fail(r.error());
      break;
    }
  }
  if (session == id_)
    unanswered_.erase(unanswered_.lower_bound(seq), unanswered_.lower_bound(seq + count));
  co_return outcome;
}

void Session::withdrawMutations() {
  if (std::ranges::any_of(cancelable_, [](const bool* flag) { return flag != nullptr && *flag; }))
    reconnect();
}

Task<void> Session::giveUp() {
  // After an error, the next request tries again.
  (void)co_await renew(id_, options_.requestTimeout);
}

void Session::identify(SessionId id) {
  id_ = id;
  nextSeq_ = 1;
  unanswered_.clear();
  mds_.setIdentity({schema::Hello::Role::CLIENT, cluster_, id.value});
  mds_.disconnect();
}

Task<Result<void>> Session::open(Duration patience) {
  return renew(SessionId{}, patience);
}

Task<Result<void>> Session::renew(SessionId expired, Duration patience) {
  auto lock = co_await renewing_.lock();
  if (id_ && id_ != expired) co_return Result<void>{};  // another operation did it
  if (stop_.isSet()) co_return fail(Errc::kCanceled, "unmounting");
  if (!id_) co_return co_await openNew(patience);
  env_.log.warning("session expired", {{"session", id_.value}});
  identify(SessionId{});
  hooks_.onExpired();
  auto opened = co_await openNew(patience);
  if (!opened && opened.error().code == Errc::kAccess)
    env_.log.error("the MDS refuses a new session", {{"reason", opened.error().message}});
  co_return opened;
}

Task<Result<void>> Session::openNew(Duration patience) {
  Retry retry(env_, stop_, patience, "mds");
  int garbled = 0;
  // This request has no sequence number. If a reply is lost, the MDS is left with an unused
  // session, which it later ends.
  Fill fill = [this](schema::MdsRequest::Builder request) {
    auto open = request.initMutate().initSessionOpen();
    open.setMount(info_.mountPoint);
    open.setHost(info_.host);
    open.setPid(info_.pid);
    open.setLeases(true);
    open.setSnapshots(true);
    open.setProtection(true);
    open.setReadOnly(readOnlyRule(options_));
    open.setReplaces(options_.replaces.session.value);
    open.setReplacesPid(options_.replaces.pid);
  };
  while (!stop_.isSet()) {
    auto reply = co_await attempt(fill, SessionId{}, 0, retry.limit(kAttemptTimeout));
    if (reply) {
      auto id = decode(*reply, [this](const InMessage& m) -> Result<uint64_t> {
        auto body = m.body<schema::MdsReply>();
        if (!body.isId() || body.getId() == 0)
          return fail(Errc::kBadMessage, "the MDS replied without a session id");
        timeline_ = body.getTimeline();
        if (body.getRealm() != 0) root_ = InodeId{body.getRealm()};
        if (const KeyUser user = KeyUser::read(body.getUser()); user.check())
          users_ = UserMap(user, options_.localUser.value_or(LocalUser{}));
        return body.getId();
      });
      CO_TRY(id);
      identify(SessionId{*id});
      hooks_.onOpened(id_);
      co_return Result<void>{};
    }
    if (!worthRepeating(reply.error(), garbled)) co_return fail(reply.error());
    CO_TRY(co_await retry.pause(reply.error()));
  }
  co_return fail(Errc::kCanceled, "unmounting");
}

Task<void> Session::end() {
  if (!id_ || stop_.isSet()) co_return;
  Fill fill = [](schema::MdsRequest::Builder request) { request.setSessionClose(); };
  (void)co_await attempt(fill, id_, 0, kEndTimeout);
}

Task<void> Session::close() {
  return mds_.close();
}

}  // namespace cairn::client
