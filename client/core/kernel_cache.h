// Keeps the kernel from serving stale attributes, names and pages of a mount. The *edge*
// (client/fuse) is the code that answers the kernel's FUSE requests. It gets the KernelCache from
// Filesystem::kernelCache(), and consults that object before each reply. The edge also sets the
// hooks that invalidate the caches. Other users of a Filesystem do not need this header.
//
// The Filesystem owns its KernelCache and KernelFiles. One reactor thread, which also calls the
// hooks. Each hook may be empty. Only a hook that returns a Task may wait.
#pragma once

#include <unistd.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/units.h"
#include "common/reactor/task.h"

namespace cairn::client {

class LoadSource;

// The size of the kernel's pages. On arm64, a page can be larger than a block.
inline uint64_t pageBytes() {
  return static_cast<uint64_t>(::getpagesize());
}

// The kernel's state of regular files: cached pages, cached sizes, and close(2) calls that the
// kernel has not yet reported to the mount. A mount has only one KernelFiles, even if a layer
// (client/views) wraps its Filesystem. Such a layer needs no KernelFiles of its own, because the
// files that it adds bypass the page cache.
class KernelFiles {
 public:
  // The kernel reads only up to its cached file size. While a local write is in progress, the
  // kernel ignores the size in a reply. So its cached size can stay too small, and readers would
  // miss another client's appends. If sizeDoubt() returns a nonzero `growth`, raise the kernel's
  // cached size to `size` before replying with attributes.
  struct SizeDoubt {
    uint64_t growth = 0;  // a counter, not bytes; 0: the kernel's size is not in doubt
    uint64_t size = 0;
  };
  [[nodiscard]] virtual SizeDoubt sizeDoubt(InodeId ino) const = 0;
  // Call when the kernel's size has been raised to at least `doubt.size`.
  virtual void sizeRaised(InodeId ino, SizeDoubt doubt) = 0;
  // When the edge raises the kernel's size, the kernel ignores all attributes in the reply that
  // follows, including a new mode or owner. So after a change of the mode or the owner, the next
  // few calls of takeNewRights() return true. If the result is true, send the reply without raising
  // the size. The result is always false for a mapped file.
  virtual bool takeNewRights(InodeId ino) = 0;

  // A cached page holds zeros after the end of the file. A write that bypasses the page cache can
  // extend the file, but leaves those zeros in the page. Readers would then see the zeros instead
  // of the new data, and the write-back of a mapping would store the zeros. So call takeCachedEnd()
  // after such a write, and also before an append. If takeCachedEnd() returns an offset, drop the
  // pages from that offset on before continuing.
  virtual std::optional<uint64_t> takeCachedEnd(InodeId ino) = 0;
  // Write-back zeroes the part of a cached page that lies past the kernel's file size. The kernel
  // raises that size only when an append returns. So a mapped page can lose the appended bytes, and
  // its next write-back would store the zeros. The mount *guards* the appended bytes: it keeps a
  // copy, and replaces the zeros in such a write-back with that copy. After an append, call
  // guardedAppend(). If it returns a range, take these steps:
  //   1. Raise the kernel's size to the end of the range.
  //   2. Drop the page at the start of the range.
  //   3. Call endGuard().
  struct Append {
    uint64_t from = 0, to = 0;
    bool operator==(const Append&) const = default;
  };
  [[nodiscard]] virtual std::optional<Append> guardedAppend(InodeId ino) const = 0;
  virtual void endGuard(InodeId ino) = 0;
  // After copy_file_range(2), the kernel discards each page that the target range touches, even a
  // dirty one. The first and last pages may also hold bytes outside the range. Returns true if a
  // mapping may have changed those bytes: the copy would lose the changes.
  [[nodiscard]] virtual bool copyLosesStores(InodeId ino, uint64_t from, uint64_t to) const = 0;

  // The byte range of a read or write request whose reply may take long. The kernel keeps the pages
  // of that range locked until the reply, so a drop of the file's pages must skip them. A request
  // counts as a PageWait in two cases:
  //  - It is waiting for a lease.
  //  - While the request was running, the leases were not renewed in time (LeaseTable::lapses()).
  struct PageWait {
    uint64_t from = 0, to = 0;
    bool write = false;
  };
  [[nodiscard]] virtual std::vector<PageWait> pageWaits(InodeId ino) const = 0;
  // Called when a read or write request that holds locked pages begins to wait for a lease.
  std::function<void(InodeId)> onPageWait;

