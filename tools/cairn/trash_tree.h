// Reads and changes the trash through a mount (client/fuse/control.h). That needs no cluster key.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"

namespace cairn::tools::trash {

using Process = std::pair<uint64_t, uint32_t>;  // a session and a pid

// A removed name.
struct Entry {
  std::string name;
  uint64_t id = 0, ino = 0, size = 0;
  uint32_t mode = 0, owner = 0, remover = 0;
  int64_t timeNs = 0;
  Process process = {};  // that removed the name
  // For a directory: the names that were removed from it, oldest first.
  std::vector<Entry> inside = {};
  uint64_t hidden = 0;  // how many names `inside` omits because they belong to other users

  [[nodiscard]] bool isDirectory() const;
};

// The latest removal from a directory whose entry was purged.
struct Loss {
  int64_t timeNs = 0;  // 0: none
  Process process = {};
};

// An open, existing directory. Errors do not name the directory.
class Directory {
 public:
  static Result<Directory> open(const std::string& path);  // of any length
  [[nodiscard]] Result<Directory> enter(const std::string& name) const;
  Directory(Directory&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Directory& operator=(Directory&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Directory();

  // True for a view, and in a snapshot.
  [[nodiscard]] bool hasNoTrash() const;
  // Leaves out mount points of other filesystems.
  [[nodiscard]] Result<std::vector<std::string>> subdirectories() const;

  // In list() and purge(), `parent` is a removed directory below this one. To act on this directory
  // itself, pass a default Entry. list() adds the names that were removed from `parent` to
  // `parent.inside`. If `only` is not empty, list() adds only the entries with that name.
  Result<void> list(Entry& parent, const std::string& only = {}) const;
  Result<void> purge(const Entry& parent, const std::vector<uint64_t>& ids) const;
  Result<void> restore(uint64_t id, const std::string& name) const;
  [[nodiscard]] Result<Loss> loss() const;

 private:
  explicit Directory(int fd) : fd_(fd) {}
  int fd_;
};

// A removed file or tree, and its place.
struct Removed {
  std::string directory;       // the nearest existing directory above `top`
  std::vector<Entry> parents;  // the removed directories in between, without their contents
  Entry top;

  [[nodiscard]] std::string path() const;
};

// The next two functions return the oldest removal first.
// All removed versions of `path`. None if `path` ends in "." or "..".
Result<std::vector<Removed>> removedAt(const std::string& path);
// Everything that was removed from the directory `path`, or from the existing directories below it.
// None if `path` is not a directory.
Result<std::vector<Removed>> removedBelow(const std::string& path);

// The losses of the directory `path` and of the existing directories below it, by path.
Result<std::map<std::string, Loss>> lossesBelow(const std::string& path);

}  // namespace cairn::tools::trash
