// An open inode with its attributes, for `cairn cp`. All calls go through the descriptor, so
// another process cannot redirect them by putting a symbolic link in place of the name.
#pragma once

#include <map>

#include "tools/cairn/bulk/mount_visitor.h"

namespace cairn::tools::bulk {

using InodeKey = std::pair<dev_t, uint64_t>;

class Node {
 public:
  // Takes the result of open(2), which may have used O_PATH. If that is -1, `error` gets errno.
  explicit Node(int opened);
  // Opens a name with O_PATH, and follows no symbolic link.
  Node(int directory, const std::string& name);
  ~Node() { close(); }
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  [[nodiscard]] int fd() const { return fd_; }
  // A path in /proc, for the system calls that refuse a descriptor with O_PATH.
  [[nodiscard]] std::string path() const;
  // Returns a new descriptor for reading, or -1 with errno set.
  [[nodiscard]] int reopen(int flags = 0) const;
  [[nodiscard]] mode_t type() const { return status.stx_mode & S_IFMT; }
  [[nodiscard]] dev_t device() const;
  [[nodiscard]] InodeKey id() const { return {device(), status.stx_ino}; }
  // The text of a symbolic link. Empty after an error, with errno set.
  [[nodiscard]] std::string linkText() const;

  // Sets `xattrs` and `xattrError`.
  void readXattrs();
  // These return 0 or an errno.
  int readStatus();
  int close();

  int error = 0;
  Status status{};
  std::map<std::string, std::string> xattrs;
  int xattrError = 0;  // if it is not 0, `xattrs` is incomplete

 private:
  int fd_;
};

// Returns a descriptor like that of Node(directory, name), or -1 with errno set. If the name is an
// idle automount, this call mounts its filesystem first.
int openMounting(int directory, const std::string& name);

// Opens a relative path with O_PATH, and follows no symbolic link. Check `error` afterwards.
std::unique_ptr<Node> openBelow(const Node& directory, const std::string& path);

inline bool sameTime(const statx_timestamp& a, const statx_timestamp& b) {
  return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

// Returns the error of a system call that has just failed, taken from errno. `what` is a C string
// because building a std::string could allocate memory, which may change errno.
std::unexpected<Error> callFailed(const char* what);

}  // namespace cairn::tools::bulk
