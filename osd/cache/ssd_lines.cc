#include "osd/cache/ssd_lines.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/logging/log.h"
#include "common/metrics/metrics.h"

namespace cairn::osd {

namespace {
// If the SSD cannot keep up, further lines are not stored.
constexpr size_t kMostLineWrites = 256;
// A slower save covers only the first slots, so that it does not hold up the stop.
constexpr Duration kLongestSave = 5s;

struct SlotEntry {
  uint64_t state, hash;
};
static_assert(sizeof(SlotEntry) == 16);
constexpr uint64_t kEntriesPerPiece = kMiB / sizeof(SlotEntry);
}  // namespace

SsdLines::SsdLines(Env& env, std::unique_ptr<File> file)
    : env_(env),
      file_(std::move(file)),
      table_(file_->size() / (kLineBytes + sizeof(SlotEntry))),
      hashes_(table_.capacity()),
      unverified_(table_.capacity()),
      missed_(table_.capacity() / 2 + 1),
      writtenBytes_(
          env.metrics.counter("osd_ssd_cache_written_bytes", "Data written to the SSD cache.")),
      writes_(env.reactor) {}

std::optional<LineTable::Slot> SsdLines::find(Line line, LineBlocks blocks) {
  const auto slot = table_.find(line, blocks);
  return failed_ || !slot || writing_.contains(*slot) ? std::nullopt : slot;
}

Task<Result<void>> SsdLines::read(LineTable::Slot slot, uint64_t offsetInLine, Buffer into) {
  table_.pin(slot);  // here, because the task starts later
  return readPinned(slot, offsetInLine, std::move(into));
}

Task<Result<void>> SsdLines::readPinned(LineTable::Slot slot, uint64_t offsetInLine, Buffer into) {
  const bool verifies = unverified_[slot];
  const Buffer data = verifies ? env_.buffers.get(kLineBytes) : into;
  auto done = co_await file_->read(data, slot * kLineBytes + (verifies ? 0 : offsetInLine));
  table_.unpin(slot);
  if (!done) giveUp(done.error());
  if (!done || !verifies) co_return done;
  if (XXH3_64bits(data.data(), kLineBytes) != hashes_[slot]) {
    table_.invalidate(table_.lineOf(slot), kWholeLine);
    co_return fail(Errc::kCorrupt, "a slot of the SSD cache does not match its index");
  }
  unverified_[slot] = false;
  std::memcpy(into.data(), data.data() + offsetInLine, into.size());
  co_return {};
}

bool SsdLines::missedAgain(Line line) {
  uint64_t hash = XXH3_64bits(&line, sizeof line), bits = 0;
  for (int i = 0; i < 4; ++i, hash /= 64) bits |= uint64_t{1} << hash % 64;
  uint64_t& word = missed_[hash % missed_.size()];
  if ((word & bits) == bits) return true;
  if (++missedLines_ > table_.capacity()) {
    std::ranges::fill(missed_, 0);
    missedLines_ = 1;
  }
  word |= bits;
  return false;
}

void SsdLines::offer(Line line, LineBlocks valid, Bytes data) {
  if (failed_ || writing_.size() == kMostLineWrites) return;
  if (!table_.hasRoomFor(line) && !missedAgain(line)) return;
  const auto slot = table_.claim(line, valid);
  if (!slot) return;
  table_.pin(*slot);
  writing_.insert(*slot);
  Buffer whole = env_.buffers.zeroed(kLineBytes);  // the disk's last line may be shorter
  std::memcpy(whole.data(), data.data(), data.size());
  hashes_[*slot] = XXH3_64bits(whole.data(), kLineBytes);
  unverified_[*slot] = false;
  writes_.spawn(writePinned(*slot, std::move(whole)));
}

Task<void> SsdLines::writePinned(LineTable::Slot slot, Buffer data) {
  writtenBytes_ += data.size();
  std::vector<Buffer> parts(1, data);
  const auto done = co_await file_->write(std::move(parts), slot * kLineBytes, false);
  writing_.erase(slot);
  table_.unpin(slot);
  if (!done) giveUp(done.error());
}

Task<SsdLines::Index> SsdLines::save() {
  co_await writes_.join();
  if (failed_) co_return {};
  const auto index = co_await writeIndex();
  if (!index) giveUp(index.error());
  co_return index.value_or(Index{});
}

Task<Result<void>> SsdLines::restore(Index index) {
  auto done = co_await readIndex(index);
  if (!done) table_.clear();
  co_return done;
}

uint64_t SsdLines::offsetOfEntry(uint64_t slot) const {
  return table_.capacity() * kLineBytes + slot * sizeof(SlotEntry);
}

Task<Result<SsdLines::Index>> SsdLines::writeIndex() {
  const TimePoint deadline = env_.reactor.now() + kLongestSave;
  Index index;
  while (index.entries < table_.size() && env_.reactor.now() < deadline) {
    const uint64_t count = std::min(kEntriesPerPiece, table_.size() - index.entries);
    Buffer piece = env_.buffers.zeroed(roundUp(count * sizeof(SlotEntry), kBlockSize));
    for (uint64_t i = 0; i < count; ++i) {
      const auto slot = static_cast<LineTable::Slot>(index.entries + i);
      const SlotEntry entry{table_.encode(slot), hashes_[slot]};
      std::memcpy(piece.data() + i * sizeof entry, &entry, sizeof entry);
    }
    index.digest = XXH3_64bits_withSeed(piece.data(), piece.size(), index.digest);
    std::vector<Buffer> parts(1, piece);
    CO_TRY(co_await file_->write(std::move(parts), offsetOfEntry(index.entries), false));
    index.entries += count;
  }
  CO_TRY(co_await file_->sync());
  co_return index;
}

Task<Result<void>> SsdLines::readIndex(Index index) {
  if (index.entries > table_.capacity()) co_return fail(Errc::kStale, "its size has changed");
  uint64_t digest = 0;
  while (table_.size() < index.entries) {
    const uint64_t count = std::min(kEntriesPerPiece, index.entries - table_.size());
    const Buffer piece = env_.buffers.get(roundUp(count * sizeof(SlotEntry), kBlockSize));
    CO_TRY(co_await file_->read(piece, offsetOfEntry(table_.size())));
    digest = XXH3_64bits_withSeed(piece.data(), piece.size(), digest);
    for (uint64_t i = 0; i < count; ++i) {
      SlotEntry entry;
      std::memcpy(&entry, piece.data() + i * sizeof entry, sizeof entry);
      hashes_[table_.size()] = entry.hash;
      unverified_[table_.size()] = true;
      table_.append(entry.state);
    }
  }
  if (digest != index.digest)
    co_return fail(Errc::kCorrupt, "its file is new, replaced or damaged");
  co_return {};
}

void SsdLines::giveUp(const Error& why) {
  if (std::exchange(failed_, true)) return;
  env_.log.warning(
      "the SSD cache has failed, and is off until a restart: check the disk of osd.data",
      {{"reason", why.message}});
}

}  // namespace cairn::osd
