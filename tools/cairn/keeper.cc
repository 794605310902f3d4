#include "tools/cairn/keeper.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <sstream>
#include <thread>

#include "client/fuse/kernel_names.h"
#include "common/base/owned_fd.h"
#include "tools/cairn/command.h"
#include "tools/cairn/watchdog.h"

namespace cairn::tools {

namespace {

constexpr const char* kKeeperVariable = "CAIRN_KEEPER_FD";
constexpr const char* kDepositVariable = "CAIRN_DEPOSIT_FDS";
constexpr const char* kRestartsVariable = "CAIRN_RESTARTS";
constexpr size_t kMostDeposited = 32;
constexpr size_t kMostRestartsAMinute = 10;
constexpr int kChildCheckMs = 1000;
// The names in the kernel's cache must time out before the new process ends the old session.
constexpr Duration kPauseBeforeRestart = client::KernelNames::kTimeout + 20ms;

struct DepositMessage {
  DepositMessage() {
    header.msg_iov = &part;
    header.msg_iovlen = 1;
    header.msg_control = control;
    header.msg_controllen = sizeof control;
  }
  char byte = 0;
  iovec part{&byte, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(kMostDeposited * sizeof(int))] = {};
  msghdr header{};
};

// A dying process cannot exit while one of its threads waits for a page of the mount. That wait
// ends only when the next process answers, so the keeper must not rely on SIGCHLD.
bool childIsDying(pid_t pid) {
  const std::string path = "/proc/" + std::to_string(pid) + "/status";
  return isDying(OwnedFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC)).fd);
}

void reportAsKeeper(const std::string& text) {
  printError(Error(Errc::kIo, text));
}

class MountKeeper {
 public:
  MountKeeper() {
    sigemptyset(&signals_);
    for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGCHLD}) sigaddset(&signals_, number);
    ::sigprocmask(SIG_BLOCK, &signals_, nullptr);
    ::signal(SIGCHLD, SIG_DFL);
    ::signal(SIGPIPE, SIG_IGN);
  }

  // Returns true in the child.
  Result<bool> fork() {
    int ends[2];
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) != 0 || (child_ = ::fork()) < 0)
      return fail(errnoError(errno, "a process for the mount"));
    socket_.emplace(ends[0]);
    if (child_ != 0) {
      ::close(ends[1]);
      return false;
    }
    socket_.reset();
    ::setenv(kKeeperVariable, std::to_string(ends[1]).c_str(), 1);
    return true;
  }

  int run(char* const* arguments) {
    const OwnedFd signals(::signalfd(-1, &signals_, SFD_CLOEXEC | SFD_NONBLOCK));
    while (true) {
      const int exitCode = awaitChild(signals.fd);
      if (deposit_.empty() || stopping_) return exitCode;
      if (!mayRestart()) {
        reportAsKeeper(
            "the mount's process fails again and again, and is not restarted; see the lines above, "
            "then unmount and mount again");
        return 1;
      }
      reportAsKeeper("the mount's process " + std::to_string(child_) + " " + cause_ +
                     "; restarting it");
      std::this_thread::sleep_for(kPauseBeforeRestart);
      ::setenv(kRestartsVariable, std::to_string(restartsByKeeper() + 1).c_str(), 1);
      const auto inChild = fork();
      if (!inChild) return exitCodeOf(fail(inChild.error()));
      if (*inChild) execute(arguments);
    }
  }

 private:
  int awaitChild(int signals) {
    while (true) {
      pollfd events[] = {{signals, POLLIN, 0}, {socket_ ? socket_->fd : -1, POLLIN, 0}};
      const bool quiet = ::poll(events, std::size(events), kChildCheckMs) == 0;
      for (signalfd_siginfo info; ::read(signals, &info, sizeof info) > 0;) {
        if (info.ssi_signo == SIGCHLD) continue;
        stopping_ = true;
        ::kill(child_, static_cast<int>(info.ssi_signo));
      }
      const bool dying = quiet && childIsDying(child_);
      const std::optional<int> exitCode = reap();
      receiveAll();
      if (exitCode) return *exitCode;
      if (dying && !deposit_.empty()) {
        cause_ = "has crashed";
        return 1;
      }
    }
  }

  // Also collects earlier children, whose end was delayed.
  std::optional<int> reap() {
    int status = 0;
    for (pid_t pid = 0; pid != child_;)
      if (pid = ::waitpid(-1, &status, WNOHANG); pid <= 0) return std::nullopt;
    const bool exited = WIFEXITED(status);
    cause_ = exited ? "exited with code " + std::to_string(WEXITSTATUS(status))
                    : "was ended by signal " + std::to_string(WTERMSIG(status));
    return exited ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }

  void receiveAll() {
    while (socket_) {
      DepositMessage message;
      const ssize_t got = ::recvmsg(socket_->fd, &message.header, MSG_DONTWAIT);
      if (got == 0) socket_.reset();
      if (got <= 0) return;
      deposit_.clear();
      if (const cmsghdr* rights = CMSG_FIRSTHDR(&message.header))
        for (const int fd : std::span(reinterpret_cast<const int*>(CMSG_DATA(rights)),
                                      (rights->cmsg_len - CMSG_LEN(0)) / sizeof(int)))
          deposit_.emplace_back(fd);
      if ((message.header.msg_flags & MSG_CTRUNC) != 0) deposit_.clear();
    }
  }

  bool mayRestart() {
    const auto now = std::chrono::steady_clock::now();
    std::erase_if(restarts_, [now](auto at) { return now - at > 1min; });
    restarts_.push_back(now);
    return restarts_.size() <= kMostRestartsAMinute;
  }

  [[noreturn]] void execute(char* const* arguments) const {
    std::string numbers;
    for (const OwnedFd& kept : deposit_) numbers += std::to_string(kept.fd) + " ";
    ::setenv(kDepositVariable, numbers.c_str(), 1);
    ::fexecve(deposit_.front().fd, arguments, environ);
    ::_exit(exitCodeOf(fail(errnoError(errno, "the mount's program cannot be started"))));
  }

  sigset_t signals_{};
  pid_t child_ = -1;
  std::optional<OwnedFd> socket_;
  std::deque<OwnedFd> deposit_;
  std::vector<std::chrono::steady_clock::time_point> restarts_;
  std::string cause_;  // of the child's end
  bool stopping_ = false;
};

}  // namespace

