#include "osd/cache/ssd_lines.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "common/logging/log.h"
#include "common/metrics/metrics.h"

namespace cairn::osd {

namespace {
// If the SSD cannot keep up, further lines are not stored.
constexpr size_t kMostLineWrites = 256;
}  // namespace

SsdLines::SsdLines(Env& env, std::unique_ptr<File> file)
    : env_(env),
      file_(std::move(file)),
      table_(file_->size() / kLineBytes),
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
  auto done = co_await file_->read(std::move(into), slot * kLineBytes + offsetInLine);
  table_.unpin(slot);
  if (!done) giveUp(done.error());
  co_return done;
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
  writes_.spawn(writePinned(*slot, env_.buffers.copyOf(data)));
}

Task<void> SsdLines::writePinned(LineTable::Slot slot, Buffer data) {
  writtenBytes_ += data.size();
  std::vector<Buffer> parts(1, data);
  const auto done = co_await file_->write(std::move(parts), slot * kLineBytes, false);
  writing_.erase(slot);
  table_.unpin(slot);
  if (!done) giveUp(done.error());
}

void SsdLines::giveUp(const Error& why) {
  if (std::exchange(failed_, true)) return;
  env_.log.warning(
      "the SSD cache has failed, and is off until a restart: check the disk of osd.data",
      {{"reason", why.message}});
}

}  // namespace cairn::osd
