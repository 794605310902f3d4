// Finds *refilled* pages: pages that the kernel has filled with old data during a write(2).
// A refill takes three steps:
//   1. The kernel copies the write's data into a page, unlocks the page, and sends the request.
//   2. The kernel drops the page, for example because a stat(2) has returned a new mtime.
//   3. Another thread reads the page, and this mount serves the read before the write.
// A mapping would then show the old data after the write has returned. LMDB would lose a
// transaction in this way.
//
// The mount cannot see steps 1 and 2, so it watches for step 3. The kernel sends a file's writes
// one at a time, so the mount needs to remember only the reads since the previous write. If such a
// read overlaps the write, the mount drops their common pages before it replies to the write.
//
// The write's last page is a special case if the write fills only a part of it, or if the file ends
// in it. The kernel may keep that page locked until the reply. A drop needs the page's lock, so
// waiting for the drop could deadlock. The mount therefore looks at the read of that page:
//   - If the read ends after the write has arrived, the read held the page's lock. So the write
//     does not hold it, and the mount waits for the drop.
//   - If the read has ended earlier, the mount *retrieves* the page's bytes from the kernel's
//     cache (FUSE_NOTIFY_RETRIEVE). There are three results:
//       - The bytes are the write's. The page is up to date, and stays.
//       - The bytes differ. The page was refilled, so the write does not hold its lock. The mount
//         waits for the drop.
//       - The kernel returns no bytes, because the page is absent or not yet marked as valid.
//         The mount drops the page, but does not wait.
//
// A mapping can store into a refilled page before the drop. The page's write-back would then undo
// the write. So if the read has ended during the write, the mount copies the write's bytes into
// that write-back. After an earlier read it must not: the page may be up to date, and the store may
// have replaced the write's bytes on purpose.
//
// After an earlier read, this class does not check bytes that a write appends to the file.
// client/core/page_request.h handles reads that are still running when the write ends. One reactor
// thread.
#pragma once

#include <map>
#include <optional>

#include "client/fuse/page_drops.h"
#include "common/base/buffer.h"

namespace cairn::client {

class Refills {
 public:
  using Span = PageDrops::Span;
  // Sends a FUSE_NOTIFY_RETRIEVE with the id `unique`. Returns false if no reply will come.
  using Retrieve = std::function<bool(uint64_t unique, InodeId, Span)>;
  Refills(Reactor& reactor, Retrieve retrieve)
      : reactor_(reactor), retrieve_(std::move(retrieve)) {}

  // Call when a read has filled pages. `thread` is 0 if it is unknown.
  void filled(InodeId ino, Span bytes, uint32_t thread);
  void forget(InodeId ino) { fills_.erase(ino); }

  struct Write {
    uint64_t unique = 0;
    InodeId ino;
    uint32_t thread = 0;
    uint64_t offset = 0;
    Buffer data;
    uint64_t sizeBefore = 0;  // of the file
  };
  struct Stale {
    std::optional<Span> unlocked;     // the write's reply must wait for the drop of these pages
    std::optional<Span> maybeLocked;  // the reply must not wait for the drop of this page
  };
  // Runs `task`, which carries out the write. If that succeeds, runs `finish`, which must drop the
  // stale pages.
  using Finish = std::function<Task<void>(Stale)>;
  Task<Result<void>> watch(Write write, Task<Result<void>> task, Finish finish);
  // Call when the write's caller was killed. Later stores into its bytes are then kept.
  void abandoned(InodeId ino, uint64_t unique);
  // Call with the bytes of each write-back of mapped pages, when its request arrives.
  void mend(InodeId ino, uint64_t offset, MutBytes writtenBack) const;

  // Takes the bytes of a FUSE_NOTIFY_REPLY.
  void retrieved(uint64_t unique, Bytes cached);
  // Whether a write waits for a FUSE_NOTIFY_REPLY. The kernel queues that reply like a request.
  [[nodiscard]] bool waiting() const { return !waits_.empty(); }
  // Call when the mount has ended.
  void endWaits();

 private:
  struct Fill {
    Span bytes;           // can cover several reads, and the gaps between them
    uint32_t thread = 0;  // 0 unless one known thread has made all these reads
  };
  struct Running {
    uint64_t unique = 0;
    Span bytes;
    Bytes data;  // empty after abandoned()
    Stale stale = {};
    std::vector<Span> refilled = {};  // the write's bytes that reads have replaced with old data
    bool stored = false;              // reads return the write's data
  };
  struct Wait {
    Event done;
    std::vector<uint8_t> cached;
  };
  Task<void> checkEarlier(const Write& write, std::vector<Fill> fills, Stale& stale);

  Reactor& reactor_;
  const Retrieve retrieve_;
  std::unordered_map<InodeId, std::vector<Fill>> fills_;  // since the file's last write arrived
  // A file can have several running writes, because the request of a killed writer goes on.
  std::multimap<InodeId, Running> running_;
  std::unordered_map<uint64_t, Wait*> waits_;
};

}  // namespace cairn::client