Result<void> depositWithKeeper(std::span<const int> descriptors) {
  const char* socket = std::getenv(kKeeperVariable);
  if (socket == nullptr) return fail(Errc::kNotFound, "the mount was started without a keeper");
  DepositMessage message;
  cmsghdr* rights = CMSG_FIRSTHDR(&message.header);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  rights->cmsg_len = CMSG_LEN(descriptors.size_bytes());
  std::ranges::copy(descriptors, reinterpret_cast<int*>(CMSG_DATA(rights)));
  message.header.msg_controllen = descriptors.empty() ? 0 : CMSG_SPACE(descriptors.size_bytes());
  if (::sendmsg(std::atoi(socket), &message.header, MSG_NOSIGNAL) == 1) return {};
  return fail(errnoError(errno, "the keeper process"));
}

std::optional<int> forkUnderKeeper(char* const* arguments, const std::function<void()>& inKeeper) {
  MountKeeper keeper;
  const auto inChild = keeper.fork();
  if (!inChild) return exitCodeOf(fail(inChild.error()));
  if (*inChild) return std::nullopt;
  inKeeper();
  return keeper.run(arguments);
}

void withdrawFromKeeper() {
  (void)depositWithKeeper({});  // fails only if there is no keeper
}

uint64_t restartsByKeeper() {
  const char* value = std::getenv(kRestartsVariable);
  return value != nullptr ? std::strtoull(value, nullptr, 10) : 0;
}

std::vector<int> inheritedDeposit() {
  const char* value = std::getenv(kDepositVariable);
  std::istringstream numbers(value != nullptr ? value : "");
  ::unsetenv(kDepositVariable);
  std::vector<int> descriptors;
  for (int fd = 0; numbers >> fd;) descriptors.push_back(fd);
  return descriptors;
}

}  // namespace cairn::tools
