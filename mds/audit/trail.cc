#include "mds/audit/trail.h"

#include <algorithm>

#include "common/audit/block.h"
#include "mds/audit/keys.h"
#include "mds/ops/context.h"
#include "mds/state/codec.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {
constexpr uint8_t kTrailVersion = 1;
constexpr uint8_t kTrailOn = 1, kTrailRestored = 2;  // flags, in the second byte of the header
constexpr size_t kMaxWatches = 128, kCachedWatchAnswers = 65536;
}  // namespace

Result<void> AuditTrail::load() {
  auto header = state_.txn.get(keys::kAuditHeader);
  TRY(header);
  if (!*header) return {};
  Decoder in(**header);
  if (in.u8() > kTrailVersion)
    return fail(Errc::kVersion, "the audit trail was written by a later release: update cairn-mds");
  const uint8_t flags = in.u8();
  on_ = (flags & kTrailOn) != 0;
  restored_ = (flags & kTrailRestored) != 0;
  last_ = in.varint();
  archived_ = in.varint();
  head_ = audit::digestIn(in.bytes());
  seal_ = in.bytes();
  if (!in.done()) return fail(Errc::kCorrupt, "the header of the audit trail is damaged");
  // append() does not write the header. A stored record is the input of its own hash.
  TRY(state_.txn.scan(keys::kAuditRecord, keys::numbered(keys::kAuditRecord, last_ + 1),
                      [this](std::string_view key, std::string_view value) {
                        last_ = keys::be64(key, 2);
                        head_ = audit::sha256(value);
                        return true;
                      }));
  TRY(state_.txn.scan(keys::kAuditWatch, keys::kAuditWatch,
                      [this](std::string_view key, std::string_view) {
                        watches_.emplace(keys::be64(key, 2));
                        return true;
                      }));
  return names_.load();
}

std::string AuditTrail::restoredHeader(std::string_view value) {
  std::string header(value);
  if (header.size() > 1) header[1] = static_cast<char>(header[1] | kTrailRestored);
  return header;
}

void AuditTrail::append(audit::Record record) {
  record.number = ++last_;
  std::string value = record.encode().insert(0, audit::rawOf(head_));
  head_ = audit::sha256(value);
  state_.txn.put(keys::numbered(keys::kAuditRecord, last_), std::move(value));
}

void AuditTrail::note(std::string_view op, std::string detail, int64_t timeNs) {
  audit::Record record;
  record.timeUs = timeNs / 1000;
  record.op = op;
  record.detail = std::move(detail);
  append(std::move(record));
}

// Memory is not rolled back with the transaction: each case checks first and changes afterwards.
Result<void> AuditTrail::apply(schema::AuditChange::Reader change, int64_t timeNs) {
  switch (change.which()) {
    case schema::AuditChange::READ:
    case schema::AuditChange::UNLINKED:
      return {};  // the record is their only effect (describe.h)
    case schema::AuditChange::WATCH:
      return watch(InodeId(change.getIno()), change.getWatch());
    case schema::AuditChange::FILL_NAMES:
      return names_.fill(change.getFillNames());
    case schema::AuditChange::START:
      start(change.getStart(), timeNs);
      break;
    case schema::AuditChange::SEAL:
      seal_ = nameOf(change.getSeal());
      note(audit::kSealOp, seal_, timeNs);
      break;
    case schema::AuditChange::ARCHIVED:
      dropThrough(std::min(change.getArchived(), last_));
      break;
    default:
      return fail(Errc::kNotSupported, "this MDS does not know that change of the audit trail");
  }
  Encoder out;
  out.u8(kTrailVersion).u8((on_ ? kTrailOn : 0) | (restored_ ? kTrailRestored : 0));
  out.varint(last_).varint(archived_);
  state_.txn.put(keys::kAuditHeader, out.bytes(audit::rawOf(head_)).bytes(seal_).take());
  return {};
}

void AuditTrail::start(schema::AuditChange::Start::Reader args, int64_t timeNs) {
  const std::string_view head = nameOf(args.getHead()), seal = nameOf(args.getSeal());
  const std::string settings(textOf(args.getSettings()));
  if (args.getLast() > last_) {
    const std::string undone = audit::recordsText(last_ + 1, args.getLast());
    dropThrough(last_);
    last_ = archived_ = args.getLast();
    head_ = audit::digestIn(head);
    seal_ = seal;
    note(audit::kRestoreOp, "the changes of " + undone + " are undone", timeNs);
  } else if (restored_) {
    note(audit::kRestoreOp,
         "any changes after record " + std::to_string(last_) +
             " are undone, and their records are lost",
         timeNs);
  }
  restored_ = false;
  if (args.getOn()) note("mds-start", settings, timeNs);
  if (args.getOn() && !on_) names_.beginFill();
  if (!args.getOn() && on_) note("audit-off", "", timeNs);
  on_ = args.getOn();
}

void AuditTrail::dropThrough(uint64_t number) {
  while (archived_ < number) state_.txn.del(keys::numbered(keys::kAuditRecord, ++archived_));
}

