// Builds the detail texts of audit records. These texts are hashed, and replaying the MDS's log
// must produce the same hashes, even with a later release. So the text for an existing kind of
// command must never change. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "common/schema/mds.capnp.h"

namespace cairn::mds {

// A command as text. The names of the operation and its fields come from the Cap'n Proto schema.
struct CommandFields {
  std::string op;      // poolCreate becomes "pool-create"
  std::string detail;  // "name=cold replicas=2": the fields that do not have their default value
  uint64_t ino = 0;    // the value of the field named "ino" or "dir", if any
};
CommandFields fieldsOf(schema::Mutation::Reader mutation);

// Converts `value`, the contents of an xattr system.posix_acl_*, to the short text form of acl(5).
// Returns "none" if the ACL has no entries.
std::string aclText(std::string_view value);

}  // namespace cairn::mds
