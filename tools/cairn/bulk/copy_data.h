// Copies and compares the contents of regular files. Holes are skipped, and several threads work on
// the parts of a large file. Any number of threads may call these functions at once.
#pragma once

#include "tools/cairn/bulk/node.h"

namespace cairn::tools::bulk {

// Adds the bytes of one copy to a total. The destructor takes them back, unless they are kept.
class ByteTally {
 public:
  explicit ByteTally(std::atomic<uint64_t>& total) : total_(total) {}
  ~ByteTally() { total_ -= own_; }
  void operator+=(uint64_t bytes) {
    total_ += bytes;
    own_ += bytes;
  }
  void keep() { own_ = 0; }

 private:
  std::atomic<uint64_t>& total_;
  std::atomic<uint64_t> own_ = 0;
};

// Requires: `source` is open for reading, and `copy` is empty and open for writing. Adds to `bytes`
// as it goes. Nothing is durable when it returns.
Result<void> copyData(const Node& source, const Node& copy, ByteTally& bytes);

// Requires: both files have the size in `source.status`. Reads the copy with direct I/O if its
// filesystem allows that. Errors: kCorrupt if a read of the copy fails with an I/O error.
Result<bool> sameData(const Node& source, const Node& copy, std::atomic<uint64_t>& bytes);

// Fails if the file, or the directory's list of names, has changed since its status was read.
Result<void> checkUnchanged(const Node& source);

}  // namespace cairn::tools::bulk
