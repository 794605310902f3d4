// Fills in the details of a request's Caller from proc(5). The *thread* below is the application's
// thread that made the request.
//
// The proc files are kept open. Their contents are not cached, because they can change between two
// requests: a shell may call execve(2), and a file server may call setfsuid(2). One reactor thread.
#pragma once

#include <list>
#include <string_view>

#include "client/core/caller.h"

namespace cairn::client {

class Processes {
 public:
  // `said` has the ids from the kernel's request, and `said.pid` is a thread id. In the result,
  // `pid` is the process id. If the thread is not visible in proc(5), returns `said` unchanged.
  //
  // Pass `waits` = true only if the thread is sure to be waiting for the reply. If it is false, the
  // thread's `status` file is not read, because that read could deadlock. The read holds a
  // reference to the thread's address space. If the thread exits meanwhile, the reader must write
  // back the thread's mapped pages. The reader is this mount, so it would wait for itself. Without
  // `status`, a missing uid is filled with the effective uid, not the filesystem uid.
  Caller describe(Caller said, bool waits = true);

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
    Thread(uint32_t thread, bool waits);
    const uint32_t id;
    ProcFile status, login;
    const uint32_t process;
    ProcFile name;  // the process's name, which may differ from the thread's name
  };

  std::list<Thread> threads_;  // the most recent first
};

}  // namespace cairn::client
