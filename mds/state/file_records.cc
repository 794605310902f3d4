// The records of files: inodes, dentries, chunks, extended attributes and orphans.
#include <sys/stat.h>

#include "mds/state/record_version.h"
#include "mds/state/records.h"

namespace cairn::mds {
namespace {

constexpr uint8_t kWithSince = 2;  // of a dentry or xattr that was written after a snapshot
constexpr uint8_t kWithSpare = 2;  // of a chunk
constexpr uint8_t kMovedChunk = 3;

// The flags of an inode's record.
constexpr uint64_t kTailUnclean = 1;
constexpr uint64_t kHasXattrs = 2;
constexpr uint64_t kHasCondemned = 4;
constexpr uint64_t kHasWriter = 8;
constexpr uint64_t kLinkable = 16;
constexpr uint64_t kHasSince = 32;
constexpr uint64_t kHasParent = 64;  // of a non-directory
constexpr uint64_t kHasRealm = 256;
constexpr uint64_t kSparse = 512;
constexpr uint64_t kHasBlocks = 1024;
constexpr uint64_t kView = 2048;
constexpr uint64_t kHasQuota = 4096;
constexpr uint64_t kAllocatedPastEnd = 8192;
constexpr uint64_t kHasTrashNames = 16384;
constexpr uint64_t kHasTrashEntries = 32768;
constexpr uint64_t kImmutable = 65536;
constexpr uint64_t kAppendOnly = 131072;
constexpr uint64_t kHasWorm = 262144;
constexpr uint64_t kSealed = 524288;
constexpr uint64_t kPinned = 1048576;
constexpr uint64_t kHasScope = 2097152;
constexpr uint64_t kHasLinkDirs = 4194304;
constexpr uint64_t kKnownInodeFlags = 127 | kHasRealm | kSparse | kHasBlocks | kView | kHasQuota |
                                      kAllocatedPastEnd | kHasTrashNames | kHasTrashEntries |
                                      kImmutable | kAppendOnly | kHasWorm | kSealed | kPinned |
                                      kHasScope | kHasLinkDirs;

bool hasDevice(uint32_t mode) {
  return S_ISCHR(mode) || S_ISBLK(mode);
}

}  // namespace

std::string encodeInode(const Inode& i) {
  uint64_t flags = (i.tailUnclean ? kTailUnclean : 0u) | (i.xattrCount != 0 ? kHasXattrs : 0u) |
                   (i.condemned.empty() ? 0u : kHasCondemned) | (i.writer ? kHasWriter : 0u) |
                   (i.linkable ? kLinkable : 0u) | (i.since != 0 || i.seen != 0 ? kHasSince : 0u) |
                   (i.parent && !i.isDirectory() ? kHasParent : 0u) | (i.sparse ? kSparse : 0u) |
                   (i.blocks ? kHasBlocks : 0u) | (i.view ? kView : 0u) |
                   (i.quota ? kHasQuota : 0u) | (i.allocatedEnd > i.size ? kAllocatedPastEnd : 0u) |
                   (i.trashNames != 0 ? kHasTrashNames : 0u) |
                   (i.trashEntries != 0 ? kHasTrashEntries : 0u) | (i.realm ? kHasRealm : 0u) |
                   (i.protection.immutable() ? kImmutable : 0u) |
                   (i.protection.appendOnly() ? kAppendOnly : 0u) | (i.worm ? kHasWorm : 0u) |
                   (i.protection.sealed() ? kSealed : 0u) | (i.pinned ? kPinned : 0u) |
                   (i.scope ? kHasScope : 0u) | (i.linkDirs.empty() ? 0u : kHasLinkDirs);
  Encoder out;
  out.u8(kRecordVersion).varint(flags).varint(i.mode).varint(i.nlink).varint(i.uid).varint(i.gid);
  out.varint(i.size).varint(i.generation).varint(i.pool.value).varint(i.chunkCount);
  out.varint(i.changeVersion).varint(i.dataVersion);
  // Most files have four times close to each other.
  out.fixed64(static_cast<uint64_t>(i.btimeNs));
  out.delta(i.ctimeNs, i.btimeNs).delta(i.mtimeNs, i.btimeNs).delta(i.atimeNs, i.btimeNs);
  if (hasDevice(i.mode)) out.varint(i.rdev);
  if (i.isDirectory()) out.varint(i.parent.value);
  if (i.isSymlink()) out.bytes(i.target);
  if (i.xattrCount != 0) out.varint(i.xattrCount).varint(i.xattrListBytes);
  if (!i.condemned.empty()) {
    out.varint(i.condemned.size());
    for (const auto& c : i.condemned) out.varint(c.from).varint(c.below);
  }
  if (i.writer) out.varint(i.writer.value);
  if (i.since != 0 || i.seen != 0) out.varint(i.since).varint(i.seen);
  if (i.parent && !i.isDirectory()) out.varint(i.parent.value);
  if (i.blocks) out.varint(*i.blocks);
  if (i.quota) out.varint(i.quota.value);
  if (i.allocatedEnd > i.size) out.varint(i.allocatedEnd);
  if (i.trashNames != 0)
    out.varint(i.trashNames).varint(i.mainEntry.dir.value).varint(i.mainEntry.id);
  if (i.trashEntries != 0) out.varint(i.trashEntries);
  if (i.realm) out.varint(i.realm.value);
  if (i.worm) out.varint(i.worm.value);
  if (i.protection.sealed()) out.fixed64(static_cast<uint64_t>(i.protection.sealedUntilNs));
  if (i.scope) out.varint(i.scope.value);
  if (!i.linkDirs.empty()) {
    out.varint(i.linkDirs.size());
    for (InodeId dir : i.linkDirs) out.varint(dir.value);
  }
  return out.take();
}

Result<Inode> decodeInode(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  if (version != kRecordVersion) return fail(damaged(key, version));
  Inode i;
  i.ino = InodeId(keys::be64(key, 1));
  uint64_t flags = in.varint();
  if ((flags & ~kKnownInodeFlags) != 0) in.fail();
  i.mode = in.varint32();
  i.nlink = in.varint32();
  i.uid = in.varint32();
  i.gid = in.varint32();
  i.size = in.varint();
  i.generation = in.varint32();
  i.pool = PoolId(in.varint32());
  i.chunkCount = in.varint32();
  i.changeVersion = in.varint();
  i.dataVersion = in.varint();
  i.btimeNs = static_cast<int64_t>(in.fixed64());
  i.ctimeNs = in.delta(i.btimeNs);
  i.mtimeNs = in.delta(i.btimeNs);
  i.atimeNs = in.delta(i.btimeNs);
  if (hasDevice(i.mode)) i.rdev = in.varint();
  if (i.isDirectory()) i.parent = InodeId(in.varint());
  if (i.isSymlink()) i.target = in.bytes();
  i.tailUnclean = (flags & kTailUnclean) != 0;
  i.linkable = (flags & kLinkable) != 0;
  i.view = (flags & kView) != 0;
  if ((flags & kImmutable) != 0) i.protection.flags |= Protection::kImmutable;
  if ((flags & kAppendOnly) != 0) i.protection.flags |= Protection::kAppendOnly;
  if ((flags & kHasXattrs) != 0) {
    i.xattrCount = in.varint32();
    i.xattrListBytes = in.varint32();
  }
  if ((flags & kHasCondemned) != 0) {
    uint64_t n = in.varint();
    for (; n > 0 && !in.failed(); --n) {
      uint32_t from = in.varint32();
      i.condemned.push_back({from, in.varint()});
    }
  }
  if ((flags & kHasWriter) != 0) i.writer = SessionId(in.varint());
  if ((flags & kHasSince) != 0) {
    i.since = in.varint();
    i.seen = in.varint();
  }
  if ((flags & kHasParent) != 0) i.parent = InodeId(in.varint());
  i.sparse = (flags & kSparse) != 0;
  if ((flags & kHasBlocks) != 0) i.blocks = in.varint();
  if ((flags & kHasQuota) != 0) i.quota = InodeId(in.varint());
  if ((flags & kAllocatedPastEnd) != 0) i.allocatedEnd = in.varint();
  if ((flags & kHasTrashNames) != 0) {
    i.trashNames = in.varint();
    i.mainEntry = {InodeId(in.varint()), in.varint()};
  }
  if ((flags & kHasTrashEntries) != 0) i.trashEntries = in.varint();
  if ((flags & kHasRealm) != 0) i.realm = InodeId(in.varint());
  if ((flags & kHasWorm) != 0) i.worm = InodeId(in.varint());
  if ((flags & kSealed) != 0) i.protection.sealedUntilNs = static_cast<int64_t>(in.fixed64());
  i.pinned = (flags & kPinned) != 0;
  if ((flags & kHasScope) != 0) i.scope = InodeId(in.varint());
  if ((flags & kHasLinkDirs) != 0)
    for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n) i.linkDirs.emplace_back(in.varint());
  if (!in.done() || i.linkDirs.size() > Inode::kMaxLinkDirs) return fail(damaged(key, version));
  return i;
}

