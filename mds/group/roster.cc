#include "mds/group/roster.h"

#include <algorithm>
#include <tuple>

#include "common/logging/log.h"

namespace cairn::mds {
namespace {

using Standing = FollowerLink::Standing;

constexpr Duration kRecordCheckInterval = 3s;
constexpr Duration kRemovalPatience = 4s;

std::string whyNotInSync(const FollowerLink& link) {
  if (std::string failure = link.failure(); !failure.empty()) return failure;
  for (size_t area = 0; area < kFileAreas; ++area)
    if (link.filesFail(area)) return "the leader cannot read its files for it";
  return "it is about to join";
}

}  // namespace

Roster::Roster(Term& term, Arbiter& arbiter)
    : term_(term), arbiter_(arbiter), scope_(term.env.reactor) {
  addLinks();
  scope_.spawn(run());
}

FollowerLink* Roster::successor() {
  if (!arbiterProblem_.empty()) return nullptr;
  const auto fitness = [](const FollowerLink& link) {
    return std::tuple(link.canRelieve(), link.problem().empty(), link.preferredFor(),
                      link.freeBytes());
  };
  FollowerLink* best = nullptr;
  for (FollowerLink& link : links_)
    if (term_.record.isInSync(link.member.token) && link.failure().empty() &&
        (best == nullptr || fitness(link) > fitness(*best)))
      best = &link;
  return best;
}

Task<void> Roster::close() {
  if (FollowerLink* next = successor()) co_await next->handOver();
  co_await scope_.join();
  for (FollowerLink& link : links_) scope_.spawn(link.close());
  co_await scope_.join();
}

void Roster::addLinks() {
  for (const GroupMember& member : term_.record.members)
    if (member.id != term_.record.leader && linkTo(member.token) == nullptr)
      links_.emplace_back(term_, member);
}

const FollowerLink* Roster::linkTo(uint64_t token) const {
  for (const FollowerLink& link : links_)
    if (link.member.token == token) return &link;
  return nullptr;
}

TimePoint Roster::permittedUntil() const {
  TimePoint until = TimePoint::max();
  for (const FollowerLink& link : links_)
    if (link.standing == Standing::kInSync)
      until = std::min(until, link.confirmedAt() + term_.options.timeout);
  return until;
}

bool Roster::mayAnswer() const {
  return !term_.ended.isSet() && term_.env.reactor.now() < permittedUntil();
}

bool Roster::allNeeded(const std::function<bool(const FollowerLink&)>& test) const {
  return std::ranges::all_of(links_, [&](const FollowerLink& link) {
    return link.standing == Standing::kOut || test(link);
  });
}

Result<void> Roster::join(uint64_t token, const std::string& address) {
  TRY(parseEndpoint(address));
  const GroupMember* known = term_.record.withToken(token);
  if (known != nullptr && known->addr == address) return {};
  bool replaces = false;
  for (const GroupMember& other : term_.record.members) {
    if (other.token != token && other.addr != address) continue;
    replaces = true;
    if (const FollowerLink* link = linkTo(other.token); link != nullptr && link->down()) continue;
    return fail(Errc::kBusy, other.token == token
                                 ? "the data directory is a copy of that of " + other.label() +
                                       "; a new member must start with an empty directory"
                                 : other.label() + " has the same address; correct mds.advertise");
  }
  if (!replaces && term_.record.members.size() + joining_.size() >= GroupRecord::kMaxMembers)
    return fail(Errc::kBusy, "the group is full; remove a member: cairn mds rm ID");
  joining_[token] = address;
  term_.review.fire();
  return {};
}

Task<Result<void>> Roster::remove(uint32_t id) {
  const GroupMember* member = term_.record.withId(id);
  if (member == nullptr)
    co_return fail(Errc::kNotFound, "there is no mds." + std::to_string(id) + "; see cairn mds ls");
  if (const FollowerLink* link = linkTo(member->token); link == nullptr || !link->down())
    co_return fail(Errc::kBusy, member->label() + " is running; stop it first");
  removing_.insert(id);
  term_.review.fire();
  Reactor& reactor = term_.env.reactor;
  const TimePoint deadline = reactor.now() + kRemovalPatience;
  while (term_.record.withId(id) != nullptr) {
    if (term_.ended.isSet() || reactor.now() >= deadline)
      co_return fail(Errc::kTimeout, arbiter_.place() + ": not changed yet; see cairn mds ls");
    co_await term_.progress.event().waitFor(deadline - reactor.now());
  }
  co_return Result<void>{};
}

// A follower that is a little slower than the others would never have all committed entries. So
// commits first wait for it, and only then is it listed.
void Roster::admit(FollowerLink& link, bool urgent) {
  bool mirrored = true, current = link.has(term_.replica.applied().index);
  for (size_t area = 0; area < kFileAreas; ++area) {
    mirrored = mirrored && link.files(area) != 0;
    current = current && link.files(area) >= filesShared[area];
  }
  const bool rested = urgent || term_.env.reactor.now() >= link.restUntil;
  if (link.standing == Standing::kOut && link.caughtUp() && mirrored && rested)
    link.standing = Standing::kJoining;
  if (link.standing == Standing::kJoining && current) link.standing = Standing::kInSync;
}

GroupRecord Roster::nextRecord() {
  GroupRecord next = term_.record;
  if (oldLeasesOver) next.timing = term_.options.timing();
  const bool urgent = !allNeeded([](const FollowerLink& link) { return link.failure().empty(); });
  for (FollowerLink& link : links_) {
    if (link.failure().empty()) admit(link, urgent);
    if (link.standing == Standing::kInSync) next.withToken(link.member.token)->inSync = true;
  }
  for (const FollowerLink& link : links_)
    if (!link.failure().empty()) next.takeOut(link.member.id);

  for (const auto& [token, address] : std::exchange(joining_, {})) {
    if (GroupMember* known = next.withToken(token))
      known->addr = address;
    else
      next.members.push_back({next.nextId++, token, address, false});
  }
  // A member with a new disk joins under a new id, and replaces the old entry of its address.
  for (const GroupMember& old : next.members)
    for (const GroupMember& newer : next.members)
      if (!old.inSync && old.addr == newer.addr && old.id < newer.id) removing_.insert(old.id);
  std::erase_if(next.members, [&](const GroupMember& m) { return removing_.contains(m.id); });
  removing_.clear();
  return next;
}

Task<void> Roster::run() {
  Reactor& reactor = term_.env.reactor;
  TimePoint checkAt = reactor.now() + kRecordCheckInterval;
  while (!term_.ended.isSet()) {
    if (GroupRecord next = nextRecord(); next != term_.record) {
      co_await store(std::move(next));
    } else if (reactor.now() >= checkAt) {
      const auto stored = co_await arbiter_.read();
      noteArbiter(stored ? "" : stored.error().message);
      if (stored && *stored != term_.record.encode()) co_await store(term_.record);
      checkAt = reactor.now() + kRecordCheckInterval;
    } else {
      co_await term_.review.event().waitFor(term_.record.timing.heartbeat());
    }
  }
}

// Repeats the swap until its outcome is known.
Task<void> Roster::store(GroupRecord next) {
  Reactor& reactor = term_.env.reactor;
  const GroupTiming timing = next.timing;
  ++next.serial;
  const std::string wanted = next.encode(), current = term_.record.encode();
  std::string expected = current;
  TimePoint nextSilence = reactor.now() + timing.timeout;
  while (!term_.ended.isSet()) {
    const auto stored = co_await arbiter_.swap(std::exchange(expected, current), wanted);
    if (stored && *stored == wanted) co_return co_await adopt(std::move(next));
    if (stored) {
      const auto other = GroupRecord::decode(*stored);
      if (other && (other->group != next.group || other->serial >= next.serial))
        co_return term_.end("another member has taken over");
      noteArbiter(arbiter_.place() + ": the group's record was lost");
      if (mayAnswer()) expected = *stored;  // no later record can have counted
    } else {
      noteArbiter(stored.error().message);
      if (!mayAnswer() && reactor.now() >= nextSilence) {
        // Lets a follower take over if it still reaches the arbiter.
        term_.silentUntil = reactor.now() + 2 * timing.promise();
        nextSilence = term_.silentUntil + 2 * timing.promise();
      }
    }
    if (expected == current) co_await term_.ended.waitFor(timing.heartbeat());
  }
}

Task<void> Roster::adopt(GroupRecord next) {
  if (term_.ended.isSet()) co_return;
  noteArbiter("");
  std::list<FollowerLink> retired;
  for (auto it = links_.begin(); it != links_.end();) {
    const auto link = it++;
    const GroupMember* member = next.withToken(link->member.token);
    const bool inSync = next.isInSync(link->member.token);
    if (member == nullptr || inSync != term_.record.isInSync(link->member.token))
      term_.env.log.info(member == nullptr ? "member removed"
                         : inSync          ? "member is in sync"
                                           : "member is out of sync",
                         {{"member", link->member.label()}});
    if (!inSync && link->standing == Standing::kInSync) link->standing = Standing::kOut;
    if (member == nullptr || member->addr != link->member.addr)
      retired.splice(retired.end(), links_, link);
  }
  term_.record = std::move(next);
  term_.silentUntil = {};
  addLinks();
  term_.progress.fire();
  term_.newEntries.fire();
  term_.onConfirmed();
  for (FollowerLink& link : retired) co_await link.close();
  if (!co_await term_.replica.remember(term_.record)) term_.end("the disk has failed");
}

void Roster::noteArbiter(std::string problem) {
  if (arbiterProblem_.empty() && !problem.empty())
    term_.env.log.warning("the group's record is unavailable", {{"reason", problem}});
  arbiterProblem_ = std::move(problem);
}

GroupStatus Roster::status() const {
  GroupStatus status;
  if (!arbiterProblem_.empty())
    status.problems.push_back("if a metadata server fails, the cluster waits: " + arbiterProblem_);
  for (const FollowerLink& link : links_) {
    MemberStatus member = link.down() ? MemberStatus{} : link.reported();
    member.id = link.member.id;
    member.addr = link.member.addr;
    member.down = link.down();
    member.inSync = term_.record.isInSync(link.member.token);
    status.followers.push_back(std::move(member));
    const std::string label = link.member.label(), failure = link.failure();
    if (link.down())
      status.problems.push_back(label + " is down (" + failure +
                                "); start it, or remove it: cairn mds rm " +
                                std::to_string(link.member.id));
    else if (!failure.empty() || !term_.record.isInSync(link.member.token))
      status.problems.push_back(label + " is not in sync: " + whyNotInSync(link));
    if (!link.down() && !link.problem().empty())
      status.problems.push_back(label + ": " + link.problem());
  }
  return status;
}

}  // namespace cairn::mds
