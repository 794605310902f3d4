#include "osd/service/block_places.h"

#include <algorithm>

#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

uint64_t ChunkPlaces::placeOf(uint32_t block) const {
  auto run = std::ranges::upper_bound(runs, block, {}, &PlacedRun::first);
  if (run == runs.begin()) return kNoPlace;
  --run;
  return block - run->first < run->count ? run->place + (block - run->first) : kNoPlace;
}

Result<ChunkPlaces> placesHere(Store& store, ChunkId stored, BlockRange blocks) {
  auto info = store.stat(stored);
  TRY(info);
  if (!*info) return ChunkPlaces{};
  auto runs = store.places(stored, blocks.from, blocks.to - blocks.from);
  TRY(runs);
  ChunkPlaces out{(*info)->version, false, std::move(*runs)};
  if (std::ranges::none_of(out.runs, &PlacedRun::shared)) return out;
  // Every change of a stripe shares its rows with its slot for a moment.
  auto inSlots = store.places(staged(stored), 0, kBlocksPerChunk);
  TRY(inSlots);
  PlaceIndex slots;
  slots.add(staged(stored), *inSlots);
  out.shares = std::ranges::any_of(out.runs, [&](const PlacedRun& run) {
    uint32_t found = 0;
    slots.find(run, [&](BlockRange some, ChunkId, uint32_t) { found += some.to - some.from; });
    return run.shared && found < run.count;
  });
  return out;
}

void PlaceIndex::cutAt(uint64_t place) {
  auto next = runs_.lower_bound(place);
  if (next == runs_.begin()) return;
  auto& [start, run] = *std::prev(next);
  if (place - start >= run.count) return;
  const auto kept = static_cast<uint32_t>(place - start);
  runs_.emplace_hint(next, place, Named{run.chunk, run.first + kept, run.count - kept});
  run.count = kept;
}

void PlaceIndex::add(ChunkId chunk, const std::vector<PlacedRun>& runs) {
  for (const PlacedRun& run : runs) {
    const uint64_t end = run.place + run.count;
    cutAt(run.place);
    cutAt(end);
    auto next = runs_.erase(runs_.lower_bound(run.place), runs_.lower_bound(end));
    runs_.emplace_hint(next, run.place, Named{chunk, run.first, run.count});
  }
}

void PlaceIndex::find(const PlacedRun& run, const Visit& visit) const {
  const uint64_t end = run.place + run.count;
  auto at = runs_.upper_bound(run.place);
  if (at != runs_.begin()) --at;
  for (; at != runs_.end() && at->first < end; ++at) {
    const auto& [start, named] = *at;
    const uint64_t from = std::max(start, run.place), to = std::min(start + named.count, end);
    if (from >= to) continue;
    visit({run.first + static_cast<uint32_t>(from - run.place),
           run.first + static_cast<uint32_t>(to - run.place)},
          named.chunk, named.first + static_cast<uint32_t>(from - start));
  }
}

}  // namespace cairn::osd
