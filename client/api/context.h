// The state of one connection, on which all calls work. Only the connection's thread uses it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "client/api/cache_slot.h"
#include "client/api/outcome.h"
#include "client/core/filesystem.h"
#include "common/base/env.h"
#include "common/base/ids.h"
#include "common/reactor/sync.h"
#include "common/reactor/uring_reactor.h"

namespace cairn::api {

// An open file or directory.
struct Descriptor {
  explicit Descriptor(Reactor& reactor) : inUse(reactor) {}
  void interruptLocks() {
    for (const auto& wait : lockWaits) wait->interrupt();
  }

  InodeId ino;
  int flags = 0;
  std::shared_ptr<client::Handle> handle;  // null for a directory
  // Each call on a file holds this lock in shared mode. A close takes the lock exclusively, and so
  // waits for those calls.
  RangeLock inUse;
  std::set<std::shared_ptr<client::LockWait>> lockWaits;
  uint64_t cookie = 0;  // position of the listing
  bool listed = false;
};

struct Context {
  // A write clears a file's set-id bits, unless the writer is root. (Linux tests CAP_FSETID.)
  [[nodiscard]] bool clearsSuid() const { return maker.uid != 0; }
  // Fails with EROFS under the option ro.
  [[nodiscard]] Outcome<> checkWritable() const;

  Env& env;
  UringReactor& reactor;
  CacheSlot cacheSlot = {};                     // outlives `fs`
  std::unique_ptr<client::Filesystem> fs = {};  // set by openSession()
  InodeId root = {};                            // paths start here
  Duration timeout = {};                        // 0: none
  bool readOnly = false;
  bool batches = false;
  std::optional<Failure> firstLoss = {};  // see sync()
  client::Maker maker = {};
  std::map<int, std::shared_ptr<Descriptor>> descriptors = {};
  int lastFd = 0;
};

Call openSession(Context& c, const char* mds, const char* keyFile, uint32_t timeoutMs,
                 const char* optionText);
// Waits for running operations. Later ones fail with ENOTCONN.
Call closeSession(Context& c);
Call setUmask(Context& c, uint32_t mask);
Call sync(Context& c);
Call counters(Context& c, char* out, size_t size);

}  // namespace cairn::api
