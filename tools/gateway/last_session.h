// A local file that records the gateway's session. With it, a gateway that starts after a crash
// need not wait for the old session to expire. A gateway locks the file for as long as it lives. So
// a new gateway that gets the lock knows that the process named in the file is dead.
//
// The lock does not cover a copy of the file, so a copy could name a process that is still alive.
// The file therefore records its own inode number, and is ignored if that does not match. It is
// also ignored after a reboot, so it needs no fsync.
#pragma once

#include <memory>
#include <string>

#include "client/core/filesystem.h"

namespace cairn::gateway {

class LastSession {
 public:
  // Creates the file if it is missing. Errors: kBusy if another process has locked the file; the
  // errors of open(2).
  static Result<std::unique_ptr<LastSession>> open(const std::string& path);
  ~LastSession();
  LastSession(const LastSession&) = delete;
  LastSession& operator=(const LastSession&) = delete;

  // The previous gateway, as the file records it. Its session is 0 if the file names none.
  [[nodiscard]] client::Options::Predecessor predecessor() const;
  // Writes the file. A failure is ignored: it only makes the next start slower.
  void record(SessionId session, uint32_t pid);

 private:
  explicit LastSession(int fd) : fd_(fd) {}
  const int fd_;
  std::string identity_;  // boot id, device and inode
};

}  // namespace cairn::gateway
