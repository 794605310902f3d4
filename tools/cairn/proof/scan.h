// Reads and hashes the files of a directory tree. This code uses ordinary system calls, so it works
// on any filesystem, and needs neither a cluster nor io_uring. All calls block.
#pragma once

#include <functional>
#include <set>

#include "tools/cairn/proof/merkle.h"

namespace cairn::tools::proof {

// A set of relative paths. Each path stands for an entry and for everything below that entry.
struct Subtrees {
  std::set<std::string, std::less<>> tops;

  [[nodiscard]] bool contains(std::string_view path) const;
  // True if one of `tops` lies below the directory `path`.
  [[nodiscard]] bool beginBelow(const std::string& path) const;
};

struct Scanned {
  Listing listing;
  uint64_t files = 0, bytes = 0;  // regular files that were read, and their total size
  std::set<std::string> picked;   // the paths of the directories that the DirectoryPicker chose
};

// Gets a path that leads to a directory during the call. Several threads may call it at once.
using DirectoryPicker = std::function<bool(const std::string& path)>;

// Returns the entries of `directory` that are in `wanted`, and the directories above those entries.
// Follows no symbolic link inside `directory`. Shows its progress if standard error is a terminal.
// Errors: kBusy if a file changes while it is read.
Result<Scanned> scan(const std::string& directory, const Subtrees& wanted = {{kTop}},
                     const DirectoryPicker& picker = {});

// Returns the SHA-256 of a file or a pipe. The path "-" stands for standard input.
Result<Digest> digestOfFile(const std::string& path);

}  // namespace cairn::tools::proof
