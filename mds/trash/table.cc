#include "mds/trash/table.h"

#include "mds/state/record_version.h"
#include "mds/state/state.h"

namespace cairn::mds {
namespace {

// Any user can nest directories without limit, so walks towards the root stop after so many steps.
constexpr int kMaxTrashDepth = 4096;

constexpr uint8_t kReplacedEntryVersion = 2;

std::unexpected<Error> notInTrash() {
  return fail(Errc::kNotFound, "the trash has no such entry");
}

template <class Read>
Result<std::vector<TrashEntry>> scanTrash(Txn& txn, std::string_view prefix, std::string_view from,
                                          size_t limit, Read read) {
  std::vector<std::pair<std::string, std::string>> records;
  TRY(txn.scan(prefix, from, [&](std::string_view key, std::string_view value) {
    records.emplace_back(key, value);
    return records.size() < limit;
  }));
  std::vector<TrashEntry> entries;
  for (const auto& [key, value] : records) {
    auto entry = read(key, value);
    TRY(entry);
    entries.push_back(std::move(*entry));
  }
  return entries;
}

}  // namespace

const char* TrashBin::stateText() const {
  return setting == Setting::kOn ? "on" : setting == Setting::kOff ? "off" : "unset";
}

bool TrashEntry::visibleTo(uint32_t user, const Inode& inode) const {
  constexpr uint32_t kUnknown = UINT32_MAX;
  return user != kUnknown && (user == 0 || user == inode.uid || user == uid);
}

uint64_t trashedBytes(const Inode& inode) {
  return inode.blocks.value_or(inode.denseBlocks()) * kBlockSize;
}

// ---- Records ----

void TrashTable::set(const TrashBin& b) {
  if (b.setting == TrashBin::Setting::kUnset && b.entries == 0) {
    if (bins_.erase(b.dir) != 0) state_.txn.del(keys::trashBin(b.dir));
    return;
  }
  bins_[b.dir] = b;
  Encoder out;
  out.u8(kRecordVersion).u8(static_cast<uint8_t>(b.setting));
  out.varint(b.keepSec).varint(b.maxBytes).varint(b.entries).varint(b.bytes);
  state_.txn.put(keys::trashBin(b.dir), out.take());
}

Result<TrashBin> decodeTrashBin(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  const TrashBin b{.dir = InodeId(keys::be64(key, 2)),
                   .setting = TrashBin::Setting{in.u8()},
                   .keepSec = in.varint32(),
                   .maxBytes = in.varint(),
                   .entries = in.varint(),
                   .bytes = in.varint()};
  if (version != kRecordVersion || b.setting > TrashBin::Setting::kOff || !in.done())
    return fail(damaged(key, version));
  return b;
}

void TrashTable::put(const TrashEntry& e) {
  Encoder out;
  out.u8(e.replaced ? kReplacedEntryVersion : kRecordVersion);
  out.varint(e.ino.value).varint(e.bin.value).varint(e.bytes).delta(e.timeNs, 0);
  out.varint(e.session.value).varint(e.pid).varint(e.uid).bytes(e.name);
  state_.txn.put(keys::trashEntry(e.ref.dir, e.ref.id), out.take());
  state_.txn.put(keys::trashName(e.ino, e.ref.id), encodeNumber(e.ref.dir.value));
}

Result<TrashEntry> decodeTrashEntry(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  TrashEntry e{.ref = {InodeId(keys::be64(key, 2)), keys::be64(key, 10)},
               .ino = InodeId(in.varint()),
               .bin = InodeId(in.varint()),
               .bytes = in.varint(),
               .timeNs = in.delta(0),
               .session = SessionId(in.varint()),
               .pid = in.varint32(),
               .uid = in.varint32(),
               .name = std::string(in.bytes()),
               .replaced = version == kReplacedEntryVersion};
  if ((version != kRecordVersion && !e.replaced) || !in.done())
    return fail(damaged(key, version, kReplacedEntryVersion));
  return e;
}

void TrashTable::erase(const TrashEntry& e) {
  state_.txn.del(keys::trashEntry(e.ref.dir, e.ref.id));
  state_.txn.del(keys::trashName(e.ino, e.ref.id));
}

void TrashTable::enqueue(const TrashEntry& e) {
  state_.txn.put(keys::trashQueue(e.bin, e.ref.id), encodeNumber(e.ref.dir.value));
}

void TrashTable::dequeue(const TrashEntry& e) {
  state_.txn.del(keys::trashQueue(e.bin, e.ref.id));
}

Result<void> TrashTable::noteLoss(const TrashEntry& e) {
  auto known = lossOf(e.ref.dir);
  TRY(known);
  if (*known && (*known)->timeNs > e.timeNs) return {};
  Encoder out;
  out.u8(kRecordVersion).delta(e.timeNs, 0).varint(e.session.value).varint(e.pid);
  state_.txn.put(keys::trashLoss(e.ref.dir), out.take());
  return {};
}

Result<TrashLoss> decodeTrashLoss(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  const TrashLoss loss{
      .timeNs = in.delta(0), .session = SessionId(in.varint()), .pid = in.varint32()};
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return loss;
}

Result<void> TrashTable::eraseLoss(InodeId dir) {
  auto stored = state_.txn.get(keys::trashLoss(dir));
  TRY(stored);
  if (*stored) state_.txn.del(keys::trashLoss(dir));  // a needless deletion leaves a tombstone
  return {};
}

Result<void> TrashTable::load() {
  return eachRecord(state_.txn, keys::trashBins(),
                    [&](std::string_view key, std::string_view value) -> Result<void> {
                      auto bin = decodeTrashBin(key, value);
                      TRY(bin);
                      bins_[bin->dir] = *bin;
                      return {};
                    });
}

// ---- Queries ----

Result<TrashEntry> TrashTable::entry(TrashRef ref) {
  const std::string key = keys::trashEntry(ref.dir, ref.id);
  auto value = state_.txn.get(key);
  TRY(value);
  if (!*value) return notInTrash();
  return decodeTrashEntry(key, **value);
}

Result<std::vector<TrashEntry>> TrashTable::removedFrom(InodeId dir, uint64_t after, size_t limit) {
  return scanTrash(state_.txn, keys::trashEntries(dir), keys::trashEntry(dir, after + 1), limit,
                   decodeTrashEntry);
}

// The entry that a record of a queue, or of an inode's names, points to.
Result<TrashEntry> TrashTable::indexed(std::string_view key, std::string_view value) {
  auto dir = decodeNumber(key, value);
  TRY(dir);
  return entry({InodeId(*dir), keys::be64(key, 10)});
}

Result<std::vector<TrashEntry>> TrashTable::queuedIn(InodeId bin, uint64_t after, size_t limit) {
  return scanTrash(state_.txn, keys::trashQueue(bin), keys::trashQueue(bin, after + 1), limit,
                   std::bind_front(&TrashTable::indexed, this));
}

Result<std::vector<TrashEntry>> TrashTable::namesOf(InodeId ino, size_t limit) {
  const std::string prefix = keys::trashNames(ino);
  return scanTrash(state_.txn, prefix, prefix, limit, std::bind_front(&TrashTable::indexed, this));
}

Result<std::optional<TrashLoss>> TrashTable::lossOf(InodeId dir) {
  const std::string key = keys::trashLoss(dir);
  auto value = state_.txn.get(key);
  TRY(value);
  if (!*value) return std::nullopt;
  return decodeTrashLoss(key, **value);
}

Result<InodeId> TrashTable::binFor(InodeId dir) {
  for (int depth = 0; depth < kMaxTrashDepth && !bins_.empty(); ++depth) {
    auto inode = state_.inode(dir);
    TRY(inode);
    // A view's engine replaces its files all the time, and an old one is of no use by itself.
    if (!*inode || (*inode)->view) break;
    const auto bin = bins_.find(dir);
    if (bin != bins_.end() && bin->second.setting != TrashBin::Setting::kUnset)
      return bin->second.setting == TrashBin::Setting::kOn ? dir : InodeId();
    if (dir == kRootInode) break;
    dir = (*inode)->parent;
  }
  return InodeId();
}

Result<void> TrashTable::checkReach(InodeId via, InodeId dir, uint32_t user) {
  for (int depth = 0; dir != via; ++depth) {
    auto inode = state_.inode(dir);
    TRY(inode);
    if (!*inode || (*inode)->trashNames == 0 || depth == kMaxTrashDepth) return notInTrash();
    auto own = entry((*inode)->mainEntry);
    TRY(own);
    if (!own->visibleTo(user, **inode)) return notInTrash();
    dir = own->ref.dir;
  }
  return {};
}

}  // namespace cairn::mds
