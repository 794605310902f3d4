// Checks one request of a user key at the leader, and completes the reply (README.md). One reactor
// thread. Do not keep a UserGuard across a wait, because it refers to the cluster map.
#pragma once

#include "mds/state/state_machine.h"
#include "mds/users/permissions.h"

namespace cairn::mds {

class UserGuard {
 public:
  // Requires: `key` is a valid user key.
  UserGuard(StateMachine& state, const ClientKey& key, schema::MdsRequest::Reader request);

  // Checks that the user can reach each inode of the request. For a query, also checks the right to
  // read. Errors: kAccess; kStale; kPermission if no user key may make the request.
  Result<void> admit();
  [[nodiscard]] const Permissions& permissions() const { return may_; }

  // Adds a pass to each file in the reply, and removes the xattr names that only root may see.
  void complete(schema::MdsReply::Builder reply) const;
  // Returns the user's access to the chunks in `reply`: none, read or write. The permits for these
  // chunks should grant that access. Requires: the reply has chunks.
  DataAccess accessTo(schema::MdsReply::Reader reply);

 private:
  Result<void> admitMutation(schema::Mutation::Reader m);
  Result<void> admitSession();
  Result<void> admitLookup(schema::Lookup::Reader args);
  Result<void> admitGetxattr(schema::XattrName::Reader args);
  Result<void> admitTotals(InodeId dir);
  Result<void> admitOpen(uint64_t ino, bool write);
  [[nodiscard]] Result<void> admitQuota(schema::OwnerQuotaList::Reader args);

  // Checks that the user can reach the inode, and has `rights` on it.
  Result<void> need(uint64_t ino, uint32_t rights = 0);
  Result<Inode> reach(InodeId ino);
  Result<void> walkUp(Inode dir);
  Result<void> walkUpInSnapshot(Inode dir);
  Result<Inode> parentOf(const Inode& dir);
  [[nodiscard]] uint64_t passFor(InodeId ino, uint32_t generation, int64_t btimeNs) const;

  StateMachine& state_;
  const ClientKey& key_;
  const schema::MdsRequest::Reader request_;
  const Permissions may_;
  uint32_t stepsLeft_ = 4096;  // limits parentOf() calls, as any user can build a deep tree
};

}  // namespace cairn::mds
