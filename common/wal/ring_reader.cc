#include "common/wal/ring_reader.h"

#include <algorithm>
#include <cstring>
#include <set>
#include <string>

#include "common/kv/remedy.h"
#include "common/logging/log.h"

namespace cairn::wal {

namespace {

constexpr uint64_t kWindowBlocks = kMiB / kBlockSize;

// Reads the ring in large pieces. The returned bytes stay valid until the next call.
class Window {
 public:
  Window(Env& env, File& file, RingGeometry geometry)
      : env_(env), file_(file), geometry_(geometry) {}

  Task<Result<Bytes>> get(uint64_t position, uint64_t blocks) {
    if (position < from_ || position + blocks > from_ + count_) {
      uint64_t want = std::min(std::max(blocks, kWindowBlocks), geometry_.ringBlocks);
      if (want * kBlockSize > buffer_.size()) buffer_ = env_.buffers.get(want * kBlockSize);
      count_ = 0;
      uint64_t first = geometry_.blocksBeforeWrap(position, want);
      CO_TRY(co_await read(0, first, geometry_.blockOffset(position)));
      if (first < want)
        CO_TRY(co_await read(first, want - first, geometry_.blockOffset(position + first)));
      from_ = position;
      count_ = want;
    }
    co_return Bytes(buffer_.data() + (position - from_) * kBlockSize, blocks * kBlockSize);
  }

  // True if get() has returned zeros for this block because it could not be read.
  [[nodiscard]] bool unreadable(uint64_t position) const {
    return unreadable_.contains(geometry_.blockOffset(position));
  }

 private:
  // An unreadable sector is treated like one with invalid contents. Most of the ring holds no live
  // data, and a sector that was being written during a power loss may be unreadable until it is
  // rewritten.
  Task<Result<void>> read(uint64_t at, uint64_t blocks, uint64_t offset) {
    auto done = co_await file_.read(buffer_.slice(at * kBlockSize, blocks * kBlockSize), offset);
    if (done || done.error().code != Errc::kIo) co_return done;
    if (blocks == 1) {
      env_.log.error("a block of the log cannot be read, and counts as damaged",
                     {{"offset", offset}, {"reason", done.error().text()}});
      unreadable_.insert(offset);
      std::memset(buffer_.data() + at * kBlockSize, 0, kBlockSize);
      co_return Result<void>{};
    }
    const uint64_t half = blocks / 2;
    CO_TRY(co_await read(at, half, offset));
    co_return co_await read(at + half, blocks - half, offset + half * kBlockSize);
  }

  Env& env_;
  File& file_;
  RingGeometry geometry_;
  Buffer buffer_;
  uint64_t from_ = 0, count_ = 0;
  std::set<uint64_t> unreadable_;  // offsets in the file
};

class Reader {
 public:
  Reader(Env& env, File& file, RingLog::Region region, Uuid identity)
      : env_(env),
        file_(file),
        geometry_(region),
        identity_(identity),
        window_(env, file, geometry_) {}

  Task<Result<RingState>> run(RingLog::Replay replay) {
    CO_TRY(co_await readSlots());
    CO_TRY(co_await walk());
    CO_TRY(co_await refuseLaterBatch());
    if (state_.lastLsn < durableLsn_)
      co_return fail(Errc::kCorrupt, damage() + "the log ends there, but records up to " +
                                         std::to_string(durableLsn_) + " had been made durable" +
                                         wayOut());
    CO_TRY(refuseHiddenBatch());
    CO_TRY(co_await deliver(replay));
    co_return std::move(state_);
  }

 private:
  [[nodiscard]] std::string damage() const {
    return "log damaged at offset " + std::to_string(geometry_.blockOffset(state_.head)) +
           " (record " + std::to_string(state_.lastLsn + 1) + "): ";
  }
  static std::string wayOut() {
    return std::string("; opening it would lose acknowledged records: check the disk, then ") +
           kRebuildFromReplicas;
  }

