// Gives a copy the owner, mode, times and extended attributes (with ACLs) of its source, as far as
// this user may. Requires: Node::status and Node::xattrs are filled in for both nodes.
#pragma once

#include "tools/cairn/bulk/node.h"

namespace cairn::tools::bulk {

// True if setAttributes() has nothing to change. The time of last access does not count.
bool hasAttributesOf(const Node& copy, const Node& source);
// Continues after an error, and returns the first one. Call it after the last write.
Result<void> setAttributes(const Node& copy, const Node& source);
// The mode for the directory `copy` while its entries are copied. This user can add entries, and
// the group and others have no permission that `source` denies them.
mode_t modeWhileFilled(const Node& copy, const Node& source);
// Says what setAttributes() does with each S3 setting that `copy` has and `source` lacks.
std::vector<std::string> bucketWarnings(const Node& copy, const Node& source);

// True if the node has set-id bits or capabilities.
bool grantsPrivileges(const Node& node);
// True for an attribute that is specific to one kind of filesystem, such as system.nfs4_acl. Such
// attributes are not copied.
bool isForeignXattr(std::string_view name);

}  // namespace cairn::tools::bulk
