#include "client/core/file.h"

#include "client/core/change_queue.h"
#include "client/core/foreign_writes.h"
#include "client/core/page_request.h"

namespace cairn::client {

namespace {
// Per-file limits on flushes in flight: enough for one writer to saturate the disks.
constexpr size_t kFlushes = 128;
constexpr uint64_t kFlushBytes = 32 * kMiB;
// Beyond kFlushBytes, each chunk may still have this much in flight (README.md, "Wide streams").
constexpr uint64_t kFlushBytesPerChunk = 3 * kMaxIoBytes;
// With this many bytes in flight, further data is sent only in large messages, which cost the OSDs
// less.
constexpr uint64_t kBusyBytes = 8 * kMiB;

// An OSD need not store zeros that are written into a hole.
bool holdsData(const Buffer& part) {
  return std::ranges::any_of(part.bytes(), [](uint8_t byte) { return byte != 0; });
}

// The run's share of the DirtyBudget.
uint64_t memoryOf(const DirtyMap::Run& run) {
  uint64_t bytes = 0;
  for (const auto& extent : run) bytes += extent->buffer.size();
  return bytes;
}
}  // namespace

uint64_t foreignWrites(const Handle& handle) {
  return handle.file->foreignWrites();
}

Attr lastKnownAttr(const Handle& handle) {
  return handle.file->attr();
}

File::File(Core& core, InodeId ino)
    : core_(core),
      ino_(ino),
      chunks_(core.env.reactor, core.mds, ino),
      dirty_(core.env.buffers, core.budget),
      kernel_(core, ino),
      gate_(core.env.reactor),
      mixing_(core.env.reactor),
      onDisk_(core.env.reactor),
      committing_(core.env.reactor),
      acquiring_(core.env.reactor),
      tail_(core.env.reactor),
      appending_(core.env.reactor),
      dropping_(core.env.reactor),
      owning_(core.env.reactor),
      reserving_(core.env.reactor),
      flushed_(core.env.reactor) {}

// ---- Cached state ----

Attr File::attr() const {
  Attr a = state_.merged(dirty_.end());
  // `tar --sparse` takes a file without blocks for one hole, and does not read it.
  if (a.blocks512 == 0 && mayHideStores()) a.blocks512 = kBlockSize / 512;
  return a;
}

void File::foreignChange() {
  core_.cache.drop(ino_);
  chunks_.forget();
  pagesUntrue();
}

void File::learn(const ServerAttr& a) {
  const uint64_t since = core_.leases.since(ino_), before = size();
  if (since != learnedUnder_ && std::exchange(sizeUntold_, false)) kernel_.grewUnseen();
  const bool wasLoaded = state_.loaded();
  if (const Attr old = attr();
      wasLoaded && (old.mode != a.mode || old.uid != a.uid || old.gid != a.gid))
    kernel_.rightsChanged();
  if (since == 0 || since == learnedUnder_) {
    state_.learn(a);
  } else {
    const bool hadLease = std::exchange(learnedUnder_, since) != 0;
    learnedAt_ = 0;
    // The barrier may have risen while this client still trusted a lease that the MDS had ended.
    if (a.expiredWriter && hadLease && a.dataFence != dataFence_) state_.doubtData();
    dataFence_ = a.dataFence.value_or(core_.io.barrier());
    if (state_.takeOver(a)) {
      foreignChange();
      writtenElsewhere_ |= hadLease;
    } else {
      chunks_.forget();  // chunks may have been made without a change of data
    }
    sizeUntold_ = learnedShared_ = shared();
    mayExtend_ = a.mayExtend;
    if (learnedShared_) state_.doubtData();  // the data version will count others' writes too
  }
  if (size() > before) kernel_.grewUnseen();
  if (size() > before && wasLoaded) {
    kernel_.grewElsewhere();
    grewElsewhere_ = true;
  }
}

void File::learn(const ServerAttr& a, Asked asked) {
  learn(a);
  if (asked.nameChanges == core_.nameChanges) learnedAt_ = asked.nameChanges;
}

bool File::learn(const ServerEntry& entry, Asked asked) {
  const bool known = state_.knows(entry.attr);
  const bool upToDate = asked.chunkVersion == chunks_.version();
  learn(entry.attr, asked);
  // Without a lease the chunk map may change at any time. With one, replace the cached map: the
  // reply may grant a write lease, and the cached `frozen` flags belong to an earlier lease.
  if (core_.leases.since(ino_) == 0) return known;
  if (upToDate)
    chunks_.learn(entry);
  else
    chunks_.forget();
  return known;
}

void File::learnCached(ServerAttr a) {
  if (!state_.knows(a)) kernel_.dropAtOpen();
  learn(a, asking());
  // The chunk came with a read lease, so a writer could not trust its flag `frozen`.
  if (a.onlyChunk && core_.leases.held(ino_) == LeaseMode::kRead)
    chunks_.learn({a, {{{0, *a.onlyChunk}}, {}}});
}

void File::learnDelegated(const ServerAttr& a) {
  learn(a);
  chunks_.forget();  // a snapshot may have frozen the chunks under the read lease
}

bool File::current() const {
  return state_.loaded() && !learnedShared_ && !changeInDoubt() &&
         learnedAt_ == core_.nameChanges && core_.leases.held(ino_) != LeaseMode::kNone &&
         core_.leases.since(ino_) == learnedUnder_;
}

bool File::currentUnder(LeaseMode mode) const {
  return current() && !!core_.leases.tryUse(ino_, mode);
}

LeaseTable::Use File::tryAcquire(LeaseMode mode, Urgency urgency) {
  if (core_.leases.since(ino_) != learnedUnder_) return {};
  if (mode != LeaseMode::kRead && !core_.losses.allowChange()) return {};
  return core_.leases.tryUse(ino_, mode, urgency);
}

Task<Result<LeaseTable::Use>> File::acquire(LeaseMode mode, Urgency urgency, PageRequest* request) {
  PageRequest::Waiting waiting(request);
  while (!core_.stop.isSet()) {
    if (mode != LeaseMode::kRead) CO_TRY(core_.losses.allowChange());
    if (auto use = tryAcquire(mode, urgency)) co_return use;
    if (core_.leases.givingUp(ino_)) {
      co_await core_.leases.settled(ino_, urgency, mode);
      continue;
    }
    // A lease request could queue behind another client's, which recalls this lease. The recall
    // must be able to admit this operation, or the kernel cannot write back its mapped pages.
    if (core_.leases.needsRenewal(ino_)) {
      CO_TRY(co_await core_.mds.renewLeases());
      continue;
    }
    auto lock = co_await acquiring_.lock();
    if (auto use = tryAcquire(mode, urgency)) co_return use;
    if (core_.leases.givingUp(ino_) || core_.leases.needsRenewal(ino_)) continue;
    const Asked asked = asking();
    auto entry = co_await core_.mds.lease(ino_, mode);
    CO_TRY(entry);
    learn(*entry, asked);
    // Enter without yielding. A recall that follows right away then waits for this Use, so every
    // requester makes progress.
    if (auto use = tryAcquire(mode, urgency)) co_return use;
  }
  co_return fail(Errc::kCanceled, "the mount has ended");
}

LeaseTable::Use File::tryEnter(LeaseMode mode, Urgency urgency) {
  if (changeInDoubt()) return {};
  return tryAcquire(mode, urgency);
}

Task<Result<LeaseTable::Use>> File::enter(LeaseMode mode, Urgency urgency, PageRequest* request) {
  if (auto use = tryEnter(mode, urgency)) co_return use;
  while (true) {
    if (changeInDoubt()) {
      auto resolved = co_await resolveDoubt(core_.io.session());
      if (!resolved && !leaseWent(resolved.error())) co_return fail(resolved.error());
    }
    auto use = co_await acquire(mode, urgency, request);
    if (!use || !changeInDoubt()) co_return use;
  }
}

void File::changedOnDisk(uint64_t from, uint64_t to) {
  core_.cache.invalidate(ino_, from, to);
}

void File::notePending() {
  writtenAt_ = core_.env.reactor.now();
  if (!wasPending_) {
    wasPending_ = true;
    pendingSince_ = writtenAt_;
  }
  core_.onPending(*this);
}

void File::countUnsynced() {
  ++unsynced_;
  noteUnstored();
}

// ---- Flushing ----

void File::kick() {
  while (flushesInFlight_ < kFlushes) {
    auto run = flushBytesInFlight_ < kFlushBytes
                   ? dirty_.next(kMaxIoBytes, flushBytesInFlight_ < kBusyBytes ? 0 : kMaxIoBytes)
                   : dirty_.nextInQuietChunk(kMaxIoBytes, kFlushBytesPerChunk);
    if (run.empty()) break;
    ++flushesInFlight_;
    flushBytesInFlight_ += run.back()->to - run.front()->from;
    // Pass the current session: it may have ended by the time the flush starts.
    core_.scope.spawn(flush(shared_from_this(), std::move(run), core_.io.session()));
  }
}

Task<void> File::flush(std::shared_ptr<File> self, DirtyMap::Run run, SessionId session) {
  const uint64_t from = run.front()->from, to = run.back()->to;
  {
    auto lock = co_await self->onDisk_.lock(from, to, true);
    self->core_.flushRate.began(self->core_.env.reactor.now());
    auto stored = co_await self->storeRun(run, session);
    self->core_.flushRate.ended(self->core_.env.reactor.now(), stored ? memoryOf(run) : 0);
    // No wait may follow: once a loss is reported, reads and appends must not see the run.
    if (!stored) (void)co_await self->zeroRefused(stored.error().code, from, to, session);
    if (session != self->core_.io.session()) {
      // Lost with the session; loseUnflushed() has recorded the error.
    } else if (stored) {
      for (const auto& extent : run)
        self->core_.cache.update(self->ino_, extent->from, extent->bytes().bytes());
      self->state_.stored(to);
    } else if (stored.error().code != Errc::kCanceled) {
      self->recordLoss(stored.error());
      // Part of the run may be stored and the rest is lost, so all caches are stale.
      self->changedOnDisk(from, to);
      self->state_.stored(0);
      self->pagesUntrue();
    }
  }
  for (const auto& extent : run) self->dirty_.done(extent);
  --self->flushesInFlight_;
  self->flushBytesInFlight_ -= to - from;
  self->kick();
  self->flushed_.fire();
}

// If there is no space for the whole run, tries its extents one by one.
Task<Result<void>> File::storeRun(const DirtyMap::Run& run, SessionId session) {
  std::vector<Buffer> parts;
  for (const auto& extent : run) parts.push_back(extent->bytes());
  auto stored = co_await store(run.front()->from, std::move(parts), session);
  if (stored || stored.error().code != Errc::kNoSpace || run.size() == 1) co_return stored;
  Result<void> outcome;
  for (const auto& extent : run) {
    std::vector<Buffer> one;
    one.push_back(extent->bytes());
    auto alone = co_await store(extent->from, std::move(one), session);
    if (alone && session == core_.io.session())
      state_.stored(extent->to);
    else if (!alone && outcome)
      outcome = std::move(alone);
  }
  changedOnDisk(run.front()->from, run.back()->to);
  co_return outcome;
}

Task<Result<void>> File::store(uint64_t offset, std::vector<Buffer> parts, SessionId session) {
  // A queued create brings the first chunk. A queued chmod may be meant to protect these bytes.
  if (core_.mds.queue().affects(ino_)) CO_TRY(co_await core_.mds.queue().flush(ino_));
  CO_TRY(co_await announceChange(offset, session));
  const auto index = chunkOf(offset);
  for (int tries = 0;;) {
    auto chunk = co_await ownChunk(index, session);
    CO_TRY(chunk);
    auto stored =
        co_await core_.io.write(*chunk, static_cast<uint32_t>(offset % kChunkSize), parts, session);
    if (stored && !chunk->written && std::ranges::any_of(parts, holdsData))
      chunks_.wrote(index, *chunk);
    if (stored && core_.options.onStored) core_.options.onStored();
    if (stored) co_await reportProgress(session);
    if (stored || !lookAgain(index, *chunk, stored.error(), tries)) co_return stored;
  }
}

bool File::lookAgain(uint32_t index, ChunkAddr chunk, Error& why, int& tries) {
  if (why.code != Errc::kStale) return false;
  if (++tries < kMaxStale) {
    chunks_.doubt(index, chunk);
    return true;
  }
  why = Error(Errc::kCorrupt, "data was stored in chunk " + std::to_string(chunk.chunk.value) +
                                  ", and no OSD has it any more");
  return false;
}

Task<void> File::drain(uint64_t from, uint64_t to) {
  uint64_t cut = dirty_.cut();
  dirty_.want(from, to, cut);
  kick();
  while (dirty_.pending(from, to, cut)) co_await flushed_.wait();
}

uint64_t File::pushOut() {
  uint64_t bytes = dirty_.idleBytes();
  dirty_.want(0, UINT64_MAX, dirty_.cut());
  kick();
  return bytes;
}

// ---- Committing ----

Task<Result<void>> File::commit(bool sizeOnly, uint64_t maxSize) {
  // Data is not acknowledged as durable before the audit trail has its writer.
  if (!writers_.empty()) sizeOnly = false;
  // Nor before the ctime shows that the file changed under this lease. If this client died first,
  // an incremental backup would skip the file.
  const uint64_t since = core_.leases.since(ino_);
  if (datedUnder_ != since) sizeOnly = false;
  // Later writes inside the file do not wait for a commit of its times. A replaced chunk counts as
  // growth: its data is not part of the file until the MDS knows of the replacement.
  if (sizeOnly && !state_.grown(maxSize) && !chunks_.anyReplaced()) co_return Result<void>{};
  auto lock = co_await committing_.lock();
  while (chunks_.anyReplaced() || (sizeOnly ? state_.grown(maxSize) : state_.uncommitted())) {
    const SessionId session = core_.io.session();
    InodeState::Commit what = state_.beginCommit(maxSize);
    const ChunkMap::Written written = chunks_.toTell();
    const ChunkMap::Replacements replaced = chunks_.replacedToTell();
    // Data comes before size, so the size waits for the last batch of replaced chunks.
    CommitRequest request{.ino = ino_,
                          .size = replaced.size() == kMaxChunksPerCall ? 0 : what.size,
                          .mtimeNs = what.mtimeNs,
                          .written = written,
                          .sparse = holes_};
    for (const auto& [index, r] : replaced) request.replaced.emplace_back(index, r.spare);
    const auto named = std::min(std::ssize(writers_), kMaxWritersPerCommit);
    request.writers.assign(writers_.begin(), writers_.begin() + named);
    auto attr = co_await core_.mds.commitWrite(std::move(request), session);
    if (attr) writers_.erase(writers_.begin(), writers_.begin() + named);
    if (attr && !replaced.empty()) co_await chunks_.awaitReplies();
    const auto still = stillIn(session);
    // Later writes go to the spares, so a commit of spares that timed out must be sent again.
    const bool timedOut =
        !attr && attr.error().code == Errc::kIo && core_.options.requestTimeout != Duration::zero();
    const bool again =
        !attr && (attr.error().code == Errc::kCanceled || (timedOut && !replaced.empty()));
    if (!still || !again) {
      chunks_.told(written);
      chunks_.told(replaced);
    }
    if (!attr) {
      if (!still) {
        // Any pending changes belong to the next session. loseUnflushed() has recorded the error,
        // unless this commit had already taken all pending changes.
        if (what.size == 0 && !lossExcused()) recordLoss(still.error());
        state_.committed(what);  // the mtime of lost data must not hide later times
        co_return still;
      }
      if (again) {
        state_.commitFailed();
        if (timedOut) errors_.record(attr.error());  // for Filesystem::sync()
      } else {
        // The error is permanent (the inode is gone), so report it on the handles.
        state_.abandonCommit();
        recordLoss(attr.error());
      }
      co_return fail(attr.error());
    }
    state_.learnOwn(*attr);
    state_.committed(what);
    if (what.mtimeNs) datedUnder_ = freshUnder_ = since;
    // More chunks or writers are pending than fit into one commit.
    if (chunks_.untold() || named == kMaxWritersPerCommit) state_.commitFailed();
    const bool full = std::max(replaced.size(), written.size()) == kMaxChunksPerCall ||
                      named == kMaxWritersPerCommit;
    if (!full && !state_.grown(maxSize)) break;  // data stored meanwhile is left to a later commit
  }
  wasPending_ = pending();
  co_return Result<void>{};
}

// If the session expires while commit() waits for its turn, the changes are dropped, and commit()
// succeeds with nothing to do.
Task<Result<void>> File::commitIn(SessionId session, bool sizeOnly) {
  CO_TRY(co_await commit(sizeOnly));
  co_return stillIn(session);
}

Task<Result<void>> File::sync(bool sizeOnly) {
  const uint64_t held = state_.held().seal();
  // Later writes are stored in any order. If the size covered some of them, a crash of this client
  // would leave zeros in the middle of a sequentially written file.
  const uint64_t sizeAtStart = size(), covered = unsynced_;
  co_await drain(0, UINT64_MAX);
  // If the mount has ended meanwhile, flushes were canceled without recording an error.
  if (core_.stop.isSet()) co_return fail(Errc::kCanceled, "the mount has ended");
  CO_TRY(co_await commit(sizeOnly, sizeAtStart));
  synced_ = std::max(synced_, covered);
  dropUnstoredNote();
  if (sizeOnly || !state_.holds()) co_return Result<void>{};
  co_return co_await sendHeld(held);
}

Task<void> File::settle() {
  settling_ = true;
  pendingSince_ = core_.env.reactor.now();
  (void)co_await sync(false);  // errors are kept in errors_
  settling_ = false;
}

Task<void> File::writeBack() {
  reservedSize_ = 0;
  unreservedUntil_ = {};
  do {
    const SessionId session = core_.io.session();
    const auto done = co_await sync(false);  // errors are kept in errors_
    // The commit of spares has timed out. Operations wait for this call, so give the spares up.
    if (!done && done.error().code == Errc::kIo && stillIn(session) && chunks_.anyReplaced()) {
      loseUnflushed("the metadata server did not answer in time");
      // The mount may keep a read lease, and with it the kernel's cache.
      pagesUntrue();
      kernel_.attrsUntrue();
    }
  } while (pending() && !core_.stop.isSet());
  announcedUnder_ = datedUnder_ = freshUnder_ = 0;
}

// Under our write lease no other mount has pages of the file. Without it, our pages may have been
// filled under a read lease and must be dropped. This is not left to the kernel's drop at the open
// reply, which would have to write pages back first if another open was quicker. `mappable` is
// already incremented, so new pages are filled under the write lease.
Task<void> File::readyToMap() {
  auto lock = co_await dropping_.lock();
  if (readyToMap_) co_return;
  if (!currentUnder(LeaseMode::kWrite)) co_await core_.dropPages(ino_);
  readyToMap_ = mapped();
  if (mayHideStores() && state_.server().blocks512 == 0) kernel_.attrsUntrue();  // see attr()
}

Task<Result<void>> File::holdToMap() {
  CO_TRY(co_await enter(LeaseMode::kWrite));
  co_return Result<void>{};
}

Task<Result<void>> File::catchUp() {
  CO_TRY(co_await enter(LeaseMode::kRead));
  co_return Result<void>{};
}

void File::loseUnflushed(const std::string& why) {
  reservedSize_ = 0;
  if (!pending()) return;
  const bool excused = lossExcused();
  // Flushes in flight end by themselves, before new writes to the same range are sent.
  dirty_.drop();
  state_.held().remove(UINT64_MAX);
  state_.abandonCommit();
  chunks_.forgetUntold();
  // Other clients may overwrite the data that was stored but not committed.
  core_.cache.drop(ino_);
  if (opens == 0) kernel_.dropAtOpen();
  if (!excused) recordLoss(Error(Errc::kIo, why + ": unflushed data is lost"));
  flushed_.fire();
}

}  // namespace cairn::client
