// Tells the MDS, in batches, which files this mount has opened locally and which it has closed. One
// reactor thread; the constructor's arguments outlive this object.
//
// A *local open* is an open for reading that asks no server, because the file is cached under a
// lease (common/schema/LEASES.md). The MDS keeps a removed file only if it knows that the file is
// open. So after a local open, this mount must call flush() before it returns the file's lease or
// removes the file.
//
// One message is in flight at a time, so the MDS sees the opens and releases of a file in order.
#pragma once

#include <set>
#include <vector>

#include "client/core/session.h"
#include "common/reactor/pulse.h"

namespace cairn::client {

class OpenReports {
 public:
  OpenReports(Reactor& reactor, Event& stop, Session& session)
      : stop_(stop), session_(session), queuedAny_(reactor), urgent_(reactor), sent_(reactor) {}

  // False if the MDS does not accept local opens, or if too many reports are waiting.
  [[nodiscard]] bool acceptsOpen() const;
  void queueOpen(InodeId ino);
  void queueRelease(InodeId ino);
  // Call when any open of the file begins.
  void cancelRelease(InodeId ino) { queued_.released.erase(ino); }

  // Whether the MDS has yet to confirm a local open of the file. Closing the file does not change
  // the result.
  [[nodiscard]] bool unreported(InodeId ino) const {
    return queued_.opened.contains(ino) || inFlight_.opened.contains(ino);
  }
  // Like unreported(), but false if the file has been closed since that open.
  [[nodiscard]] bool openUnreported(InodeId ino) const;
  // Waits until the MDS has confirmed all earlier local opens. Never waits for another client.
  Task<void> flush();

  // While a release is in flight, the caller must not send an `open` request for that file.
  // Otherwise the release could reach the MDS after the open, and undo it.
  [[nodiscard]] bool releasing(InodeId ino) const { return inFlight_.released.contains(ino); }
  Task<void> awaitRelease(InodeId ino);
  // The inodes whose release the MDS has yet to confirm.
  [[nodiscard]] std::vector<InodeId> unreleased() const;

  // Sends the reports until `stop` is set and wake() is called.
  Task<void> run();
  void wake();

 private:
  struct Report {
    std::set<InodeId> opened, released;
  };
  Task<void> send();

  Event& stop_;
  Session& session_;
  Report queued_, inFlight_;
  uint64_t begun_ = 0, ended_ = 0;  // count messages
  Event queuedAny_, urgent_;
  Pulse sent_;
};

}  // namespace cairn::client
