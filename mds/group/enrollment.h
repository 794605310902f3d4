// Converts an MDS data directory on the host's file system for use in a group, and back for use by
// a single MDS. "The record" is the group's record (record.h). These functions run before a server
// starts, and may block the reactor.
#pragma once

#include "mds/group/arbiter.h"
#include "mds/group/options.h"
#include "mds/server/data_directory.h"

namespace cairn::mds {

// Prepares `directory` for Member::start(). Durable when it completes.
//   - The directory of a member is only checked.
//   - With an empty directory, the server joins the group. If there is no record, the server founds
//     a new cluster, or fails with the error in `mayCreate`.
//   - With the directory of a single MDS, the server founds a group. There must be no record.
// In the last two cases, the call waits for the arbiter. Errors: kCanceled if `stop` is set
// meanwhile.
Task<Result<void>> enroll(Env& env, const MemberOptions& options, Arbiter& arbiter,
                          DataDirectory& directory, Result<void> mayCreate, Event& stop);

// Reads the record from both the directory and the arbiter, and contacts each member that either
// copy lists. Fails with kBusy if a member answers. `arbiter` may be null. Returns false if
// `arbiter` is null and the directory has no readable MemberFile.
Task<Result<bool>> checkGroupStopped(Env& env, std::string directory, Arbiter* arbiter);

// Dumps the metadata of a stopped member, including the effects of all commands in its log. Returns
// the dump's path. If `loseData` is false, the call succeeds only if the arbiter lists the member
// as in sync. `arbiter` may be null.
Task<Result<std::string>> dumpMember(Env& env, const MemberOptions& options, Arbiter* arbiter,
                                     bool loseData);

// Removes the record, so that the members cannot lead any more. Errors: kBusy if a member answers;
// kWrongCluster if the record is not that of `cluster`.
Task<Result<void>> dissolveGroup(Env& env, Arbiter& arbiter, Uuid cluster);

}  // namespace cairn::mds
