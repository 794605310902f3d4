// Answers requests for the totals of a directory (README.md). One reactor thread; `env` and `state`
// must outlive this object.
#pragma once

#include <map>

#include "common/reactor/sync.h"
#include "mds/totals/count.h"

namespace cairn::mds {

class TotalsService {
 public:
  // `limit` is the setting mds.kept_totals.
  TotalsService(Env& env, StateMachine& state, size_t limit);
  ~TotalsService() { state_.observeInodes({}); }
  TotalsService(const TotalsService&) = delete;
  TotalsService& operator=(const TotalsService&) = delete;

  // Adds up the totals of the directory's tree, but pauses after about 100 ms (kWorkPerRequest).
  // Never waits for a client. If the count is unfinished, the reply has a token (Totals.resume)
  // with which the next request continues. Errors: kStale, kNotDirectory, kBusyTryLater, kInvalid
  // for a directory `.snap`, and those of the database.
  Task<Result<OutMessage>> answer(schema::TotalsRequest::Reader request);

 private:
  struct Paused {
    TreeCount count;
    TimePoint since;
  };
  Result<TreeCount> resumeOrBegin(InodeId dir, uint64_t token);
  Task<Result<std::optional<TreeSums>>> work(TreeCount& count);

  Env& env_;
  StateMachine& state_;
  TotalsMemo memo_;
  std::map<uint64_t, Paused> paused_;  // by Totals.resume
  size_t working_ = 0;
  AsyncMutex turn_;
  bool warned_ = false;
};

}  // namespace cairn::mds
