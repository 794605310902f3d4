#include "client/fuse/processes.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstring>

#include "common/base/owned_fd.h"

namespace cairn::client {

namespace {

constexpr size_t kMostThreads = 32;

uint32_t procNumber(std::string_view text) {
  uint32_t number = Caller::kUnknown;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// The last number in a line of /proc/PID/status. Of "Uid" and "Gid" that is the filesystem id.
uint32_t lastInStatus(std::string_view status, std::string_view key) {
  const size_t at = status.find(key);
  if (at == status.npos) return Caller::kUnknown;
  return procNumber(status.substr(status.rfind('\t', status.find('\n', at + 1)) + 1));
}

// Linux lists the main thread first, and its id is that of the process.
uint32_t firstThreadBeside(uint32_t thread) {
  const OwnedFd dir(
      ::open(("/proc/" + std::to_string(thread) + "/task").c_str(), O_RDONLY | O_CLOEXEC));
  // Room for ".", ".." and one thread. readdir(3) would make the kernel list 1,000 threads.
  alignas(dirent64) char entries[80];
  const ssize_t bytes = dir.fd < 0 ? 0 : ::getdents64(dir.fd, entries, sizeof entries);
  uint16_t length = 0;
  for (ssize_t at = 0; at < bytes; at += length) {
    const char* name = entries + at + offsetof(dirent64, d_name);
    if (name[0] != '.') return procNumber(name);
    std::memcpy(&length, entries + at + offsetof(dirent64, d_reclen), sizeof length);
  }
  return Caller::kUnknown;
}

}  // namespace

Processes::ProcFile::ProcFile(uint32_t thread, const char* name)
    : fd_(::open(("/proc/" + std::to_string(thread) + "/" + name).c_str(), O_RDONLY | O_CLOEXEC)) {}

Processes::ProcFile::~ProcFile() {
  if (fd_ >= 0) ::close(fd_);
}

std::string_view Processes::ProcFile::read() {
  const ssize_t bytes = fd_ < 0 ? 0 : ::pread(fd_, text_, sizeof text_, 0);
  return {text_, static_cast<size_t>(std::max<ssize_t>(bytes, 0))};
}

Processes::Thread::Thread(uint32_t thread, bool waits)
    : id(thread),
      status(thread, "status"),
      login(thread, "loginuid"),
      process(waits ? lastInStatus(status.read(), "\nTgid:") : firstThreadBeside(thread)),
      name(process, "comm") {}

Caller Processes::describe(Caller said, bool waits) {
  if (said.pid == 0) return said;  // outside of our pid namespace
  auto thread = std::ranges::find(threads_, said.pid, &Thread::id);
  std::string_view login;
  if (thread != threads_.end()) {
    login = thread->login.read();
    // Descriptors of a thread that has ended fail, also when a new thread has its number.
    if (login.empty() && (!waits || thread->status.read().empty())) {
      threads_.erase(thread);
      thread = threads_.end();
    }
  }
  if (thread == threads_.end()) {
    if (threads_.size() == kMostThreads) threads_.pop_back();
    thread = threads_.emplace(threads_.begin(), said.pid, waits);
    login = thread->login.read();
  }
  threads_.splice(threads_.begin(), threads_, thread);

  const std::string_view name = thread->name.read();
  if (name.empty()) return said;
  said.process = name.substr(0, name.size() - 1);
  said.pid = thread->process;
  said.loginUid = procNumber(login);
  if (said.uid != Caller::kUnknown) return said;  // asker.h says when it is missing
  if (!waits) {
    struct stat owner{};
    if (::stat(("/proc/" + std::to_string(thread->id)).c_str(), &owner) == 0)
      said.uid = owner.st_uid;
  } else {
    const std::string_view status = thread->status.read();
    said.uid = lastInStatus(status, "\nUid:");
    said.gid = lastInStatus(status, "\nGid:");
  }
  return said;
}

}  // namespace cairn::client