std::string encodeDentry(const DentryRecord& d) {
  Encoder out;
  out.u8(d.since == 0 ? kRecordVersion : kWithSince).u8(d.type).varint(d.ino.value);
  if (d.since != 0) out.varint(d.since);
  return out.take();
}

Result<DentryRecord> decodeDentry(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  DentryRecord d;
  d.type = in.u8();
  d.ino = InodeId(in.varint());
  if (version == kWithSince) d.since = in.varint();
  if (version == 0 || version > kWithSince || !in.done())
    return fail(damaged(key, version, kWithSince));
  return d;
}

std::string encodeChunk(const ChunkRecord& c) {
  const uint64_t place = uint64_t{c.pool.value} << 1 | (c.written ? 1 : 0);
  Encoder out;
  const uint8_t version = c.first ? kMovedChunk : c.spare ? kWithSpare : kRecordVersion;
  out.u8(version).varint(c.id.value).varint(place);
  if (version >= kWithSpare) out.varint(c.spare.value);
  if (version >= kMovedChunk) out.varint(c.first.value);
  return out.take();
}

Result<ChunkRecord> decodeChunk(std::string_view key, std::string_view value, bool old) {
  uint8_t version;
  Decoder in = open(value, version);
  ChunkRecord c;
  c.id = ChunkId(in.varint());
  const uint64_t place = old ? uint64_t{in.varint32()} << 1 : in.varint();
  if (place >> 33 != 0) in.fail();
  c.pool = PoolId(static_cast<uint32_t>(place >> 1));
  c.written = (place & 1) != 0;
  if (version >= kWithSpare) c.spare = ChunkId(in.varint());
  if (version >= kMovedChunk) c.first = ChunkId(in.varint());
  if (version == 0 || version > kMovedChunk || !in.done())
    return fail(damaged(key, version, kMovedChunk));
  return c;
}

std::string encodeXattr(std::string_view value, uint64_t since) {
  Encoder out;
  out.u8(since == 0 ? kRecordVersion : kWithSince);
  if (since != 0) out.varint(since);
  return out.take().append(value);
}

Result<XattrRecord> decodeXattr(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  XattrRecord x;
  if (version == kWithSince) x.since = in.varint();
  if (version == 0 || version > kWithSince || in.failed())
    return fail(damaged(key, version, kWithSince));
  x.value = in.rest();
  return x;
}

std::string encodeOrphan(const std::vector<SessionId>& holders) {
  return encodeIds(holders);
}

Result<std::vector<SessionId>> decodeOrphan(std::string_view key, std::string_view value) {
  return decodeIds<SessionId>(key, value);
}

}  // namespace cairn::mds
