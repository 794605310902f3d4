#include "tools/cairn/fsck_repair.h"

#include <algorithm>
#include <map>

#include "common/reactor/sync.h"

namespace cairn::tools {

namespace {

// To verify leaks, the metadata server scans all its chunks.
constexpr Duration kLeaksTimeout = 1h;
// Strays are removed ten seconds after their group becomes clean; a scrub reports its progress.
constexpr Duration kNoProgress = 30s;
constexpr Duration kLookEvery = 1s;

Repair untouched(Trouble trouble) {
  switch (trouble) {
    case Trouble::kLength:
      return {false, "the length of the file has changed: run cairn fsck again"};
    case Trouble::kLost:
      return {false, "no in-sync OSD has the chunk: write the file again, or delete it"};
    case Trouble::kWrongGroup:
      return {false, "the origin of this copy is unknown; clients do not read it from that group"};
    case Trouble::kDamaged:
      return {false, "no valid copy is left: write the bytes again, or delete the file"};
    case Trouble::kDoubtful:
      return {false, "compare the file with another copy of it"};
    case Trouble::kUnclear:
      return {false, "the finding could not be confirmed: run cairn fsck again"};
    case Trouble::kStray:
      return {false,
              "the OSD has not removed the copy yet, and keeps it while the group has damaged "
              "data: run cairn fsck again later"};
    case Trouble::kDiffers:
      return {false, "no scrub of the group has made the copies equal yet: run cairn fsck again"};
    case Trouble::kLeaked:
      return {
          false,
          "the metadata server does not confirm that the chunk is leaked: run cairn fsck again"};
  }
  return {};
}

Task<Result<void>> removeLeaked(MdsConnection& connection, const std::vector<Finding>& findings,
                                std::vector<Repair>& repairs) {
  std::map<ChunkId, PoolId> leaked;
  for (const Finding& f : findings)
    if (f.trouble == Trouble::kLeaked) leaked[f.chunk] = f.pool;
  if (leaked.empty()) co_return Result<void>{};
  auto reply = co_await connection.ask(
      [&](schema::MdsRequest::Builder b) {
        auto list = b.initRemoveLeaked(static_cast<uint32_t>(leaked.size()));
        uint32_t i = 0;
        for (auto [chunk, pool] : leaked) {
          list[i].setChunk(chunk.value);
          list[i++].setPool(pool.value);
        }
      },
      kLeaksTimeout);
  CO_TRY(reply);
  std::set<ChunkId> removed;
  for (uint64_t id : reply->body<schema::MdsReply>().getLeaked()) removed.emplace(id);
  for (size_t i = 0; i < findings.size(); ++i)
    if (findings[i].trouble == Trouble::kLeaked && removed.contains(findings[i].chunk))
      repairs[i] = {true, "the metadata server removes the chunk"};
  co_return Result<void>{};
}

Task<Result<void>> doubtTails(MdsConnection& connection, const std::vector<Finding>& findings,
                              std::vector<Repair>& repairs) {
  for (size_t i = 0; i < findings.size(); ++i) {
    if (findings[i].trouble != Trouble::kLength) continue;
    const InodeId ino = findings[i].file->ino;
    auto attr =
        co_await connection.ask([&](schema::MdsRequest::Builder b) { b.setGetattr(ino.value); });
    if (!attr && attr.error().code == Errc::kStale) continue;  // deleted
    CO_TRY(attr);
    auto reply = co_await connection.ask([&](schema::MdsRequest::Builder b) {
      auto tail = b.initMutate().initTailDoubted();
      tail.setIno(ino.value);
      tail.setSize(attr->body<schema::MdsReply>().getAttr().getSize());
    });
    if (!reply && reply.error().code == Errc::kStale) continue;
    CO_TRY(reply);
    repairs[i] = {true, "the extra data will be zeroed before the file grows"};
  }
  co_return Result<void>{};
}

// True if the primary's scrub would copy the chunk to the other members rather than remove theirs.
bool scrubWouldMend(const ClusterMap& map, const Finding& f, OsdId primary) {
  return map.pool(f.pool)->erasureCoded() ||
         std::ranges::any_of(f.stored, [&](const StoredChunk& s) { return s.osd == primary; });
}

// A scrub covers all groups of a primary. A primary that lacks any chunk that other members hold is
// therefore not asked to scrub at all.
Task<Result<void>> startScrubs(OsdCalls& calls, const ClusterMap& map,
                               const std::vector<Finding>& findings, std::vector<Repair>& repairs,
                               std::vector<size_t>& waiting) {
  std::map<size_t, OsdId> scrubs;  // index of a finding -> its primary
  std::map<OsdId, std::string> refused;
  for (size_t i = 0; i < findings.size(); ++i) {
    if (findings[i].trouble != Trouble::kDiffers) continue;
    auto group = map.group(findings[i].pool, findings[i].pg);
    CO_TRY(group);
    if ((*group)->osds.empty()) continue;
    const OsdId primary = (*group)->osds.front();
    const std::string name = "osd." + std::to_string(primary.value);
    if (scrubWouldMend(map, findings[i], primary)) {
      scrubs[i] = primary;
    } else {
      repairs[i].text =
          name + " is the primary and lacks the chunk: it is unknown which OSD is right";
      refused[primary] = name +
                         " is the primary and lacks a chunk in another group: its scrub would "
                         "delete that chunk from the other OSDs";
    }
  }
  std::set<OsdId> asked;
  for (auto [i, primary] : scrubs) {
    if (!refused.contains(primary) && asked.insert(primary).second) {
      OutMessage m;
      m.body<schema::OsdRequest>().initScrub().setDeep(false);
      auto reply = co_await calls.ask(*map.osd(primary), std::move(m), kListTimeout);
      if (!reply)
        refused[primary] = "osd." + std::to_string(primary.value) +
                           " could not be asked to scrub: " + reply.error().text();
    }
    if (auto why = refused.find(primary); why != refused.end())
      repairs[i].text = why->second;
    else
      waiting.push_back(i);
  }
  co_return Result<void>{};
}

// A finding also disappears if an OSD that takes part in it goes down. `before` is the map at the
// start of the check.
bool allAnswer(const Finding& f, const ClusterMap& before, const ClusterMap& now) {
  std::vector<OsdId> osds;
  if (const auto group = before.group(f.pool, f.pg); group && f.trouble == Trouble::kDiffers)
    osds = (*group)->osds;
  for (const StoredChunk& s : f.stored) osds.push_back(s.osd);
  return std::ranges::all_of(osds, [&](OsdId id) { return now.osd(id) && now.osd(id)->up; });
}

// Waits until all findings in `waiting` are gone, or nothing has improved for kNoProgress.
Task<Result<void>> awaitThem(Env& env, MdsConnection& connection, OsdCalls& calls,
                             const ClusterMap& before, const std::vector<Finding>& findings,
                             std::vector<Repair>& repairs, std::vector<size_t> waiting) {
  uint64_t groupsLeft = UINT64_MAX;
  TimePoint better = env.reactor.now();
  while (!waiting.empty() && env.reactor.now() - better < kNoProgress) {
    co_await sleepFor(env.reactor, kLookEvery);
    auto status = co_await connection.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
    CO_TRY(status);
    auto now = status->body<schema::MdsReply>().getStatus();
    const ClusterMap map = ClusterMap::read(now.getMap());
    if (const uint64_t left = now.getScrub().getGroupsLeft(); left != groupsLeft) {
      groupsLeft = left;
      better = env.reactor.now();
    }
    std::vector<size_t> still;
    for (size_t i : waiting) {
      auto found = co_await findAgain(env, calls, map, findings[i]);
      if (!found && !found.error().retryable()) co_return fail(std::move(found).error());
      if (!found || !found->empty() || !allAnswer(findings[i], before, map))
        still.push_back(i);
      else
        repairs[i] = {true, findings[i].trouble == Trouble::kStray
                                ? "the OSD has removed the copy"
                                : "the members of its group are equal"};
    }
    if (still.size() != waiting.size()) better = env.reactor.now();
    waiting = std::move(still);
  }
  co_return Result<void>{};
}

}  // namespace

Task<Result<std::vector<Repair>>> repairAll(Env& env, MdsConnection& connection, OsdCalls& calls,
                                            const ClusterMap& checked,
                                            const std::vector<Finding>& findings, bool all) {
  std::vector<Repair> repairs;
  for (const Finding& f : findings) repairs.push_back(untouched(f.trouble));
  CO_TRY(co_await removeLeaked(connection, findings, repairs));
  CO_TRY(co_await doubtTails(connection, findings, repairs));
  auto map = co_await askMap(connection);
  CO_TRY(map);
  std::vector<size_t> waiting;
  if (all) CO_TRY(co_await startScrubs(calls, *map, findings, repairs, waiting));
  for (size_t i = 0; i < findings.size(); ++i)
    if (findings[i].trouble == Trouble::kStray) waiting.push_back(i);
  CO_TRY(
      co_await awaitThem(env, connection, calls, checked, findings, repairs, std::move(waiting)));
  co_return repairs;
}

}  // namespace cairn::tools
