// With Options::relocks, lets a program such as QEMU go on after the mount has lost its session.
// The mount takes the program's locks again, and repeats the requests that have failed because of
// the loss. common/schema/LOCKS.md lists the conditions. One reactor thread.
//
// As after any loss of a session, the handles that took the locks are marked as broken
// (Handle::broken). Relocker checks that the file is unchanged, and that no other owner has a
// conflicting lock. Relocker clears the mark only after all checks have passed. So after a failed
// check, Relocker only has to release the locks that it has just taken.
#pragma once

#include "client/core/file_locks.h"
#include "client/core/op_gate.h"

namespace cairn::client {

class Relocker {
 public:
  // The arguments outlive this object.
  Relocker(Core& core, FileLocks& locks, OpGate& gate)
      : core_(core), locks_(locks), gate_(gate), finished_(core.env.reactor) {}

  // Call before any other part of the mount learns of the loss.
  void sessionLost();

  [[nodiscard]] bool busy(InodeId ino) const { return files_.contains(ino); }
  // Waits while busy(). Call before the program locks or unlocks the file.
  Task<void> settled(InodeId ino);
  // Call after an operation has failed. Returns true if the locks were taken again, so that the
  // caller should repeat the operation. `seen` is the value of Handle::relocks before the
  // operation; the call updates `seen`. Requires: the kernel keeps no page locked for the
  // operation. The reason is that this call waits for the checks, and the checks can wait for
  // locked pages.
  Task<bool> repeats(const Handle& handle, uint32_t& seen);

 private:
  // One file, as it was when the session ended.
  struct Lost {
    FileLocks::OfFile held;
    uint64_t foreignWrites = 0, timeline = 0;
    SessionId session, expiredWriter;
  };
  Task<void> relock(InodeId ino, Lost lost);
  Task<Result<void>> retake(const Lost& lost);
  Task<Result<void>> checkUnchanged(const Lost& lost);

  Core& core_;
  FileLocks& locks_;
  OpGate& gate_;
  std::set<InodeId> files_;
  Pulse finished_;
};

}  // namespace cairn::client
