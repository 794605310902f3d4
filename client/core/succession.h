// Passes the state of a Filesystem to its *successor*, a new Filesystem that continues the same
// session. To the servers this looks like a reconnect, so open files, locks and leases stay.
// client/fuse/README.md describes the reload, and the restart after a crash. One reactor thread.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "client/core/crash_notes.h"
#include "common/base/result.h"
#include "common/schema/handover.capnp.h"

namespace cairn::client {

class Handle;
using Handles = std::vector<std::shared_ptr<Handle>>;

class Succession {
 public:
  // Starts to store all buffered changes. Succeeds if nothing is buffered or in progress. The
  // message of an error names the obstacle. Errors:
  //   - kBusyTryLater: the obstacle ends by itself if the caller holds back new operations.
  //   - kBusy: holding back new operations would not end the obstacle.
  virtual Result<void> settle() = 0;
  // `handles` are the open files that the successor gets. The successor releases all other open
  // files, and their locks.
  // Requires: settle() has just succeeded. To complete the handover, call Filesystem::abandon()
  // before any other task runs.
  virtual void save(schema::Handover::Builder out, const Handles& handles) const = 0;
  // Returns the handles in the order in which save() got them. Requires: Options::resumes was set,
  // and no other task has run since Filesystem::mount() returned.
  virtual Handles restore(schema::Handover::Reader in) = 0;
  [[nodiscard]] virtual SessionId sessionId() const = 0;

  // ---- For a restart after a crash ----
  [[nodiscard]] virtual CrashNotes* crashNotes() const = 0;
  // Saves the state that changes rarely, and so has no crash notes. Works at any time.
  virtual void saveSettings(schema::Handover::Builder out) const = 0;
  // Call in place of restore(); the requirements are the same. The Filesystem then continues as if
  // it had lost its session. Returns one handle for each fact of the kind kOpenFile, in the order
  // of `facts`.
  virtual Handles recover(schema::Handover::Reader settings, std::span<const CrashFact> facts) = 0;

 protected:
  ~Succession() = default;
};

}  // namespace cairn::client
