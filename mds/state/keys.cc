#include "mds/state/keys.h"

#include <xxhash.h>

namespace cairn::mds {

uint64_t nameCookie(std::string_view name) {
  uint64_t cookie = XXH3_64bits(name.data(), name.size()) >> 1;
  return cookie > kCookieDotDot ? cookie : cookie + kCookieDotDot + 1;
}

namespace keys {
namespace {

class Key {
 public:
  explicit Key(char letter) { out_.push_back(letter); }
  Key& sub(char c) {
    out_.push_back(c);
    return *this;
  }
  Key& u64(uint64_t v) {
    for (int shift = 56; shift >= 0; shift -= 8) out_.push_back(static_cast<char>(v >> shift));
    return *this;
  }
  Key& u32(uint32_t v) {
    for (int shift = 24; shift >= 0; shift -= 8) out_.push_back(static_cast<char>(v >> shift));
    return *this;
  }
  Key& name(std::string_view v) {
    out_.append(v);
    return *this;
  }
  std::string take() { return std::move(out_); }

 private:
  std::string out_;
};

}  // namespace

std::string inode(InodeId ino) {
  return Key(kInode).u64(ino.value).take();
}
std::string dentry(InodeId parent, uint64_t cookie, std::string_view name) {
  return Key(kDentry).u64(parent.value).u64(cookie).name(name).take();
}
std::string dentries(InodeId parent) {
  return Key(kDentry).u64(parent.value).take();
}
std::string dentriesFrom(InodeId parent, uint64_t cookie) {
  return Key(kDentry).u64(parent.value).u64(cookie).take();
}
std::string chunk(InodeId ino, uint32_t index) {
  return Key(kChunk).u64(ino.value).u32(index).take();
}
std::string chunks(InodeId ino) {
  return Key(kChunk).u64(ino.value).take();
}
std::string xattr(InodeId ino, std::string_view name) {
  return Key(kXattr).u64(ino.value).name(name).take();
}
std::string xattrs(InodeId ino) {
  return Key(kXattr).u64(ino.value).take();
}
std::string orphan(InodeId ino) {
  return Key(kOrphan).u64(ino.value).take();
}
std::string garbage(uint64_t seq) {
  return Key(kGarbage).u64(seq).take();
}
std::string historyEvent(uint64_t id) {
  return Key(kHistory).u64(id).take();
}
std::string session(SessionId id) {
  return Key(kSession).u64(id.value).take();
}
std::string reply(SessionId id, uint64_t seq) {
  return Key(kReply).u64(id.value).u64(seq).take();
}
std::string replies(SessionId id) {
  return Key(kReply).u64(id.value).take();
}
std::string poolUse(PoolId id) {
  return Key(kPoolUse).u32(id.value).take();
}
std::string counters() {
  return std::string(1, kCounters);
}
std::string upgraded() {
  return Key(kCounters).sub('u').take();
}
std::string mapHeader() {
  return Key(kMap).sub('h').take();
}
std::string mapClientKey(uint64_t id) {
  return Key(kMap).sub('k').u64(id).take();
}
std::string mapFence() {
  return Key(kMap).sub('f').take();
}
std::string mapPause() {
  return Key(kMap).sub('r').take();
}
std::string foreign(uint64_t first) {
  return Key(kMap).sub('i').u64(first).take();
}
std::string foreigners() {
  return Key(kMap).sub('i').take();
}
std::string timeline() {
  return Key(kMap).sub('l').take();
}
std::string mapLost() {
  return Key(kMap).sub('w').take();
}
std::string mapAway(PoolId pool, PgIndex pg) {
  return Key(kMap).sub('a').u32(pool.value).u32(pg.value).take();
}
std::string mapOsd(OsdId id) {
  return Key(kMap).sub('o').u32(id.value).take();
}
std::string settings() {
  return Key(kMap).sub('s').take();
}
std::string mapDevices(OsdId id) {
  return Key(kMap).sub('d').u32(id.value).take();
}
std::string mapProgress(OsdId id) {
  return Key(kMap).sub('n').u32(id.value).take();
}
std::string mapTargets(PoolId pool) {
  return Key(kMap).sub('t').u32(pool.value).take();
}
std::string mapPool(PoolId id) {
  return Key(kMap).sub('p').u32(id.value).take();
}
std::string mapGroup(PoolId pool, PgIndex pg) {
  return Key(kMap).sub('g').u32(pool.value).u32(pg.value).take();
}
std::string mapGroups(PoolId pool) {
  return Key(kMap).sub('g').u32(pool.value).take();
}
std::string mapGroups() {
  return Key(kMap).sub('g').take();
}

std::string quota(InodeId dir) {
  return Key(kQuota).sub('d').u64(dir.value).take();
}
std::string quotas() {
  return Key(kQuota).sub('d').take();
}
std::string quotaQueue(InodeId dir) {
  return Key(kQuota).sub('c').u64(dir.value).take();
}
std::string quotaQueue() {
  return Key(kQuota).sub('c').take();
}
std::string quotaLink(InodeId file, InodeId dir, std::string_view name) {
  return Key(kQuota).sub('l').u64(file.value).u64(dir.value).name(name).take();
}
std::string quotaLinks(InodeId file) {
  return Key(kQuota).sub('l').u64(file.value).take();
}
std::string quotaLinks() {
  return Key(kQuota).sub('l').take();
}
std::string ownerQuota(uint32_t kind, uint32_t id, InodeId scope) {
  if (scope) return Key(kQuota).sub('o').u32(kind).u32(id).u64(scope.value).take();
  return Key(kQuota).sub('o').u32(kind).u32(id).take();
}
std::string ownerQuotas() {
  return Key(kQuota).sub('o').take();
}
std::string uncountedInodes() {
  return Key(kQuota).sub('u').take();
}

std::string trashBin(InodeId dir) {
  return Key(kTrash).sub('b').u64(dir.value).take();
}
std::string trashBins() {
  return Key(kTrash).sub('b').take();
}
std::string trashEntry(InodeId dir, uint64_t id) {
  return Key(kTrash).sub('e').u64(dir.value).u64(id).take();
}
std::string trashEntries(InodeId dir) {
  return Key(kTrash).sub('e').u64(dir.value).take();
}
std::string trashEntries() {
  return Key(kTrash).sub('e').take();
}
std::string trashLoss(InodeId dir) {
  return Key(kTrash).sub('l').u64(dir.value).take();
}
std::string trashLosses() {
  return Key(kTrash).sub('l').take();
}
std::string trashName(InodeId ino, uint64_t id) {
  return Key(kTrash).sub('n').u64(ino.value).u64(id).take();
}
std::string trashNames(InodeId ino) {
  return Key(kTrash).sub('n').u64(ino.value).take();
}
std::string trashNames() {
  return Key(kTrash).sub('n').take();
}
std::string trashQueue(InodeId bin, uint64_t id) {
  return Key(kTrash).sub('q').u64(bin.value).u64(id).take();
}
std::string trashQueue(InodeId bin) {
  return Key(kTrash).sub('q').u64(bin.value).take();
}
std::string trashQueue() {
  return Key(kTrash).sub('q').take();
}

std::string snapshotHeader() {
  return Key(kVersion).sub('h').take();
}
std::string parentsFilled() {
  return Key(kVersion).sub('p').take();
}
std::string snapshots() {
  return Key(kVersion).sub('s').take();
}
std::string wormRule(InodeId top) {
  return Key(kWorm).sub('r').u64(top.value).take();
}
std::string wormRules() {
  return Key(kWorm).sub('r').take();
}
std::string wormEntry(InodeId top, int64_t dueNs, InodeId file, InodeId dir) {
  const auto due = static_cast<uint64_t>(dueNs);
  return Key(kWorm).sub('q').u64(top.value).u64(due).u64(file.value).u64(dir.value).take();
}
std::string wormEntries(InodeId top) {
  return Key(kWorm).sub('q').u64(top.value).take();
}
std::string wormEntries() {
  return Key(kWorm).sub('q').take();
}

std::string expiryRule(InodeId dir) {
  return Key(kExpiry).sub('r').u64(dir.value).take();
}
std::string expiryRules() {
  return Key(kExpiry).sub('r').take();
}
std::string expiryMark(InodeId ino) {
  return Key(kExpiry).sub('m').u64(ino.value).take();
}
std::string readOnly(InodeId dir) {
  return Key(kReadOnly).u64(dir.value).take();
}
std::string schedules() {
  return Key(kVersion).sub('t').take();
}
std::string schedule(InodeId dir) {
  return Key(kVersion).sub('t').u64(dir.value).take();
}
std::string snapshot(uint64_t number) {
  return Key(kVersion).sub('s').u64(number).take();
}
std::string lastSettings(InodeId dir) {
  return Key(kLastSettings).u64(dir.value).take();
}
// A zero byte ends the name, so that the versions of two names never interleave.
std::string versions(std::string_view key) {
  const char kind = key[0];
  Key out(kVersion);
  out.sub(static_cast<char>(kind - 'A' + 'a')).name(key.substr(1));
  if (kind == kDentry || kind == kXattr) out.sub('\0');
  return out.take();
}
std::string version(std::string_view key, uint64_t last) {
  std::string out = versions(key);
  for (int shift = 56; shift >= 0; shift -= 8) out.push_back(static_cast<char>(last >> shift));
  return out;
}
std::string versionsKept(uint64_t last) {
  return Key(kVersion).sub('l').u64(last).take();
}
std::string versionsKept(uint64_t last, LogIndex by) {
  return Key(kVersion).sub('l').u64(last).u64(by.value).take();
}
std::string versioned(std::string_view version) {
  const char kind = static_cast<char>(version[1] - 'a' + 'A');
  const size_t tail = kind == kDentry || kind == kXattr ? 9 : 8;
  return Key(kind).name(version.substr(2, version.size() - 2 - tail)).take();
}
uint64_t lastOf(std::string_view version) {
  return version.size() < 8 ? 0 : be64(version, version.size() - 8);
}

uint64_t be64(std::string_view key, size_t offset) {
  if (key.size() < offset + 8) return 0;
  uint64_t v = 0;
  for (size_t i = 0; i < 8; ++i) v = v << 8 | static_cast<uint8_t>(key[offset + i]);
  return v;
}
uint32_t be32(std::string_view key, size_t offset) {
  if (key.size() < offset + 4) return 0;
  uint32_t v = 0;
  for (size_t i = 0; i < 4; ++i) v = v << 8 | static_cast<uint8_t>(key[offset + i]);
  return v;
}

std::string text(std::string_view key) {
  static constexpr char kHex[] = "0123456789abcdef";
  std::string out;
  if (!key.empty()) out.push_back(key[0]);
  for (char c : key.substr(key.empty() ? 0 : 1)) {
    out.push_back(kHex[static_cast<uint8_t>(c) >> 4]);
    out.push_back(kHex[static_cast<uint8_t>(c) & 15]);
  }
  return out;
}

}  // namespace keys
}  // namespace cairn::mds
