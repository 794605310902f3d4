// A local file that records the gateway's session and process id. The file lets a gateway that
// starts after a crash end the old session, instead of waiting until that session expires. A
// gateway holds a lock on the file while it runs. So if a new gateway gets the lock, the process
// that the file names is dead.
//
// A copy of the file is not locked, although the process that it names may still be alive. To
// detect copies, the file records its own inode number. The file is ignored if the recorded number
// differs from the real one. The file is also ignored after a reboot, so it needs no fsync.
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

  // The previous gateway, as the file records it. The session is 0 if there is no valid record.
  [[nodiscard]] client::Options::Predecessor predecessor() const;
  // Writes the file. A failure is ignored: it only makes the next start slower.
  void record(SessionId session, uint32_t pid);

 private:
  explicit LastSession(int fd) : fd_(fd) {}
  const int fd_;
  std::string identity_;  // boot id, device and inode
};

}  // namespace cairn::gateway
