#include "osd/service/recent_changes.h"

#include <algorithm>

#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

void RecentChanges::note(const Mutation& m, const Stamp& stamp,
                         const std::function<Result<ChunkVersion>()>& last) {
  if (m.kind == Mutation::Kind::kNone) return;
  auto log = logs_.find(stamp.group);
  if (log == logs_.end()) {
    auto known = last();
    if (!known) return;
    log = logs_.emplace(stamp.group, Log{*known, {}}).first;
  }
  if (!stamp.committed) {  // a recovery write
    log->second.since = std::max(log->second.since, stamp.version);
    cut(log->second, log->second.entries.end());
    return;
  }
  constexpr BlockRange kAll{0, kBlocksPerChunk};
  if (m.kind == Mutation::Kind::kRemove) {
    ChunkVersion number = stamp.version;
    for (ChunkId id : m.removed) {
      add(log->second, {number, unstaged(id), isStaged(id) ? BlockRange{} : kAll});
      ++number.value;
    }
  } else if (isStaged(m.chunk)) {
    add(log->second, {stamp.version, unstaged(m.chunk), {}});
  } else {
    add(log->second, {stamp.version, m.chunk, blocksOf(m.offset, m.length)});
  }
  if (size_ > most_) shorten();
}

void RecentChanges::forget(GroupId group, ChunkVersion upTo) {
  Log& log = logs_[group];
  if (log.since >= upTo) return;
  log.since = upTo;
  size_ -= std::erase_if(log.entries, [&](const Entry& e) { return e.number <= upTo; });
}

// Skips duplicates, because the same change is sent to all shards.
void RecentChanges::add(Log& log, Entry entry) {
  if (!log.entries.empty() && log.entries.back() == entry) return;
  log.entries.push_back(entry);
  ++size_;
}

void RecentChanges::cut(Log& log, std::vector<Entry>::iterator end) {
  for (auto e = log.entries.begin(); e != end; ++e) log.since = std::max(log.since, e->number);
  size_ -= static_cast<size_t>(end - log.entries.begin());
  log.entries.erase(log.entries.begin(), end);
}

// Evicts the older half of the longest log.
void RecentChanges::shorten() {
  Log& log = std::ranges::max_element(logs_, {}, [](const auto& l) {
               return l.second.entries.size();
             })->second;
  cut(log, log.entries.begin() + static_cast<ptrdiff_t>((log.entries.size() + 1) / 2));
}

std::optional<RecentChanges::Listed> RecentChanges::behind(GroupId group,
                                                           ChunkVersion known) const {
  auto log = logs_.find(group);
  if (log == logs_.end() || known < log->second.since) return std::nullopt;
  Listed listed;
  std::vector<ChunkVersion> numbers;
  for (const Entry& e : log->second.entries) {
    if (e.number <= known) continue;
    Listed::Chunk& chunk = listed.chunks[e.chunk];
    chunk.last = std::max(chunk.last, e.number);
    chunk.blocks.add(e.blocks);
    numbers.push_back(e.number);
  }
  std::ranges::sort(numbers);
  listed.unbroken = known;
  for (ChunkVersion n : numbers)
    if (n.value <= listed.unbroken.value + 1) listed.unbroken = n;
  return listed;
}

Backlog RecentChanges::differences(GroupId group, ChunkVersion known,
                                   const std::vector<Changed>& here,
                                   const std::vector<Changed>& there) const {
  Backlog all;
  const std::optional<Listed> listed = behind(group, known);
  for (const Changed& c : here) {
    const auto chunk = listed ? listed->chunks.find(c.chunk) : decltype(listed->chunks.end()){};
    const bool isListed =
        listed && chunk != listed->chunks.end() && c.version <= chunk->second.last;
    all.insert(c.chunk, isListed ? chunk->second.blocks : BlockSet::all());
  }
  for (const Changed& c : there) {
    const bool isListed = listed && c.version <= listed->unbroken;
    all.insert(c.chunk, isListed ? BlockSet() : BlockSet::all());
  }
  if (listed)
    for (const auto& [chunk, changes] : listed->chunks) all.insert(chunk, changes.blocks);
  return all;
}

}  // namespace cairn::osd
