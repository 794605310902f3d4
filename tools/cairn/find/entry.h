// A path that `cairn find` has reached, with the attributes that the MDS has for it.
#pragma once

#include <dirent.h>

#include <string>

#include "common/base/ids.h"

namespace cairn::tools::finder {

struct Entry {
  std::string path;
  InodeId ino;
  uint32_t mode, nlink, uid, gid, chunkCount;
  uint64_t sizeBytes;  // 0 for a directory
  int64_t mtimeNs;
  bool writeOnce;  // this field and the next are those of schema::Attr
  int64_t sealedUntilNs;

  // The file's type, as a letter for `find -type`.
  [[nodiscard]] char type() const { return "?pc?d?b?f?l?s???"[IFTODT(mode)]; }
  [[nodiscard]] bool hasOtherNames() const { return type() != 'd' && nlink > 1; }
};

}  // namespace cairn::tools::finder
