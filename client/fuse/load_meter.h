// Counts the kernel's requests by user, process, job, file and directory while an administrator
// watches (common/load/README.md). A reload drops the counts. One reactor thread.
#pragma once

#include <memory>

#include "client/core/load_source.h"
#include "client/fuse/traced_request.h"
#include "common/reactor/reactor.h"

namespace cairn::client {

class LoadMeter final : public LoadSource {
 public:
  // `start` runs a background task, which must end before this object is destroyed.
  LoadMeter(Reactor& reactor, InodeOfNode inodeOf, std::function<void(Task<void>)> start);
  ~LoadMeter();

  // Call these two like their namesakes in Tracers.
  void asked(std::span<const uint8_t> request, bool longSetxattr) {
    if (watch_) begin(request, longSetxattr);
  }
  void answered(uint64_t unique, std::span<const iovec> reply) {
    if (watch_) end(unique, reply);
  }

  // The meter finds the job of a thread by reading proc(5). Such a read can block until this mount
  // has answered a request (jobs.h). So a reload suspends the meter, and no new read starts then.
  void suspend(bool on);
  [[nodiscard]] bool findingJobs() const { return findingJobs_; }

  void want(bool wanted) override;
  void report(schema::Activity::Builder out) override;

 private:
  struct Thread;
  struct Watch;
  void begin(std::span<const uint8_t> request, bool longSetxattr);
  void end(uint64_t unique, std::span<const iovec> reply);
  std::shared_ptr<Thread> threadOf(uint32_t id);
  void startFindingJobs();
  Task<void> findJobs();

  Reactor& reactor_;
  const InodeOfNode inodeOf_;
  const std::function<void(Task<void>)> start_;
  std::unique_ptr<Watch> watch_;  // null while no administrator watches
  bool findingJobs_ = false, suspended_ = false;
};

}  // namespace cairn::client
