// Keys of the audit trail in the MDS database (mds/FORMAT.md). Pure functions.
#pragma once

#include "mds/state/keys.h"

namespace cairn::mds::keys {

inline constexpr char kAudit = 'A';
inline constexpr const char *kAuditHeader = "Ah", *kAuditFill = "Af";
// Key prefixes. numbered() appends a number to a prefix.
inline constexpr const char *kAuditRecord = "Ar", *kAuditNames = "An", *kAuditWatch = "Aw";

inline std::string numbered(std::string prefix, uint64_t number) {
  for (int shift = 56; shift >= 0; shift -= 8) prefix += static_cast<char>(number >> shift);
  return prefix;
}

}  // namespace cairn::mds::keys
