#include "client/core/file_table.h"

#include <fcntl.h>

#include <algorithm>

#include "common/logging/log.h"

namespace cairn::client {

namespace {
// Closed files stay in the table, so that a reopen finds their cached data. The limit is one file
// per block of Options::cacheBytes, but at least this many.
constexpr size_t kFewestClosed = 4096;
// A close waits if so many earlier ones are not stored, or one is this old. That bounds the loss in
// a crash.
constexpr size_t kMaxClosing = 64;
constexpr Duration kLongestClosing = 100ms;
// With Options::batches, files are created faster, and each needs a round trip more to be stored.
constexpr int kClosingFactorWithBatches = 10;
// Files that are closed in quick succession are stored together, so that they share the flushes of
// the servers' logs. A batch begins after this time, or with this many files.
constexpr Duration kBatchTime = 10ms;
constexpr size_t kBatchFiles = 24;
// A file that was opened ahead is released if no program opens it within this time.
constexpr Duration kAheadTime = 1s;
// With more open files, each open asks the MDS, which enforces the limit for a session.
constexpr size_t kMaxOpenLocally = 50'000;
// The minimum time between two scans for data buffered for a nearly full pool.
constexpr Duration kPushOutPause = 100ms;

// Whether the flags allow writable mappings.
bool mappable(int flags) {
  return (flags & O_ACCMODE) == O_RDWR;
}
}  // namespace

FileTable::FileTable(Core& core)
    : core_(core),
      reports_(core.mds.reports()),
      batchFull_(core.env.reactor),
      batchBegins_(core.env.reactor),
      aheadReplied_(core.env.reactor) {
  core_.onPending = [this](File& file) {
    pending_.try_emplace(file.ino(), file.shared_from_this());
  };
  core_.budget.onPressure = [this] { relieve(); };
  core_.onScarceRoom = [this](PoolId pool) { pushOut(pool); };
}

// ---- Known files ----

std::shared_ptr<File> FileTable::find(InodeId ino) const {
  auto it = files_.find(ino);
  return it == files_.end() ? nullptr : it->second;
}

std::shared_ptr<File> FileTable::get(InodeId ino) {
  if (auto known = find(ino)) return known;
  auto file = std::make_shared<File>(core_, ino);
  files_[ino] = file;
  closedAt_[ino] = closed_.insert(closed_.end(), ino);
  evict();
  return file;
}

Attr FileTable::see(const ServerAttr& a) {
  auto file = find(a.ino);
  if (!file) return a;
  file->learn(a);
  return file->attr();
}

Task<Result<std::shared_ptr<File>>> FileTable::fetch(InodeId ino) {
  if (auto known = find(ino); known && known->current()) co_return known;
  auto attr = co_await core_.mds.getattr(ino);
  CO_TRY(attr);
  if (S_ISDIR(attr->mode)) co_return fail(Errc::kIsDirectory, "it is a directory");
  if (!S_ISREG(attr->mode)) co_return fail(Errc::kInvalid, "it is not a regular file");
  auto file = get(ino);
  if (!file->loaded()) file->kernel().dropAtOpen();  // see openAhead()
  file->learn(*attr);
  co_return file;
}

void FileTable::forget(InodeId ino) {
  if (auto it = closedAt_.find(ino); it != closedAt_.end()) {
    closed_.erase(it->second);
    closedAt_.erase(it);
  }
  files_.erase(ino);
  core_.cache.drop(ino);
}

// Not while it is open, dirty or in use, nor before its error was reported.
bool FileTable::evictable(InodeId ino) const {
  auto it = files_.find(ino);
  return it != files_.end() && it->second.use_count() == 1 && !it->second->errors().untold();
}

void FileTable::evict() {
  const size_t most = std::max<size_t>(kFewestClosed, core_.options.cacheBytes / kBlockSize);
  for (size_t tries = closed_.size(); closed_.size() > most && tries > 0; --tries) {
    InodeId ino = closed_.front();
    if (!evictable(ino)) {
      closed_.splice(closed_.end(), closed_, closed_.begin());
      continue;
    }
    forget(ino);
  }
}

// ---- Open and closed ----

void FileTable::opening(const std::shared_ptr<File>& file, int flags) {
  ++file->opens;
  if (mappable(flags)) ++file->mappable;
  if (writable(flags)) file->kernel().openedToWrite();
  if (auto it = closedAt_.find(file->ino()); it != closedAt_.end()) {
    closed_.erase(it->second);
    closedAt_.erase(it);
  }
  reports_.cancelRelease(file->ino());
}

void FileTable::closed(const std::shared_ptr<File>& file, int flags) {
  if (mappable(flags) && --file->mappable == 0) file->noneMaps();
  if (--file->opens != 0) return;
  file->kernel().appendsReturned();
  file->dropUnstoredNote();
  closedAt_[file->ino()] = closed_.insert(closed_.end(), file->ino());
  evict();
}

Task<Result<Filesystem::Opened>> FileTable::open(InodeId ino, int flags, bool clearSuid,
                                                 Caller caller) {
  // Spares the lock's next holder a recall. allowsOpen() checks again.
  if (writable(flags)) CO_TRY(core_.losses.allowChange());
  auto file = get(ino);
  if (!file->loaded()) file->kernel().dropAtOpen();  // see openAhead()
  opening(file, flags);
  auto known = co_await openThere(file, flags);
  if (auto allowed = file->allowsOpen(flags); known && !allowed) known = fail(allowed.error());
  if (!known) {
    closed(file, flags);
    if (file->opens == 0) {
      bool gone = known.error().code == Errc::kStale || known.error().code == Errc::kNotFound;
      if (!gone) queueRelease(ino);  // the MDS may have registered the open
      if (!file->loaded()) forget(ino);
    }
    co_return fail(known.error());
  }
  if (mappable(flags)) co_await file->readyToMap();
  Filesystem::Opened opened = handOut(file, flags);
  opened.handle->setOpener(caller);
  // Without a lease, no recall would drop the pages before the next change.
  opened.dataUnchanged = *known && core_.leases.since(ino) != 0;
  if (file->kernel().takeStale()) opened.dataUnchanged = false;
  if ((flags & O_TRUNC) != 0) {  // an empty file too: its times change
    AttrChange change;
    change.size = 0;
    change.clearSuid = clearSuid;
    change.caller = std::move(caller);
    const uint32_t mode = file->attr().mode;
    if (auto r = co_await file->setattr(std::move(change)); !r) {
      release(*opened.handle);
      co_return fail(r.error());
    }
    if (file->attr().mode != mode && core_.kernel.onModeChanged) core_.kernel.onModeChanged(ino);
    opened.dataUnchanged = false;
  }
  opened.attr = file->attr();
  co_return opened;
}

// If the file may be opened locally, makes it current from the cache and returns true. The cache
// hides each inode that a running mutation of this mount may remove.
bool FileTable::loadCached(File& file) {
  NameCache& names = core_.mds.names();
  if (!reports_.acceptsOpen() || files_.size() - closed_.size() > kMaxOpenLocally) return false;
  const ServerAttr* attr = names.knowsAllChanged() ? names.attr(file.ino()) : nullptr;
  // The end of a watch recalls no lease, so only the MDS knows if the file is still watched.
  if (attr == nullptr || !S_ISREG(attr->mode) || attr->watched) return false;
  file.learnCached(*attr);
  return true;
}

// Opens the file at the MDS, or queues the report of a local open. Returns false if the reply shows
// that the data has changed since this client last saw it.
Task<Result<bool>> FileTable::openThere(std::shared_ptr<File> file, int flags) {
  const bool write = writable(flags);
  const bool ahead = ahead_.contains(file->ino()) && co_await takeAhead(file->ino());
  // Skip the request if the file is already open at the MDS and the cached state is current.
  // With a user key, only the MDS can tell whether a closed file may be opened again.
  const bool closing = closing_.contains(file->ino()) && !core_.mds.users().hasUser();
  if ((ahead || closing || file->handles != 0) && !(write && file->readOnly()) &&
      file->currentUnder(write ? LeaseMode::kWrite : LeaseMode::kRead))
    co_return true;
  if (!write && (flags & O_TRUNC) == 0 && loadCached(*file)) {
    reports_.queueOpen(file->ino());
    co_return true;
  }
  co_await reports_.awaitRelease(file->ino());
  const File::Asked asked = file->asking();
  auto entry = co_await core_.mds.open(file->ino(), write);
  CO_TRY(entry);
  co_return file->learn(*entry, asked);
}

Filesystem::Opened FileTable::handOut(const std::shared_ptr<File>& file, int flags) {
  ++file->handles;
  Filesystem::Opened opened;
  opened.attr = file->attr();
  opened.handle = std::make_shared<Handle>(file, flags, file->errors().sample());
  return opened;
}

Filesystem::Opened FileTable::adopt(const ServerEntry& entry, int flags) {
  auto file = get(entry.attr.ino);
  opening(file, flags);
  file->learn(entry, file->asking());
  return handOut(file, flags);
}

void FileTable::release(Handle& handle) {
  if (std::exchange(handle.released, true)) return;
  handle.forgetLostLocks();
  auto file = handle.file;
  --file->handles;
  closed(file, handle.flags);
  if (file->opens != 0) return;
  if (file->pending() || closing_.contains(file->ino()))
    startClosing(file);
  else
    queueRelease(file->ino());
}

bool FileTable::closeEarly(const std::shared_ptr<File>& file) {
  const int factor = core_.options.batches ? kClosingFactorWithBatches : 1;
  if (!file->pending() || !file->closesEarly() || closing_.size() >= factor * kMaxClosing)
    return false;
  const TimePoint old = core_.env.reactor.now() - factor * kLongestClosing;
  if (std::ranges::any_of(closing_, [old](const auto& c) { return c.second.since < old; }))
    return false;
  startClosing(file);
  return true;
}

void FileTable::startClosing(const std::shared_ptr<File>& file) {
  auto [it, isNew] = closing_.try_emplace(file->ino(), Closing{core_.env.reactor.now()});
  it->second.again = true;
  if (isNew) core_.scope.spawn(finishClosed(file));
}

Task<void> FileTable::nextBatch() {
  const TimePoint now = core_.env.reactor.now();
  if (now - std::exchange(lastClose_, now) > kBatchTime && batched_ == 0) co_return;
  if (++batched_ == kBatchFiles) batchFull_.set();
  if (batched_ > 1) co_return co_await batchBegins_.wait();
  co_await batchFull_.waitFor(kBatchTime);
  batchFull_.reset();
  batched_ = 0;
  batchBegins_.fire();
}

// An unlinked file goes with its last release, so its data has to be stored before that.
Task<void> FileTable::finishClosed(std::shared_ptr<File> file) {
  Closing& closing = closing_.at(file->ino());
  co_await nextBatch();
  while (!core_.stop.isSet() &&
         (std::exchange(closing.again, false) || (file->opens == 0 && file->holds()))) {
    closing.since = core_.env.reactor.now();
    co_await file->settle();
  }
  closing_.erase(file->ino());
  if (auto lost = file->errors().untold())
    core_.env.log.error("a closed file was not stored",
                        {{"inode", file->ino().value}, {"reason", lost->text()}});
  if (file->opens == 0) queueRelease(file->ino());
}

void FileTable::queueRelease(InodeId ino) {
  if (ino == kNoFile) return;
  if (ahead_.contains(ino)) return;    // releaseAhead() does it
  if (closing_.contains(ino)) return;  // finishClosed() does it
  if (auto file = find(ino); file && file->attr().nlink == 0 && !file->pending()) forget(ino);
  reports_.queueRelease(ino);
}

void FileTable::forgotten(InodeId ino) {
  if (closedAt_.contains(ino) && evictable(ino)) forget(ino);
  if (kept_.erase(ino) == 0) return;
  reports_.queueRelease(ino);
}

std::vector<InodeId> FileTable::openInodes() const {
  std::vector<InodeId> out(kept_.begin(), kept_.end());
  for (const auto& [ino, file] : files_)
    if (file->opens != 0 || closing_.contains(ino) || ahead_.contains(ino)) out.push_back(ino);
  std::erase(out, kNoFile);  // the MDS would refuse a confined key's reclaim
  std::ranges::sort(out);
  return out;
}

uint64_t FileTable::shownBytes() const {
  uint64_t all = 0;
  for (const auto& [ino, file] : files_)
    if (file->opens != 0) all += file->kernel().shownBytes(file->size());
  return all;
}

// ---- Flushing ----

Task<void> FileTable::settle(std::shared_ptr<File> file) {
  co_await file->settle();
}

Task<void> FileTable::flushAging() {
  const Duration age = core_.options.flushAge, idle = age / 6;
  const Duration tick = std::clamp<Duration>(idle / 2, 10ms, 1s);
  while (!co_await core_.stop.waitFor(tick)) {
    const TimePoint now = core_.env.reactor.now();
    releaseAhead(now - kAheadTime);
    for (auto it = pending_.begin(); it != pending_.end();) {
      const auto& file = it->second;
      if (!file->pending() && !file->settling() && !closing_.contains(it->first)) {
        it = file->committing() ? std::next(it) : pending_.erase(it);  // flushAll() waits for it
        continue;
      }
      const bool due = now - file->pendingSince() >= age || now - file->writtenAt() >= idle;
      if (!file->settling() && due) core_.scope.spawn(settle(file));
      ++it;
    }
  }
}

void FileTable::relieve() {
  uint64_t enough = core_.budget.limitBytes() / 4, asked = 0;
  for (auto it = pending_.begin(); it != pending_.end() && asked < enough; ++it)
    asked += it->second->pushOut();
}

// Rate-limited, because every writer calls it.
void FileTable::pushOut(PoolId pool) {
  const TimePoint now = core_.env.reactor.now();
  if (core_.budget.idleBytes() == 0 || now < pushOutFrom_) return;
  pushOutFrom_ = now + kPushOutPause;
  for (const auto& [ino, file] : pending_)
    if (file->pool() == pool) file->pushOut();
}

Task<void> FileTable::writeBack(InodeId ino) {
  if (auto file = find(ino)) co_await file->writeBack();
}

bool FileTable::keepsLease(InodeId ino) const {
  auto file = find(ino);
  return file && (file->opens != 0 || file->pending() || closing_.contains(ino));
}

bool FileTable::mapped(InodeId ino) const {
  auto file = find(ino);
  return file && file->mapped();
}

bool FileTable::writeInTheWay(InodeId ino) const {
  auto file = find(ino);
  return file && file->writeInTheWay();
}

size_t FileTable::pendingFiles() const {
  return static_cast<size_t>(
      std::ranges::count_if(pending_, [](const auto& entry) { return entry.second->pending(); }));
}

void FileTable::doubtAccesses() {
  for (auto& [ino, file] : files_) file->doubtAccess();
}

void FileTable::doubtData() {
  for (auto& [ino, file] : files_) file->doubtData();
}

void FileTable::sessionLost(const std::vector<InodeId>& written) {
  for (auto& [ino, file] : pending_) file->loseUnflushed("the session expired");
  for (auto& [ino, file] : files_) file->forgetVersions();
  for (InodeId ino : written)
    if (auto file = find(ino); file && file->mapped()) file->kernel().losePages();
}

Task<void> FileTable::flushShared() {
  std::vector<Task<void>> flushing;
  for (const auto& [ino, file] : pending_)
    if (!file->flushed() && core_.leases.shared(ino)) flushing.push_back(settle(file));
  if (!flushing.empty()) co_await whenAll(core_.env.reactor, std::move(flushing));
}

Task<Result<void>> FileTable::flushAll() {
  std::vector<Task<void>> settling;
  for (auto& [ino, file] : pending_) settling.push_back(settle(file));
  ++syncs_;
  co_await whenAll(core_.env.reactor, std::move(settling));
  --syncs_;
  Result<void> outcome;
  for (auto& [ino, file] : files_) {
    if (auto e = file->errors().untold(); e && outcome) outcome = fail(std::move(*e));
    if (file->opens == 0 && syncs_ == 0) file->errors().told();
  }
  co_return outcome;
}

void FileTable::stop() {
  batchFull_.set();
  reports_.wake();
}

void FileTable::abandon() {
  for (auto& [ino, file] : files_) file->abandon();
  for (auto& [ino, file] : pending_) file->abandon();
}

}  // namespace cairn::client
