#include "tools/cairn/mirror/remote.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "common/config/config.h"

namespace cairn::tools::mirror {

namespace {

std::string shellQuoted(const std::string& word) {
  std::string text = "'";
  for (char c : word) text += c == '\'' ? "'\\''" : std::string(1, c);
  return text + "'";
}

std::vector<std::string> commandLine(const Arguments& args, Duration timeout) {
  std::vector<std::string> words{"cairn", "mirror", "serve", "--timeout", formatDuration(timeout)};
  if (!args.targetKey.empty()) words.insert(words.end(), {"--key", args.targetKey});
  words.push_back(args.path);
  if (args.host.empty()) return words;
  std::string command = args.program, host = args.host;
  for (size_t i = 1; i < words.size(); ++i) command += " " + shellQuoted(words[i]);
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });  // around an IPv6 address
  return {"sh", "-c", "exec " + args.shell + " \"$@\"", "sh", host, command};
}

// Returns 0 or an errno value.
int spawnServer(const Arguments& args, Duration timeout, pid_t& pid, int input, int output,
                int errors) {
  std::vector<std::string> words = commandLine(args, timeout);
  std::vector<char*> argv;
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, errors, STDERR_FILENO);
  // The child must not inherit the effects of UringReactor::adoptSignals().
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t signals;
  ::sigemptyset(&signals);
  ::posix_spawnattr_setsigmask(&attributes, &signals);
  ::sigaddset(&signals, SIGPIPE);
  ::posix_spawnattr_setsigdefault(&attributes, &signals);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  const char* program = args.host.empty() ? "/proc/self/exe" : "/bin/sh";
  const int error = ::posix_spawn(&pid, program, &files, &attributes, argv.data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  return error;
}

}  // namespace

Result<Remote> Remote::start(const Arguments& args, Duration timeout) {
  Remote remote;
  int to[2] = {-1, -1}, from[2] = {-1, -1};
  remote.errors_ = ::memfd_create("errors", MFD_CLOEXEC);
  const bool ready =
      remote.errors_ >= 0 && ::pipe2(to, O_CLOEXEC) == 0 && ::pipe2(from, O_CLOEXEC) == 0;
  const int error =
      ready ? spawnServer(args, timeout, remote.pid_, to[0], from[1], remote.errors_) : errno;
  ::close(to[0]);
  ::close(from[1]);
  remote.in = from[0];
  remote.out = to[1];
  if (error == 0) return remote;
  for (int fd : {remote.in, remote.out, remote.errors_}) ::close(fd);
  return fail(errnoError(error, "the process for the target cannot be started"));
}

Task<std::string> Remote::finish(Reactor& reactor, Duration patience) {
  const TimePoint deadline = reactor.now() + patience;
  while (::waitpid(pid_, nullptr, WNOHANG) == 0) {
    if (reactor.now() >= deadline) ::kill(pid_, SIGKILL);
    co_await sleepFor(reactor, 10ms);
  }
  std::string text(kKiB, '\0');
  const off_t start = std::max<off_t>(0, ::lseek(errors_, 0, SEEK_END) - std::ssize(text));
  text.resize(std::max<ssize_t>(0, ::pread(errors_, text.data(), text.size(), start)));
  ::close(errors_);
  std::erase(text, '\r');
  while (text.ends_with('\n')) text.pop_back();
  co_return text;
}

}  // namespace cairn::tools::mirror
