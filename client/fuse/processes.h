// Fills in the details of a request's Caller from proc(5), while the thread that made the request
// waits for the reply.
//
// The descriptors of the proc files are cached, but their contents are not. A thread may call
// execve(2) or setfsuid(2) between two requests, as shells and file servers do. One reactor thread.
#pragma once

#include <list>
#include <string_view>

#include "client/core/caller.h"

namespace cairn::client {

class Processes {
 public:
  // `said` has the ids from the kernel, with the thread id in `pid`. If the thread is not visible
  // in proc(5), `said` is returned unchanged.
  Caller describe(Caller said);

 private:
  class ProcFile {
   public:
    ProcFile(uint32_t thread, const char* name);
    ~ProcFile();
    ProcFile(const ProcFile&) = delete;
    ProcFile& operator=(const ProcFile&) = delete;
    // The beginning of the file, valid until the next call. Empty if the thread has ended.
    std::string_view read();

   private:
    const int fd_;
    char text_[512];
  };
  struct Thread {
    explicit Thread(uint32_t thread);
    const uint32_t id;
    ProcFile status, login;
    const uint32_t process;
    ProcFile name;  // the process's name, which may differ from the thread's name
  };

  std::list<Thread> threads_;  // the most recent first
};

}  // namespace cairn::client
