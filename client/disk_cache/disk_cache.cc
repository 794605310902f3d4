#include "client/disk_cache/disk_cache.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "client/disk_cache/cache_file.h"
#include "common/logging/log.h"

namespace cairn::client {

using disk_cache::kSegmentBytes;
using disk_cache::kUnitBytes;

namespace {
constexpr uint64_t kMaxWritingBytes = 64 * kMiB;
constexpr uint32_t kSummaryReaders = 32;
// A read holds a lease, for which other mounts may be waiting.
constexpr Duration kDiskPatience = 5s;
constexpr Duration kSummaryInterval = 1s;
}  // namespace

DiskCache::DiskCache(Env& env)
    : env_(env), closing_(env.reactor), transfers_(env.reactor), saver_(env.reactor) {}

Task<Result<void>> DiskCache::open(std::string directory, uint64_t sizeBytes,
                                   const DiskKeys* keys) {
  CAIRN_ASSERT(sizeBytes >= kSegmentBytes, "a disk cache has at least one segment");
  CO_TRY(co_await env_.disk.makeDirectory(directory));
  path_ = disk_cache::cacheFileIn(directory);
  auto file =
      co_await disk_cache::openCacheFile(env_, path_, roundDown(sizeBytes, kSegmentBytes), keys);
  CO_TRY(file);
  file_ = std::move(*file);
  stats_.sizeBytes = file_->size();
  segments_.resize(file_->size() / kSegmentBytes);
  for (auto i = static_cast<uint32_t>(segments_.size()); i-- > 0;) unfilled_.push_back(i);
  TaskScope readers(env_.reactor);
  for (uint32_t i = 0; i < kSummaryReaders; ++i) readers.spawn(loadSummaries(i, kSummaryReaders));
  co_await readers.join();
  indexed_ = true;
  saver_.spawn(saveSummaries());
  co_return Result<void>{};
}

Task<void> DiskCache::close() {
  co_await transfers_.join();
  closing_.set();
  co_await saver_.join();
  file_.reset();
}

Result<void> DiskCache::idle() const {
  if (overdueReads_ != 0) return fail(Errc::kBusy, "the disk of the disk cache does not answer");
  if (saving_ || transfers_.size() != 0) return fail(Errc::kBusyTryLater, "the disk cache is busy");
  return {};
}

// ---- Summaries ----

Task<void> DiskCache::loadSummaries(uint32_t first, uint32_t step) {
  for (uint32_t i = first; i < segments_.size(); i += step) {
    Buffer stored = env_.buffers.get(2 * kBlockSize);  // enough for a segment of large pieces
    auto done = co_await file_->read(stored, i * kSegmentBytes);
    const size_t length = done ? disk_cache::summaryLength(stored.bytes()) : 0;
    if (length > stored.size()) {
      stored = env_.buffers.get(roundUp(length, kBlockSize));
      done = co_await file_->read(stored, i * kSegmentBytes);
    }
    if (!done) {
      noteError(done.error());
      continue;
    }
    for (auto& [key, entry] : disk_cache::decodeSummary(stored.bytes(), i)) {
      segments_[i].end = entry.offset + entry.length;
      insert(key, std::move(entry));
    }
  }
}

Task<void> DiskCache::saveSummaries() {
  for (bool last = false; !last;) {
    last = co_await closing_.waitFor(kSummaryInterval);
    const std::set<uint32_t> due = std::exchange(unsaved_, {});
    saving_ = true;
    for (const uint32_t i : due) {
      disk_cache::Summary summary;
      for (const Key& key : segments_[i].keys) summary.emplace_back(key, index_.at(key));
      std::ranges::sort(summary, {}, [](const auto& piece) { return piece.second.offset; });
      const std::string encoded = disk_cache::encodeSummary(summary);
      std::vector<Buffer> parts{env_.buffers.zeroed(roundUp(encoded.size(), kBlockSize))};
      std::memcpy(parts[0].data(), encoded.data(), encoded.size());
      const auto done = co_await file_->write(std::move(parts), i * kSegmentBytes, false);
      if (!done) noteError(done.error());
    }
    saving_ = false;
  }
}

// ---- Pieces ----

struct DiskCache::DiskRead {
  explicit DiskRead(Reactor& reactor) : done(reactor) {}
  Event done;
  Result<void> result;
  bool overdue = false;
};

Task<Result<void>> DiskCache::readInTime(Buffer into, uint64_t position) {
  const auto read = std::make_shared<DiskRead>(env_.reactor);
  transfers_.spawn(perform(read, std::move(into), position));
  (void)co_await read->done.waitFor(kDiskPatience);
  if (read->done.isSet()) co_return read->result;
  read->overdue = true;
  ++overdueReads_;
  co_return fail(Errc::kIo, "a read of " + path_ + " hangs");
}

Task<void> DiskCache::perform(std::shared_ptr<DiskRead> read, Buffer into, uint64_t position) {
  read->result = co_await file_->read(std::move(into), position);
  if (read->overdue) --overdueReads_;
  read->done.set();
}

Task<std::optional<Buffer>> DiskCache::read(Key key, uint64_t offset, uint64_t length) {
  if (const auto it = index_.find(key);
      overdueReads_ == 0 && it != index_.end() && offset + length <= it->second.length) {
    const disk_cache::Entry entry = it->second;  // it may be evicted during the read
    Segment& segment = segments_[entry.segment];
    segment.used = env_.reactor.now();
    const uint64_t evictions = segment.evictions;
    const uint64_t from = roundDown(offset, kUnitBytes);
    const uint64_t to = std::min<uint64_t>(roundUp(offset + length, kUnitBytes), entry.length);
    const uint64_t position = entry.segment * kSegmentBytes + entry.offset + from;
    Buffer units = env_.buffers.get(to - from);
    auto done = co_await readInTime(units, position);
    if (done) {
      const std::vector<uint64_t> found = disk_cache::checksumsOf(units.bytes());
      if (std::equal(found.begin(), found.end(), &entry.checksums[from / kUnitBytes])) {
        stats_.hitBytes += length;
        co_return units.slice(offset - from, length);
      }
      done = fail(Errc::kCorrupt, "wrong checksum in " + path_ + " at " + std::to_string(position));
    }
    if (segment.evictions == evictions) {
      noteError(done.error());
      erase(key);
    }
  }
  stats_.missBytes += length;
  co_return std::nullopt;
}

void DiskCache::add(Key key, Buffer piece) {
  if (index_.contains(key)) return;
  const auto length = static_cast<uint32_t>(piece.size());
  const bool busy = overdueReads_ != 0 || writingBytes_ >= kMaxWritingBytes;
  const auto i = busy ? std::nullopt : segmentFor(length);
  if (!i) {
    stats_.skippedBytes += length;
    return;
  }
  Segment& segment = segments_[*i];
  disk_cache::Entry entry{*i, segment.end, length, disk_cache::checksumsOf(piece.bytes())};
  segment.end += length;
  segment.used = env_.reactor.now();
  ++segment.writes;
  writingBytes_ += length;
  transfers_.spawn(store(key, std::move(entry), std::move(piece)));
}

Task<void> DiskCache::awaitRoom() {
  while (writingBytes_ > kMaxWritingBytes / 4) co_await written_.wait();
}

Task<void> DiskCache::store(Key key, disk_cache::Entry entry, Buffer piece) {
  std::vector<Buffer> parts{std::move(piece)};
  const auto done =
      co_await file_->write(std::move(parts), entry.segment * kSegmentBytes + entry.offset, false);
  --segments_[entry.segment].writes;
  writingBytes_ -= entry.length;
  written_.fire();
  unsaved_.insert(entry.segment);
  if (done)
    insert(key, std::move(entry));
  else
    noteError(done.error());
}

std::optional<uint32_t> DiskCache::segmentFor(uint64_t bytes) {
  for (; !unfilled_.empty(); unfilled_.pop_back())
    if (segments_[unfilled_.back()].end + bytes <= kSegmentBytes) return unfilled_.back();
  // Evict the less recently used of two random segments. Exact LRU would never hit in a loop over
  // slightly more data than fits.
  const auto draw = [this] { return static_cast<uint32_t>(env_.random.below(segments_.size())); };
  const uint32_t a = draw(), b = draw();
  const uint32_t i = segments_[a].used <= segments_[b].used ? a : b;
  Segment& victim = segments_[i];
  if (victim.writes != 0) return std::nullopt;
  const uint64_t before = stats_.usedBytes;
  for (const Key& key : std::exchange(victim.keys, {})) erase(key);
  stats_.evictedBytes += before - stats_.usedBytes;
  ++victim.evictions;
  victim.end = disk_cache::kSummaryBytes;
  unfilled_.push_back(i);
  return i;
}

void DiskCache::insert(Key key, disk_cache::Entry entry) {
  const auto [it, isNew] = index_.try_emplace(key, std::move(entry));
  if (!isNew) return;
  segments_[it->second.segment].keys.push_back(key);
  stats_.usedBytes += it->second.length;
}

void DiskCache::erase(Key key) {
  const auto node = index_.extract(key);
  if (node.empty()) return;
  std::erase(segments_[node.mapped().segment].keys, key);
  unsaved_.insert(node.mapped().segment);
  stats_.usedBytes -= node.mapped().length;
}

// A broken disk fails every request, so only errors number 1, 2, 4, 8 and so on are logged.
void DiskCache::noteError(const Error& error) {
  if (std::has_single_bit(++stats_.errors))
    env_.log.warning("error in the disk cache; the OSDs serve this data",
                     {{"reason", error.text()}, {"errors", stats_.errors}});
}

}  // namespace cairn::client
