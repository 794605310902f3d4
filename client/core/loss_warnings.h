// Remembers which processes have lost written data. Many programs ignore the result of close(2),
// and then rename the file or a directory above it into place. So the next rename by such a process
// fails (Mount::warnWriter). One reactor thread.
#pragma once

#include <unordered_map>
#include <unordered_set>

#include "common/base/ids.h"
#include "common/base/units.h"

namespace cairn::client {

class LossWarnings {
 public:
  // `pid` 0 is an unknown process, and is ignored.
  void add(uint32_t pid, InodeId ino, TimePoint now) {
    if (pid == 0) return;
    if (!pending_.contains(pid))
      std::erase_if(pending_, [&](const auto& entry) { return entry.second.until < now; });
    pending_[pid].files.insert(ino);
    pending_[pid].until = now + kLife;
  }
  // Call when a write has returned the file's error. Programs do check that result.
  void told(uint32_t pid, InodeId ino) {
    if (const auto it = pending_.find(pid); it != pending_.end()) it->second.files.erase(ino);
  }
  std::unordered_set<InodeId> take(uint32_t pid, TimePoint now) {
    auto entry = pending_.extract(pid);
    if (!entry || entry.mapped().until < now) return {};
    return std::move(entry.mapped().files);
  }

 private:
  static constexpr Duration kLife = 10min;  // later, the id may be that of another process
  struct Pending {
    std::unordered_set<InodeId> files;
    TimePoint until;
  };
  std::unordered_map<uint32_t, Pending> pending_;
};

}  // namespace cairn::client
