// Keys of the MDS database (mds/FORMAT.md). A key is one letter, then big-endian integers, then a
// name. With this layout, LevelDB's bytewise order of the keys is also their logical order. A
// function marked "prefix" returns the bytes with which a set of keys begins. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/ids.h"

namespace cairn::mds {

// A name's position in its directory, 3 .. 2^63-1: the top 63 bits of the name's XXH3-64 hash. Only
// 63 bits are used because the readdir offset of FUSE is a signed 64-bit number. Three values are
// reserved: 0 is the start of the directory, 1 is ".", and 2 is "..".
uint64_t nameCookie(std::string_view name);
inline constexpr uint64_t kCookieDot = 1, kCookieDotDot = 2, kLastCookie = (1ull << 63) - 1;

namespace keys {

inline constexpr char kInode = 'I', kDentry = 'D', kChunk = 'C', kXattr = 'X', kOrphan = 'O',
                      kGarbage = 'G', kSession = 'S', kReply = 'R', kMap = 'M', kPoolUse = 'U',
                      kCounters = 'N', kVersion = 'V', kDentriesEnd = 'E', kQuota = 'Q',
                      kTrash = 'T', kExpiry = 'Y', kHistory = 'H', kReadOnly = 'W', kWorm = 'K',
                      kLastSettings = 'Z';

std::string inode(InodeId ino);
std::string dentry(InodeId parent, uint64_t cookie, std::string_view name);
std::string dentries(InodeId parent);                       // prefix
std::string dentriesFrom(InodeId parent, uint64_t cookie);  // start of a scan from `cookie`
std::string chunk(InodeId ino, uint32_t index);
std::string chunks(InodeId ino);  // prefix
std::string xattr(InodeId ino, std::string_view name);
std::string xattrs(InodeId ino);  // prefix
std::string orphan(InodeId ino);
std::string garbage(uint64_t seq);
std::string session(SessionId id);
std::string reply(SessionId id, uint64_t seq);
std::string replies(SessionId id);  // prefix
std::string poolUse(PoolId id);
std::string counters();
std::string upgraded();
std::string mapHeader();
std::string mapFence();
std::string mapClientKey(uint64_t id);
std::string mapPause();
std::string foreign(uint64_t first);
std::string foreigners();  // prefix
std::string mapLost();
std::string timeline();
std::string settings();
std::string historyEvent(uint64_t id);
std::string mapAway(PoolId pool, PgIndex pg);
std::string mapOsd(OsdId id);
std::string mapDevices(OsdId id);
std::string mapProgress(OsdId id);
std::string mapTargets(PoolId pool);
std::string mapPool(PoolId id);
std::string mapGroup(PoolId pool, PgIndex pg);
std::string mapGroups(PoolId pool);  // prefix
std::string mapGroups();             // prefix

std::string quota(InodeId dir);
std::string quotas();  // prefix
std::string quotaQueue(InodeId dir);
std::string quotaQueue();  // prefix
std::string quotaLink(InodeId file, InodeId dir, std::string_view name);
std::string quotaLinks(InodeId file);  // prefix
std::string quotaLinks();              // prefix
std::string ownerQuota(uint32_t kind, uint32_t id, InodeId scope);
std::string ownerQuotas();  // prefix
std::string uncountedInodes();

std::string trashBin(InodeId dir);
std::string trashBins();  // prefix
std::string trashEntry(InodeId dir, uint64_t id);
std::string trashEntries(InodeId dir);  // prefix
std::string trashEntries();             // prefix
std::string trashLoss(InodeId dir);
std::string trashLosses();  // prefix
std::string trashName(InodeId ino, uint64_t id);
std::string trashNames(InodeId ino);  // prefix
std::string trashNames();             // prefix
std::string trashQueue(InodeId bin, uint64_t id);
std::string trashQueue(InodeId bin);  // prefix
std::string trashQueue();             // prefix

std::string expiryRule(InodeId dir);
std::string expiryRules();  // prefix
std::string expiryMark(InodeId ino);

std::string readOnly(InodeId dir);

std::string wormRule(InodeId top);
std::string wormRules();  // prefix
std::string wormEntry(InodeId top, int64_t dueNs, InodeId file, InodeId dir);
std::string wormEntries(InodeId top);  // prefix
std::string wormEntries();             // prefix

// Snapshots and versions. A *version* is an old value of a record, kept because a snapshot shows
// that value (versions.h). `last` is the number of the newest snapshot that shows the version. The
// versions of one record share a prefix derived from the record's key, and sort by `last`.
std::string snapshotHeader();
std::string parentsFilled();
std::string snapshot(uint64_t number);
std::string snapshots();  // prefix
std::string schedule(InodeId dir);
std::string schedules();                // prefix
std::string lastSettings(InodeId dir);  // no such record exists, only versions (dir_settings.h)
// A prefix. `key` is that of an inode, a dentry, an xattr or a chunk, or lastSettings().
std::string versions(std::string_view key);
std::string version(std::string_view key, uint64_t last);
std::string versionsKept(uint64_t last);  // prefix
std::string versionsKept(uint64_t last, LogIndex by);
// Given the key of a version, returns the key of the original record.
std::string versioned(std::string_view version);
// Given the key of a version, returns its `last`.
uint64_t lastOf(std::string_view version);

// These two read the big-endian integer at a byte offset in the key. They return 0 if the key is
// too short; StateMachine::verify() reports such keys.
uint64_t be64(std::string_view key, size_t offset);
uint32_t be32(std::string_view key, size_t offset);

// Readable form: the letter, then the rest in hexadecimal.
std::string text(std::string_view key);

}  // namespace keys
}  // namespace cairn::mds
