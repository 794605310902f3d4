// Answers TierRequest (common/schema/tiering.capnp). Owned by the Server; one reactor thread.
#pragma once

#include <functional>

#include "mds/audit/origin.h"
#include "mds/tiering/moves.h"
#include "mds/tiering/steering.h"

namespace cairn::mds {

class TierService {
 public:
  struct Options {
    Duration clientLease;
    std::function<uint64_t()> clientUs;  // total time that this MDS has spent on client requests
  };
  // The references must outlive this object.
  TierService(Env& env, StateMachine& state, Proposer& proposer, Leases& leases,
              const Sessions& sessions, RemovalGate& opens, const OsdMonitor& osds,
              RestoreJournal& journal, Options options);

  // Call before the first request.
  Task<Result<void>> start();
  // Replays the moves in the journal (journal.h), because restored metadata may lack them. After a
  // restore, the MDS searches for the newest cluster map (mds/server/map_search.h). That search
  // must not end until this call has succeeded.
  Task<Result<void>> redoJournal() { return moves_.redoJournal(); }
  Task<void> run(Event& stopped);
  // Any change that the request makes is durable when the task completes.
  Task<Result<OutMessage>> handle(schema::TierRequest::Reader request, Caller& caller,
                                  Origin origin);
  void disconnected(const Caller& caller);
  // For `cairn status`: the problems that keep the cairn-tierd daemons from moving files.
  [[nodiscard]] std::set<std::string> notices() const;
  // A sentence if rules exist, tiering is not paused, and no cairn-tierd has reported for a minute.
  // Otherwise empty.
  [[nodiscard]] std::string whyStopped() const;
  // True during this leader's first minute, until a cairn-tierd reports. The daemons may still be
  // looking for the new leader during that time.
  [[nodiscard]] bool awaitsDaemons() const;
  void listDaemons(schema::StatusReply::Builder status) const;
  void steer(schema::Command::Builder command, InodeId above = {}) {
    steering_.steer(command, above);
  }
  std::vector<PoolId> poolsOf(const Inode& inode) { return steering_.poolsOf(inode); }

 private:
  struct Daemon {
    const Caller* connection = nullptr;
    TimePoint heard;
    std::unique_ptr<capnp::MallocMessageBuilder> report;
    std::vector<std::string> notices = {};
  };
  Task<Result<void>> answer(schema::TierRequest::Reader request, Caller& caller,
                            const Origin& origin, schema::TierReply::Builder reply);
  Result<void> state(schema::TierRequest::State::Reader args, const Caller& caller,
                     schema::TierReply::State::Builder reply);
  Result<void> policies(schema::TierRequest::Reader request, schema::TierReply::Builder reply);
  Task<Result<void>> change(schema::TierRequest::Reader request, Caller& caller,
                            const Origin& origin);
  Task<Result<void>> replacePool(schema::TierReplacePool::Reader args, Caller& caller,
                                 const Origin& origin);
  Task<Result<void>> replacePoolIn(std::span<const uint64_t> inodes,
                                   schema::TierReplacePool::Reader args, Caller& caller,
                                   const Origin& origin);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Leases& leases_;
  const OsdMonitor& osds_;
  const Options options_;
  Moves moves_;
  Steering steering_;
  uint64_t version_ = 0;
  TimePoint startedAt_{};
  std::optional<TimePoint> lastReport_;  // of any daemon
  std::map<uint64_t, Daemon> daemons_;
};

}  // namespace cairn::mds
