#include "osd/store/blob_table.h"

#include <algorithm>

#include "osd/store/extent_group.h"

namespace cairn::osd {

namespace {

// The keys of blocks in SharedPlaces. Block i has the key 16 * start + i, and the last block also
// has the blob's remaining keys. So adjacent blobs have adjacent keys, and a clone of a whole chunk
// costs one entry instead of a thousand.
PhysRun sharingKeys(PhysRun run) {
  const Blob blob = Blob::of(run.start);
  const uint32_t index = Blob::indexOf(run.start);
  const bool hasLast = index + run.count == blob.blocks;
  return {blob.start * kBlobBlocks + index,
          hasLast ? blob.places * kBlobBlocks - index : run.count};
}

uint32_t lowBits(uint64_t count) {
  return (1u << count) - 1;
}

}  // namespace

void BlobTable::create(Blob blob, PoolId pool) {
  sizes_[pool] += {blob.blocks * kBlockSize, blob.places * kBlockSize};
}

void BlobTable::share(PhysRun run) {
  shared_.add(sharingKeys(run));
}

bool BlobTable::isShared(PhysBlock address) const {
  return shared_.contains(sharingKeys({address, 1}).start);
}

void BlobTable::release(PhysRun run, PoolId pool, std::vector<PhysRun>& freed) {
  std::vector<PhysRun> unreferenced;
  shared_.release(sharingKeys(run), unreferenced);
  if (unreferenced.empty()) return;
  const Blob blob = Blob::of(run.start);
  uint32_t& dead = dead_[blob.address()];
  CompressedSize& size = sizes_[pool];
  for (const PhysRun& keys : unreferenced) {
    const uint64_t index = keys.start - blob.start * kBlobBlocks;
    const uint64_t count = std::min(keys.count, blob.blocks - index);
    const uint32_t bits = lowBits(count) << index;
    CAIRN_ASSERT((dead & bits) == 0, "a block loses its last reference once");
    dead |= bits;
    size.originalBytes -= count * kBlockSize;
  }
  if (dead != lowBits(blob.blocks)) return;
  dead_.erase(blob.address());
  appendRun(freed, blob.start, blob.places);
  size.storedBytes -= blob.places * kBlockSize;
  if (size.storedBytes == 0) sizes_.erase(pool);
}

void BlobTable::foundBlob(Blob blob, PoolId pool) {
  dead_[blob.address()] = lowBits(blob.blocks);
  sizes_[pool].storedBytes += blob.places * kBlockSize;
}

bool BlobTable::foundRun(PhysRun run, bool flaggedShared, PoolId pool) {
  uint32_t known = lowBits(run.count);  // blocks of the run that had a reference before
  if (auto dead = dead_.find(Blob::of(run.start).address()); dead != dead_.end()) {
    const uint32_t index = Blob::indexOf(run.start);
    const uint32_t revived = dead->second >> index & known;
    known &= ~revived;
    sizes_[pool].originalBytes += std::popcount(revived) * kBlockSize;
    dead->second &= ~(revived << index);
    if (dead->second == 0) dead_.erase(dead);
  }
  for (uint32_t i = 0; i < run.count; ++i)
    if ((known >> i & 1) != 0 && !(flaggedShared && isShared(run.start + i))) return false;
  if (flaggedShared) share(run);
  return true;
}

}  // namespace cairn::osd
