#include "osd/service/scrubber.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <ranges>

#include "common/logging/log.h"
#include "common/reactor/pulse.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/peering.h"

namespace cairn::osd {

namespace {

constexpr Duration kLookEvery = 1s;
constexpr Duration kAfterFailure = 5s;
constexpr Duration kLongestScrubPause = 24h;
constexpr std::string_view kAsked = "scrub";
// Headers that are read in one step.
constexpr size_t kSizesAtOnce = 256;

std::string noteOf(GroupId group) {
  return "scrub." + std::to_string(group.pool.value) + "." + std::to_string(group.pg.value);
}

}  // namespace

std::string Scrubber::Times::text() const {
  std::string out = std::to_string(light) + " " + std::to_string(deep);
  if (lightMembers != 0 || deepMembers != 0)
    out += " " + std::to_string(lightMembers) + " " + std::to_string(deepMembers);
  return out;
}

Scrubber::Times Scrubber::Times::parse(std::string_view text) {
  const char *at = text.data(), *end = at + text.size();
  auto take = [&](auto& number) {
    const auto [after, error] = std::from_chars(at, end, number);
    at = error == std::errc() && after != end ? after + 1 : end;
  };
  Times times;
  take(times.light);
  take(times.deep);
  take(times.lightMembers);
  take(times.deepMembers);
  return times;
}

Scrubber::Scrubber(Env& env, ScrubOptions options, Store& store, MapState& map, GroupTable& groups,
                   MemberCalls& members, DamageList& damage)
    : env_(env),
      options_(options),
      store_(store),
      map_(map),
      groups_(groups),
      members_(members),
      damage_(damage),
      looking_(env.reactor),
      work_(env.reactor) {
  if (auto note = store_.note(kAsked)) asked_ = Times::parse(*note);
}

WallNs Scrubber::now() const {
  return env_.reactor.wallNow();
}

// Clamps future request and scrub times to the present, preserving their order. A clock that was
// set back must neither suppress scrubs nor repeat one endlessly.
void Scrubber::heedClock() {
  const WallNs latest = now();
  for (WallNs Times::* kind : {&Times::light, &Times::deep}) {
    const WallNs asked = std::min(asked_.*kind, latest);
    for (auto& [group, done] : known_)
      done.*kind = std::min(done.*kind, done.*kind < asked_.*kind ? asked - 1 : latest);
    asked_.*kind = asked;
  }
}

Task<Result<void>> Scrubber::request(bool deep) {
  heedClock();
  WallNs at = now();
  for (const auto& [group, done] : known_) at = std::max({at, done.light + 1, done.deep + 1});
  for (auto& [group, failure] : failed_) failure.pause = kAfterFailure;
  asked_.light = at;
  if (deep) asked_.deep = at;
  work_.set();
  co_return co_await store_.keepNote(std::string(kAsked), asked_.text());
}

Scrubber::Times Scrubber::times(GroupId group) {
  auto [at, isNew] = known_.try_emplace(group);
  if (isNew) {
    if (auto note = store_.note(noteOf(group))) at->second = Times::parse(*note);
    // If the group was never scrubbed here, or its time is in the future, its interval starts now.
    // A requested scrub is still due.
    if (at->second.light == 0 || std::max(at->second.light, at->second.deep) > now()) {
      auto begin = [&](WallNs asked) { return asked == 0 ? now() : std::min(now(), asked - 1); };
      at->second = {begin(asked_.light), begin(asked_.deep)};
      (void)store_.putNote(noteOf(group), at->second.text());
    }
  }
  return at->second;
}

std::optional<Scrubber::Due> Scrubber::due(GroupId group) {
  constexpr WallNs kNever = std::numeric_limits<WallNs>::max();
  const Times done = times(group);
  const int factor = options_.hours.contains(now()) ? 1 : 2;
  auto since = [&](WallNs last, size_t members, WallNs asked, Duration interval) {
    const PlacementGroup* lists = groups_.lists(group);
    if (factor == 1 && members != 0 && lists != nullptr && lists->inSync() > members) return last;
    const bool over = interval != Duration::zero() && now() - last > factor * interval.count();
    return std::min(last < asked ? asked : kNever, over ? last + interval.count() : kNever);
  };
  const WallNs deep = since(done.deep, done.deepMembers, asked_.deep, options_.deep);
  const WallNs light = since(done.light, done.lightMembers, asked_.light, options_.light);
  if (deep != kNever) return Due{true, std::min(deep, light), done.deep};
  if (light != kNever) return Due{false, light, done.light};
  return std::nullopt;
}

GroupRef Scrubber::next(Due& what) {
  heedClock();
  if (!map_.leased()) return nullptr;
  GroupRef first;
  for (const auto& [id, group] : groups_.all()) {
    // A group with joiners is scrubbed after they have joined. But a wait for room may never end.
    const bool settled =
        std::ranges::all_of(group->joiners, [](const auto& j) { return j.second->waitsForRoom; });
    if (!group->committable || !settled) continue;
    auto its = due(id);
    if (!its) continue;
    // A group whose scrub fails must not block the others, so it counts as due since its failure.
    if (auto at = failed_.find(id); at != failed_.end()) {
      const Duration ago = env_.reactor.now() - at->second.at;
      if (ago < at->second.pause) continue;
      its->since = std::max(its->since, now() - ago.count());
    }
    if (first && std::pair(its->since, its->last) >= std::pair(what.since, what.last)) continue;
    what = *its;
    first = group;
  }
  return first;
}

Task<void> Scrubber::run() {
  while (!stopped_) {
    work_.reset();
    Due what;
    GroupRef group = next(what);
    if (!group) {
      co_await work_.waitFor(kLookEvery);
      continue;
    }
    const WallNs began = now();
    Result<size_t> done = fail(Errc::kBadMessage, "a member's answer is not readable");
    try {
      done = co_await scrub(group, what.deep);
    } catch (const kj::Exception&) {  // `done` already holds the error
    }
    if (stopped_) break;
    if (!done) {
      env_.log.debug("a scrub has to wait", {{"pool", group->id.pool.value},
                                             {"group", group->id.pg.value},
                                             {"reason", done.error().text()}});
      // Each attempt downloads the group's data again, so the pause grows for a bucket.
      const Pool* pool = groups_.pool(group->id);
      const bool costly = pool != nullptr && pool->deviceClass == schema::DeviceClass::CLOUD;
      Failure& failure = failed_[group->id];
      failure = {env_.reactor.now(), std::clamp(4 * failure.pause, kAfterFailure,
                                                costly ? kLongestScrubPause : kAfterFailure)};
      continue;
    }
    failed_.erase(group->id);
    Times& times = known_[group->id];
    times.light = began;
    times.lightMembers = *done;
    if (what.deep) {
      times.deep = began;
      times.deepMembers = *done;
    }
    if (auto kept = store_.putNote(noteOf(group->id), times.text()); !kept)
      env_.log.warning("a scrub could not be recorded", {{"reason", kept.error().text()}});
  }
}

void Scrubber::stop() {
  stopped_ = true;
  work_.set();
}

Task<Result<std::map<ChunkId, ChunkCopy>>> Scrubber::copiesOf(GroupRef group, OsdId member,
                                                              bool sizes) {
  std::map<ChunkId, ChunkCopy> all;
  const PlacementGroup* lists = groups_.lists(group->id);
  if (lists == nullptr) co_return fail(Errc::kStaleEpoch, "the group is gone");
  if (member == map_.self()) {
    const uint8_t shard = lists->shardOf(member);
    auto here = changesHere(store_, inStore(group->id, shard), {});
    CO_TRY(here);
    for (size_t i = 0; i < here->size(); ++i) {
      const Changed& c = (*here)[i];
      if (c.removed || isStaged(c.chunk)) continue;
      ChunkCopy& copy = all[c.chunk] = {c.version, 0};
      if (!sizes) continue;
      if (i % kSizesAtOnce == 0) co_await yield(env_.reactor);
      auto info = store_.stat(inStore(c.chunk, shard));
      CO_TRY(info);
      if (*info) copy.blocks = (*info)->blocks;
    }
    co_return all;
  }
  Changed from;
  while (true) {
    auto page = co_await members_.changes(member, group->id, from, sizes);
    CO_TRY(page);
    for (size_t i = 0; i < page->changes.size(); ++i) {
      const Changed& c = page->changes[i];
      if (!c.removed && !isStaged(c.chunk)) all[c.chunk] = {c.version, sizes ? page->blocks[i] : 0};
    }
    if (!page->more) co_return all;
    from = page->changes.back();
  }
}

Task<Result<std::map<ChunkId, ChunkCopies>>> Scrubber::listAll(GroupRef group,
                                                               std::vector<OsdId> members,
                                                               bool sizes) {
  std::map<ChunkId, ChunkCopies> all;
  for (OsdId member : members) {
    auto theirs = co_await copiesOf(group, member, sizes);
    CO_TRY(theirs);
    for (const auto& [chunk, copy] : *theirs) all[chunk][member] = copy;
  }
  if (sizes) forgetChanged(group->id, all);
  co_return all;
}

bool Scrubber::wereEqual(GroupId group, ChunkId chunk) const {
  auto known = equal_.find(group);
  return known != equal_.end() && known->second.contains(chunk);
}

void Scrubber::noteEqual(GroupId group, ChunkId chunk, const ChunkCopies& copies) {
  size_t known = 0;
  for (const auto& [id, chunks] : equal_) known += chunks.size();
  if (known < options_.remembered) equal_[group].insert_or_assign(chunk, copies);
}

void Scrubber::forgetChanged(GroupId group, const std::map<ChunkId, ChunkCopies>& all) {
  std::erase_if(equal_, [&](const auto& g) { return !groups_.find(g.first); });
  std::erase_if(equal_[group], [&](const auto& e) {
    auto now = all.find(e.first);
    return now == all.end() || now->second != e.second;
  });
}

Task<Result<size_t>> Scrubber::scrub(GroupRef group, bool deep) {
  const PlacementGroup lists = *groups_.lists(group->id);
  const size_t width = groups_.pool(group->id)->width();
  size_t members = lists.inSync();
  // A chunk that becomes a suspect later may be newer than the list.
  auto gone = damage_.suspects(group->id, {}, SIZE_MAX) | std::ranges::to<std::set>();
  auto all = co_await listAll(group, lists.osds, !deep);
  CO_TRY(all);
  for (const auto& [chunk, copies] : *all) {
    const Pool* pool = groups_.pool(group->id);
    if (pool == nullptr) co_return fail(Errc::kCanceled, "the pool is gone");
    const auto [exists, versions, sizes] = groups_.kind(group->id).agreement(*pool, lists, copies);
    if (exists) gone.erase(chunk);
    if (!deep && versions && (sizes || wereEqual(group->id, chunk))) continue;
    if (stopped_ || group->over) co_return fail(Errc::kCanceled, "not the primary any more");
    const auto looked = co_await look(group, chunk);
    if (!looked && looked.error().code == Errc::kNoSpace) {
      env_.log.warning("a chunk cannot be repaired until an OSD has room",
                       {{"chunk", chunk.value}});
      damage_.repairLater(group->id, chunk);
      continue;
    }
    CO_TRY(looked);
    if (const PlacementGroup* now = groups_.lists(group->id))
      members = std::min(members, now->inSync());
    if (!deep && versions) noteEqual(group->id, chunk, copies);
  }
  for (ChunkId chunk : gone) damage_.forget(chunk);
  co_return members < width ? members : 0;
}

Task<Result<void>> Scrubber::look(GroupRef group, ChunkId chunk) {
  auto alone = co_await looking_.lock();
  auto mended = co_await groups_.kind(group->id).mend(group, chunk);
  CO_TRY(mended);
  found_ += mended->spared;
  note(group->id, chunk, mended->blocks, std::move(mended->lost));
  co_return Result<void>{};
}

void Scrubber::note(GroupId group, ChunkId chunk, uint64_t mended, std::vector<BlockRange> lost) {
  if (mended != 0)
    env_.log.warning("a scrub has repaired a chunk", {{"chunk", chunk.value}, {"blocks", mended}});
  found_ += mended;
  repaired_ += mended;
  if (!damage_.looked(group, chunk, std::move(lost))) return;
  ++found_;
  env_.log.error("a chunk has blocks with no good copy left", {{"chunk", chunk.value}});
}

ScrubProgress Scrubber::progress() {
  ScrubProgress p;
  p.errorsFound = found_;
  p.errorsRepaired = repaired_;
  p.unrepairable = damage_.lost().size();
  p.damaged = damage_.damagedGroups(ScrubProgress::kMaxDamaged);
  for (const auto& [id, group] : groups_.all()) {
    if (due(id)) ++p.groupsLeft;
    const Times done = times(id);
    if (p.oldestNs == 0 || done.light < p.oldestNs) p.oldestNs = done.light;
  }
  return p;
}

}  // namespace cairn::osd
