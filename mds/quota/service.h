// The server's part of quotas (README.md): requests, the recount in the background, and reports.
// One reactor thread.
#pragma once

#include "common/cluster/history_event.h"
#include "common/wire/rpc.h"
#include "mds/quota/reservations.h"
#include "mds/server/proposer.h"

namespace cairn::mds {

class QuotaService {
 public:
  // The references must outlive this object.
  QuotaService(Env& env, StateMachine& state, Proposer& proposer, Leases& leases);
  ~QuotaService();
  QuotaService(const QuotaService&) = delete;
  QuotaService& operator=(const QuotaService&) = delete;

  // Does the background work until `stopped` is set.
  Task<void> run(Event& stopped);

  // If the mutation brings files under a quota, waits until their buffered writes are committed.
  // Requires: the request holds no name lock and no Claim (mds/server/leases.h).
  Task<Result<void>> prepare(schema::MdsRequest::Reader request, Caller& caller);
  // Call after a quotaSet or a quotaRemove. For the quota of a user or a group in the whole
  // filesystem, waits until all writers know of the new limits and have committed their earlier
  // writes. Requires: as for prepare().
  Task<Result<void>> announce(schema::Mutation::Reader mutation, Caller& caller);
  Reservations& reservations() { return reservations_; }

  Result<OutMessage> list(schema::QuotaList::Reader request);
  OutMessage list(schema::OwnerQuotaList::Reader request);
  // Caps the total and free amounts in `reply` according to the quotas that apply to the inode.
  void limit(InodeId ino, schema::StatfsReply::Builder reply);
  // These two count the quotas that are above a soft limit or at a hard limit: exceeded() for
  // directories, exceededOwners() for users and groups.
  [[nodiscard]] size_t exceeded() const;
  [[nodiscard]] size_t exceededOwners() const;
  // One alert for each of these counts that is not 0. If each quota had its own alert, users could
  // cause so many alerts that all other events would be pushed out of the cluster's history.
  [[nodiscard]] std::vector<HistoryEvent> alerts() const;

 private:
  InodeId quotaInside(uint64_t ino);
  InodeId scopeInside(uint64_t ino);
  std::vector<Inode> entering(schema::Mutation::Reader mutation);
  std::vector<OwnerQuotaId> tightReceivers(schema::MdsRequest::Reader request);
  Task<Result<void>> flushFilesOf(OwnerQuotaId id, Caller& caller);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Leases& leases_;
  Reservations reservations_;
  bool announced_ = false;  // true if all writers have seen Attr.ownerQuotas set
};

}  // namespace cairn::mds
