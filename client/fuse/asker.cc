#include "client/fuse/asker.h"

#include <algorithm>
#include <fstream>
#include <sstream>
#include <string>

namespace cairn::client {

namespace {
constexpr size_t kFilesystemId = 3;  // of real, effective, saved and file system ids
}

std::vector<uint32_t> Asker::status(std::string_view key) const {
  std::vector<uint32_t> numbers;
  std::ifstream status("/proc/" + std::to_string(pid_) + "/status");
  for (std::string line; std::getline(status, line);) {
    if (!line.starts_with(key)) continue;
    std::istringstream words(line.substr(key.size()));
    for (uint32_t number = 0; words >> number;) numbers.push_back(number);
    break;
  }
  return numbers;
}

bool Asker::is(uint32_t uid) const {
  if (uid_ != kUnsaid) return uid_ == uid;
  const auto ids = status("Uid:");
  return ids.size() > kFilesystemId && ids[kFilesystemId] == uid;
}

// libfuse 3.14 reads past the end of its buffer in fuse_req_getgroups().
bool Asker::inGroup(uint32_t gid) const {
  if (gid_ == gid || isRoot()) return true;
  if (gid_ == kUnsaid) {
    const auto ids = status("Gid:");
    if (ids.size() > kFilesystemId && ids[kFilesystemId] == gid) return true;
  }
  const auto groups = status("Groups:");
  return std::ranges::find(groups, gid) != groups.end();
}

}  // namespace cairn::client
