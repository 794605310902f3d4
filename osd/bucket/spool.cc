#include "osd/bucket/spool.h"

#include <algorithm>

#include "common/crc/crc32c.h"
#include "osd/store/layout.h"

namespace cairn::osd {

namespace {

constexpr int kSpoolReads = 3;

uint64_t offsetInSpool(uint32_t slot, uint32_t block) {
  return kHeadBytes + slot * kSegmentBytes + block * kBlockSize;
}

}  // namespace

Spool::Spool(Reactor& reactor, File& file, SegmentRecords& records)
    : reactor_(reactor),
      file_(file),
      records_(records),
      slots_((std::max(file.size(), kHeadBytes) - kHeadBytes) / kSegmentBytes),
      slotFreed_(reactor),
      syncing_(reactor) {}

Result<void> Spool::load() {
  const auto truncated = fail(Errc::kCorrupt, "the spool file is truncated");
  if (slots_ == 0) return truncated;
  for (uint32_t slot = 0; slot < slots_; ++slot) free_.insert(slot);
  auto spooled = records_.spooled();
  TRY(spooled);
  for (const auto& [segment, record] : *spooled) {
    if (!free_.contains(record.slot)) return truncated;
    entries_[segment] = {take(record.slot), record.blocks, record.blocks, 0, reactor_.now()};
  }
  return {};
}

Spool::Slot Spool::take(uint32_t number) {
  struct Taken {
    Spool& spool;
    uint32_t number;
    ~Taken() {
      spool.free_.insert(number);
      spool.slotFreed_.fire();
    }
  };
  free_.erase(number);
  const auto taken = std::make_shared<Taken>(*this, number);
  return {taken, &taken->number};
}

Task<Result<void>> Spool::write(SegmentId segment, uint32_t first, std::vector<Buffer> parts) {
  while (!entries_.contains(segment) && free_.empty()) {
    CO_TRY(mayWait_);
    co_await slotFreed_.wait();
  }
  Entry& entry = entries_[segment];  // not erased while it has writers
  if (!entry.slot) entry.slot = take(*free_.begin());
  std::vector<uint32_t> crcs;
  for (const Buffer& part : parts)
    for (size_t at = 0; at < part.size(); at += kBlockSize)
      crcs.push_back(crc32c(part.bytes().subspan(at, kBlockSize)));
  const size_t count = crcs.size();
  std::fill_n(crcs_[segment].begin() + first, count, std::nullopt);
  ++entry.writers;
  auto written = co_await file_.write(std::move(parts), offsetInSpool(*entry.slot, first), false);
  --entry.writers;
  entry.touchedAt = reactor_.now();
  CO_TRY(written);
  std::ranges::copy(crcs, crcs_[segment].begin() + first);
  entry.blocks |= blockMaskOf(first, count);
  entry.unsent |= blockMaskOf(first, count);
  changed_.insert(segment);
  co_return {};
}

Task<Result<void>> Spool::read(Slot slot, uint32_t first, Buffer into) {
  co_return co_await file_.read(std::move(into), offsetInSpool(*slot, first));
}

Task<Result<BlockMask>> Spool::readChecked(SegmentId segment, BlockMask wanted, Buffer into,
                                           BufferPool& buffers) {
  if (wanted.none()) co_return wanted;
  const Entry& entry = entries_.at(segment);
  const Crcs& known = crcs_[segment];
  Crcs seen;  // a block without a known checksum needs two equal reads
  const Buffer all = buffers.get(kSegmentBytes);
  for (int attempt = 0; attempt < kSpoolReads && wanted.any(); ++attempt) {
    const auto whole = co_await read(entry.slot, 0, all);
    for (uint32_t block = 0; block < kSegmentBlocks; ++block) {
      if (!wanted[block]) continue;
      const Buffer one = all.slice(block * kBlockSize, kBlockSize);
      if (!whole) {
        auto done = co_await read(entry.slot, block, one);
        if (!done && done.error().code == Errc::kIo) continue;
        CO_TRY(done);
      }
      const uint32_t crc = crc32c(one.bytes());
      const auto expected = known[block] ? known[block] : std::exchange(seen[block], crc);
      if (crc != expected && !entry.unsent[block]) continue;
      std::memcpy(into.data() + block * kBlockSize, one.data(), kBlockSize);
      wanted.reset(block);
    }
  }
  co_return wanted;
}

Task<Result<void>> Spool::sync() {
  const uint64_t before = syncsBegun_;
  const auto lock = co_await syncing_.lock();
  // A sync that began after this call has covered the caller's changes.
  if (!lastSync_ || syncsBegun_ != before) co_return lastSync_;
  ++syncsBegun_;
  // A record may list only durable blocks. So the records are collected before the file's sync,
  // and written after it.
  SegmentRecords::SpooledSegments changes;
  for (const SegmentId segment : std::exchange(changed_, {})) {
    const Entry current = entry(segment);
    changes[segment] = {current.slot ? *current.slot : 0, current.blocks};
  }
  const auto covered = std::ssize(retired_);
  lastSync_ = co_await file_.sync();
  if (lastSync_) lastSync_ = records_.updateSpooled(changes);
  if (lastSync_) lastSync_ = co_await records_.sync();
  if (lastSync_) retired_.erase(retired_.begin(), retired_.begin() + covered);
  co_return lastSync_;
}

void Spool::endWaits(const Error& why) {
  mayWait_ = fail(why);
  slotFreed_.fire();
}

Spool::Entry Spool::entry(SegmentId segment) const {
  const auto it = entries_.find(segment);
  return it == entries_.end() ? Entry() : it->second;
}

Spool::Entry Spool::beginUpload(SegmentId segment) {
  const auto it = entries_.find(segment);
  if (it == entries_.end()) return {};
  it->second.unsent.reset();
  it->second.touchedAt = reactor_.now();
  return it->second;
}

void Spool::finishUpload(SegmentId segment) {
  const auto it = entries_.find(segment);
  if (it == entries_.end() || it->second.writers != 0 || it->second.unsent.any()) return;
  retired_.push_back(std::move(it->second.slot));
  entries_.erase(it);
  crcs_.erase(segment);
  changed_.insert(segment);
}

}  // namespace cairn::osd
