// Walks directory trees with several threads, because on a network filesystem one thread waits most
// of the time. The walk uses ordinary system calls, so the kernel checks the caller's permissions.
// A *top* is a path at which the walk starts. Below a top, the walk opens each name relative to the
// open parent directory, and follows no symbolic link.
#pragma once

#include <dirent.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/owned_fd.h"

namespace cairn::tools {

struct TreeEntry {
  std::shared_ptr<TreeEntry> parent;  // null for a top
  std::string name;                   // of a top: its whole path
  unsigned char type = DT_UNKNOWN;    // as in a dirent
  std::atomic<size_t> note = 0;       // for the visitor's own use

  // The directory descriptor that goes with `name` in calls such as unlinkat(2).
  [[nodiscard]] int at() const;
  [[nodiscard]] std::string path() const;
  // Opens the entry for reading. Returns a descriptor, or -1 with errno set.
  // `crossMounts`: if false, a mount point below a top fails with EXDEV.
  [[nodiscard]] int open(int flags, bool crossMounts) const;

 private:
  friend class TreeWalk;
  std::optional<OwnedFd> directory_;
  std::atomic<size_t> unfinished_ = 1;  // the entry itself, and the entries directly below it
  // Counts the users of `directory_`: one for the listing, and one per entry yet to be opened.
  std::atomic<size_t> users_ = 1;
};

// All methods may be called by several threads at once.
class TreeVisitor {
 public:
  virtual ~TreeVisitor() = default;

  // The first call for a top. It must set `top.type`. False skips the top.
  virtual bool begin(TreeEntry& top) = 0;
  // The first call for any other entry, while its directory is being listed. False skips the entry.
  virtual bool listed(TreeEntry& entry) { return true; }
  // For each entry that is not a directory.
  virtual void visit(TreeEntry& file) {}
  // Before a directory is opened. False skips the directory, and leave() is not called.
  virtual bool enter(TreeEntry& directory) { return true; }
  // After all calls for the entries below the directory. If the directory could not be opened or
  // listed, `error` is the errno, and none of its entries was visited or entered.
  virtual void leave(TreeEntry& directory, int error) = 0;
  // A line that is shown during the walk if standard error is a terminal.
  [[nodiscard]] virtual std::string progress() const = 0;
};

struct WalkOptions {
  bool crossMounts = false;    // as in TreeEntry::open()
  bool filesTogether = false;  // one thread visits all files of a directory
  // With `filesTogether`: a thread that finds no directory to enter helps other threads.
  bool idleThreadsHelp = false;
  // Set if leave() uses TreeEntry::at(). Each thread then needs a descriptor for each level.
  bool keepsParentsOpen = false;
};

// Returns when all trees are done. Raises the process's limit of open files.
void walkTrees(const std::vector<std::string>& tops, TreeVisitor& visitor, WalkOptions options);

// Calls `each` for the entries of an open directory, except "." and "..". `each` returns 0 or an
// errno. The first error ends the listing. Returns that errno, or 0.
int listNames(int directory, const std::function<int(const dirent64&)>& each);

// Calls `work` in `count` threads, and waits for all of them. A visitor can use this to divide the
// work on one entry.
void runInThreads(size_t count, const std::function<void()>& work);

}  // namespace cairn::tools
