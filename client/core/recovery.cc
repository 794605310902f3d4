// Writes the crash notes of client/core, and continues from them after a crash; see crash_notes.h.
#include <fcntl.h>

#include <unordered_set>
#include <utility>

#include "client/core/mount.h"
#include "common/logging/log.h"

namespace cairn::client {

// ---- Before a crash ----

void Handle::setOpener(Caller caller) {
  opener = std::move(caller);
  openNote_ = CrashNote(file->crashNotes(), {.kind = CrashFact::Kind::kHandle,
                                             .flags = flags,
                                             .ino = file->ino(),
                                             .handle = this,
                                             .uid = opener.uid,
                                             .gid = opener.gid,
                                             .loginUid = opener.loginUid,
                                             .pid = opener.pid});
}

void Handle::setBroken(bool lost) {
  const bool wasBroken = std::exchange(broken, lost);
  brokenNote_ = lost ? noteLock() : CrashNote();
  if (!lost)
    forgetLostLocks();
  else if (!wasBroken && !released && !lockedByView && file->ino() != kNoFile)
    lostLock_ = file->losses().addLock({file->ino(), opener.pid});
}

CrashNote Handle::noteLock() const {
  return {file->crashNotes(), {.kind = CrashFact::Kind::kLocked, .handle = this}};
}

// The old notes stay until the new ones exist.
void FileLocks::Owner::noteHandles() {
  std::vector<CrashNote> fresh;
  for (const auto& weak : through)
    if (const auto handle = weak.lock()) fresh.push_back(handle->noteLock());
  notes = std::move(fresh);
}

void File::noteUnstored() {
  if (!unstored_)
    unstored_ = CrashNote(crashNotes(), {.kind = CrashFact::Kind::kUnstored, .ino = ino_});
}

// An open handle may not have seen the error yet.
void File::dropUnstoredNote() {
  if (allDurable() && (!errors_.any() || (opens == 0 && errors_.reported()))) unstored_ = {};
}

// ---- After a crash ----

Handles Mount::recover(schema::Handover::Reader settings, std::span<const CrashFact> facts) {
  session_.restoreIdentity(settings.getCore().getSession());
  restoreSettings(settings.getCore());
  maps_.poke();
  Handles handles = files_.recover(facts);
  for (InodeId ino : files_.openInodes()) scope_.spawn(kernel_.forget(ino));
  return handles;
}

Handles FileTable::recover(std::span<const CrashFact> facts) {
  using enum CrashFact::Kind;
  std::unordered_map<const void*, const CrashFact*> opens;
  std::unordered_set<const void*> locked;
  std::unordered_set<InodeId> unstored;
  for (const CrashFact& fact : facts) {
    if (fact.kind == kHandle) opens[fact.handle] = &fact;
    if (fact.kind == kLocked) locked.insert(fact.handle);
    if (fact.kind == kUnstored) unstored.insert(fact.ino);
  }
  Handles handles;
  for (const CrashFact& fact : facts) {
    if (fact.kind != kOpenFile) continue;
    // A file of a view has no Handle, and its state is lost.
    const bool known = opens.contains(fact.handle);
    const CrashFact& open = known ? *opens.at(fact.handle) : fact;
    if (!known && writable(open.flags)) unstored.insert(kNoFile);
    const auto file = get(known ? open.ino : kNoFile);
    opening(file, open.flags);
    Handle& handle = *handles.emplace_back(handOut(file, open.flags).handle);
    handle.setOpener({open.uid, open.gid, open.loginUid, open.pid});
    handle.setBroken(!known || locked.contains(fact.handle));
    handle.filledPages = (open.flags & O_DIRECT) == 0;
    if (writable(open.flags) && unstored.contains(file->ino()))
      core_.warnings.add(open.pid, file->ino(), core_.env.reactor.now());
  }
  for (InodeId ino : unstored) get(ino)->recover(true);
  for (const auto& handle : handles)
    if (!handle->file->loaded()) handle->file->recover(false);
  return handles;
}

// No lease covers these attributes, so each operation first fetches the true ones.
void File::recover(bool unstored) {
  filledPages_ = true;
  ServerAttr unknown;
  unknown.ino = ino_;
  unknown.mode = S_IFREG;
  unknown.nlink = 1;
  state_.learn(unknown);
  state_.doubtData();
  kernel_.dropAtOpen();
  // The restart invalidates the attributes, so the kernel ignores the size in the next replies.
  // It is then told the size as for a file that it writes.
  kernel_.openedToWrite();
  if (mapped()) kernel_.losePages();
  if (!unstored) return;
  recordLoss(Error(Errc::kIo, "the mount has crashed: unflushed data is lost"));
  noteUnstored();
  if (ino_ == kNoFile)
    core_.env.log.error("the crash may have lost writes to open files of views");
  else
    core_.env.log.error("the crash may have lost writes to a file", {{"inode", ino_.value}});
}

}  // namespace cairn::client
