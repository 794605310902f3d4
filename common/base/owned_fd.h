// Owns a file descriptor, and closes it on destruction. A negative value, as from a failed open(2),
// is allowed.
#pragma once

#include <unistd.h>

namespace cairn {

struct OwnedFd {
  explicit OwnedFd(int opened) : fd(opened) {}
  ~OwnedFd() {
    if (fd >= 0) ::close(fd);
  }
  OwnedFd(const OwnedFd&) = delete;
  OwnedFd& operator=(const OwnedFd&) = delete;

  const int fd;
};

}  // namespace cairn
