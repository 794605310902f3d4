// The argument of kReplay (control.h). In a *replay*, a thread repeats another client's change as a
// system call, so that the kernel reports the change to inotify(7). The mount confirms the call
// without running it. A *placeholder* is an invented inode that only the kernel has. README.md has
// the rules.
#pragma once

#include <cstdint>

namespace cairn::client {

// A name that the change affects. When the replaying thread looks the name up, the mount shows the
// state from before the change. `shows` selects the result of that lookup.
struct ReplayedName {
  enum class Shows : uint64_t {
    kNothing,
    kFile,       // a placeholder
    kDirectory,  // a placeholder
    kRemoved,    // `ino`, if it has no name left and the kernel still has it; otherwise nothing
    kMoved,      // `ino`, or a placeholder of its type
  };
  uint64_t dir = 0;
  // The inode that has this name at present, or 0 for none. If the mount finds that `actual` is out
  // of date, the replay fails.
  uint64_t actual = 0;
  Shows shows = Shows::kNothing;
  uint64_t ino = 0;
  char name[256] = {};
};

struct ReplayPlan {
  ReplayedName names[2] = {};  // the second one is the target of a rename
  uint64_t touched = 0;        // the inode whose write or attribute change is replayed
  uint64_t thread = 0;         // gettid(2); proves that sender and mount share a PID namespace
  uint64_t session = 0;        // in the reply: the mount's session
};

}  // namespace cairn::client
