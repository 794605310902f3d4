// The records of snapshots and their schedules: records.h.
#include "mds/state/record_version.h"
#include "mds/state/records.h"

namespace cairn::mds {
namespace {
constexpr uint8_t kSnapshotOfFile = 2, kLockedSnapshot = 3, kLockingSchedule = 2;  // versions

// The oldest version that can hold the snapshot.
uint8_t versionFor(const Snapshot& s) {
  return s.lockedUntilNs != 0 ? kLockedSnapshot : s.isOfFile() ? kSnapshotOfFile : kRecordVersion;
}

uint8_t versionFor(const Schedule& s) {
  return s.lockSec != 0 ? kLockingSchedule : kRecordVersion;
}
}  // namespace

std::string encodeSnapshot(const Snapshot& s) {
  Encoder out;
  out.u8(versionFor(s))
      .u8((s.removed ? 1 : 0) | (s.scheduled ? 2 : 0))
      .varint(s.view)
      .varint(s.source.value)
      .fixed64(static_cast<uint64_t>(s.timeNs))
      .varint(s.bound)
      .bytes(s.name);
  if (versionFor(s) >= kSnapshotOfFile) out.varint(s.fileDir.value).bytes(s.file);
  if (versionFor(s) >= kLockedSnapshot) out.fixed64(static_cast<uint64_t>(s.lockedUntilNs));
  return out.take();
}

Result<Snapshot> decodeSnapshot(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  Snapshot s;
  s.number = keys::be64(key, 2);
  const uint8_t flags = in.u8();
  s.removed = (flags & 1) != 0;
  s.scheduled = (flags & 2) != 0;
  s.view = in.varint32();
  s.source = InodeId(in.varint());
  s.timeNs = static_cast<int64_t>(in.fixed64());
  s.bound = in.varint();
  s.name = in.bytes();
  if (version >= kSnapshotOfFile) {
    s.fileDir = InodeId(in.varint());
    s.file = in.bytes();
  }
  if (version >= kLockedSnapshot) s.lockedUntilNs = static_cast<int64_t>(in.fixed64());
  if (version != versionFor(s) || flags > 3 || !in.done())
    return fail(damaged(key, version, kLockedSnapshot));
  return s;
}

std::string encodeMark() {
  return Encoder().u8(kRecordVersion).take();
}

std::string encodeSchedule(const Schedule& s) {
  Encoder out;
  out.u8(versionFor(s)).varint(s.everySec).bytes(s.keep).fixed64(static_cast<uint64_t>(s.lastNs));
  if (versionFor(s) >= kLockingSchedule) out.varint(s.lockSec);
  return out.take();
}

Result<Schedule> decodeSchedule(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  Schedule s;
  s.everySec = in.varint32();
  s.keep = in.bytes();
  s.lastNs = static_cast<int64_t>(in.fixed64());
  if (version >= kLockingSchedule) s.lockSec = in.varint32();
  if (version != versionFor(s) || !in.done()) return fail(damaged(key, version, kLockingSchedule));
  return s;
}

std::string encodeKept(const std::vector<std::string>& versions) {
  Encoder out;
  out.u8(kRecordVersion).varint(versions.size());
  for (const auto& version : versions) out.bytes(version);
  return out.take();
}

Result<std::vector<std::string>> decodeKept(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  std::vector<std::string> out;
  for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n) out.emplace_back(in.bytes());
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return out;
}

}  // namespace cairn::mds
