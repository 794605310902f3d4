#include "tools/tierd/planner.h"

#include <algorithm>

#include "common/base/text.h"
#include "common/cluster/health.h"
#include "common/config/config.h"

namespace cairn::tiering {

// The move that the file would make to relieve a crowded pool.
Move Planner::eviction(const Rule& rule, const FileInfo& file) {
  for (size_t at = 0; at + 1 < rule.stages.size(); ++at) {
    const PoolId from = rule.stages[at].pool;
    if (room_.percent(from) <= rule.highPercent) continue;
    Move move{file, {}, Reason::kRoom, rule.lowPercent, true};
    std::erase_if(move.file.chunks, [from](const FileChunk& c) { return c.pool != from; });
    if (move.file.chunks.empty()) continue;
    for (const Stage& stage : std::span(rule.stages).subspan(at + 1)) {
      move.to = stage;
      if (file.size <= stage.largerBytes || !room_.relieves(from, stage.pool)) continue;
      // Age never moves a file back up, so a short outage must not send files past their stage.
      // They skip it only if writers are about to run out of space.
      const std::string& why = obstacle(stage.pool, true);
      const bool skips = !why.empty() && room_.percent(from) > kFullPercent;
      if (!skips && room_.fits(move, kFullPercent)) return move;
      if (skips)
        move.lowPercent = std::max<decltype(move.lowPercent)>(move.lowPercent, kFullPercent);
      plan_.problems.insert(skips ? why : noRoomText(move));
    }
  }
  return {};
}

// True once for a file: for the last of its names.
bool Planner::allNamesAgree(const Move& move, bool pinnedItself) {
  if (move.file.nlink <= 1) return true;
  Linked& file = linked_.try_emplace(move.file.ino, Linked{move.to.pool}).first->second;
  if (file.to == move.to.pool) ++file.names;
  return (pinnedItself || file.names >= move.file.nlink) && !std::exchange(file.taken, true);
}

WallNs Planner::consider(const Policy& policy, const FileInfo& file, bool pinnedItself) {
  ++plan_.files;
  const Rule& rule = policy.rule;
  Move move = decide(policy, file, now_);
  const WallNs next = move.file.chunks.empty() ? nextChange(policy, file, now_) : now_;
  if (room_.crowded(rule)) {
    for (const Stage& stage : std::span(rule.stages).first(rule.stages.size() - 1))
      if (room_.percent(stage.pool) > rule.highPercent) crowded_[stage.pool] = rule.highPercent;
    Move early = move.reason == Reason::kPin ? Move() : eviction(rule, file);
    move.urgent = !early.file.chunks.empty();
    const bool leavesAnyway = move.reason == Reason::kAge && !move.file.chunks.empty() &&
                              room_.fits(move, kFullPercent) &&
                              obstacle(move.to.pool, true).empty();
    if (move.urgent && !leavesAnyway) move = std::move(early);
  }
  if (move.file.chunks.empty() || !allNamesAgree(move, pinnedItself)) return next;
  if (move.reason == Reason::kRoom) {
    evictable_.emplace(policy.pin.byHeat ? now_ : file.usedNs(move.to.byMtime), std::move(move));
    if (evictable_.size() > limit_) evictable_.erase(std::prev(evictable_.end()));
    return next;
  }
  plan_.due[move.to.pool].add(move.file.bytes());
  auto& moves = wanted_[{move.reason, move.to.pool}];
  if (moves.size() < limit_) moves.push_back(std::move(move));
  return next;
}

// Why no move may go into the pool now; empty: moves may.
const std::string& Planner::obstacle(PoolId id, bool urgent) {
  auto [known, isNew] = obstacles_.try_emplace({id, urgent});
  std::string& why = known->second;
  if (!isNew) return why;
  const Pool* pool = room_.map().pool(id);
  if (pool == nullptr) return why = "pool " + std::to_string(id.value) + " does not exist";
  const PgCounts groups = countPgs(room_.map(), *pool);
  const bool rebuilds = std::ranges::any_of(pool->pgs, [pool](const PlacementGroup& group) {
    return group.inSync() < pool->width() && !group.joining.empty();
  });
  if (groups.clean + groups.recovering == 0 || (rebuilds && !urgent))
    why = "pool " + pool->name + " lacks copies: moves into it wait; see: cairn status";
  return why;
}

// Why `move` does not fit. Of the files that are too large for a pool, only the first is named.
std::string Planner::noRoomText(const Move& move) {
  const Pool& pool = *room_.map().pool(move.to.pool);
  Move part = move;
  part.file.chunks.resize(1);
  if (!room_.fits(part, kFullPercent)) return fullPoolText(pool);
  std::string& text = tooLarge_[move.to.pool];
  if (text.empty())
    text = "pool " + pool.name + " lacks room for large files, such as " +
           quotedName(move.file.path) + " (" + formatBytes(move.file.bytes()) +
           (move.file.uncounted ? " with its holes); if it is sparse, see cairn-tierd(8)"
                                : std::string("); ") + kRoomAdvice);
  return text;
}

void Planner::admit(Move move) {
  std::string why = obstacle(move.to.pool, move.urgent);
  // These moves would only be undone by the high mark.
  const bool optional = move.reason == Reason::kHeat || move.reason == Reason::kStray;
  if (why.empty() && !room_.fits(move, kFullPercent)) why = noRoomText(move);
  if (why.empty() && optional && !room_.fits(move, move.lowPercent))
    why = "pool " + room_.map().pool(move.to.pool)->name +
          " has reached its low mark: files that belong in it stay where they are";
  if (!why.empty()) {
    plan_.problems.insert(std::move(why));
    ++plan_.waiting;
    return;
  }
  room_.apply(move);
  plan_.moves.push_back(std::move(move));
}

Plan Planner::finish() && {
  const auto admitAll = [this](Reason reason) {
    for (auto& [key, moves] : wanted_)
      if (key.first == reason)
        for (Move& move : moves) admit(std::move(move));
  };
  admitAll(Reason::kPin);
  admitAll(Reason::kAge);  // before evictions, which it may make needless
  for (auto& [usedNs, move] : evictable_) {
    if (room_.percent(move.file.chunks.front().pool) <= move.lowPercent) continue;
    plan_.due[move.to.pool].add(move.file.bytes());
    admit(std::move(move));
  }
  admitAll(Reason::kHeat);
  admitAll(Reason::kStray);
  std::ranges::sort(plan_.moves, {}, [](const Move& m) {
    return std::tuple(m.urgent ? Reason::kRoom : m.reason, m.file.usedNs(m.to.byMtime), m.file.ino);
  });
  for (const auto& [pool, mark] : crowded_)
    if (room_.percent(pool) > mark)
      plan_.problems.insert("pool " + room_.map().pool(pool)->name +
                            " stays above its high mark of " + std::to_string(mark) +
                            " %: too few of its files can move down");
  plan_.linkedFiles = static_cast<uint64_t>(
      std::ranges::count_if(linked_, [](const auto& file) { return !file.second.taken; }));
  return std::move(plan_);
}

}  // namespace cairn::tiering
