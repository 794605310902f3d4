// Reading through the disk cache. client/disk_cache/README.md says why it is never stale.
#include "client/core/file.h"
#include "client/disk_cache/disk_cache.h"
#include "common/base/codec.h"

namespace cairn::client {

std::optional<disk_cache::Key> File::diskKey(uint64_t piece) const {
  if (!core_.diskCache.isOpen() || core_.leases.held(ino_) != LeaseMode::kRead ||
      core_.leases.since(ino_) != learnedUnder_)
    return std::nullopt;
  const ServerAttr& a = state_.server();
  codec::Encoder identity;
  identity.fixed64(core_.cluster.hi).fixed64(core_.cluster.lo).varint(ino_.value).varint(piece);
  identity.varint(a.dataVersion).varint(dataFence_.value);
  // An MDS that runs on an old copy of its database repeats inode numbers and versions.
  identity.varint(a.size).delta(a.btimeNs, 0).delta(a.mtimeNs, 0);
  return disk_cache::keyOf(identity.take());
}

Task<Result<Buffer>> File::readCached(uint64_t offset, uint64_t length, SessionId session) {
  const uint64_t piece = offset / kPieceSize, inPiece = offset % kPieceSize;
  const auto key = diskKey(piece);
  if (!key) co_return co_await readStored(offset, length, session);
  if (auto hit = co_await core_.diskCache.read(*key, inPiece, length)) co_return std::move(*hit);
  auto got = co_await readStored(offset, length, session);
  const bool whole = inPiece == 0 && (length == kPieceSize || offset + length >= size());
  // Read-ahead can outlast its lease, and may then have fetched newer data.
  if (got && whole && !core_.io.isHole(*got) && diskKey(piece) == key)
    core_.diskCache.add(*key, *got);
  co_return got;
}

}  // namespace cairn::client
