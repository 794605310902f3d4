#include "client/fuse/page_keeper.h"

#include <algorithm>

#include "client/core/kernel_cache.h"

namespace cairn::client {

void PageKeeper::written(InodeId ino, int64_t beforeNs, int64_t afterNs) {
  const auto it = files_.find(ino);
  if (it == files_.end()) return;
  Written& file = it->second;
  if (file.latestNs != beforeNs) shown(ino, beforeNs);  // the next read brings that mtime
  file.latestNs = afterNs;
  file.reads = 0;
}

void PageKeeper::filled(InodeId ino, bool writable) {
  if (writable || files_.contains(ino)) ++files_[ino].fills;
}

std::optional<int64_t> PageKeeper::mtimeForRead(InodeId ino, int64_t mtimeNs, uint64_t size) {
  // A read from an OSD takes about as long as this many requests for attributes.
  constexpr uint64_t kReadsPerFill = 8, kMostReads = 4096;
  constexpr uint64_t kBytesPerRead = 128 * kKiB;  // a small file is refilled by a few large reads
  const auto it = files_.find(ino);
  if (it == files_.end()) return std::nullopt;
  Written& file = it->second;
  if (mtimeNs != file.latestNs || mtimeNs == file.shownNs ||
      ++file.reads > std::min({kReadsPerFill * file.fills, size / kBytesPerRead, kMostReads}))
    return std::nullopt;
  return file.shownNs;
}

void PageKeeper::shown(InodeId ino, int64_t mtimeNs) {
  const auto it = files_.find(ino);
  if (it == files_.end() || it->second.shownNs == mtimeNs) return;
  Written& file = it->second;
  if (file.shownNs) file.fills = 0;  // the kernel drops the pages
  file.shownNs = file.latestNs = mtimeNs;
}

}  // namespace cairn::client
