// Reading with verification.
#include <algorithm>
#include <optional>
#include <utility>

#include "common/crc/crc32c.h"
#include "common/logging/log.h"
#include "osd/store/blob_codec.h"
#include "osd/store/chunk_store.h"

namespace cairn::osd {

namespace {

// A read of up to this many blocks is decompressed on the reactor, because waking a pool thread
// would take about as long.
constexpr uint32_t kDecodedOnReactor = 2 * kBlobBlocks;

// An unreadable sector counts as damaged data. The disk remaps it when it is rewritten.
std::unexpected<Error> cannotRead(ChunkId chunk, uint32_t first, uint32_t count, const Error& why) {
  return fail(Errc::kCorrupt, "blocks " + std::to_string(first) + " to " +
                                  std::to_string(first + count - 1) + " of chunk " +
                                  std::to_string(chunk.value) + " cannot be read: " + why.message);
}

// True if both addresses are in one blob, or if the second blob follows the first on disk.
bool continuesOnDisk(PhysBlock address, PhysBlock next) {
  return Blob::of(next) == Blob::of(address) || Blob::of(next).start == Blob::of(address).end();
}

}  // namespace

std::unexpected<Error> ChunkStore::mismatch(ChunkId chunk, uint32_t block, PhysBlock at) const {
  return fail(Errc::kCorrupt, "block " + std::to_string(block) + " of chunk " +
                                  std::to_string(chunk.value) + ", at offset " +
                                  std::to_string(files_.superblock.offsetOf(at)) + " of " +
                                  files_.path + ", does not match its checksum");
}

Task<Result<void>> ChunkStore::readRun(const ReadData& out, DiskRun run, ChunkId chunk,
                                       uint32_t first, Via via) {
  Buffer into = out.data.slice(run.at * kBlockSize, run.count * kBlockSize);
  const uint64_t offset = files_.superblock.offsetOf(run.phys);
  if (via == Via::kCache) {
    const auto done = co_await files_.cached->read(into, offset);
    if (done && std::ranges::equal(blockCrcs(0, into.bytes()),
                                   std::span(out.crcs).subspan(run.at, run.count)))
      co_return {};
    files_.cache->invalidate(offset, into.size());
  }
  if (auto done = co_await files_.file->read(into, offset); !done) {
    if (done.error().code != Errc::kIo) co_return fail(done.error());
    // After a longer run fails, the caller reads each block to find the bad ones.
    if (run.count == 1 && out.crcs[run.at] != lostBlockCrc())
      foundBad(chunk, first + run.at, run.phys);
    co_return cannotRead(chunk, first + run.at, run.count, done.error());
  }
  std::optional<uint32_t> bad;
  const std::vector<uint32_t> actual = blockCrcs(0, into.bytes());
  for (uint32_t i = 0; i < run.count; ++i) {
    const uint32_t stored = out.crcs[run.at + i];
    if (actual[i] == stored) {
      bad_.good(run.phys + i);
      continue;
    }
    if (stored != lostBlockCrc()) foundBad(chunk, first + run.at + i, run.phys + i);
    if (!bad) bad = i;
  }
  if (bad) co_return mismatch(chunk, first + run.at + *bad, run.phys + *bad);
  co_return {};
}

Task<Result<void>> ChunkStore::readBlobs(const ReadData& out, std::vector<DiskRun> runs,
                                         ChunkId chunk, uint32_t first, Via via) {
  const Blob front = Blob::of(runs.front().phys), back = Blob::of(runs.back().phys);
  const uint32_t blocks = runs.back().at + runs.back().count - runs.front().at;
  Buffer stored = env_.buffers.get((back.end() - front.start) * kBlockSize);
  const uint64_t offset = files_.superblock.offsetOf(front.start);
  const auto fromDiskInstead = [&] {
    files_.cache->invalidate(offset, stored.size());
    return readBlobs(out, runs, chunk, first, Via::kDisk);
  };
  if (via == Via::kCache) {
    if (!co_await files_.cached->read(stored, offset)) co_return co_await fromDiskInstead();
  } else if (auto done = co_await files_.file->read(stored, offset); !done) {
    if (done.error().code != Errc::kIo) co_return fail(done.error());
    if (front == back) foundBad(chunk, first + runs.front().at, front.start);
    co_return cannotRead(chunk, first + runs.front().at, blocks, done.error());
  }

  Buffer result = out.data, scratch = env_.buffers.get(kBlobBlocks * kBlockSize);
  Blob inScratch;
  const auto decode = [&](const DiskRun& run) {
    const Blob blob = Blob::of(run.phys);
    const Bytes bytes =
        stored.bytes().subspan((blob.start - front.start) * kBlockSize, blob.places * kBlockSize);
    const MutBytes into = result.bytes().subspan(run.at * kBlockSize, run.count * kBlockSize);
    if (run.count == blob.blocks) {
      if (!decodeBlob(bytes, into)) return false;
    } else {
      if (std::exchange(inScratch, blob) != blob &&
          !decodeBlob(bytes, scratch.bytes().first(blob.blocks * kBlockSize)))
        return false;
      std::memcpy(into.data(), scratch.data() + Blob::indexOf(run.phys) * kBlockSize, into.size());
    }
    // After a write that the disk has lost, the places can hold an intact older blob.
    for (uint32_t i = 0; i < run.count; ++i)
      if (crc32c(into.subspan(i * kBlockSize, kBlockSize)) != out.crcs[run.at + i]) return false;
    return true;
  };
  auto bad = runs.end();
  const auto decodeAll = [&] { bad = std::ranges::find_if_not(runs, decode); };
  if (blocks <= kDecodedOnReactor)
    decodeAll();
  else
    co_await offloaded(env_.reactor, decodeAll);

  if (via == Via::kCache) {
    if (bad != runs.end()) co_return co_await fromDiskInstead();
    co_return {};
  }
  for (auto run = runs.begin(); run != bad; ++run) bad_.good(Blob::of(run->phys).start);
  if (bad == runs.end()) co_return {};
  foundBad(chunk, first + bad->at, Blob::of(bad->phys).start);
  co_return mismatch(chunk, first + bad->at, Blob::of(bad->phys).start);
}

void ChunkStore::foundBad(ChunkId chunk, uint32_t block, PhysBlock at) {
  const uint64_t before = bad_.count();
  bad_.found(at, env_.reactor.wallNow());
  if (bad_.count() == before) return;
  env_.log.warning("the disk does not return the data that was written",
                   {{"file", files_.path},
                    {"offset", files_.superblock.offsetOf(at)},
                    {"chunk", chunk.value},
                    {"block", block},
                    {"bad_blocks", bad_.count()}});
  if (std::exchange(recordingBad_, true)) return;
  background_.spawn(recordBad());
}

// One write covers all bad blocks found during the previous write.
Task<void> ChunkStore::recordBad() {
  for (uint64_t written = 0; !stopped_ && written != bad_.count();) {
    written = bad_.count();
    (void)co_await keepNote(std::string(BadBlocks::kNote), bad_.text());
  }
  recordingBad_ = false;
}

Task<Result<ReadData>> ChunkStore::read(ChunkId chunk, uint32_t offset, uint32_t length, Via via) {
  if (offset % kBlockSize != 0 || length % kBlockSize != 0 || offset > kChunkSize ||
      length > kChunkSize - offset)
    co_return fail(Errc::kInvalid, "a range of " + std::to_string(length) + " bytes at " +
                                       std::to_string(offset) + " is not whole blocks of a chunk");
  const auto first = static_cast<uint32_t>(offset / kBlockSize);
  const auto count = static_cast<uint32_t>(length / kBlockSize);
  ReadData out;
  std::vector<DiskRun> runs;
  std::vector<std::vector<DiskRun>> blobReads;
  std::optional<std::pair<uint32_t, PhysBlock>> bad;
  {
    auto opened = maps_.open(chunk, first, count);
    CO_TRY(opened);
    const ChunkMap& map = **opened;
    if (map.exists()) out.version = map.header().version;
    out.hole = occupancy(map, first, count).written == 0;
    if (out.hole) co_return out;
    out.data = env_.buffers.get(length);
    out.crcs.assign(count, crc32cZeroBlock());
    uint32_t next = 0;  // blocks before it are filled, or will be
    auto zeroTo = [&](uint32_t to) {
      if (to > next) std::memset(out.data.data() + next * kBlockSize, 0, (to - next) * kBlockSize);
    };
    map.forRuns(
        first, count, [&](const ExtentGroup::Run& run, uint32_t block, const ExtentGroup& group) {
          if (!run.written) return;
          uint32_t at = block - first;
          zeroTo(at);
          next = at + run.count;
          for (uint32_t i = 0; i < run.count; ++i) out.crcs[at + i] = group.crc(run.first + i);
          if (inBlob(run.phys)) {
            if (blobReads.empty() || !continuesOnDisk(blobReads.back().back().phys, run.phys))
              blobReads.emplace_back();
            blobReads.back().push_back({at, run.count, run.phys});
            return;
          }
          // Deferred blocks come from memory, the rest from the disk.
          auto deferred = deferred_.entries().lower_bound(run.phys);
          for (uint32_t i = 0; i < run.count; ++i) {
            PhysBlock phys = run.phys + i;
            if (deferred != deferred_.entries().end() && deferred->first == phys) {
              // A lost block is deliberately stored with a wrong checksum.
              const Bytes data = deferred->second.data.bytes();
              if (crc32c(data) != out.crcs[at + i] && !bad) bad.emplace(block + i, phys);
              std::memcpy(out.data.data() + (at + i) * kBlockSize, data.data(), kBlockSize);
              ++deferred;
            } else if (!runs.empty() && runs.back().at + runs.back().count == at + i &&
                       runs.back().phys + runs.back().count == phys) {
              ++runs.back().count;
            } else {
              runs.push_back({at + i, 1, phys});
            }
          }
        });
    zeroTo(count);
  }
  if (bad) co_return mismatch(chunk, bad->first, bad->second);
  if (runs.empty() && blobReads.empty()) co_return out;
  if (!files_.cached) via = Via::kDisk;
  auto ticket = guard_.enter();
  if (runs.size() == 1 && blobReads.empty()) {
    CO_TRY(co_await readRun(out, runs[0], chunk, first, via));
    co_return out;
  }
  std::vector<Task<Result<void>>> reads;
  for (const DiskRun& run : runs) reads.push_back(readRun(out, run, chunk, first, via));
  for (auto& some : blobReads) reads.push_back(readBlobs(out, std::move(some), chunk, first, via));
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(reads)));
  co_return out;
}

}  // namespace cairn::osd
