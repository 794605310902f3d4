// Makes the kernel report events to inotify(7), by replaying changes on a mount. See "Replays" in
// client/fuse/README.md. Create and use the object on a thread of its own, which must not use the
// mount in any other way. All calls block.
#pragma once

#include <sys/stat.h>

#include <memory>
#include <optional>
#include <string>

#include "client/fuse/mount_table.h"
#include "client/fuse/replay_plan.h"
#include "common/base/owned_fd.h"
#include "common/base/result.h"

namespace cairn::tools::watch {

class KernelEvents {
 public:
  struct Node {
    std::shared_ptr<OwnedFd> fd;
    uint64_t ino = 0;  // 0 if it was not found
    mode_t mode = 0;
  };
  // A name, with the inode that it has at present.
  struct Entry {
    Node dir;
    std::string name;
    Node node = {};
    std::string path = {};

    [[nodiscard]] bool isFree() const { return dir.ino != 0 && node.ino == 0; }
  };

  explicit KernelEvents(std::string mount);
  // The errno with which the mount has refused to replay, or 0. After that, no call has an effect.
  [[nodiscard]] int refusal() const { return refusal_; }
  [[nodiscard]] uint64_t session() const { return session_; }
  // The last error that has prevented a single event. Errors such as ENOENT do not count: they only
  // mean that the path has changed again since the replayed change.
  [[nodiscard]] const std::optional<Error>& loss() const { return loss_; }

  // `path` is relative to the mount point, like "/a/b". Follows no link, and enters no other mount.
  Entry find(const std::string& path);
  // A free name in a directory that no program watches.
  Entry outside();
  // A removed directory, if the kernel still has it.
  Node removedDirectory(uint64_t ino);

  void created(const Entry& entry);
  void written(const Entry& entry);
  void attributesChanged(const Entry& entry);
  void removed(const Entry& free, bool isDirectory);
  void moved(const Entry& free, const Entry& to, uint64_t ino);
  // Tells the watchers of the inode itself, if it has lost its last name.
  void destroyed(uint64_t ino);

 private:
  using Shows = client::ReplayedName::Shows;
  bool prepare(client::ReplayPlan plan);
  bool show(const Entry& entry, Shows shows, uint64_t ino = 0);
  Node open(int dir, const std::string& path);
  void check(long result, const std::string& path);
  bool isInUse(const Entry& entry, bool alsoHeld);
  void lookUpAgain(const Entry& entry);

  const std::string mount_;
  const OwnedFd top_;
  int refusal_ = 0;
  uint64_t session_ = 0;
  bool showing_ = false;  // the mount has a plan with names
  std::optional<Error> loss_;
  Node outside_;
  std::optional<client::PathsInUse> inUse_;
};

}  // namespace cairn::tools::watch
