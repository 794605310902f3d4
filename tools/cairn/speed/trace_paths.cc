#include "tools/cairn/speed/trace_paths.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <filesystem>

namespace cairn::tools::speed {

namespace {

constexpr size_t kMostNames = 100'000;
constexpr int kDeepestPath = 256;  // renames on other mounts can leave a cycle

// The device and inode number from the kernel's cache. Sends no request to any filesystem.
std::pair<dev_t, uint64_t> cachedIdentity(const std::string& path) {
  struct statx st{};
  if (::statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, STATX_INO, &st) != 0) return {};
  return {makedev(st.stx_dev_major, st.stx_dev_minor), st.stx_ino};
}

}  // namespace

TracePaths::TracePaths(std::string mount) : mount_(std::move(mount)) {
  std::tie(device_, top_) = cachedIdentity(mount_);
}

void TracePaths::put(uint64_t ino, Place place) {
  if (std::max(places_.size(), inodes_.size()) >= kMostNames) {
    places_.clear();
    inodes_.clear();
    nextLook_.clear();
  }
  inodes_[place] = ino;
  places_[ino] = std::move(place);
}

void TracePaths::learn(const TraceEvent& e) {
  if (e.dir == 0 || e.error != 0 || e.name == "." || e.name == "..") return;
  Place place(e.dir, e.name);
  if (e.ino != 0) return put(e.ino, std::move(place));
  // The name is removed or renamed. A removed file may still be open, so it keeps its place.
  if (const auto gone = inodes_.extract(place); gone && e.other != 0)
    put(gone.mapped(), Place(e.other, e.otherName));
}

void TracePaths::learnFromLink(const std::string& link) {
  const auto identity = cachedIdentity(link);
  if (identity.first != device_ || places_.contains(identity.second)) return;
  std::error_code error;
  std::string path = std::filesystem::read_symlink(link, error);
  // The process may have reused the descriptor meanwhile.
  if (error || cachedIdentity(link) != identity) return;
  put(identity.second, Place(0, std::move(path)));
}

bool TracePaths::learnFromProcess(uint32_t pid) {
  const TimePoint start = std::chrono::steady_clock::now();
  if (nextLook_.size() >= kMostNames) nextLook_.clear();
  if (pid == 0 || start < nextLook_[pid]) return false;
  const std::string process = "/proc/" + std::to_string(pid);
  for (const char* link : {"/cwd", "/exe"}) learnFromLink(process + link);
  for (const char* links : {"/fd", "/map_files"}) {
    std::error_code error;
    for (std::filesystem::directory_iterator at(process + links, error), end; !error && at != end;
         at.increment(error))
      learnFromLink(at->path());
  }
  // A process with many files may take a twentieth of the tracer's time.
  nextLook_[pid] = start + 20 * (std::chrono::steady_clock::now() - start);
  return true;
}

std::string TracePaths::pathOf(uint64_t ino, std::string_view name, uint32_t pid) {
  std::string below = name.empty() ? "" : "/" + std::string(name);
  uint64_t at = ino;
  for (int depth = 0; depth < kDeepestPath; ++depth) {
    if (at == top_) return mount_ == "/" && !below.empty() ? below : mount_ + below;
    const auto place = places_.find(at);
    if (place == places_.end()) {
      if (!learnFromProcess(pid)) break;
      return pathOf(ino, name, 0);
    }
    const auto& [dir, text] = place->second;
    if (dir == 0) return text + below;
    below.insert(0, "/" + text);
    at = dir;
  }
  return "#" + std::to_string(at) + below;
}

}  // namespace cairn::tools::speed
