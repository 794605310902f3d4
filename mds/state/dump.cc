#include "mds/state/dump.h"

#include <xxhash.h>

#include <algorithm>

#include "common/kv/record_file.h"
#include "mds/audit/keys.h"
#include "mds/audit/trail.h"
#include "mds/state/codec.h"
#include "mds/state/keys.h"
#include "mds/state/record_check.h"
#include "mds/state/records.h"

namespace cairn::mds {
namespace {

constexpr uint8_t kDumpVersion = 1;
// These sort before and after all database keys, which begin with letters.
constexpr std::string_view kFirstKey = "\x01", kLastKey = "\xff";

// A checksum over all records. Detects missing blocks and blocks from another dump.
class Sum {
 public:
  void add(std::string_view key, std::string_view value) {
    sum_ = XXH3_64bits_withSeed(key.data(), key.size(), sum_);
    sum_ = XXH3_64bits_withSeed(value.data(), value.size(), sum_);
    ++records_;
  }
  [[nodiscard]] std::string encode() const {
    return Encoder().u8(kDumpVersion).varint(records_).fixed64(sum_).take();
  }
  [[nodiscard]] uint64_t records() const { return records_; }

 private:
  uint64_t sum_ = 0, records_ = 0;
};

Error noDump(const std::string& path, const std::string& why) {
  return Error(Errc::kCorrupt, path + ": " + why + "; use another dump");
}

// Counts read errors and keeps the message of the first.
class Damage {
 public:
  void add(const Error& error) {
    if (count_++ == 0) first_ = error.message;
  }
  [[nodiscard]] Result<void> outcome() const {
    if (count_ == 0) return {};
    return fail(
        Errc::kCorrupt,
        first_ + (count_ == 1 ? "" : "; " + std::to_string(count_ - 1) + " more are damaged"));
  }

