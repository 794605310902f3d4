// The queue of operations below a UringReactor. Operations are written as io_uring entries. The
// kernel's io_uring executes them, or an emulation does where io_uring is missing or forbidden.
#pragma once

#include <liburing.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/reactor/reactor.h"

namespace cairn {

// The offset for a read from an eventfd or a pipe. With any other offset, the emulation treats the
// descriptor as a disk.
inline constexpr uint64_t kNoOffset = UINT64_MAX;

class Ring {
 public:
  struct Completed {
    Completion* done;
    int result;
  };

  // Cancels the operations in flight, and waits until their memory is no longer used.
  virtual ~Ring() = default;

  // These three are described at UringReactor.
  virtual io_uring_sqe* sqe(Completion* done) = 0;
  virtual void reserve(unsigned n) = 0;
  virtual bool registerArena(MutBytes arena) = 0;

  // Starts the prepared operations, and collects results without waiting.
  virtual void submit() = 0;
  // Like submit(), but sleeps for up to `longest` if there is no result. May return early.
  virtual void submitAndWait(std::optional<Duration> longest) = 0;
  // True if submit() would collect a result, or has collected one.
  virtual bool hasResults() = 0;
  // Moves the collected results to `out`, which must be empty.
  virtual void takeResults(std::vector<Completed>& out) = 0;
};

// Fails with kNotSupported if the kernel refuses io_uring.
Result<std::unique_ptr<Ring>> makeKernelRing(unsigned entries);
Result<std::unique_ptr<Ring>> makeEmulatedRing(Clock& clock);

// Explains why io_uring_setup(2) failed with `err`. `disabledSysctl` is the value of
// kernel.io_uring_disabled, -1 if it is not known.
std::string explainUringFailure(int err, int disabledSysctl);

}  // namespace cairn
