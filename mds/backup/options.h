// The settings of dumps and change files.
#pragma once

#include <functional>
#include <string>

#include "common/base/units.h"
#include "common/reactor/clock.h"

namespace cairn::mds {

struct BackupOptions {
  std::string directory;       // empty: no dumps are written
  Duration interval = 1h;      // time between dumps; 0: dump only on request
  uint64_t bytes = 10 * kGiB;  // size limit of all dumps together; the newest is always kept
  uint64_t reserve = 0;        // bytes that dumps must leave free on the file system
  std::string remedy = {};     // advice for damaged metadata; empty: restore a dump
  // Optional. Returns true while this server's metadata may be out of date. No periodic dump is
  // made during that time.
  std::function<bool()> mayBeOld = {};

  [[nodiscard]] bool automatic() const {
    return !directory.empty() && interval != Duration::zero();
  }
};

}  // namespace cairn::mds
