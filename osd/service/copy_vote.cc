#include "osd/service/copy_vote.h"

#include <algorithm>

#include "common/logging/log.h"
#include "osd/service/equalizer.h"
#include "osd/service/own_blocks.h"

namespace cairn::osd {

void CopyVote::count(Ballot& ballot, uint32_t block, const BlockHash& ours,
                     const std::vector<std::pair<OsdId, BlockHash>>& theirs,
                     const std::set<OsdId>& voters) {
  std::map<BlockHash, size_t> votes;
  if (ours != kDamagedHash) votes[ours] = 1;
  for (const auto& [member, hash] : theirs)
    if (hash != kDamagedHash && voters.contains(member)) ++votes[hash];
  BlockHash right = ours;
  // A block that is damaged here is repaired from any member that has it.
  if (ours != kDamagedHash && votes.size() > 1) {
    ++ballot.disputed;
    for (const auto& [hash, n] : votes)
      if (n > votes[right]) right = hash;
  }
  if (right != ours)
    ballot.outvoted.emplace_back(
        block, std::ranges::find(theirs, right, &std::pair<OsdId, BlockHash>::second)->first);
  for (const auto& [member, hash] : theirs)
    if (hash != right || right == kDamagedHash) ballot.differ.insert(member);
}

Task<Result<CopyVote::Ballot>> CopyVote::ask(const GroupRef& group, ChunkId chunk,
                                             const std::vector<OsdId>& members, BlockRange range) {
  const auto offset = static_cast<uint32_t>(range.from * kBlockSize);
  const auto length = static_cast<uint32_t>((range.to - range.from) * kBlockSize);
  Ballot ballot;
  if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
  auto info = store_.stat(chunk);
  CO_TRY(info);
  if (!*info) {
    ballot.differ.insert(members.begin(), members.end());
    co_return ballot;
  }
  std::vector<Task<Result<MemberDigest>>> asks;
  for (OsdId id : members) asks.push_back(members_.digest(id, group->id, chunk, offset, length));
  auto answers = co_await whenAll(env_.reactor, std::move(asks));
  auto ours = co_await ownHashes(store_, chunk, range);
  CO_TRY(ours);
  auto end = endOf(store_, chunk);
  CO_TRY(end);
  ballot.end = *end;
  std::set<OsdId> voters;
  for (size_t i = 0; i < members.size(); ++i) {
    CO_TRY(answers[i]);
    CO_TRY(group->counts(members[i]));
    ballot.end = std::max<uint64_t>(ballot.end, answers[i]->end);
    if (answers[i]->exists && answers[i]->version >= (*info)->version)
      voters.insert(members[i]);
    else
      ballot.differ.insert(members[i]);
  }
  for (uint32_t i = 0; i < range.to - range.from; ++i) {
    std::vector<std::pair<OsdId, BlockHash>> theirs;
    for (size_t m = 0; m < members.size(); ++m)
      theirs.emplace_back(members[m], answers[m]->hashes[i]);
    if (std::ranges::any_of(theirs, [&](const auto& t) { return t.second != (*ours)[i]; }) ||
        (*ours)[i] == kDamagedHash)
      count(ballot, range.from + i, (*ours)[i], theirs, voters);
  }
  co_return ballot;
}

Task<Result<CopyVote::Outcome>> CopyVote::hold(GroupRef group, ChunkId chunk,
                                               std::vector<OsdId> members) {
  Outcome out;
  auto entry = chunks_.use(chunk);
  uint64_t disputed = 0;
  for (uint32_t from = 0; from < kBlocksPerChunk; from += kStretch) {
    auto turn = co_await throttle_.turn();
    const BlockRange stretch{from, std::min<uint32_t>(from + kStretch, kBlocksPerChunk)};
    auto guard = co_await entry->lock.lock(stretch.from, stretch.to, false);
    auto ballot = co_await ask(group, chunk, members, stretch);
    CO_TRY(ballot);
    // Ask again with the whole chunk locked. No write is then in flight, so a member that lacks
    // changes is really stale.
    if (!ballot->unanimous()) {
      guard.unlock();
      guard = co_await entry->lock.lock(0, kBlocksPerChunk, false);
      ballot = co_await ask(group, chunk, members, stretch);
      CO_TRY(ballot);
    }
    if (!ballot->outvoted.empty()) {
      guard.unlock();
      guard = co_await entry->lock.lock(0, kBlocksPerChunk, true);
      ballot = co_await ask(group, chunk, members, stretch);
      CO_TRY(ballot);
      for (auto [block, member] : ballot->outvoted) {
        CO_TRY(co_await healer_.take(group, chunk, block, member));
        ++out.taken;
      }
    }
    disputed += ballot->disputed;
    out.differ.merge(ballot->differ);
    if (uint64_t{stretch.to} * kBlockSize >= ballot->end) break;
  }
  if (disputed != 0) {
    probe_.disputed += disputed;
    env_.log.error("copies of a chunk differ, and all of them match their checksums",
                   {{"chunk", chunk.value},
                    {"blocks", disputed},
                    {"kept_of_most_copies", out.taken},
                    {"kept_of_the_primary", disputed - out.taken}});
  }
  co_return out;
}

}  // namespace cairn::osd
