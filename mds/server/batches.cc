// Delegations, and the batches of changes that clients make under them (common/schema/BATCHES.md).
#include <algorithm>
#include <array>

#include "mds/audit/auditor.h"
#include "mds/server/mutation_targets.h"
#include "mds/server/server.h"
#include "mds/state/versions.h"
#include "mds/tiering/service.h"

namespace cairn::mds {
namespace {

// All inodes that one change of a batch affects. Unused places hold 0.
std::array<InodeId, 5> affectedBy(schema::MdsRequest::Reader change) {
  const Changed named = changedBy(change.getMutate());
  return {named.directory, named.otherDirectory, named.inode, InodeId{change.getBatched().getIno()},
          InodeId{change.getBatched().getVictim()}};
}

// Also true if the directory lies too deep to tell.
bool mayBeInView(StateMachine& state, const Inode& dir) {
  constexpr int kDeepestDelegated = 64;
  Result<Inode> at = dir;
  for (int depth = 0; depth < kDeepestDelegated && at && !at->view; ++depth) {
    if (at->ino == kRootInode) return false;
    at = state.inode(at->parent);
  }
  return true;
}

// Batches are not refused by quotas. So they must end well before the usage reaches a limit.
bool farFromLimits(const QuotaTable& quotas, InodeId nearest) {
  constexpr uint64_t kSpareBytes = kGiB, kSpareInodes = 10'000;
  if (nearest && !quotas.queue().empty()) return false;  // the usage is being counted
  const auto leaves = [](const QuotaMeter& meter, uint64_t spare) {
    const uint64_t limit = meter.soft != 0 ? meter.soft : meter.hard;
    return limit == 0 || meter.used + spare <= limit;
  };
  return std::ranges::all_of(quotas.chain(nearest), [&](const Quota* quota) {
    return leaves(quota->bytes, kSpareBytes) && leaves(quota->inodes, kSpareInodes);
  });
}

// The command for change `index` of the batch in `request`.
Draft draftOfBatched(schema::MdsRequest::Reader request, uint32_t index,
                     const std::vector<SessionId>& openBy) {
  const auto change = request.getBatch()[index];
  Draft draft(change.totalSize().wordCount + openBy.size() + 2 * request.getAnswered().size() +
              Origin::kWords + Steering::kWords);
  auto command = draft.command();
  command.setSession(request.getSession());
  command.setSeq(request.getSeq() + index);
  command.setAckedBelow(request.getAckedBelow());
  if (index == 0 && request.hasAnswered()) command.setAnswered(request.getAnswered());
  command.setMutation(change.getMutate());
  auto batched = command.initBatched();
  batched.setTimeNs(change.getBatched().getTimeNs());
  batched.setIno(change.getBatched().getIno());
  batched.setVictim(change.getBatched().getVictim());
  batched.setGeneration(change.getBatched().getGeneration());
  batched.setFollows(index != 0);
  auto holders = command.initOpenBy(static_cast<uint32_t>(openBy.size()));
  for (uint32_t i = 0; i < holders.size(); ++i) holders.set(i, openBy[i].value);
  return draft;
}

}  // namespace

// False if the MDS might have to refuse or delay the session's next change, wherever it is made.
bool Server::mayBatch(SessionId session) const {
  return space_.problem().empty() && !auditor_->full() && !state_.owners().active() &&
         !leases_.freezing() && !drained_.contains(session) && sessions_.mayOpen(session, {}) &&
         leases_.table().heldBy(session) < Leases::kMaxLeasesPerSession;
}

// False if a rule applies to the inode that clients cannot evaluate. The engines of views rely on
// changes that are durable when they return.
bool Server::isDelegable(const Inode& inode) {
  const QuotaTable& quotas = state_.quotas();
  // The client would take a new subdirectory for delegated, and not know of its quota.
  if (const Quota* own = quotas.find(inode.ino); own != nullptr && own->subdirs) return false;
  return !inode.realm && !inode.worm && !quotas.scopeInside(inode) &&
         farFromLimits(quotas, quotas.inside(inode)) && placed_.contains(inode.pool) &&
         !state_.trail().watched(inode) && !readOnly_.covers(inode.ino) &&
         !(inode.isDirectory() && mayBeInView(state_, inode));
}

Result<OutMessage> Server::delegate(SessionId session, capnp::List<uint64_t>::Reader inodes) {
  // The reservation is stored, so it tells the next leader to wait for this session's reclaim.
  const SessionInfo* info = state_.session(session);
  const bool allowed = info != nullptr && info->batches() && mayBatch(session);
  Leases::Grants grants(leases_, session);
  std::vector<Inode> granted;
  for (uint64_t number : inodes) {
    const InodeId ino{number};
    if (!allowed || inSnapshot(ino)) continue;
    auto inode = state_.inode(ino);
    if (!inode || inode->nlink == 0 || inode->protection.any() || !isDelegable(*inode)) continue;
    // An open file gets a write lease only together with its chunk map.
    if (leases_.held(session, ino) != LeaseMode::kWrite && !sessions_.mayHold(ino).empty())
      continue;
    if (grants.delegate(ino)) granted.push_back(std::move(*inode));
  }
  OutMessage out;
  auto reply = out.body<schema::MdsReply>();
  reply.setLeaseSerial(grants.serial());
  auto list = reply.initDelegated(static_cast<uint32_t>(granted.size()));
  for (uint32_t i = 0; i < list.size(); ++i) {
    leases_.describe(session, granted[i], list[i].initAttr());
    list[i].getAttr().setLease(schema::Lease::WRITE);
    list[i].setQuota(state_.quotas().inside(granted[i]).value);
    list[i].setRemovable(!state_.hasSnapshots(granted[i].ino));
  }
  return out;
}

// Checks that the session may make all changes. Returns the inodes that these will create.
Result<std::set<InodeId>> Server::checkBatch(schema::MdsRequest::Reader request) {
  const SessionId session{request.getSession()};
  const SessionInfo* info = state_.session(session);
  if (info == nullptr || !info->batches())
    return fail(Errc::kInvalid, "a session must reserve inode numbers before its first batch");
  std::set<InodeId> unborn;
  for (uint64_t seq = request.getSeq(); auto change : request.getBatch()) {
    if (state_.remembers(session, seq++)) continue;
    TRY(checkNotInView(change.getMutate()));
    const InodeId made{change.getBatched().getIno()};
    if (change.getMutate().isMake() && info->reserves(made)) unborn.insert(made);
    for (InodeId ino : affectedBy(change))
      if (ino && !unborn.contains(ino) &&
          (leases_.held(session, ino) != LeaseMode::kWrite || leases_.table().shared(ino)))
        return fail(Errc::kLeaseLost,
                    "inode " + std::to_string(ino.value) + " is not delegated to this session");
  }
  return unborn;
}

// Waits only for the log: other clients may be waiting for the leases that the batch needs.
Task<Result<OutMessage>> Server::batch(schema::MdsRequest::Reader received, RpcPeer& peer) {
  // A received message may be traversed only a few times (common/wire/message.cc).
  capnp::MallocMessageBuilder copy;
  copy.setRoot(received);
  const auto request = copy.getRoot<schema::MdsRequest>().asReader();
  const SessionId session{request.getSession()};
  const auto unborn = checkBatch(request);
  CO_TRY(unborn);
  for (InodeId ino : *unborn) leases_.grantUnborn(session, ino);

  std::vector<RemovalGate::Guard> removals;
  Leases::Moving moving;
  std::vector<Task<Result<std::string>>> commands;
  std::map<InodeId, InodeId> storedAbove;  // for a new inode, its nearest ancestor that exists
  for (uint32_t index = 0; auto change : request.getBatch()) {
    std::vector<SessionId> openBy;
    if (const InodeId victim{change.getBatched().getVictim()}) {
      removals.push_back(removals_.enter(victim));
      openBy = sessions_.mayHold(victim);
      if (unborn->contains(victim)) openBy.push_back(session);  // its open is not recorded yet
    }
    // With too many names for Inode::linkDirs, a file counts as part of every new snapshot.
    if (change.getMutate().isLink()) moving = Leases::Moving(leases_);
    Draft draft = draftOfBatched(request, index++, openBy);
    Origin{change.getCaller(), peer.address(), peer.identity().key.id}.write(draft.command());
    if (change.getMutate().isMake()) {
      InodeId dir{change.getMutate().getMake().getParent()};
      if (const auto above = storedAbove.find(dir); above != storedAbove.end()) dir = above->second;
      storedAbove.emplace(change.getBatched().getIno(), dir);
      tiering_->steer(draft.command(), dir);
    }
    commands.push_back(proposer_.propose(std::move(draft)));
  }
  const auto replies = co_await whenAll(env_.reactor, std::move(commands));
  for (const auto& reply : replies) CO_TRY(reply);
  co_return answerBatch(request, replies);
}

// Requires: all changes have succeeded. `replies` are those of the state machine.
Result<OutMessage> Server::answerBatch(schema::MdsRequest::Reader request,
                                       const std::vector<Result<std::string>>& replies) {
  const SessionId session{request.getSession()};
  std::map<InodeId, const std::string*> affected;  // with the reply that created the inode, if any
  for (size_t i = 0; i < replies.size(); ++i) {
    const auto change = request.getBatch()[static_cast<uint32_t>(i)];
    for (InodeId ino : affectedBy(change))
      if (ino) affected.try_emplace(ino);
    if (change.getMutate().isMake()) affected[InodeId{change.getBatched().getIno()}] = &*replies[i];
  }
  bool revoked = !mayBatch(session);
  std::vector<Inode> inodes;
  for (const auto& [ino, made] : affected) {
    auto inode = state_.inode(ino);
    if (!inode) {
      forgetIfGone(ino);
      continue;
    }
    if (inode->isDirectory() && inode->nlink != 0 && !isDelegable(*inode)) revoked = true;
    inodes.push_back(std::move(*inode));
  }
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initBatch();
  reply.setRevoked(revoked);
  auto entries = reply.initInodes(static_cast<uint32_t>(inodes.size()));
  for (uint32_t i = 0; i < entries.size(); ++i) {
    leases_.describe(session, inodes[i], entries[i].initAttr());
    const std::string* made = affected.at(inodes[i].ino);
    if (made == nullptr || made->empty()) continue;
    FlatReader reader(asBytes(*made));
    if (const auto stored = reader.root<schema::MdsReply>(); stored.isEntry())
      entries[i].setChunks(stored.getEntry().getChunks());
  }
  return out;
}

}  // namespace cairn::mds
