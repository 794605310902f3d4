// Where ledgers and their notes are stored (FORMAT.md). The S3 gateway reads them too.
#pragma once

#include <string>

#include "common/base/ids.h"

namespace cairn::tools::transfer {

inline constexpr const char* kLedgers = ".transfers";  // in the root of the filesystem

inline std::string ledgerName(InodeId dir) {
  return std::to_string(dir.value);
}

inline std::string xattrOfNote(const std::string& note) {
  return "trusted." + note;
}

}  // namespace cairn::tools::transfer