  Task<Result<void>> readSlots() {
    Buffer block = env_.buffers.get(kBlockSize);
    std::optional<Slot> best;
    for (uint64_t i = 0; i < kSlots; ++i) {
      auto done = co_await file_.read(block, geometry_.slotOffset(i));
      if (!done && done.error().code == Errc::kIo) continue;  // the other slot may be readable
      CO_TRY(done);
      auto slot = decodeSlot(block.bytes());
      if (slot && (!best || slot->sequence > best->sequence)) best = slot;
    }
    if (!best)
      co_return fail(Errc::kCorrupt, "no valid checkpoint of a log at offset " +
                                         std::to_string(geometry_.offset) +
                                         ": never formatted, or both copies are damaged");
    if (best->version > kRingVersion)
      co_return fail(Errc::kVersion, "the log has format version " + std::to_string(best->version) +
                                         "; this program knows " + std::to_string(kRingVersion) +
                                         ": use the newer program");
    if (best->identity != identity_)
      co_return fail(Errc::kWrongCluster, "the log belongs to " + best->identity.text() +
                                              ", not to " + identity_.text());
    if (best->ringBlocks != geometry_.ringBlocks)
      co_return fail(Errc::kCorrupt, "the log was made with " + std::to_string(best->ringBlocks) +
                                         " blocks, not " + std::to_string(geometry_.ringBlocks));
    state_.id = {identity_, best->salt};
    state_.slotSequence = best->sequence;
    state_.slotTailPosition = state_.head = best->tailPosition;
    state_.lastLsn = best->tailBatchLsn - 1;
    state_.trimmedLsn = best->trimmedLsn;
    durableLsn_ = best->durableLsn;
    co_return {};
  }

  // Follows the batches from the slot's tail for as long as each is whole and the expected one.
  Task<Result<void>> walk() {
    for (;;) {
      uint64_t left = state_.slotTailPosition + geometry_.ringBlocks - state_.head;
      if (left == 0) break;
      auto block = co_await window_.get(state_.head, 1);
      CO_TRY(block);
      auto header = decodeBatchHeader(*block, state_.id);
      if (!header || header->position != state_.head) break;
      if (header->firstLsn != state_.lastLsn + 1 || header->blocks == 0 || header->records == 0 ||
          header->blocks > left)
        co_return fail(Errc::kCorrupt, damage() + "a batch of record " +
                                           std::to_string(header->firstLsn) + " with " +
                                           std::to_string(header->blocks) + " blocks" + wayOut());
      auto batch = co_await window_.get(state_.head, header->blocks);
      CO_TRY(batch);
      if (!bodyIntact(*header, *batch)) {
        headBlocks_ = header->blocks;
        break;
      }
      Lsn last = header->firstLsn + header->records - 1;
      state_.batches.push_back({state_.head, header->blocks, header->firstLsn, last});
      state_.head += header->blocks;
      state_.lastLsn = last;
      state_.trimmedLsn = std::max(state_.trimmedLsn, header->trimmedLsn);
    }
    co_return {};
  }

  // A batch is written only after the one before it is durable. So the head may hold the remains of
  // a torn batch, but the header of a later batch proves that the one at the head was durable and
  // is damaged (or that both newer checkpoints are damaged, and the tail was overwritten).
  Task<Result<void>> refuseLaterBatch() {
    for (uint64_t at = state_.head; at < state_.slotTailPosition + geometry_.ringBlocks; ++at) {
      auto block = co_await window_.get(at, 1);
      CO_TRY(block);
      auto header = decodeBatchHeader(*block, state_.id);
      if (header && header->position > state_.head &&
          geometry_.blockOffset(header->position) == geometry_.blockOffset(at))
        co_return fail(Errc::kCorrupt, damage() + "a later batch (record " +
                                           std::to_string(header->firstLsn) +
                                           ") exists at offset " +
                                           std::to_string(geometry_.blockOffset(at)) + wayOut());
    }
    co_return {};
  }

