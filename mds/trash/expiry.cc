#include "mds/trash/expiry.h"

#include <algorithm>

#include "common/cluster/capacity.h"
#include "common/logging/log.h"

namespace cairn::mds {

uint64_t TrashExpiry::total(uint64_t TrashBin::* field) const {
  uint64_t sum = 0;
  for (const auto& [dir, bin] : state_.trash().bins()) sum += bin.*field;
  return sum;
}

bool TrashExpiry::mayFree() const {
  const uint64_t bytes = total(&TrashBin::bytes);
  return bytes != 0 && (!search_.exhausted || bytes != search_.trashBytes);
}

// The sizes of the compressed data in `pools`, counting one copy.
CompressedSize TrashExpiry::compressedIn(const ClusterMap& map,
                                         std::span<const PoolId> pools) const {
  CompressedSize sum;
  for (const auto& [osd, activity] : osds_.activities())
    for (const auto& [id, size] : activity.compressed)
      if (const Pool* pool = map.pool(id); pool != nullptr && std::ranges::count(pools, id) != 0)
        sum += {dataBytes(size.originalBytes, *pool), dataBytes(size.storedBytes, *pool)};
  return sum;
}

// The trash is not counted by pool, so all of it is assumed to lie in `pools`. Its compressed size
// is unknown too. An estimate that is too high lets a hopeless request empty the trash, so the
// trash is assumed to hold as much of the compressed data as it can.
uint64_t TrashExpiry::roomIfPurged(const ClusterMap& map, std::span<const PoolId> pools) const {
  uint64_t room = total(&TrashBin::bytes), size = 0;
  if (room == 0) return 0;
  const CompressedSize packed = compressedIn(map, pools);
  if (packed.storedBytes < packed.originalBytes) {
    const double saving =
        1 - static_cast<double>(packed.storedBytes) / static_cast<double>(packed.originalBytes);
    room -=
        static_cast<uint64_t>(saving * static_cast<double>(std::min(room, packed.originalBytes)));
  }
  for (PoolId id : pools) {
    const Capacity space = map.pool(id) ? capacity(map, *map.pool(id)) : Capacity{};
    room += space.bytesFree;
    size += space.bytesTotal;
  }
  return std::min(room, size);
}

Result<void> TrashExpiry::addExpired(const TrashBin& bin, WallNs restoredNs,
                                     std::vector<TrashRef>& batch) {
  const WallNs now = env_.reactor.wallNow();
  int64_t cutoffNs = now - Duration(bin.keepSec * 1s).count();
  // A restore puts files back that had been rescued from the trash, so their time begins again.
  if (cutoffNs < restoredNs && restoredNs <= now) cutoffNs = INT64_MIN;
  uint64_t excess = bin.maxBytes != 0 && bin.bytes > bin.maxBytes ? bin.bytes - bin.maxBytes : 0;
  // Entries join bin 0 in any order, so its head is not remembered.
  const Head head = bin.dir ? heads_[bin.dir] : Head();
  if (bin.entries == 0 || batch.size() == kMaxPurgedAtOnce ||
      (head.timeNs > cutoffNs && excess == 0))
    return {};
  auto entries = state_.trash().queuedIn(
      bin.dir, head.after, std::min<size_t>(bin.entries, kMaxPurgedAtOnce - batch.size()));
  TRY(entries);
  if (entries->empty()) return {};
  heads_[bin.dir] = {entries->front().ref.id - 1, entries->front().timeNs};
  for (const TrashEntry& entry : *entries) {
    if (entry.timeNs > cutoffNs && excess == 0) break;
    excess -= std::min(excess, entry.bytes);
    batch.push_back(entry.ref);
  }
  return {};
}

// A round frees a hundredth of the smallest nearly full pool. The pause after it lets the OSDs
// delete the chunks and report their new usage.
void TrashExpiry::planRound() {
  constexpr Duration kRoundPause = 1s, kLongestRoundPause = 1min, kSearchAgain = 1min;
  const TimePoint now = env_.reactor.now();
  // The removal of a snapshot can make a file worth purging that the search has passed.
  if (auto pools = osds_.nearlyFull();
      pools != search_.pools || (search_.exhausted && now > search_.started + kSearchAgain))
    search_ = {.pools = std::move(pools), .started = now};
  if (search_.pools.empty() || search_.wantedBytes != 0) return;
  const bool deleting = state_.counts().garbage > search_.garbage;
  if (now < search_.lastPurge + (deleting ? kLongestRoundPause : kRoundPause)) return;
  const ClusterMap map = osds_.currentMap();
  search_.garbage = state_.counts().garbage + kMaxPurgedAtOnce;
  search_.wantedBytes = UINT64_MAX;
  for (PoolId pool : search_.pools)
    search_.wantedBytes =
        std::min(search_.wantedBytes, capacity(map, *map.pool(pool)).bytesTotal / 100 + 1);
}

// Judges the file by its first few chunks.
Result<bool> TrashExpiry::freesRoom(const Inode& file) {
  constexpr size_t kSampled = 64;
  if (file.nlink != 0 || file.chunkCount == 0) return false;
  auto orphan = state_.orphans(InodeId(file.ino.value - 1), 1);
  TRY(orphan);
  const bool mayGrow = !orphan->empty() && orphan->front().ino == file.ino;
  if (file.size == 0 && file.allocatedEnd == 0 && !mayGrow) return false;
  auto first = state_.chunks(file.ino, 0, kSampled);
  TRY(first);
  auto isFull = [this](PoolId pool) { return std::ranges::count(search_.pools, pool) != 0; };
  if (first->empty()) return isFull(file.pool);
  return std::ranges::any_of(*first, [&](const Chunk& c) { return !c.frozen && isFull(c.pool); });
}

// Merges the queues of all bins, so that the oldest files go first.
Result<void> TrashExpiry::addForRoom(std::vector<TrashRef>& batch) {
  if (search_.wantedBytes == 0) return {};
  std::map<uint64_t, TrashEntry> next;  // of each bin, by id
  auto fetch = [&](InodeId bin) -> Result<void> {
    auto entries = state_.trash().queuedIn(bin, search_.after[bin], 1);
    TRY(entries);
    for (const TrashEntry& entry : *entries) next.emplace(entry.ref.id, entry);
    return {};
  };
  for (const auto& [dir, bin] : state_.trash().bins())
    if (bin.entries != 0) TRY(fetch(dir));
  search_.exhausted = next.empty();
  search_.trashBytes = total(&TrashBin::bytes);
  for (size_t n = 0; n < kMaxPurgedAtOnce && !next.empty() && search_.wantedBytes != 0; ++n) {
    const TrashEntry entry = std::move(next.extract(next.begin()).mapped());
    search_.after[entry.bin] = entry.ref.id;
    TRY(fetch(entry.bin));
    auto file = state_.inode(entry.ino);
    TRY(file);
    auto frees = freesRoom(*file);
    TRY(frees);
    if (!*frees) continue;
    // Each of the file's names in the trash keeps its data.
    auto names =
        state_.trash().namesOf(entry.ino, std::min<size_t>(file->trashNames, kMaxPurgedAtOnce - n));
    TRY(names);
    for (const TrashEntry& name : *names) batch.push_back(name.ref);
    n += std::max<size_t>(names->size(), 1) - 1;
    search_.wantedBytes -= std::min(search_.wantedBytes, trashedBytes(*file));
    search_.lastPurge = env_.reactor.now();
    if (!std::exchange(search_.reported, true))
      env_.log.warning("a pool is nearly full: purging the oldest files of the trash early");
  }
  return {};
}

// Returns true if more work may be waiting.
Task<Result<bool>> TrashExpiry::step() {
  const auto& bins = state_.trash().bins();
  std::erase_if(heads_, [&](const auto& head) { return !bins.contains(head.first); });
  if (bins.empty()) co_return false;
  std::vector<TrashRef> batch;
  planRound();
  CO_TRY(addForRoom(batch));
  auto restoredNs = state_.timeline();
  CO_TRY(restoredNs);
  if (batch.empty())
    for (const auto& [dir, bin] : bins)
      CO_TRY(addExpired(bin, static_cast<WallNs>(*restoredNs), batch));
  if (batch.empty()) co_return search_.wantedBytes != 0 && !search_.exhausted;
  Draft draft(2 * batch.size());
  auto refs = draft.mutation().initTrashExpire(static_cast<uint32_t>(batch.size()));
  for (uint32_t i = 0; i < refs.size(); ++i) {
    refs[i].setDir(batch[i].dir.value);
    refs[i].setId(batch[i].id);
  }
  CO_TRY(co_await proposer_.propose(std::move(draft)));
  co_return true;
}

Task<void> TrashExpiry::run(Event& stopped) {
  constexpr Duration kIdle = 250ms, kAfterFailure = 1min;
  for (Duration pause = kIdle; !co_await stopped.waitFor(pause);) {
    const TimePoint start = env_.reactor.now();
    const auto more = co_await step();
    if (!more && !stopped.isSet())
      env_.log.error("cannot purge the trash", {{"reason", more.error().text()}});
    // Clients get half of the time.
    const Duration spent = std::clamp<Duration>(env_.reactor.now() - start, 1ms, kIdle);
    pause = !more ? kAfterFailure : *more ? spent : kIdle;
  }
}

}  // namespace cairn::mds
