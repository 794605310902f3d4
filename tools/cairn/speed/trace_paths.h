// Finds the paths of the inodes in a trace, without a request to the mount. There are two sources:
//   - The trace itself shows lookups, listings and changes of names.
//   - proc(5) shows the working directory and the files that a process has opened earlier.
// Memory is limited: when too many names are known, all are forgotten and learned again.
#pragma once

#include <sys/types.h>

#include <map>
#include <unordered_map>

#include "tools/cairn/speed/trace_stream.h"

namespace cairn::tools::speed {

class TracePaths {
 public:
  explicit TracePaths(std::string mount);

  // Call for every record, in order, and before asking for the record's paths.
  void learn(const TraceEvent& event);
  // The path of `ino`, or of the entry `name` in the directory `ino`. `pid`: the process that uses
  // the inode, or 0. An inode without a known name appears as "#NUMBER".
  std::string pathOf(uint64_t ino, std::string_view name, uint32_t pid);

 private:
  using Place = std::pair<uint64_t, std::string>;  // directory and name, or 0 and a whole path
  void put(uint64_t ino, Place place);
  // Returns false if it is too early to look at this process again.
  bool learnFromProcess(uint32_t pid);
  void learnFromLink(const std::string& link);

  const std::string mount_;
  uint64_t top_ = 0;
  dev_t device_ = 0;
  std::unordered_map<uint64_t, Place> places_;
  std::map<Place, uint64_t> inodes_;
  std::unordered_map<uint32_t, TimePoint> nextLook_;  // by process
};

}  // namespace cairn::tools::speed
