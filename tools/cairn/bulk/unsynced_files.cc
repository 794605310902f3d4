#include "tools/cairn/bulk/unsynced_files.h"

#include <algorithm>

namespace cairn::tools::bulk {

void UnsyncedFiles::add(std::unique_ptr<OwnedFd> file, std::string path) {
  constexpr size_t kMostOpen = 128;  // twice as many as a mount stores in the background
  std::unique_lock lock(mutex_);
  files_.emplace_back(std::move(file), std::move(path));
  lock.unlock();
  syncUntil(std::min(kMostOpen, static_cast<size_t>(::sysconf(_SC_OPEN_MAX)) / 8));
}

void UnsyncedFiles::syncUntil(size_t left) {
  while (true) {
    std::unique_lock lock(mutex_);
    if (files_.size() <= left) return;
    const auto [file, path] = std::move(files_.front());
    files_.pop_front();
    lock.unlock();
    if (::fsync(file->fd) != 0) onError_(path, errno);
  }
}

}  // namespace cairn::tools::bulk
