#include "tools/cairn/spawn.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

namespace cairn::tools {

namespace {

std::vector<char*> argumentPointers(const std::vector<std::string>& argv) {
  std::vector<char*> pointers;
  for (const auto& a : argv) pointers.push_back(const_cast<char*>(a.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

Result<void> become(const std::vector<std::string>& argv) {
  const auto pointers = argumentPointers(argv);
  ::execvp(pointers[0], pointers.data());
  return fail(errnoError(errno, argv[0]));
}

int runAndWait(const std::vector<std::string>& argv, int input, int output) {
  const auto pointers = argumentPointers(argv);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  if (input >= 0) ::posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
  if (output >= 0) ::posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
  pid_t pid = 0;
  const int err = ::posix_spawnp(&pid, pointers[0], &actions, nullptr, pointers.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  if (err != 0) return 127;
  int status = 0;
  while (::waitpid(pid, &status, 0) < 0)
    if (errno != EINTR) return 127;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 127;
}

std::string outputWithin(Duration patience, const std::vector<std::string>& argv) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return {};
  const auto pointers = argumentPointers(argv);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  ::posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  pid_t pid = 0;
  const int err = ::posix_spawnp(&pid, pointers[0], &actions, nullptr, pointers.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  std::string output;
  const auto deadline = std::chrono::steady_clock::now() + patience;
  for (ssize_t got = 1; err == 0 && got != 0;) {
    const auto leftMs = (deadline - std::chrono::steady_clock::now()) / 1ms;
    pollfd readable{ends[0], POLLIN, 0};
    char bytes[4096];
    if (leftMs <= 0 || ::poll(&readable, 1, static_cast<int>(leftMs)) != 1 ||
        (got = ::read(ends[0], bytes, sizeof bytes)) < 0) {
      ::kill(pid, SIGKILL);
      output.clear();
      break;
    }
    output.append(bytes, static_cast<size_t>(got));
  }
  ::close(ends[0]);
  return output;
}

}  // namespace cairn::tools
