#include "client/core/delegations.h"

#include <algorithm>

#include "client/core/decode.h"
#include "client/core/mds_codec.h"
#include "common/base/batch_limits.h"
#include "common/logging/log.h"

namespace cairn::client {

namespace {
constexpr Duration kPauseAfterRefusal = 100ms, kPauseAfterRecall = 1s;
// Requests for files count as one run, as of `rm -r`, if they are at most this far apart.
constexpr Duration kGapInRun = 1s;
// After so many creations, a small directory is listed. Further new names then need no lookup.
constexpr uint32_t kCreationsBeforeListing = 4, kMaxListedEntries = 4000;
}  // namespace

Delegations::Delegations(Core& core, Session& session, FileTable& files)
    : core_(core),
      session_(session),
      files_(files),
      enabled_(core.options.batches),
      reserving_(core.env.reactor) {}

std::optional<ServerAttr> Delegations::changeable(InodeId ino) {
  NameCache& names = core_.mds.names();
  if (!contains(ino) || !names.knowsAllChanged() || !core_.leases.tryUse(ino, LeaseMode::kWrite))
    return std::nullopt;
  if (!core_.losses.allowChange()) return std::nullopt;
  const ServerAttr* attr = names.attr(ino);
  if (attr == nullptr || attr->protection.any() || attr->view) return std::nullopt;
  return *attr;
}

bool Delegations::worthAsking(InodeId ino) {
  const auto paused = pausedUntil_.find(ino);
  if (paused != pausedUntil_.end() && core_.env.reactor.now() < paused->second) return false;
  const ServerAttr* attr = core_.mds.names().attr(ino);
  return attr == nullptr || !(attr->ownerQuotas || attr->watched);
}

void Delegations::pause(InodeId ino, Duration length) {
  const TimePoint now = core_.env.reactor.now();
  if (now - pausesSweptAt_ > kPauseAfterRecall) {
    std::erase_if(pausedUntil_, [now](const auto& paused) { return paused.second <= now; });
    pausesSweptAt_ = now;
  }
  pausedUntil_[ino] = std::max(pausedUntil_[ino], now + length);
}

void Delegations::recalled(InodeId ino) {
  if (held_.erase(ino) != 0) pause(ino, kPauseAfterRecall);
}

void Delegations::sessionLost() {
  held_.clear();
  nextNumber_ = endNumber_ = 0;
}

// The first request of a run names no siblings, the next ones 8, 72, 584 and so on. Directories are
// left out, because other mounts would have to recall them for each path that leads through them.
void Delegations::addSiblings(InodeId dir, std::vector<InodeId>& wanted) {
  const TimePoint now = core_.env.reactor.now();
  const bool inRun = now - std::exchange(siblingsAskedAt_, now) < kGapInRun;
  siblings_ =
      inRun ? std::min<size_t>(8 * (siblings_ + 1), kMaxDelegatedAtOnce - wanted.size()) : 0;
  if (now < nextSearch_) return;
  const auto more = core_.mds.names().entries(dir, siblings_, [this](InodeId ino) {
    const ServerAttr* attr = contains(ino) ? nullptr : core_.mds.names().attr(ino);
    return attr != nullptr && !S_ISDIR(attr->mode) && worthAsking(ino);
  });
  // Without a listing, the cache knows only the file at hand. Each search would then pass all names
  // that were removed before, so such searches get a twentieth of the time.
  if (more.size() <= wanted.size()) nextSearch_ = now + 20 * (core_.env.reactor.now() - now);
  wanted.insert(wanted.end(), more.begin(), more.end());
}

Task<void> Delegations::acquire(InodeId dir, std::vector<InodeId> others) {
  std::vector<InodeId> wanted;
  bool wantsOldFile = false;
  others.push_back(dir);
  for (InodeId ino : others) {
    if (!ino || changeable(ino)) continue;
    if (!worthAsking(ino) || !worthAsking(dir)) co_return;
    wanted.push_back(ino);
    wantsOldFile = wantsOldFile || (ino != dir && !contains(ino));
  }
  if (wanted.empty()) co_return;
  if (endNumber_ == 0 && !co_await reserve()) co_return;
  if (wantsOldFile) addSiblings(dir, wanted);
  (void)co_await ask(wanted);  // after an error, the caller's own request reports the cause
  // The first refusal is often due to an old lease, which the caller's own request then recalls.
  for (InodeId ino : wanted)
    if (!contains(ino)) pause(ino, pausedUntil_.contains(ino) ? kPauseAfterRefusal : 0ms);
}

Task<void> Delegations::acquireToCreate(InodeId dir) {
  co_await acquire(dir, {});
  const auto attr = changeable(dir);
  if (!attr) co_return;
  if (++held_.at(dir).creations == kCreationsBeforeListing && attr->size < kMaxListedEntries &&
      !core_.mds.names().knowsAllNames(dir))
    (void)co_await core_.mds.readdir(dir, 0, kMaxListedEntries + 2, false);
  if (nextNumber_ == endNumber_) (void)co_await reserve();
}

InodeId Delegations::create(InodeId dir) {
  if (nextNumber_ == endNumber_) return {};
  const InodeId ino{nextNumber_++};
  core_.leases.granted(ino, LeaseMode::kWrite, core_.leases.lastSerial());
  core_.leases.learnBare(ino, true);
  held_[ino] = {quota(dir)};
  return ino;
}

Task<Result<void>> Delegations::ask(const std::vector<InodeId>& wanted) {
  const auto reply = co_await session_.query([&](schema::MdsRequest::Builder request) {
    auto list = request.initDelegate(static_cast<uint32_t>(wanted.size()));
    for (uint32_t i = 0; i < list.size(); ++i) list.set(i, wanted[i].value);
  });
  CO_TRY(reply);
  co_return decode(*reply, [this](const InMessage& m) -> Result<void> {
    const auto body = m.body<schema::MdsReply>();
    if (!body.isDelegated())
      return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
    for (auto granted : body.getDelegated()) {
      ServerAttr attr = readAttr(granted.getAttr());
      attr.leaseSerial = body.getLeaseSerial();
      core_.mds.enter(attr);
      if (auto file = files_.find(attr.ino)) file->learnDelegated(attr);
      if (!core_.leases.givingUp(attr.ino))
        held_[attr.ino] = {InodeId{granted.getQuota()}, granted.getRemovable()};
    }
    return {};
  });
}

Task<Result<void>> Delegations::reserve() {
  const auto lock = co_await reserving_.lock();
  if (nextNumber_ != endNumber_) co_return Result<void>{};
  const SessionId session = session_.id();
  const auto reply = co_await session_.mutate(
      [this](schema::MdsRequest::Builder r) { r.initMutate().setReserveInodes(reservation_); },
      Repeat::kHarmless, session);
  if (!reply && reply.error().code == Errc::kNotSupported && std::exchange(enabled_, false))
    core_.env.log.warning(
        "the MDS is too old for the option batch; upgrade it, then run: cairn reload");
  CO_TRY(reply);
  if (session != session_.id()) co_return fail(Errc::kSessionExpired);
  co_return decode(*reply, [this](const InMessage& m) -> Result<void> {
    const auto body = m.body<schema::MdsReply>();
    if (!body.isId()) return fail(Errc::kBadMessage, "unexpected type of reply from the MDS");
    nextNumber_ = body.getId();
    endNumber_ = nextNumber_ + reservation_;
    reservation_ = std::min(4 * reservation_, kMaxReservedInodes);
    return {};
  });
}

}  // namespace cairn::client
