// Prints or counts the matches of `cairn find`.
#pragma once

#include <unordered_set>

#include "tools/cairn/find/entry.h"
#include "tools/cairn/find/options.h"

namespace cairn::tools::finder {

class Matches {
 public:
  // `options` must outlive this object.
  explicit Matches(const FindOptions& options) : options_(options) {}

  // Blocks while standard output is a full pipe.
  void add(const Entry& entry);
  void printSummary() const;

 private:
  const FindOptions& options_;
  uint64_t files_ = 0, directories_ = 0, bytes_ = 0;
  std::unordered_set<InodeId> linked_;  // the counted inodes that have several names
};

}  // namespace cairn::tools::finder