  // While a write waits for its lease, its data is already in the page cache, but must stay
  // invisible. The kernel serves cached pages only while it has valid attributes of the file. So
  // the kernel must have no valid attributes during the wait:
  //  - onWriteWait is called when the wait begins, if the kernel may have the attributes cached.
  //    The hook must invalidate them.
  //  - The edge must await writesAdmitted() before it sends a reply that contains attributes.
  //    writesAdmitted() completes when no write of the file is waiting for its lease, that is, when
  //    writeWaits() is false.
  virtual Task<void> writesAdmitted(InodeId ino) = 0;
  [[nodiscard]] virtual bool writeWaits(InodeId ino) const = 0;
  std::function<void(InodeId)> onWriteWait;
  // Runs under the write lease, before a read fills pages of a mapped file. The hook raises the
  // kernel's size if that size is in doubt (see SizeDoubt). With too small a size, a write-back
  // could zero appended bytes.
  std::function<Task<void>(InodeId)> onMappedFill;
  // Called when a write or a truncating open has cleared set-id bits, and after protect(). The
  // reply to such a request has no attributes, so the kernel would keep the old mode or ctime. The
  // hook must invalidate the cached attributes.
  std::function<void(InodeId)> onModeChanged;
  // Called before the reply to a write that had to wait for its lease. The write's pages may have
  // been dropped meanwhile and refilled with old data. The hook must drop those pages again. Any
  // reply that contains the file's attributes waits for that drop.
  // Also called if the kernel has cached the write's data at a wrong offset
  // (PageRequest::misplaced).
  std::function<void(InodeId, PageWait)> onLateWrite;
  // Called before the reply to a write under a shared lease, or during the recall of a mapped file.
  // Other mounts may overwrite its bytes, so the hook must drop the pages in [from, to). The write
  // has filled and unlocked them.
  std::function<Task<void>(InodeId, uint64_t from, uint64_t to)> onUnkeptWrite;

  // Called when the file's cached pages have become stale. That happens in two cases:
  //   - While serving a request for the inode, the mount finds that another client has changed it.
  //   - Written data is lost.
  // Replies with the file's attributes wait until the pages are dropped.
  std::function<void(InodeId)> onDataChanged;

  // close(2) may return before the kernel has sent the file's FUSE RELEASE request. This hook waits
  // until Filesystem::release() has been called for each close(2) of the file that has already
  // returned. The hook must not wait for a file lock, not even indirectly.
  std::function<Task<void>(InodeId)> onHearCloses;

  // Counts the kernel's requests for `cairn top --by`. May be null.
  LoadSource* load = nullptr;

 protected:
  ~KernelFiles() = default;
};

// The kernel's inodes, with their attributes and names. If a layer wraps a Filesystem and adds
// inodes (client/views), there are two KernelCache objects. The edge sets the hooks of the layer's
// object, and the layer sets the hooks of the wrapped Filesystem's object.
class KernelCache {
 public:
  virtual KernelFiles& files() = 0;

  // Returns whether the kernel references the inode. For example, the inode may be a process's
  // working directory, or a FIFO on which a process waits. If this client unlinks an inode for
  // which the hook returns true, the inode stays usable until forgotten() is called. This does not
  // apply to regular files, which stay usable as long as they are open.
  std::function<bool(InodeId)> hasInode;
  // Call when the kernel has dropped its last reference to the inode.
  virtual void forgotten(InodeId ino) = 0;

  // A Stamp lets the caller detect that a result about an inode has become stale. Take stamp() when
  // the result arrives. The result is valid as long as the inode is under a lease and its stamp()
  // is unchanged; stillTrue() checks both conditions.
  struct Stamp {
    uint64_t lease = 0;  // LeaseTable::stamp(); 0 without a lease
    uint64_t names = 0;  // Core::nameChanges: grows if this client removes names or changes xattrs
    bool operator==(const Stamp&) const = default;
  };
  [[nodiscard]] virtual Stamp stamp(InodeId ino) const = 0;
  [[nodiscard]] bool stillTrue(InodeId ino, const Stamp& then) const {
    return then.lease != 0 && then == stamp(ino);
  }

  // Returns how long the kernel may cache the attributes that the Filesystem has just returned;
  // zero forbids caching. An onForget() call ends that time early. Call mayCache() right before
  // replying to the kernel, with no wait in between.
  virtual Duration mayCache(InodeId ino) = 0;
  // mayCacheName() returns how long the kernel may cache the entry `name` of `dir`. It returns zero
  // if the entry refers to an inode other than `ino`; pass 0 for `ino` to accept any inode. An
  // onForget() call for `dir` ends the caching time early: when the hook completes, the kernel must
  // not have the name cached.
  // kPermanentName is a marker, not a time. It is returned for a name that a view always has, such
  // as `.by`. The kernel caches such a name for 0.1 s, and onForget() does not wait for that time
  // to pass. So the name can stay visible for 0.1 s after the view is removed.
  static constexpr Duration kPermanentName = Duration::max();
  virtual Duration mayCacheName(InodeId dir, const std::string& name, InodeId ino) = 0;

  // What the kernel may have cached of an inode:
  //   - kAttributes: attributes, but no pages that need to be dropped.
  //   - kPages: attributes and pages of an open file.
  //   - kUntold: the file is open, but nothing new was cached since the last invalidation began.
  //     If that invalidation has finished, onForget() does nothing. If it is still dropping pages,
  //     onForget() acts as for kPages.
  enum class Cached : uint8_t { kAttributes, kPages, kUntold };
  // Invalidates the kernel's cached attributes of the inode. With kPages, the inode's pages are
  // also dropped before the task completes; dirty mapped pages are written back first
  // (Writing::fromMapping). The hook must not wait for a request that is itself waiting for a
  // lease.
  std::function<Task<void>(InodeId, Cached)> onForget;

 protected:
  ~KernelCache() = default;
};

}  // namespace cairn::client
