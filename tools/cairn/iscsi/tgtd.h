// A private process of tgtd(8), with a control socket of its own. The kernel kills it when the
// thread that started it ends. All calls block.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "common/base/result.h"

namespace cairn::tools::iscsi {

class Tgtd {
 public:
  Tgtd() = default;
  // Kills the process, and waits until its running disk requests have ended.
  ~Tgtd();
  Tgtd(const Tgtd&) = delete;
  Tgtd& operator=(const Tgtd&) = delete;

  // On return, the process has no target and listens on no port. No other Tgtd of this machine may
  // use `name`. Sets TGT_IPC_SOCKET, so a program can have only one Tgtd.
  Result<void> start(const std::string& name, unsigned threads);
  Result<void> checkRunning();
  // Runs tgtadm(8), and returns its output.
  Result<std::string> admin(const char* mode, const char* op, std::vector<std::string> words = {});

 private:
  pid_t pid_ = -1;
  std::string socket_;
};

// Errors: kNotFound, with advice.
Result<std::string> findTgtProgram(const std::string& name);

}  // namespace cairn::tools::iscsi
