// The counters, the records of clients, and the records that hold only a flag or a number.
#include "mds/state/records.h"

#include "mds/state/codec.h"
#include "mds/state/keys.h"
#include "mds/state/record_version.h"

namespace cairn::mds {
namespace {

constexpr uint8_t kSessionWithKey = 2, kSessionWithInodes = 3;
// Version of a monitor key. With version 1, an older program would report the role as damage.
constexpr uint8_t kMonitorKey = 2;
// Version of a key with terms, which an older program would not enforce.
constexpr uint8_t kKeyWithTerms = 3;
// Version of a reply that also has the acknowledged ranges above ackedBelow.
constexpr uint8_t kReplyWithAnswered = 2;
// Version of the whole database, in the counters record. A reader refuses unknown incompat bits and
// ignores unknown compat bits.
constexpr uint8_t kFormatVersion = 4, kOldFormat = 3;

// Incompat flags (mds/FORMAT.md).
// The map's fence and the writers of inodes: a program that does not know them would let expired
// sessions write again.
constexpr uint64_t kFences = 1;
// Snapshots, and files that know their directory.
constexpr uint64_t kVersions = 4;
// Quotas of users or groups: a program that does not know them would not update their usage.
constexpr uint64_t kOwnerQuotas = 8;
// The counters end with the last command's random number. A program that does not know this flag
// also ignores Command.rules, and could replay the log with other results.
constexpr uint64_t kMarked = 16;
// Inode::linkDirs: a program that does not know the field would report these inodes as damaged.
constexpr uint64_t kLinkDirs = 32;
constexpr uint64_t kKnownIncompat = kFences | kVersions | kOwnerQuotas | kMarked | kLinkDirs;
// Only with kOldFormat: some records are already converted (StateMachine::upgrade).
constexpr uint64_t kUpgrading = 2;

// Compat flags.
// No chunk was ever given out, although the next id is not 1.
constexpr uint64_t kNothingStored = 1;
constexpr uint64_t kLinkDirsFilled = 2;

}  // namespace

std::string encodeSession(const SessionInfo& s) {
  Encoder out;
  out.u8(s.batches() ? kSessionWithInodes : s.key ? kSessionWithKey : kRecordVersion);
  out.bytes(s.addr).bytes(s.mount).bytes(s.host).varint(s.pid);
  if (s.key || s.batches()) out.fixed64(s.key.value);
  if (s.batches()) out.varint(s.reservedFrom.value).varint(s.reservedTo.value);
  return out.take();
}

Result<SessionInfo> decodeSession(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  SessionInfo s;
  s.id = SessionId(keys::be64(key, 1));
  s.addr = in.bytes();
  s.mount = in.bytes();
  s.host = in.bytes();
  s.pid = in.varint32();
  if (version >= kSessionWithKey) s.key = KeyId(in.fixed64());
  if (version >= kSessionWithInodes) {
    s.reservedFrom = InodeId(in.varint());
    s.reservedTo = InodeId(in.varint());
  }
  if (version == 0 || version > kSessionWithInodes || !in.done())
    return fail(damaged(key, version, kSessionWithInodes));
  return s;
}

std::string encodeClientKey(const ClientKey& k) {
  Encoder out;
  const bool hasTerms = k.terms != KeyTerms{};
  out.u8(hasTerms ? kKeyWithTerms : k.role == KeyRole::MONITOR ? kMonitorKey : kRecordVersion);
  out.bytes(k.name).u8(static_cast<uint8_t>(k.role));
  out.delta(k.createdNs, 0).delta(k.revokedNs, 0);
  if (k.confined())
    out.varint(k.realm.value)
        .bytes(k.permitSecret ? std::string(k.permitSecret->begin(), k.permitSecret->end()) : "");
  if (k.isOfUser()) {
    out.varint(k.user.uid).varint(k.user.groups.size());
    for (uint32_t gid : k.user.groups) out.varint(gid);
  }
  if (hasTerms) {
    out.delta(k.terms.expiresNs, 0).delta(k.terms.changedNs, 0).varint(k.terms.networks.size());
    for (const std::string& network : k.terms.networks) out.bytes(network);
  }
  return out.take();
}

Result<ClientKey> decodeClientKey(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  ClientKey k;
  k.id = KeyId(keys::be64(key, 2));
  k.name = in.bytes();
  k.role = static_cast<KeyRole>(in.u8());
  k.createdNs = in.delta(0);
  k.revokedNs = in.delta(0);
  // In a restore, an older program takes a monitor key from the OSDs and stores it like a user key.
  const bool likeUserKey = k.role == KeyRole::MONITOR && version < kMonitorKey;
  if (k.confined() || likeUserKey) {
    k.realm = InodeId(in.varint());
    k.takePermitSecret(in.bytes());
  }
  if (k.isOfUser() || likeUserKey) {
    k.user.uid = in.varint32();
    k.user.groups.resize(std::min<uint64_t>(in.varint(), KeyUser::kMaxGroups));
    for (uint32_t& gid : k.user.groups) gid = in.varint32();
  }
  if (version == kKeyWithTerms) {
    k.terms.expiresNs = in.delta(0);
    k.terms.changedNs = in.delta(0);
    k.terms.networks.resize(std::min<uint64_t>(in.varint(), value.size()));
    for (std::string& network : k.terms.networks) network = in.bytes();
  }
  if (!Credential{k.id, k.role}.isOfClient()) in.fail();
  if (version == 0 || version > kKeyWithTerms || !in.done())
    return fail(damaged(key, version, kKeyWithTerms));
  return k;
}

std::string encodeReply(const ReplyRecord& r) {
  const auto& answered = r.answered.intervals();
  Encoder out;
  out.u8(answered.empty() ? kRecordVersion : kReplyWithAnswered)
      .varint(r.ackedBelow)
      .varint(static_cast<uint64_t>(r.applied.code))
      .bytes(r.applied.detail)
      .bytes(r.applied.reply);
  if (answered.empty()) return out.take();
  out.varint(answered.size());
  for (auto [from, to] : answered) out.varint(from).varint(to);
  return out.take();
}

Result<ReplyRecord> decodeReply(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  ReplyRecord r;
  r.ackedBelow = in.varint();
  r.applied.code = static_cast<Errc>(in.varint32());
  r.applied.detail = in.bytes();
  r.applied.reply = in.bytes();
  if (version == kReplyWithAnswered) {
    for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n) {
      const uint64_t from = in.varint();
      r.answered.add(from, in.varint());
    }
  }
  if (version == 0 || version > kReplyWithAnswered || !in.done())
    return fail(damaged(key, version, kReplyWithAnswered));
  return r;
}

