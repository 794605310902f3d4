#include "client/fuse/asker.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace cairn::client {

namespace {

// The text that follows `key` in the file `status` of a thread's `directory` in /proc.
std::istringstream statusLine(const std::string& directory, std::string_view key) {
  std::ifstream status(directory + "/status");
  for (std::string line; std::getline(status, line);)
    if (line.starts_with(key)) return std::istringstream(line.substr(key.size()));
  return {};
}

std::vector<uint32_t> statusNumbers(const std::string& directory, std::string_view key) {
  std::vector<uint32_t> numbers;
  std::istringstream words = statusLine(directory, key);
  for (uint32_t number = 0; words >> number;) numbers.push_back(number);
  return numbers;
}

// `key`: "Uid:" or "Gid:".
bool hasFilesystemId(const std::string& directory, std::string_view key, uint32_t id) {
  constexpr size_t kFilesystemId = 3;  // of real, effective, saved and file system ids
  const auto ids = statusNumbers(directory, key);
  return ids.size() > kFilesystemId && ids[kFilesystemId] == id;
}

}  // namespace

bool Asker::is(uint32_t uid) const {
  return uid_ != kUnsaid ? uid_ == uid : hasFilesystemId(procDirectory(), "Uid:", uid);
}

// libfuse 3.14 reads past the end of its buffer in fuse_req_getgroups().
bool Asker::inGroup(uint32_t gid) const {
  if (gid_ == gid || isRoot()) return true;
  if (gid_ == kUnsaid && hasFilesystemId(procDirectory(), "Gid:", gid)) return true;
  const auto groups = statusNumbers(procDirectory(), "Groups:");
  return std::ranges::find(groups, gid) != groups.end();
}

bool Asker::mayHave(int capability) const {
  uint64_t capabilities = 0;
  if (!(statusLine(procDirectory(), "CapEff:") >> std::hex >> capabilities))
    return uid_ == 0 || uid_ == kUnsaid;
  std::error_code unknown;
  return (capabilities >> capability & 1) != 0 &&
         (std::filesystem::equivalent(procDirectory() + "/ns/user", "/proc/self/ns/user",
                                      unknown) ||
          (unknown && isRoot()));
}

// A Caller can name the process in place of the thread. The threads of a file server act for
// different users, so the uid selects the thread.
std::optional<std::vector<uint32_t>> supplementaryGroups(const Caller& caller) {
  const std::string process = "/proc/" + std::to_string(caller.pid);
  if (hasFilesystemId(process, "Uid:", caller.uid)) return statusNumbers(process, "Groups:");
  std::error_code error;
  for (std::filesystem::directory_iterator at(process + "/task", error), end; !error && at != end;
       at.increment(error))
    if (hasFilesystemId(at->path(), "Uid:", caller.uid))
      return statusNumbers(at->path(), "Groups:");
  return std::nullopt;
}

}  // namespace cairn::client
