// A *draft* is a file without a name (O_TMPFILE) that receives an upload or a copy. If the gateway
// dies, the MDS frees the draft. One reactor thread. The references must outlive each call.
#pragma once

#include "tools/gateway/share/tree.h"

namespace cairn::share {

// Requires: `target` has a parent.
Task<Outcome<File>> makeDraft(Tree& tree, const Resource& target, uint32_t mode);

// Gives the draft the owner, the mode and the extended attributes of `old`.
Task<Outcome<void>> inherit(Tree& tree, File draft, const Attr& old);

// Gives a synced draft the name of `target`. Durable when it completes. Checks no permission.
// Errors: 409 if `target` was absent, and exists now. 412 if the file to be replaced has changed
// since its lookup. That is tested only if `exact` is true, the directory is sticky, or the user
// may not remove the file.
Task<Outcome<void>> publish(Tree& tree, File draft, const Resource& target, bool exact);

// Removes the extended attribute, unless it is absent or empty. Checks no permission.
Task<Outcome<void>> dropAttribute(Tree& tree, InodeId ino, const char* name);

}  // namespace cairn::share