std::string encodeCounters(const Counters& c) {
  Encoder out;
  out.u8(c.old ? kOldFormat : kFormatVersion);
  out.varint(kFences | (c.old ? kUpgrading : kVersions) | (c.ownerQuotas ? kOwnerQuotas : 0) |
             (c.lastRandom != 0 ? kMarked : 0) | (c.linkDirs ? kLinkDirs : 0));
  out.varint((c.stored || c.nextChunk == Counters().nextChunk ? 0 : kNothingStored) |
             (c.linkDirsFilled ? kLinkDirsFilled : 0));
  out.varint(c.applied.value).varint(c.nextInode).varint(c.nextChunk).varint(c.nextSession);
  out.varint(c.nextGarbage).varint(c.nextOsd).varint(c.nextPool);
  out.varint(c.counts.inodes).varint(c.counts.chunks).varint(c.counts.garbage);
  if (c.lastRandom != 0) out.fixed64(c.lastRandom);
  return out.take();
}

Result<Counters> decodeCounters(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  if (version > kFormatVersion)
    return fail(Errc::kVersion, "the database has format " + std::to_string(version) +
                                    ", newer than this program knows; use a newer cairn-mds");
  if (!in.failed() && version < kOldFormat)
    return fail(Errc::kVersion,
                "the database has format " + std::to_string(version) +
                    ", which no release ever wrote, and this program reads formats " +
                    std::to_string(kOldFormat) + " and " + std::to_string(kFormatVersion) +
                    "; create a new cluster");
  const bool old = version == kOldFormat;
  const uint64_t known = kKnownIncompat | (old ? kUpgrading : 0);
  uint64_t incompat = in.varint();
  if (!in.failed() && (incompat & ~known) != 0)
    return fail(Errc::kVersion,
                "the database uses features that this program does not know; use a "
                "newer cairn-mds");
  const uint64_t compat = in.varint();
  Counters c;
  c.old = old;
  c.ownerQuotas = (incompat & kOwnerQuotas) != 0;
  c.linkDirs = (incompat & kLinkDirs) != 0;
  c.linkDirsFilled = (compat & kLinkDirsFilled) != 0;
  c.applied = LogIndex(in.varint());
  c.nextInode = in.varint();
  c.nextChunk = in.varint();
  c.stored = c.nextChunk != Counters().nextChunk && (compat & kNothingStored) == 0;
  c.nextSession = in.varint();
  c.nextGarbage = in.varint();
  c.nextOsd = in.varint32();
  c.nextPool = in.varint32();
  c.counts.inodes = in.varint();
  c.counts.chunks = in.varint();
  c.counts.garbage = in.varint();
  if ((incompat & kMarked) != 0) c.lastRandom = in.fixed64();
  if (!in.done()) return fail(damaged(key, kRecordVersion));
  return c;
}

std::string encodePause() {
  return Encoder().u8(kRecordVersion).take();
}

Result<void> decodePause(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return {};
}

std::string encodeNumber(uint64_t number) {
  return Encoder().u8(kRecordVersion).varint(number).take();
}

Result<uint64_t> decodeNumber(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  const uint64_t number = in.varint();
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return number;
}

Result<MapEpoch> decodeMapLost(std::string_view key, std::string_view value) {
  if (value == encodePause()) return MapEpoch{};
  const auto epoch = decodeNumber(key, value);
  TRY(epoch);
  return MapEpoch(*epoch);
}

Result<uint64_t> decodeForeign(std::string_view key, std::string_view value) {
  auto end = decodeNumber(key, value);
  if (end && *end <= keys::be64(key, 2)) return fail(damaged(key, kRecordVersion));
  return end;
}

}  // namespace cairn::mds
