// One change below the watched directory. See cairn-watch(7).
#pragma once

#include <array>
#include <set>

#include "common/audit/record.h"

namespace cairn::tools::watch {

inline constexpr const char *kCreated = "created", *kWritten = "written", *kRemoved = "removed",
                            *kMoved = "moved", *kMovedIn = "moved-in", *kMovedOut = "moved-out",
                            *kAttributes = "attributes";
inline constexpr std::array kKinds = {kCreated, kWritten,  kRemoved,   kMoved,
                                      kMovedIn, kMovedOut, kAttributes};

struct Change {
  std::string kind;
  // Relative to the watched directory, like "/a/b". Empty for that directory itself.
  std::string path;
  audit::Record cause;
  std::string from = {};    // kMoved: the old path
  uint64_t sizeBytes = 0;   // kWritten
  bool writerLost = false;  // kWritten: a writer's session expired

  // For kWritten. The next two fields are not stored in the position (position.h). After a restart
  // they have their defaults, so --inotify may report more events than necessary.
  std::set<uint64_t> writers = {0};  // sessions, or 0 if unknown; none after a mere rename
  bool announced = false;            // an earlier change has reported this name, or the name is old
};

}  // namespace cairn::tools::watch
