// Saves and restores the state of all components of a Mount; see succession.h. Caches are left out,
// unless they say what the kernel has cached.
#include "client/core/succession.h"

#include <algorithm>
#include <array>

#include "client/core/decode.h"
#include "client/core/mds_codec.h"
#include "client/core/mount.h"
#include "common/reactor/system_clock.h"
#include "common/schema/uuid_codec.h"

namespace cairn::client {

namespace {

using Saved = schema::Handover;

constexpr std::array kLimits = {&RateLimits::readBytesPerSec, &RateLimits::writeBytesPerSec,
                                &RateLimits::requestsPerSec};
constexpr uint64_t kUnchanged = UINT64_MAX;

uint32_t countOf(const auto& range) {
  return static_cast<uint32_t>(std::size(range));
}

void writeInodes(const auto& inodes, capnp::List<uint64_t>::Builder out) {
  for (uint32_t i = 0; InodeId ino : inodes) out.set(i++, ino.value);
}

}  // namespace

// ---- The mount ----

Result<void> Mount::settle() {
  if (!leases_.standing()) return fail(Errc::kBusy, "no metadata server answers");
  if (reopening_) return fail(Errc::kBusy, "the disk cache is being opened");
  throttle_.releaseMetadata();
  Result<void> stored = files_.settleAll();
  TRY(diskCache_.idle());
  TRY(stored);
  if (!gate_.idle()) return fail(Errc::kBusyTryLater, "an operation is waiting for a server");
  if (queue_.size() != 0) return fail(Errc::kBusyTryLater, "batched changes are being stored");
  // The successor may not know shared leases.
  for (InodeId ino : leases_.all(LeaseMode::kShared)) leases_.recalled(ino, 0, false);
  if (leases_.anyRecalledBy(TimePoint::max()))
    return fail(Errc::kBusyTryLater, "another client is asking for a file");
  return files_.pagesSettled();
}

void Mount::save(Saved::Builder out, const Handles& handles) const {
  saveSettings(out);
  auto core = out.getCore();
  maps_.map()->write(core.initMap());
  core.setBarrier(io_.barrier().value);
  leases_.save(core.initLeases());
  files_.save(core, handles);
  locks_.save(core, handles);
}

void Mount::saveSettings(Saved::Builder out) const {
  auto core = out.initCore();
  session_.save(core.initSession());
  access_.save(core.initAccesses());
  const RateLimits now = throttle_.limits();
  auto limits = core.initChangedLimits(countOf(kLimits));
  for (uint32_t i = 0; const auto limit : kLimits)
    limits.set(i++, now.*limit == options_.limits.*limit ? kUnchanged : now.*limit);
}

Handles Mount::restore(Saved::Reader in) {
  const auto core = in.getCore();
  session_.restore(core.getSession());
  maps_.inherit(ClusterMap::read(core.getMap()), core.getLeases().getPeriodNs() * 1ns);
  io_.raiseBarrier(MapEpoch{core.getBarrier()});
  leases_.restore(core.getLeases());
  const Handles handles = files_.restore(core);
  locks_.restore(core, handles);
  restoreSettings(core);
  return handles;
}

void Mount::restoreSettings(Saved::Core::Reader in) {
  access_.restore(in.getAccesses());
  RateLimits limits = options_.limits;
  for (uint32_t i = 0; uint64_t saved : in.getChangedLimits())
    if (const auto limit = kLimits.at(i++); saved != kUnchanged) limits.*limit = saved;
  (void)throttle_.set(limits);  // each of them has been checked
}

// ---- Session and leases ----

// A mutation that is still unanswered has no caller that needs the reply. The MDS completes it
// before it accepts the successor's connection.
void Session::save(Saved::Session::Builder out) const {
  out.setId(id_.value);
  out.setNextSeq(nextSeq_);
  writeUuid(out.initCluster(), cluster_);
  out.setTimeline(timeline_);
  out.setRoot(root_.value);
  const UserMap::Ids ids = users_.ids();
  out.setSwappedIds(kj::arrayPtr(ids.data(), ids.size()));
  passes_.save(out);
}

void Session::restoreIdentity(Saved::Session::Reader in) {
  cluster_ = readUuid(in.getCluster());
  timeline_ = in.getTimeline();
  root_ = InodeId{in.getRoot()};
  const auto ids = in.getSwappedIds();
  users_ = UserMap(UserMap::Ids{ids[0], ids[1], ids[2], ids[3]});
  passes_.restore(in);
  identify(SessionId{});
}

void Session::restore(Saved::Session::Reader in) {
  restoreIdentity(in);
  identify(SessionId{in.getId()});
  nextSeq_ = in.getNextSeq();
  hooks_.onOpened(id_);
}

// Also saves the passes of files that are not in use: the kernel may have just looked them up.
void Passes::save(Saved::Session::Builder out) const {
  auto list = out.initPasses(countOf(entries_));
  for (uint32_t i = 0; const auto& [ino, entry] : entries_) {
    list[i].setIno(ino.value);
    list[i++].setPass(entry.pass);
  }
}

// learn() would sweep, before the mount knows again which files are in use.
void Passes::restore(Saved::Session::Reader in) {
  for (auto saved : in.getPasses()) entries_[InodeId{saved.getIno()}] = {saved.getPass(), true};
  sweepAt_ = entries_.size() + kRecent;
}

void LeaseTable::save(Saved::Leases::Builder out) const {
  std::vector<InodeId> read, write, soft;
  for (const auto& [ino, e] : entries_) {
    if (e.mode == LeaseMode::kNone || isIdle(ino, e)) continue;
    (e.mode == LeaseMode::kRead ? read : write).push_back(ino);
    if (e.soft) soft.push_back(ino);
  }
  writeInodes(soft, out.initSoft(countOf(soft)));
  writeInodes(read, out.initRead(countOf(read)));
  writeInodes(write, out.initWrite(countOf(write)));
  out.setLastSerial(lastSerial_);
  const Duration suspended = std::max(suspendedTime(env_.reactor.clock()), Duration::zero());
  out.setValidUntilNs((validUntil_ - TimePoint{} - suspended) / 1ns);
  out.setSuspendedNs(suspended / 1ns);
  out.setPeriodNs(lease_ / 1ns);
}

void LeaseTable::restore(Saved::Leases::Reader in) {
  lastSerial_ = in.getLastSerial();
  for (uint64_t ino : in.getRead()) granted(InodeId{ino}, LeaseMode::kRead, lastSerial_);
  for (uint64_t ino : in.getWrite()) granted(InodeId{ino}, LeaseMode::kWrite, lastSerial_);
  for (uint64_t ino : in.getSoft()) entries_.at(InodeId{ino}).soft = true;
  lease_ = in.getPeriodNs() * 1ns;
  // A suspend since the save must not extend the leases.
  const Duration suspended =
      in.getSuspendedNs() >= 0 ? in.getSuspendedNs() * 1ns : suspendedTime(env_.reactor.clock());
  validUntil_ = TimePoint{} + in.getValidUntilNs() * 1ns + suspended;
  lapsed_ = false;  // if the leases have run out meanwhile, watchTime() drops the kernel's pages
}

// ---- Files ----

Result<void> FileTable::settleAll() {
  size_t unsettled = 0;
  for (const auto& [ino, file] : pending_) {
    if (!file->pending() && !file->settling()) continue;
    ++unsettled;
    if (!file->settling()) core_.scope.spawn(settle(file));
  }
  for (const auto& [ino, file] : files_)
    if (file->changeInDoubt())
      return fail(Errc::kBusyTryLater, "the outcome of a change that timed out is not known yet");
  if (unsettled == 0 && closing_.empty()) return {};
  return fail(Errc::kBusyTryLater, "written data is not stored yet");
}

Result<void> FileTable::pagesSettled() const {
  for (const auto& [ino, file] : files_)
    if (const KernelState& kernel = file->kernel();
        file->opens != 0 && (kernel.guardedAppend() || kernel.mayBeLost(kernel.losses())))
      return fail(Errc::kBusy, "the kernel has stale pages of inode " + std::to_string(ino.value));
  return {};
}

// Handle::wroteIn is left out with File::writers_, so each writer is reported to the audit trail
// again.
void FileTable::save(Saved::Core::Builder out, const Handles& handles) const {
  std::set<InodeId> open;
  auto savedHandles = out.initHandles(countOf(handles));
  for (uint32_t i = 0; const auto& handle : handles) {
    open.insert(handle->file->ino());
    auto h = savedHandles[i++];
    h.setIno(handle->file->ino().value);
    h.setFlags(handle->flags);
    writeCaller(handle->opener, h.initOpener());
    h.setSeenByWrite(handle->seen.byWrite);
    h.setSeenBySync(handle->seen.bySync);
    h.setFilledPages(handle->filledPages);
    h.setBroken(handle->broken);
  }
  std::vector<const File*> wanted;
  for (const auto& [ino, file] : files_)
    if (open.contains(ino) || (file->loaded() && file->errors().any()))
      wanted.push_back(file.get());
  auto savedFiles = out.initFiles(countOf(wanted));
  for (uint32_t i = 0; const File* file : wanted) file->save(savedFiles[i++]);

  writeInodes(kept_, out.initKept(countOf(kept_)));
  std::vector<InodeId> unused = openInodes();
  for (InodeId ino : reports_.unreleased()) unused.push_back(ino);
  std::erase_if(unused, [&](InodeId ino) { return open.contains(ino) || kept_.contains(ino); });
  writeInodes(unused, out.initToRelease(countOf(unused)));
}

Handles FileTable::restore(Saved::Core::Reader in) {
  // The pointers keep get() from evicting a file before its handles exist.
  std::unordered_map<InodeId, std::shared_ptr<File>> restored;
  for (auto saved : in.getFiles()) {
    const InodeId ino{saved.getAttr().getIno()};
    restored[ino] = get(ino);
  }
  Handles handles;
  for (auto saved : in.getHandles()) {
    const auto& file = restored.at(InodeId{saved.getIno()});
    opening(file, saved.getFlags());
    const auto handle = handles.emplace_back(handOut(file, saved.getFlags()).handle);
    handle->setOpener(readCaller(saved.getOpener()));
    handle->seen = {saved.getSeenByWrite(), saved.getSeenBySync()};
    handle->filledPages = saved.getFilledPages();
    handle->setBroken(saved.getBroken());
  }
  for (auto saved : in.getFiles()) restored.at(InodeId{saved.getAttr().getIno()})->restore(saved);
  for (uint64_t ino : in.getKept()) keep(InodeId{ino});
  for (uint64_t ino : in.getToRelease()) queueRelease(InodeId{ino});
  return handles;
}

void File::save(Saved::File::Builder out) const {
  const uint64_t since = core_.leases.since(ino_);
  ServerAttr attr = state_.server();
  attr.dataFence = dataFence_;
  writeAttr(attr, out.initAttr());
  out.setLeased(since != 0 && since == learnedUnder_);
  out.setDataStale(!state_.knows(attr));
  out.setHoles(holes_);
  out.setQuotaGranted(grantedSize_);
  kernel_.save(out);
  errors_.save(out);
}

// The attributes must be usable without a request, because a recall can begin before the first
// operation, and then lets the kernel write back mapped pages.
void File::restore(Saved::File::Reader in) {
  filledPages_ = true;
  const ServerAttr attr = readAttr(in.getAttr());
  state_.learn(attr);
  if (in.getDataStale()) state_.doubtData();
  if (in.getLeased()) learnedUnder_ = core_.leases.since(ino_);
  doubtAccess();  // this program may know attributes that its predecessor did not save
  dataFence_ = attr.dataFence.value_or(MapEpoch{});
  holes_ = in.getHoles();
  readyToMap_ = mapped();
  grantedSize_ = in.getQuotaGranted();
  if (grantedSize_ != 0) core_.scope.spawn(returnQuota(shared_from_this()));
  kernel_.restore(in);
  if (opens == 0) kernel_.dropAtOpen();
  errors_.restore(in);
  noteUnstored();
  dropUnstoredNote();
}

void KernelState::save(Saved::File::Builder out) const {
  out.setShownBytes(shown_);
  out.setAttrsKept(attrsKept_);
  out.setWritable(missesSizes_);
  out.setSizeInDoubt(unguardedAppend_ || sizeRaised_ != foreignGrowth_);
  out.setCachedEnd(cachedEnd_ ? *cachedEnd_ + 1 : 0);
}

void KernelState::restore(Saved::File::Reader in) {
  shown_ = in.getShownBytes();
  attrsKept_ = in.getAttrsKept();
  missesSizes_ = in.getWritable();
  if (in.getSizeInDoubt()) {
    grewUnseen();
    rightsChanged();
  }
  if (in.getCachedEnd() != 0) cachedEnd_ = in.getCachedEnd() - 1;
}

void ErrorSeq::save(Saved::File::Builder out) const {
  out.setErrors(count_);
  out.setErrorCode(static_cast<uint16_t>(error_.code));
  out.setErrorMessage(bytes(error_.message));
  out.setErrorUnseen(unseen_);
  out.setErrorUnsynced(unsynced_);
}

void ErrorSeq::restore(Saved::File::Reader in) {
  count_ = in.getErrors();
  error_ = Error(static_cast<Errc>(in.getErrorCode()), text(in.getErrorMessage()));
  unseen_ = in.getErrorUnseen();
  unsynced_ = in.getErrorUnsynced();
}

// ---- Locks and access times ----

void FileLocks::save(Saved::Core::Builder out, const Handles& handles) const {
  std::unordered_map<const Handle*, uint32_t> positions;
  for (uint32_t i = 0; const auto& handle : handles) positions[handle.get()] = i++;
  std::map<Key, std::vector<uint32_t>> kept;
  for (const auto& [key, owner] : held_)
    for (const auto& weak : owner.through)
      if (const auto at = positions.find(weak.lock().get()); at != positions.end())
        kept[key].push_back(at->second);
  auto owners = out.initLocks(countOf(kept));
  for (uint32_t i = 0; const auto& [key, through] : kept) {
    const auto& pieces = held_.at(key).ranges.all();
    auto locks = owners[i].initLocks(countOf(pieces));
    for (uint32_t k = 0; const LockPiece& piece : pieces)
      writeLock({key.ino, key.space, key.owner, piece}, locks[k++]);
    owners[i++].setThrough(kj::arrayPtr(through.data(), through.size()));
  }
}

void FileLocks::restore(Saved::Core::Reader in, const Handles& handles) {
  for (auto saved : in.getLocks()) {
    const HeldLock first = readLock(saved.getLocks()[0]);
    Owner& owner = held_[{first.ino, first.space, first.owner}];
    for (auto lock : saved.getLocks()) owner.ranges.set(readLock(lock).piece);
    for (uint32_t position : saved.getThrough()) owner.through.push_back(handles.at(position));
    owner.noteHandles();
  }
}

void AccessTimes::save(Saved::Accesses::Builder out) const {
  out.setWhen(static_cast<uint8_t>(policy_.when));
  out.setDirectories(policy_.directories);
  auto unsent = out.initUnsent(countOf(noted_));
  for (uint32_t i = 0; const auto& [ino, atNs] : noted_) {
    unsent[i].setIno(ino.value);
    unsent[i++].setAtNs(atNs);
  }
}

void AccessTimes::restore(Saved::Accesses::Reader in) {
  follow({static_cast<AccessPolicy::When>(in.getWhen()), in.getDirectories()});
  for (auto access : in.getUnsent()) note(InodeId{access.getIno()}, access.getAtNs());
}

}  // namespace cairn::client