  // An unreadable block may be the header that refuseLaterBatch() looks for, if it lies where the
  // batch at the head could end. Requires: refuseLaterBatch() has read the ring's free part.
  Result<void> refuseHiddenBatch() {
    const uint64_t head = state_.head, end = state_.slotTailPosition + geometry_.ringBlocks;
    if (head == end || (headBlocks_ == 0 && !window_.unreadable(head))) return {};
    const uint64_t shortest = headBlocks_ != 0 ? headBlocks_ : 1;
    const uint64_t longest = headBlocks_ != 0 ? headBlocks_ : geometry_.maxBatchBlocks();
    bool inHeadBatch = false, hidden = false;
    uint64_t last = head;  // the last unreadable block
    for (uint64_t at = head; at < end; ++at) {
      if (!window_.unreadable(at)) continue;
      last = at;
      inHeadBatch = inHeadBatch || at < head + shortest;
      hidden = hidden || (at >= head + shortest && at <= head + longest);
    }
    if (hidden)
      return fail(Errc::kCorrupt,
                  damage() + "unreadable blocks may hold acknowledged records from there on: " +
                      "check the disk; to start without those records, overwrite the file's " +
                      "4096-byte blocks " + blockNumbers(head, last) + " with zeros; otherwise " +
                      kRebuildFromReplicas);
    if (inHeadBatch)
      env_.log.error(
          "the end of the log cannot be read, and counts as an interrupted write; if it was "
          "complete, one batch of acknowledged records is lost",
          {{"first_record", state_.lastLsn + 1}, {"offset", geometry_.blockOffset(head)}});
    return {};
  }

  // Names the positions `first` to `last` by their block numbers in the file, as dd(1) counts.
  [[nodiscard]] std::string blockNumbers(uint64_t first, uint64_t last) const {
    auto number = [this](uint64_t at) {
      return std::to_string(geometry_.blockOffset(at) / kBlockSize);
    };
    const uint64_t next = first + geometry_.blocksBeforeWrap(first, last - first + 1);
    const std::string text = number(first) + " to " + number(next - 1);
    return next > last ? text : text + " and " + blockNumbers(next, last);
  }

  Task<Result<void>> deliver(const RingLog::Replay& replay) {
    for (const auto& place : state_.batches) {
      if (place.lastLsn <= state_.trimmedLsn) continue;
      auto batch = co_await window_.get(place.position, place.blocks);
      CO_TRY(batch);
      auto header = decodeBatchHeader(*batch, state_.id);
      if (!header || header->position != place.position || !bodyIntact(*header, *batch))
        co_return fail(Errc::kIo, "the log at offset " +
                                      std::to_string(geometry_.blockOffset(place.position)) +
                                      " reads differently the second time: check the disk");
      Bytes body = batch->subspan(sizeof *header, header->bodyBytes);
      for (Lsn lsn = place.firstLsn; lsn <= place.lastLsn; ++lsn) {
        uint32_t length = 0;
        if (body.size() >= kLengthBytes) std::memcpy(&length, body.data(), kLengthBytes);
        if (body.size() < kLengthBytes || length > body.size() - kLengthBytes)
          co_return fail(Errc::kCorrupt, "record " + std::to_string(lsn) +
                                             " of the log at offset " +
                                             std::to_string(geometry_.blockOffset(place.position)) +
                                             " extends past the end of its batch");
        if (lsn > state_.trimmedLsn) CO_TRY(replay(lsn, body.subspan(kLengthBytes, length)));
        body = body.subspan(kLengthBytes + length);
      }
    }
    co_return {};
  }

  Env& env_;
  File& file_;
  RingGeometry geometry_;
  Uuid identity_;
  Window window_;
  RingState state_;
  Lsn durableLsn_ = 0;
  uint64_t headBlocks_ = 0;  // length of the invalid batch at the head; 0 if it has no header
};

}  // namespace

Task<Result<RingState>> readRing(Env& env, File& file, RingLog::Region region, Uuid identity,
                                 RingLog::Replay replay) {
  CO_TRY(checkRegion(region));
  if (region.offset + region.length > file.size())
    co_return fail(Errc::kCorrupt,
                   "the log's region ends at " + std::to_string(region.offset + region.length) +
                       ", after the end of its file at " + std::to_string(file.size()));
  Reader reader(env, file, region, identity);
  co_return co_await reader.run(std::move(replay));
}

}  // namespace cairn::wal
