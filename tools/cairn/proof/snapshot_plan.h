// Asks the cluster which parts of a snapshot must be read for a new manifest. The entries for the
// other parts can be copied from the manifest of another snapshot, the *base*. One reactor thread.
#pragma once

#include "tools/cairn/proof/formats.h"
#include "tools/cairn/proof/scan.h"
#include "tools/cairn/transfer/site.h"

namespace cairn::tools::proof {

// Sets `origin` to the identity of the snapshot `name` of `dir`. If there is a base, sets `changed`
// to the subtrees that may differ between the two snapshots.
Task<Result<void>> planSnapshot(transfer::Site& site, transfer::Directory dir, std::string name,
                                std::optional<Origin> base, Origin& origin, Subtrees& changed);

}  // namespace cairn::tools::proof
