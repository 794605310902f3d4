// Keeps a database's file in the kernel's page cache while the file is being written.
//
// After a write(2), the kernel fetches the file's attributes at the next read(2). If the mtime has
// changed, the kernel drops all pages of the file, although these pages contain the written data.
// So the mount *hides* the write: its reply to that fetch repeats the mtime from before the write.
// The kernel may not cache the reply. A stat(2) therefore asks the mount again and gets the true
// mtime. The kernel then drops the pages.
//
// The mount hides only writes of whole pages, because Refills can miss bytes that are
// appended to a partial page. After any other change, the kernel gets the true mtime.
//
// While a write is hidden, each read(2) costs a request for attributes. The mount counts these
// requests since the last write. It stops hiding when they have cost about as much as reading the
// cached pages again would. One thread.
#pragma once

#include <optional>
#include <unordered_map>

#include "common/base/ids.h"

namespace cairn::client {

class PageKeeper {
 public:
  // Call after a successful write of whole pages, with the file's mtime before and after it.
  void written(InodeId ino, int64_t beforeNs, int64_t afterNs);
  // Call when a read fills pages. A file is ignored until it is read through a writable descriptor.
  void filled(InodeId ino, bool writable);
  // The mtime to report to a read(2) in place of the true `mtimeNs`, if any.
  std::optional<int64_t> mtimeForRead(InodeId ino, int64_t mtimeNs, uint64_t size);
  // Call for each mtime that the kernel gets.
  void shown(InodeId ino, int64_t mtimeNs);
  void forget(InodeId ino) { files_.erase(ino); }

 private:
  struct Written {
    // The mtime that the kernel has, and the true one. Only hidden writes lie between the two.
    std::optional<int64_t> shownNs, latestNs;
    uint64_t fills = 0;  // reads that have filled pages since the kernel last dropped them
    uint64_t reads = 0;  // requests for attributes since the last write
  };
  std::unordered_map<InodeId, Written> files_;
};

}  // namespace cairn::client
