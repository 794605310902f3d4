// Moves objects to the pools of colder storage classes, with the mover of tiering. See
// "Transitions" in README.md. One reactor thread; one sweep at a time. Call close() before the
// object is destroyed.
#pragma once

#include "tools/gateway/s3/lifecycle.h"
#include "tools/gateway/s3/storage_classes.h"
#include "tools/tierd/mover.h"

namespace cairn::s3 {

class Transitions {
 public:
  struct Report {
    uint64_t moved = 0;
    std::vector<std::pair<std::string, Fault>> failures;  // each with its key
  };

  // The references must outlive the object.
  Transitions(Env& env, const std::vector<Endpoint>& mds, const StorageClasses& classes,
              Event& stop);
  // Makes the running calls fail.
  Task<void> close() { return link_.close(); }

  // Records that this gateway applies the rules itself.
  void enable() { enabled_ = true; }
  // Checks new rules: fails if the gateway would be unable to carry out their transitions. Errors:
  // kInvalidStorageClass, kInvalidArgument; after enable(), also those of checkRole().
  [[nodiscard]] Outcome<void> check(const Lifecycle& lifecycle) const;
  // Errors: kAccessDenied if the gateway's key may not move data.
  [[nodiscard]] Outcome<void> checkRole() const;

  // Queues the move of a regular file to the coldest of `classes`, unless the file is that cold
  // already. Returns false, and queues nothing, if a tiering rule or a pin applies to the file, or
  // if the file has several names (hard links). `directory`: see Link::inherited().
  Task<Outcome<bool>> plan(std::string key, Attr file, InodeId directory,
                           std::vector<std::string> classes);
  // Makes the queued moves. A file that has changed since plan() stays, which is no failure.
  Task<Report> run();

 private:
  [[nodiscard]] Outcome<void> checkSteps(const std::vector<Transition>& steps) const;
  void noteOutcome(const tiering::Move& move, const Result<void>& outcome);

  Env& env_;
  const StorageClasses& classes_;
  Event& stop_;
  tiering::Link link_;
  tiering::Mover mover_;
  bool enabled_ = false;
  std::vector<tiering::Move> queued_;
  Report report_;
};

}  // namespace cairn::s3
