// Builds the detail texts of audit records. These texts are hashed, and replaying a log must
// produce the same bytes. So the text for an existing command must never change. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "common/schema/mds.capnp.h"

namespace cairn::mds {

// A command as text, with the names that its Cap'n Proto schema gives to the operation and fields.
struct CommandFields {
  std::string op;      // poolCreate becomes "pool-create"
  std::string detail;  // "name=cold replicas=2": the fields that do not have their default value
  uint64_t ino = 0;    // the value of the field named "ino" or "dir", if any
};
CommandFields fieldsOf(schema::Mutation::Reader mutation);

// The value of system.posix_acl_* in the short form of acl(5); "none" if it has no entries.
std::string aclText(std::string_view value);

}  // namespace cairn::mds
