// Limits the work that this OSD has in flight at one disk: its own, or another member's. While
// the limit is reached, client requests that need the disk wait here. Sessions take turns, however
// many requests each has sent. See osd/README.md, "Request limits". One reactor thread.
#pragma once

#include <map>

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "osd/service/map_state.h"

namespace cairn::osd {

class DiskQueue {
 public:
  // Exists for the duration of one operation on the disk. Creating a job never waits.
  class Job {
   public:
    Job(DiskQueue& queue, uint64_t bytes);
    Job(const Job&) = delete;
    Job& operator=(const Job&) = delete;
    ~Job();

   private:
    DiskQueue& queue_;
    const uint64_t bytes_;
    const TimePoint start_;
  };

  explicit DiskQueue(Env& env);

  // Runs `task` as a job.
  template <class T>
  Task<T> run(uint64_t bytes, Task<T> task) {
    const Job job(*this, bytes);
    co_return co_await std::move(task);
  }
  // False if a request may skip wait().
  [[nodiscard]] bool active() const { return !lanes_.empty() || full(); }
  // Returns when a request of `session` may start. kBusyTryLater if `until` passes first.
  Task<Result<void>> wait(SessionId session, TimePoint until);

  schema::DeviceClass deviceClass = schema::DeviceClass::SSD;

 private:
  // The requests of one session. Only the request that holds the mutex `first` competes with the
  // requests of other sessions.
  struct Lane {
    explicit Lane(Reactor& reactor) : first(reactor) {}
    AsyncMutex first;
    size_t requests = 0;
  };
  // The work in flight, as a fraction of the limit for the device class. Ignores `share_`.
  [[nodiscard]] double load() const;
  [[nodiscard]] bool full() const { return load() >= share_; }
  void expireShare();
  void adaptShare(TimePoint jobStart);
  Task<bool> takeTurn(Lane& lane, TimePoint until);

  Reactor& reactor_;
  uint64_t jobs_ = 0, bytes_ = 0;  // in flight
  // The fraction of the limit that this OSD may use. Other primaries send work to the same disk,
  // and this OSD cannot count that work. So the share shrinks while jobs are slow, and grows again
  // while they are quick.
  double share_ = 1;
  TimePoint halvedAt_{}, shareKeptUntil_{};
  Event room_;
  std::map<SessionId, Lane> lanes_;
  AsyncMutex next_;  // held by the request that starts next
  uint64_t& waits_;
};

class DiskQueues {
 public:
  // The references must outlive this object.
  DiskQueues(Env& env, const MapState& map) : env_(env), map_(map) {}

  DiskQueue& of(OsdId osd);
  DiskQueue& own() { return of(map_.self()); }
  // Waits at each of these disks in turn. kBusyTryLater after some seconds.
  Task<Result<void>> wait(SessionId session, std::vector<OsdId> disks);

 private:
  Env& env_;
  const MapState& map_;
  std::map<OsdId, DiskQueue> queues_;
};

}  // namespace cairn::osd