Result<AuditTrail::Run> AuditTrail::read(uint64_t first, uint64_t last, size_t bytes) {
  Run run;
  run.last = first - 1;
  TRY(state_.txn.scan(keys::kAuditRecord, keys::numbered(keys::kAuditRecord, first),
                      [&](std::string_view key, std::string_view value) {
                        if (keys::be64(key, 2) != run.last + 1 || value.size() < sizeof run.before)
                          return false;
                        if (++run.last == first) run.before = audit::digestIn(value);
                        audit::appendToRun(run.bytes, value.substr(sizeof run.before));
                        return run.last < last && run.bytes.size() < bytes;
                      }));
  if (run.last < last && run.bytes.size() < bytes)
    return fail(Errc::kCorrupt, "the metadata lacks audit record " + std::to_string(run.last + 1));
  return run;
}

Result<void> AuditTrail::attached(InodeId directory, std::string_view name, const Inode& child) {
  if (!on_) return {};
  return names_.add(child, {directory, std::string(name)});
}

Result<void> AuditTrail::detached(InodeId directory, std::string_view name, const Inode& child) {
  if (child.isDirectory()) forgetAnswers();
  if (!on_) return {};
  return names_.remove(child, {directory, std::string(name)});
}

// ---- Watched directories ----

Result<void> AuditTrail::watch(InodeId directory, bool on) {
  if (on && !on_) return fail(Errc::kInvalid, "the audit trail is off; set mds.audit = true");
  auto inode = state_.inode(directory);
  TRY(inode);
  if (!*inode || !(*inode)->isDirectory())
    return fail(Errc::kNotDirectory, "only a directory outside of snapshots can be watched");
  if (!on && !watches_.contains(directory))
    return fail(Errc::kNotFound, "the directory has no watch of its own; see: cairn audit status");
  std::set<InodeId> kept;  // without directories that were removed since
  if (on) kept.insert(directory);
  for (InodeId other : watches_) {
    auto there = state_.inode(other);
    TRY(there);
    if (*there && other != directory) kept.insert(other);
    state_.txn.del(keys::numbered(keys::kAuditWatch, other.value));
  }
  if (kept.size() > kMaxWatches)
    return fail(Errc::kNoSpace,
                std::to_string(kMaxWatches) +
                    " directories are watched already; watch one above them instead");
  for (InodeId ino : kept)
    state_.txn.put(keys::numbered(keys::kAuditWatch, ino.value),
                   Encoder().u8(kTrailVersion).take());
  watches_ = std::move(kept);
  forgetAnswers();
  return {};
}

void AuditTrail::forgetAnswers() {
  if (!belowWatch_.empty()) belowWatch_.clear();  // clear() visits every bucket
  belowWatchIn_.clear();
}

// A directory that was removed counts as watched, because its last place is unknown.
bool AuditTrail::belowWatch(InodeId directory) {
  std::vector<InodeId> passed;
  bool answer = true;
  while (!watches_.contains(directory)) {
    const auto cached = belowWatch_.find(directory);
    if (cached != belowWatch_.end() || directory == kRootInode) {
      answer = cached != belowWatch_.end() && cached->second;
      break;
    }
    auto inode = state_.inode(directory);
    if (!inode) return true;
    if (passed.size() < kCachedWatchAnswers) passed.push_back(directory);
    if (!*inode || (*inode)->nlink == 0) break;
    directory = (*inode)->parent;
  }
  if (belowWatch_.size() + passed.size() > kCachedWatchAnswers) forgetAnswers();
  for (InodeId ino : passed) belowWatch_.emplace(ino, answer);
  return answer;
}

// True if any directory above the inode in the snapshot is watched now, or if there are too many.
bool AuditTrail::belowWatchIn(const Snapshot& snapshot, const Inode& inode) {
  if (inode.isDirectory() && liveOf(inode.ino) == snapshot.source) return false;
  const std::pair key(snapshot.number, liveOf(inode.parent));
  if (auto cached = belowWatchIn_.find(key); cached != belowWatchIn_.end()) return cached->second;
  auto above = snapshotPaths_.above(snapshot, liveOf(inode.ino));
  if (!above) return true;
  const bool answer = above->size() > SnapshotPaths::kMostAbove ||
                      std::ranges::any_of(*above, [this](InodeId dir) { return belowWatch(dir); });
  if (belowWatchIn_.size() == kCachedWatchAnswers) belowWatchIn_.clear();
  return belowWatchIn_[key] = answer;
}

bool AuditTrail::watched(const Inode& inode) {
  if (watches_.empty() || !on_) return false;
  const Snapshot* snapshot = snapshotPaths_.snapshotOf(inode.ino);
  if (snapshot != nullptr && belowWatchIn(*snapshot, inode)) return true;
  if (inode.isDirectory()) return belowWatch(liveOf(inode.ino));
  if (liveOf(inode.parent)) return belowWatch(liveOf(inode.parent));
  for (InodeId dir : inode.linkDirs) {
    if (belowWatch(dir)) return true;
    if (snapshot == nullptr) continue;
    const auto then = state_.inodeAt(dir, snapshot->number);
    if (!then || (*then && belowWatchIn(*snapshot, **then))) return true;
  }
  if (snapshot == nullptr && !inode.linkDirs.empty() && inode.knowsAllParents()) return false;
  auto names = names_.namesOf(liveOf(inode.ino));
  return !names || names->size() < inode.nlink ||
         std::ranges::any_of(*names, [this](const auto& name) { return belowWatch(name.parent); });
}

}  // namespace cairn::mds
