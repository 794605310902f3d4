// Drops the descriptors that a background process has inherited. They would keep the caller's locks
// and pipes for as long as the process lives.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <set>

namespace cairn::tools {

// Also keeps the three standard descriptors. Async-signal-safe.
inline void closeAllBut(const std::set<int>& kept) {
  int next = STDERR_FILENO + 1;
  for (const int fd : kept) {
    if (fd > next) ::close_range(next, fd - 1, 0);
    next = std::max(next, fd + 1);
  }
  ::close_range(next, ~0U, 0);
}

}  // namespace cairn::tools
