#include "tools/cairn/iscsi/tgtd.h"

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <csignal>
#include <sstream>
#include <thread>

#include "common/base/owned_fd.h"
#include "common/base/units.h"
#include "tools/cairn/spawn.h"

namespace cairn::tools::iscsi {

namespace {

// `output` becomes the child's standard output and error. Returns -1 if fork(2) fails.
pid_t startChild(const std::vector<std::string>& argv, int output) {
  const pid_t parent = ::getpid(), pid = ::fork();
  if (pid != 0) return pid;
  ::setsid();                   // Ctrl-C is for the parent
  ::unsetenv("NOTIFY_SOCKET");  // tgtd would report readiness before it has a target
  ::dup2(output, STDOUT_FILENO);
  ::dup2(output, STDERR_FILENO);
  if (::prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && ::getppid() == parent) (void)become(argv);
  ::_exit(127);
}

bool childSucceeds(pid_t pid) {
  int status = -1;
  while (::waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
  return status == 0;
}

}  // namespace

Result<std::string> findTgtProgram(const std::string& name) {
  const char* path = std::getenv("PATH");
  std::istringstream directories(std::string(path != nullptr ? path : "") + ":/usr/sbin");
  for (std::string directory; std::getline(directories, directory, ':');)
    if (std::string file = directory + "/" + name; ::access(file.c_str(), X_OK) == 0) return file;
  return fail(Errc::kNotFound, name + " is not installed; install the package tgt");
}

Tgtd::~Tgtd() {
  // tgtd ignores SIGTERM. It caches no data.
  if (pid_ > 0 && ::kill(pid_, SIGKILL) == 0) childSucceeds(pid_);
  if (socket_.empty()) return;
  for (const char* suffix : {".0", ".0.lock"}) ::unlink((socket_ + suffix).c_str());
}

Result<void> Tgtd::start(const std::string& name, unsigned threads) {
  constexpr Duration kPatience = 30s, kInterval = 10ms;
  const auto program = findTgtProgram("tgtd");
  TRY(program);
  const std::string directory = "/run/cairn-iscsi";
  if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST)
    return fail(errnoError(errno, directory));
  socket_ = directory + "/" + name;
  ::setenv("TGT_IPC_SOCKET", socket_.c_str(), 1);
  std::signal(SIGCHLD, SIG_DFL);  // if the caller ignores it, the exit statuses are lost
  // Without a first portal, or if it cannot open that, tgtd listens on all addresses.
  pid_ = startChild({*program, "--foreground", "--nr_iothreads", std::to_string(threads), "--iscsi",
                     "portal=127.0.0.1:0"},
                    STDERR_FILENO);
  if (pid_ < 0) return fail(errnoError(errno, *program));
  Result<std::string> portals;
  for (Duration waited{}; !(portals = admin("portal", "show")); waited += kInterval) {
    TRY(checkRunning());
    if (waited >= kPatience) TRY(portals);
    std::this_thread::sleep_for(kInterval);
  }
  std::istringstream lines(*portals);  // "Portal: ADDRESS,GROUP"
  for (std::string title, portal; lines >> title >> portal;)
    TRY(admin("portal", "delete", {"--param", "portal=" + portal.substr(0, portal.find(','))}));
  return {};
}

Result<void> Tgtd::checkRunning() {
  if (pid_ > 0 && ::waitpid(pid_, nullptr, WNOHANG) == 0) return {};
  pid_ = -1;
  return fail(Errc::kIo, "tgtd has ended; see its messages above, and run this again");
}

Result<std::string> Tgtd::admin(const char* mode, const char* op, std::vector<std::string> words) {
  const auto program = findTgtProgram("tgtadm");
  TRY(program);
  words.insert(words.begin(), {*program, "--lld", "iscsi", "--mode", mode, "--op", op});
  const OwnedFd output(::memfd_create("tgtadm", MFD_CLOEXEC));
  const pid_t pid = output.fd < 0 ? -1 : startChild(words, output.fd);
  if (pid < 0) return fail(errnoError(errno, *program));
  const bool done = childSucceeds(pid);
  std::string text(4 * kKiB, 0);
  text.resize(std::max<ssize_t>(0, ::pread(output.fd, text.data(), text.size(), 0)));
  if (done) return text;
  return fail(Errc::kIo, text.substr(0, text.find('\n')) + " (" + op + " " + mode + ")");
}

}  // namespace cairn::tools::iscsi
