// Reading: clean pieces from the cache or the OSDs, this client's dirty bytes over them.
#include <fcntl.h>

#include <algorithm>
#include <cstring>

#include "client/core/page_request.h"
#include "client/disk_cache/disk_cache.h"

namespace cairn::client {

namespace {
// Enough to keep a disk busy. More would only delay the disk's other clients.
constexpr size_t kWideFillsPerChunk = 8;
// The disk cache skips pieces that arrive faster than it can write them.
constexpr uint64_t kWideFillsWithDiskCache = 32;
// See File::reachedEnd. The shortest hold covers a process's work between two reads.
constexpr uint32_t kEndsPerHold = 8;
constexpr Duration kShortestHold = 2ms, kLongestHold = 100ms;
}  // namespace

Task<Result<std::vector<Buffer>>> File::read(Handle& handle, uint64_t offset, uint32_t length,
                                             Reading how) {
  KernelFiles::PageWait pages;
  if (how.intoPages)
    pages = {roundDown(offset, pageBytes()), roundUp(offset + length, pageBytes())};
  PageRequest request(kernel_, pages);
  while (true) {
    // The file may be opened for mapping while this read waits.
    const bool mayBeChanged = how.intoPages && mapped();
    auto use = co_await enter(mayBeChanged ? LeaseMode::kWrite : LeaseMode::kRead,
                              Urgency::kCanWait, &request);
    CO_TRY(use);
    if (how.intoPages && mapped() && !mayBeChanged) continue;
    CO_TRY(handle.usable());
    if (mayBeChanged && attr().blocks512 == 0) kernel_.attrsUntrue();  // see attr()
    kernel_.show(length);
    if (how.intoPages) handle.filledPages = filledPages_ = true;
    if (how.intoPages && offset + length > size()) kernel_.showEnd(size());
    request.beginAnew();
    const SessionId session = core_.io.session();
    if (mayBeChanged) co_await kernel_.beforeMappedFill();
    const bool last = offset + length >= size();
    const TimePoint began = last ? core_.env.reactor.now() : TimePoint{};
    auto parts = co_await readHeld(handle, offset, length, how, session);
    if (use->lost()) continue;
    if (!parts && leaseWent(parts.error())) {
      PageRequest::Waiting waiting(&request);
      CO_TRY(co_await awaitOsds(std::move(*use), offset, offset + length, session));
      continue;
    }
    if (last) reachedEnd(core_.env.reactor.now() - began);
    if (!parts || !(request.lapsed() || request.overwritten())) co_return parts;
  }
}

// Call when a read has given way to a recall. If it asked for the lease again at once, each of its
// attempts would hold up the mounts that do reach the OSD.
Task<Result<void>> File::awaitOsds(LeaseTable::Use use, uint64_t from, uint64_t to,
                                   SessionId session) {
  std::vector<ChunkAddr> needed;
  for (uint32_t index = chunkOf(from); index * kChunkSize < to; ++index)
    if (const auto chunk = chunks_.cached(index)) needed.push_back(*chunk);
  use = {};
  constexpr Duration kLookAgain = 30s;  // another mount may have replaced the chunks
  const TimePoint began = core_.env.reactor.now();
  const auto waited = [&] { return core_.env.reactor.now() - began; };
  const Duration timeout = core_.options.requestTimeout;
  const bool timed = timeout != Duration::zero();
  const ChunkIo::Recalled enough = [&] { return !timed && waited() >= kLookAgain; };
  for (const ChunkAddr& chunk : needed) {
    auto answered = co_await core_.io.awaitPrimary(chunk, session, enough);
    if (!answered && timed && waited() >= timeout) co_return answered;
  }
  co_return Result<void>{};
}

// If another mount appends between any two reads, a program such as cat(1) never sees the end of
// the file. So a reader that chases the end sometimes keeps its lease for the next reads.
void File::reachedEnd(Duration took) {
  if (std::exchange(grewElsewhere_, false) && ++endsMoved_ % kEndsPerHold == 0)
    core_.leases.keepOpen(ino_, std::min(kShortestHold + 2 * took, kLongestHold));
}

// Requires: a Use that began in `session`.
Task<Result<std::vector<Buffer>>> File::readHeld(Handle& handle, uint64_t offset, uint32_t length,
                                                 Reading how, SessionId session) {
  RangeLock::Guard gate, mixing;
  // A write could land between the fetches of two pieces. Reads into the kernel's pages do not
  // wait: their page locks hold off buffered writes, and the page cache promises no more.
  const bool inParts = !how.intoPages && offset % kPieceSize + length > kPieceSize;
  if (inParts || dirty_.touches(offset, offset + length)) {
    gate = co_await gate_.lock(0, 1, false);
    mixing = co_await mixing_.lock(offset / kBlockSize,
                                   roundUp(offset + length, kBlockSize) / kBlockSize, false);
  }
  const uint64_t end = std::min(offset + length, std::max(size(), offset));
  if (end == offset) co_return std::vector<Buffer>{};
  // Capture the dirty bytes first: the OSD's reply may lack data that is flushed during the read.
  std::vector<DirtyMap::Piece> dirty = dirty_.overlay(offset, end);

  const bool direct = (handle.flags & O_DIRECT) != 0;
  ReadPattern::Plan plan;
  if (!direct)
    plan = handle.pattern.next(offset, end - offset, size(), core_.options.readaheadBytes);
  if (plan.newRun) core_.wideReaders.leave(std::exchange(handle.wide, {}).reader);
  if (plan.aheadTo != 0)
    handle.wide.noteRead(offset, end - offset, !core_.cache.holds(ino_, offset / kPieceSize),
                         core_.env.reactor.now());

  IntervalSet covered;
  for (const auto& d : dirty) covered.add(d.offset, d.offset + d.bytes.size());
  std::vector<Task<Result<Buffer>>> reads;
  std::vector<uint64_t> offsets;
  for (uint64_t at = offset; at < end;) {
    uint64_t next = std::min(end, roundDown(at, kPieceSize) + kPieceSize);
    if (covered.endOf(at) < next) {
      reads.push_back(readPiece(shared_from_this(), at, next, session, plan.wholePieces, direct));
      offsets.push_back(at);
    }
    at = next;
  }
  core_.cache.invalidate(ino_, plan.spentFrom, plan.spentTo);
  // A caller that asks for one range after the other probably wants the next range too.
  handle.followsRange |= offset == std::exchange(lastStop_, how.stopsAt);
  const uint64_t stop = handle.followsRange ? size() : std::min(size(), how.stopsAt);
  if (const uint64_t to = std::min(plan.aheadTo, stop); to > end) readAhead(end, to, session);
  if (plan.spentTo != 0) readWide(handle.wide, offset, end, stop, session);
  auto parts = co_await collect(std::move(reads));
  if (!parts || dirty.empty()) co_return parts;

  // Copied, because dirty bytes may be written again while the caller still holds them.
  Buffer whole = core_.env.buffers.get(end - offset);
  for (size_t i = 0; i < parts->size(); ++i)
    std::memcpy(whole.data() + (offsets[i] - offset), (*parts)[i].data(), (*parts)[i].size());
  for (const auto& d : dirty)
    std::memcpy(whole.data() + (d.offset - offset), d.bytes.data(), d.bytes.size());
  parts->clear();
  parts->push_back(std::move(whole));
  co_return parts;
}

// The results in order, or the first error.
Task<Result<std::vector<Buffer>>> File::collect(std::vector<Task<Result<Buffer>>> reads) {
  std::vector<Buffer> parts;
  if (reads.size() == 1) {
    auto part = co_await std::move(reads.front());
    CO_TRY(part);
    parts.push_back(std::move(*part));
    co_return parts;
  }
  auto results = co_await whenAll(core_.env.reactor, std::move(reads));
  for (auto& part : results) {
    CO_TRY(part);
    parts.push_back(std::move(*part));
  }
  co_return parts;
}

// Reads [from, to) of one piece. `keep`: read and cache the whole piece. `fresh`: bypass the cache.
Task<Result<Buffer>> File::readPiece(std::shared_ptr<File> self, uint64_t from, uint64_t to,
                                     SessionId session, bool keep, bool fresh) {
  const uint64_t index = from / kPieceSize, start = index * kPieceSize;
  BlockCache& cache = self->core_.cache;
  if (!fresh) {
    auto hit = cache.find(self->ino_, index, from - start, to - start);
    (hit ? self->core_.stats.hitBytes : self->core_.stats.missBytes) += to - from;
    if (hit) co_return std::move(*hit);
    auto fill = cache.filling(self->ino_, index);
    if (!fill && keep) fill = self->startFill(index, to - start, session);
    if (fill) {
      co_await fill->done.wait();
      const Errc error = fill->result ? Errc::kOk : fill->result.error().code;
      // One lost block must not fail the whole piece: the requested blocks may be intact.
      if (error != Errc::kCorrupt && error != Errc::kIo) CO_TRY(fill->result);
      // A fill that began when the file was shorter does not reach far enough.
      if (fill->result && fill->result->size() >= to - start)
        co_return fill->result->slice(from - start, to - from);
    }
  }
  const uint64_t a = roundDown(from, kBlockSize), b = roundUp(to, kBlockSize);
  auto blocks =
      co_await (fresh ? self->readStored(a, b - a, session) : self->readCached(a, b - a, session));
  CO_TRY(blocks);
  co_return blocks->slice(from - a, to - from);
}

// Whole blocks inside one piece, as the OSDs have them.
Task<Result<Buffer>> File::readStored(uint64_t offset, uint64_t length, SessionId session) {
  const auto index = chunkOf(offset);
  for (int tries = 0;;) {
    auto chunk = co_await chunks_.find(index);
    CO_TRY(chunk);
    if (!*chunk) co_return core_.io.zeros(length);
    auto got = co_await core_.io.read(**chunk, static_cast<uint32_t>(offset % kChunkSize),
                                      static_cast<uint32_t>(length), session, recalled(), ino_);
    if (got || !lookAgain(index, **chunk, got.error(), tries)) co_return got;
  }
}

std::shared_ptr<BlockCache::Fill> File::startFill(uint64_t index, uint64_t need,
                                                  SessionId session) {
  const uint64_t start = index * kPieceSize, now = size();
  uint64_t length = std::max(need, now > start ? now - start : 0);
  auto fill = core_.cache.begin(ino_, index);
  length = std::min(roundUp(length, kBlockSize), kPieceSize);
  core_.scope.spawn(fillPiece(shared_from_this(), fill, length, session));
  return fill;
}

Task<void> File::fillPiece(std::shared_ptr<File> self, std::shared_ptr<BlockCache::Fill> fill,
                           uint64_t length, SessionId session) {
  auto result = co_await self->readCached(fill->index * kPieceSize, length, session);
  self->core_.cache.finish(fill, std::move(result));
}

// Pieces in flight count against the cache limit. Beyond it they would evict each other before they
// are read.
uint64_t File::mostFills() const {
  return std::min(core_.cache.limitBytes() / 2 / kPieceSize, core_.throttle.spareReads(kPieceSize));
}

void File::readAhead(uint64_t from, uint64_t to, SessionId session) {
  const uint64_t room = mostFills();
  for (uint64_t index = from / kPieceSize; index * kPieceSize < to; ++index) {
    if (core_.cache.fillsInFlight() >= room) break;
    if (core_.cache.holds(ino_, index) || core_.cache.filling(ino_, index)) continue;
    // Read-ahead also fetches pieces that are entirely dirty; only readHeld() skips dirty ranges.
    startFill(index, 1, session);
  }
}

void File::readWide(WideWindow& window, uint64_t offset, uint64_t position, uint64_t stop,
                    SessionId session) {
  if (core_.options.readaheadBytes < Options::kDefaultReadahead) return;
  if (position >= stop) return core_.wideReaders.leave(window.reader);
  if (window.reader == 0) window.reader = core_.wideReaders.newReader();
  const uint64_t share = core_.wideReaders.shareOf(window.reader, core_.env.reactor.now());
  const uint64_t end =
      std::min({stop, offset + share, position + window.reachBytes(core_.options.readaheadBytes)});
  const uint64_t room =
      std::min(mostFills(), core_.diskCache.isOpen() ? kWideFillsWithDiskCache : UINT64_MAX);
  // If two chunks have the same primary, the later one waits.
  std::vector<OsdId> busy;
  for (uint32_t index = chunkOf(position); index * kChunkSize < end; ++index) {
    const auto chunk = chunks_.cached(index);
    const auto primary = chunk ? core_.io.primaryOf(*chunk) : std::nullopt;
    if (primary && std::ranges::count(busy, *primary) != 0) continue;
    const uint64_t from = index * kChunkSize, to = std::min(end, from + kChunkSize);
    size_t fills = core_.cache.fillsIn(ino_, from, from + kChunkSize);
    uint64_t& next = window.requestedTo(index);
    next = std::max({next, from, roundUp(position, kPieceSize)});
    for (; next < to && fills < kWideFillsPerChunk; next += kPieceSize) {
      if (core_.cache.fillsInFlight() >= room) return;
      const uint64_t piece = next / kPieceSize;
      if (core_.cache.holds(ino_, piece) || core_.cache.filling(ino_, piece)) continue;
      startFill(piece, 1, session);
      ++fills;
    }
    if (primary && fills >= kWideFillsPerChunk) busy.push_back(*primary);
  }
}

}  // namespace cairn::client
