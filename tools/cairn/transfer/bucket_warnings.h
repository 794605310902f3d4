// The settings of S3 buckets and the protections of their objects are extended attributes, so a
// rollback takes them back too. This class prints a warning when that happens.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

class BucketWarnings {
 public:
  using Xattrs = std::map<std::string, std::string>;

  explicit BucketWarnings(Site& site) : site_(site) {}

  // Call before the directory at `path` gets the attributes `wanted`. `former` is the inode whose
  // attributes were in force there.
  Task<Result<void>> checkDirectory(std::string path, InodeId former, const Xattrs& wanted);
  // Call before the file at `path` gets the attributes `wanted` instead of those named `present`.
  void checkFile(const std::string& path, const std::vector<std::string>& present,
                 const Xattrs& wanted);
  // Call at the end. Prints the number of all files, if checkFile() has not named each.
  void finish() const;

 private:
  Site& site_;
  uint64_t unprotected_ = 0;
};

}  // namespace cairn::tools::transfer
