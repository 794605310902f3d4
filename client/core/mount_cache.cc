// Decides which metadata the mount fetches ahead, and which it keeps while unused.
#include <algorithm>

#include "client/core/mount.h"

namespace cairn::client {

namespace {
// In a local network, one lookup takes as long as listing about this many entries. So a listing
// that no program needs at most doubles the cost of the lookups that caused it.
constexpr uint64_t kEntriesPerLookup = 32;
constexpr uint32_t kEntriesListedAtOnce = 1024;
constexpr uint64_t kBytesPerCachedInode = kKiB;
}  // namespace

size_t Mount::cachedInodesLimit() const {
  return std::min<size_t>(maps_.keptLeases(), options_.metadataCacheBytes / kBytesPerCachedInode);
}

bool Mount::worthKeeping(InodeId ino) {
  return cachedInodesLimit() != 0 && mds_.names().knowsAnythingOf(ino);
}

bool Mount::crowded() {
  return leases_.size() > cachedInodesLimit() || mds_.names().bytes() > options_.metadataCacheBytes;
}

// After another client has changed `dir`, it is likely to change the files in `dir`, as `rm -r`
// does. Returning the files' idle leases now saves one recall for each file. These leases are of
// little use anyway, because the mount forgets the names in `dir`.
void Mount::returnFilesIn(InodeId dir) {
  for (InodeId ino : mds_.names().nonDirectoriesIn(dir)) leases_.returnIfIdle(ino);
}

// A reconnect ends soft leases, and so drops the pages of open files. To keep the pages of a large
// file, the mount replaces the file's soft lease with a normal one.
void Mount::noteOpenToRead(const Attr& file) {
  openedToReadAt_ = env_.reactor.now();
  if (file.size > kPieceSize && leases_.soft(file.ino)) scope_.spawn(harden(file.ino));
}

// After an error, the lease stays soft.
Task<void> Mount::harden(InodeId ino) {
  if (const auto granted = co_await mds_.lease(ino, LeaseMode::kRead)) files_.see(granted->attr);
}

// If true, lookups and listings also ask for the chunk id of small files (MdsRequest.withChunk).
// That costs the MDS one more read for each file, which would be wasted on `ls` or `du`.
bool Mount::readsFiles() const {
  return openedToReadAt_ && env_.reactor.now() - *openedToReadAt_ < 10s;
}

// Programs such as git and compilers ask for many names in a directory without listing it.
void Mount::noteLookup(InodeId dir, const std::string& name) {
  NameCache& names = mds_.names();
  const std::optional<InodeId> known = names.name(dir, name);
  if (known && (!*known || names.attr(*known) != nullptr)) return;
  const ServerAttr* attr = names.attr(dir);
  if (attr == nullptr || attr->size >= cachedInodesLimit() / 2) return;
  // Listing a delegated directory would send its queued changes early.
  if (leases_.held(dir) != LeaseMode::kRead) return;
  if (names.countMiss(dir) == 2 + attr->size / kEntriesPerLookup) scope_.spawn(listAhead(dir));
}

// Ignores errors: each later lookup then sends its own request, and reports its own error.
Task<void> Mount::listAhead(InodeId dir) {
  const uint64_t since = leases_.since(dir);
  for (uint64_t cookie = 0; since != 0 && leases_.since(dir) == since;) {
    const auto listed =
        co_await mds_.readdir(dir, cookie, kEntriesListedAtOnce, true, readsFiles());
    if (!listed || listed->page.end || listed->page.entries.empty()) break;
    cookie = listed->page.entries.back().cookie;
  }
}

}  // namespace cairn::client
