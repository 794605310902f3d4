#include "osd/cache/read_cache.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "common/metrics/metrics.h"

namespace cairn::osd {

namespace {

constexpr size_t kMostUnreadableLines = 65'536;

// The part of a range that lies in one line.
struct LinePart {
  uint64_t offset = 0, bytes = 0;
  [[nodiscard]] Line line() const { return offset / kLineBytes; }
  [[nodiscard]] uint64_t inLine() const { return offset % kLineBytes; }
  [[nodiscard]] LineBlocks blocks() const {
    return static_cast<LineBlocks>(((1u << bytes / kBlockSize) - 1) << inLine() / kBlockSize);
  }
};

std::vector<LinePart> lineParts(uint64_t offset, uint64_t bytes) {
  std::vector<LinePart> parts;
  for (const uint64_t end = offset + bytes; offset < end; offset += parts.back().bytes)
    parts.push_back({offset, std::min(end - offset, kLineBytes - offset % kLineBytes)});
  return parts;
}

uint64_t& bytesFrom(Env& env, std::string_view source) {
  return env.metrics.counter("osd_read_cache_bytes", "Data that clients have read, by its source.",
                             metricLabel("source", source));
}

}  // namespace

struct ReadCache::Load {
  explicit Load(Reactor& reactor) : done(reactor) {}
  uint64_t offset = 0;
  Buffer data;
  Result<void> outcome;
  Event done;
};

class ReadCache::Reader final : public File {
 public:
  explicit Reader(ReadCache& cache) : cache_(cache) {}
  Task<Result<void>> read(Buffer into, uint64_t offset) override {
    return cache_.readCached(std::move(into), offset);
  }
  Task<Result<void>> write(std::vector<Buffer>, uint64_t, bool) override {
    co_return fail(Errc::kNotSupported, "the reader of a cache cannot write");
  }
  Task<Result<void>> sync() override { co_return {}; }
  [[nodiscard]] uint64_t size() const override { return cache_.size(); }

 private:
  ReadCache& cache_;
};

ReadCache::ReadCache(Env& env, std::unique_ptr<File> disk, uint64_t memoryBytes)
    : env_(env),
      disk_(std::move(disk)),
      memory_(memoryBytes / kLineBytes),
      memorySlots_(memory_.capacity()),
      fromMemory_(bytesFrom(env, "memory")),
      fromSsd_(bytesFrom(env, "ssd")),
      fromDisk_(bytesFrom(env, "disk")) {}

Task<void> ReadCache::close() {
  if (ssd_) co_await ssd_->close();
}

std::unique_ptr<File> ReadCache::reader() {
  return std::make_unique<Reader>(*this);
}

Task<Result<void>> ReadCache::write(std::vector<Buffer> parts, uint64_t offset, bool durable) {
  uint64_t bytes = 0;
  for (const Buffer& part : parts) bytes += part.size();
  auto done = co_await disk_->write(std::move(parts), offset, durable);
  // Not before the write: until its end, a read of a neighbouring block can load the old data.
  invalidate(offset, bytes);
  co_return done;
}

void ReadCache::invalidate(uint64_t offset, uint64_t bytes) {
  for (const LinePart& part : lineParts(offset, bytes)) {
    memory_.invalidate(part.line(), part.blocks());
    if (ssd_) ssd_->invalidate(part.line(), part.blocks());
    if (const auto found = loading_.find(part.line()); found != loading_.end())
      found->second.valid &= static_cast<LineBlocks>(~part.blocks());
  }
}

Task<Result<void>> ReadCache::readCached(Buffer into, uint64_t offset) {
  const std::vector<LinePart> parts = lineParts(offset, into.size());
  for (const LinePart& part : parts)
    if (unreadable_.contains(part.line()))
      co_return fail(Errc::kIo, "an earlier read of this part of the disk has failed");

  const auto target = [&](const LinePart& part) {
    return into.slice(part.offset - offset, part.bytes);
  };
  std::vector<Task<Result<void>>> waits;
  std::vector<LinePart> missing;
  for (const LinePart& part : parts) {
    const auto onSsd = ssd_ ? ssd_->find(part.line(), part.blocks()) : std::nullopt;
    if (const auto slot = memory_.find(part.line(), part.blocks())) {
      std::memcpy(target(part).data(), &memorySlots_[*slot][part.inLine()], part.bytes);
      fromMemory_ += part.bytes;
    } else if (onSsd) {
      waits.push_back(ssd_->read(*onSsd, part.inLine(), target(part)));
      fromSsd_ += part.bytes;
    } else if (auto load = loadOf(part.line(), part.blocks())) {
      waits.push_back(copyFrom(std::move(load), target(part), part.offset));
      fromMemory_ += part.bytes;
    } else {
      missing.push_back(part);
      fromDisk_ += part.bytes;
    }
  }
  if (!missing.empty()) {
    // Reading the cached lines in between costs less than a second request.
    const auto load = planLoad(missing.front().line(), missing.back().line());
    waits.push_back(runLoad(load));
    for (const LinePart& part : missing) waits.push_back(copyFrom(load, target(part), part.offset));
  }
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(waits)));
  co_return {};
}

std::shared_ptr<ReadCache::Load> ReadCache::loadOf(Line line, LineBlocks blocks) const {
  const auto found = loading_.find(line);
  if (found == loading_.end() || (found->second.valid & blocks) != blocks) return nullptr;
  return found->second.load;
}

std::shared_ptr<ReadCache::Load> ReadCache::planLoad(Line first, Line last) {
  auto load = std::make_shared<Load>(env_.reactor);
  load->offset = first * kLineBytes;
  const uint64_t end = std::min((last + 1) * kLineBytes, roundDown(size(), kBlockSize));
  load->data = env_.buffers.get(end - load->offset);
  for (Line line = first; line <= last; ++line) loading_[line] = {load};
  return load;
}

Task<Result<void>> ReadCache::runLoad(std::shared_ptr<Load> load) {
  load->outcome = co_await disk_->read(load->data, load->offset);
  if (unreadable_.size() >= kMostUnreadableLines) unreadable_.clear();
  for (const LinePart& part : lineParts(load->offset, load->data.size())) {
    const auto found = loading_.find(part.line());
    if (found == loading_.end() || found->second.load != load) continue;  // a later load took over
    if (load->outcome)
      keep(part.line(), found->second.valid & part.blocks(),
           load->data.bytes().subspan(part.offset - load->offset, part.bytes));
    else
      unreadable_.insert(part.line());
    loading_.erase(found);
  }
  load->done.set();
  co_return load->outcome;
}

Task<Result<void>> ReadCache::copyFrom(std::shared_ptr<Load> load, Buffer into, uint64_t offset) {
  co_await load->done.wait();
  if (load->outcome)
    std::memcpy(into.data(), load->data.data() + (offset - load->offset), into.size());
  co_return load->outcome;
}

void ReadCache::keep(Line line, LineBlocks valid, Bytes data) {
  if (ssd_) ssd_->offer(line, valid, data);
  if (memory_.capacity() == 0) return;
  std::optional<LineTable::Slot> slot;
  while (!slot) slot = memory_.claim(line, valid);  // ends, because no slot in memory is pinned
  memorySlots_[*slot].assign(data.begin(), data.end());
}

}  // namespace cairn::osd
