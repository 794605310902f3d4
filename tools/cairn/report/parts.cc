#include "tools/cairn/report/parts.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <iostream>

#include "common/base/owned_fd.h"
#include "common/config/config.h"

namespace cairn::tools::bugreport {

namespace {

using Deadline = std::chrono::steady_clock::time_point;

std::string writtenTo(const OwnedFd& file) {
  std::string text(static_cast<size_t>(std::max<off_t>(::lseek(file.fd, 0, SEEK_END), 0)), '\0');
  text.resize(
      static_cast<size_t>(std::max<ssize_t>(::pread(file.fd, text.data(), text.size(), 0), 0)));
  return text;
}

// The output goes to files in memory, so a child never waits for its parent.
class Child {
 public:
  explicit Child(const Part& part) {
    if (output_.fd >= 0 && errors_.fd >= 0) pid_ = ::fork();
    if (pid_ < 0) startError_ = errno;
    if (pid_ != 0) return;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::dup2(output_.fd, STDOUT_FILENO);
    ::dup2(errors_.fd, STDERR_FILENO);
    // A child that cannot be killed must not keep a pipe of the caller open.
    ::close_range(STDERR_FILENO + 1, ~0U, 0);
    const Result<void> done = part.print();
    std::cout.flush();
    if (!done) std::cerr << done.error().message;
    ::_exit(done ? 0 : 1);
  }

  Outcome finish(Deadline deadline, Duration limit) {
    if (pid_ < 0) return {"", errnoError(startError_, "cannot start a process").message};
    int status = 0;
    std::string problem;
    if (!endsBy(deadline) || ::waitpid(pid_, &status, 0) != pid_) {
      ::kill(pid_, SIGKILL);  // not awaited: it may be in an uninterruptible sleep
      problem = "no answer within " + formatDuration(limit);
    } else if (WIFSIGNALED(status)) {
      problem = "killed by signal " + std::to_string(WTERMSIG(status));
    } else if (status != 0) {
      problem = writtenTo(errors_);
      while (problem.ends_with('\n')) problem.pop_back();
      if (problem.empty()) problem = "exit status " + std::to_string(WEXITSTATUS(status));
    }
    return {writtenTo(output_), problem};
  }

 private:
  [[nodiscard]] bool endsBy(Deadline deadline) const {
    const OwnedFd process(static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0)));
    pollfd ended{process.fd, POLLIN, 0};
    const int64_t leftMs = (deadline - std::chrono::steady_clock::now()) / 1ms;
    return ::poll(&ended, 1, static_cast<int>(std::max<int64_t>(leftMs, 0))) == 1;
  }

  const OwnedFd output_{::memfd_create("output", MFD_CLOEXEC)};
  const OwnedFd errors_{::memfd_create("errors", MFD_CLOEXEC)};
  pid_t pid_ = -1;
  int startError_ = 0;
};

}  // namespace

std::vector<Outcome> runParts(const std::vector<Part>& parts, Duration limit) {
  ::signal(SIGCHLD, SIG_DFL);  // if the caller ignores it, the exit statuses are lost
  std::deque<Child> children;
  for (const Part& part : parts) children.emplace_back(part);
  const Deadline deadline = std::chrono::steady_clock::now() + limit;
  std::vector<Outcome> outcomes;
  for (Child& child : children) outcomes.push_back(child.finish(deadline, limit));
  return outcomes;
}

}  // namespace cairn::tools::bugreport