 private:
  uint64_t count_ = 0;
  std::string first_;
};

Result<std::string> valueAt(KvIterator& records, const std::string& key) {
  records.seek(key);
  TRY(records.status());
  if (!records.valid() || records.key() != key)
    return fail(Errc::kCorrupt, "record " + keys::text(key) + " is missing");
  return std::string(records.value());
}

Result<DumpInfo> infoOf(KvIterator& records, WallNs now) {
  auto map = valueAt(records, keys::mapHeader());
  TRY(map);
  auto header = decodeMapHeader(keys::mapHeader(), *map);
  TRY(header);
  auto stored = valueAt(records, keys::counters());
  TRY(stored);
  auto counters = decodeCounters(keys::counters(), *stored);
  TRY(counters);
  if (counters->old)
    return fail(Errc::kVersion, "the metadata is still being upgraded to the current format");
  return DumpInfo{header->cluster, {counters->applied, counters->lastRandom}, now, 0};
}

Result<DumpInfo> readInfo(KvIterator& records, const std::string& path) {
  records.seek("");
  TRY(records.status());
  if (!records.valid() || records.key() != kFirstKey) return fail(noDump(path, "is not a dump"));
  const std::string first(records.value());
  Decoder in(first);
  const uint8_t version = in.u8();
  if (version > kDumpVersion)
    return fail(Errc::kVersion, path + ": has version " + std::to_string(version) +
                                    ", newer than this program knows; use a newer cairn-mds");
  DumpInfo info;
  info.cluster.hi = in.fixed64();
  info.cluster.lo = in.fixed64();
  info.last.index = LogIndex(in.varint());
  info.time = static_cast<WallNs>(in.fixed64());
  if (!in.done()) return fail(noDump(path, "is damaged"));
  records.seekLast();
  TRY(records.status());
  if (!records.valid() || records.key() != kLastKey) return fail(noDump(path, "is incomplete"));
  const std::string last(records.value());
  Decoder end(last);
  end.u8();
  info.records = end.varint();
  // Damage here is left for readDump() to report.
  if (const auto stored = valueAt(records, keys::counters()))
    info.last.random = decodeCounters(keys::counters(), *stored).value_or(Counters()).lastRandom;
  return info;
}

// Verifies all records against the checksum in the trailer.
Result<void> checkWhole(KvIterator& records, const std::string& path) {
  Sum sum;
  std::string last;
  for (records.seek(""); records.valid(); records.next()) {
    if (records.key() == kLastKey)
      last = records.value();
    else
      sum.add(records.key(), records.value());
  }
  TRY(records.status());
  if (last != sum.encode()) return fail(noDump(path, "is damaged"));
  return {};
}

// A generous bound on the files created in that time. Capped to keep inode numbers small, because
// old programs handle only 32 bits.
uint64_t inodesSince(WallNs then, WallNs now) {
  constexpr uint64_t kASecond = 10'000, kMost = 1u << 26;
  if (now < then) return kMost;  // one of the clocks is wrong
  const auto seconds = static_cast<uint64_t>((now - then) / 1'000'000'000);
  return std::min(kMost, (seconds + 1) * kASecond);
}

// See StateMachine::restoredGroupsEpoch(). The map's own epoch would not do: each start raises it,
// also the start of an old copy.
Result<MapEpoch> epochOfGroups(KvIterator& records) {
  records.seek(keys::mapLost());
  if (records.valid() && records.key() == keys::mapLost())  // dumped during a search for the map
    return decodeMapLost(records.key(), records.value());
  TRY(records.status());
  MapEpoch newest;
  const std::string prefix = keys::mapGroups();
  for (records.seek(prefix); records.valid() && records.key().starts_with(prefix); records.next()) {
    const auto group = decodeGroup(records.key(), records.value());
    TRY(group);
    newest = std::max(newest, group->epoch);
  }
  TRY(records.status());
  return newest;
}

}  // namespace

Result<DumpInfo> writeDump(leveldb::Env& files, const std::string& path, KvIterator& records,
                           WallNs now, DumpLimits limits) {
  auto info = infoOf(records, now);
  TRY(info);
  auto file = RecordFileWriter::create(files, path);
  TRY(file);
  Sum sum;
  Damage damage;
  auto add = [&](std::string_view key, std::string_view value) {
    sum.add(key, value);
    return (*file)->add(key, value);
  };
  TRY(add(kFirstKey, Encoder()
                         .u8(kDumpVersion)
                         .fixed64(info->cluster.hi)
                         .fixed64(info->cluster.lo)
                         .varint(info->last.index.value)
                         .fixed64(static_cast<uint64_t>(now))
                         .take()));
  for (records.seek(""); records.valid(); records.next()) {
    if (limits.stop != nullptr && *limits.stop) return fail(Errc::kCanceled);
    if ((*file)->bytes() > limits.bytes) return fail(Errc::kNoSpace);
    if (auto fine = checkRecord(records.key(), records.value()); !fine) damage.add(fine.error());
    TRY(add(records.key(), records.value()));
  }
  if (auto read = records.status(); !read) damage.add(read.error());
  TRY(damage.outcome());
  info->records = sum.records();
  TRY((*file)->add(kLastKey, sum.encode()));
  TRY((*file)->finish());
  return info;
}

Result<DumpInfo> readDumpInfo(leveldb::Env& files, const std::string& path) {
  auto file = RecordFile::open(files, path);
  TRY(file);
  auto records = (*file)->iterate();
  return readInfo(*records, path);
}

Result<DumpInfo> readDump(leveldb::Env& files, const std::string& path, Kv& into) {
  constexpr size_t kBatchBytes = 1u << 20;
  auto file = RecordFile::open(files, path);
  TRY(file);
  auto records = (*file)->iterate();
  auto info = readInfo(*records, path);
  TRY(info);
  TRY(checkWhole(*records, path));
  KvBatch batch;
  for (records->seek(""); records->valid(); records->next()) {
    if (records->key() == kFirstKey || records->key() == kLastKey) continue;
    batch.put(records->key(), records->value());
    if (batch.sizeBytes() < kBatchBytes) continue;
    TRY(into.write(batch));
    batch.clear();
  }
  TRY(records->status());
  TRY(into.write(batch, true));
  return info;
}

Result<void> markRestored(Kv& database, WallNs then, WallNs now) {
  const auto records = database.iterate();
  KvBatch batch;
  for (const char kind : {keys::kSession, keys::kReply, keys::kOrphan}) {
    for (records->seek({&kind, 1}); records->valid() && records->key()[0] == kind;
         records->next()) {
      if (kind == keys::kOrphan)
        batch.put(records->key(), encodeOrphan({}));
      else
        batch.del(records->key());
    }
  }
  records->seek(keys::kAuditHeader);
  if (records->valid() && records->key() == keys::kAuditHeader)
    batch.put(records->key(), AuditTrail::restoredHeader(records->value()));
  TRY(records->status());
  const auto stored = valueAt(*records, keys::counters());
  TRY(stored);
  auto counters = decodeCounters(keys::counters(), *stored);
  TRY(counters);
  counters->lastRandom = 0;
  counters->nextInode += inodesSince(then, now);
  // The OSDs may hold more than the database knows of.
  counters->nextChunk = std::max<uint64_t>(counters->nextChunk, 2);
  counters->stored = true;
  batch.put(keys::counters(), encodeCounters(*counters));
  const auto epoch = epochOfGroups(*records);
  TRY(epoch);
  batch.put(keys::mapLost(), encodeNumber(epoch->value));
  return database.write(batch, true);
}

}  // namespace cairn::mds
