// A disk cache has one user at a time, but the workers of a job all name the same directory. So
// each connection locks a numbered subdirectory, its slot, and keeps its cache there.
#pragma once

#include <string>

#include "client/api/outcome.h"

namespace cairn::api {

class CacheSlot {
 public:
  CacheSlot() = default;
  ~CacheSlot() { release(); }
  CacheSlot(const CacheSlot&) = delete;
  CacheSlot& operator=(const CacheSlot&) = delete;

  // Locks the first free slot in `directory`, and returns its path. Makes missing directories.
  // Blocks.
  Outcome<std::string> take(const std::string& directory);

 private:
  void release();

  int fd_ = -1;
};

}  // namespace cairn::api
