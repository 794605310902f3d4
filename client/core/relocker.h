// With Options::relocks, lets a program such as QEMU go on after the mount has lost its session.
// The mount takes the program's locks again, and repeats the requests that the loss has failed.
// common/schema/LOCKS.md lists the conditions. One reactor thread.
//
// The handles are broken as usual, and stay so until all checks have passed. So a failed check
// needs to undo only the new locks.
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
  // Waits while busy(). The program's own changes of locks must wait for that.
  Task<void> settled(InodeId ino);
  // Call after an operation has failed. True if it should be repeated. `seen` is the value of
  // Handle::relocks before the operation; the call updates it. Requires: the kernel keeps no page
  // locked for the operation, because the checks can wait for pages.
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
