// Opens and reads files before a program asks for them (walk_pattern.h).
//
// A file that can be opened locally is only read. Any other file enters `ahead_`.
// A file in `ahead_` is open at the MDS, so a removal keeps it. It does not count in File::opens,
// because the kernel has not opened it. If open() takes the entry, the last close releases the
// file. Otherwise releaseAhead() does.
#include "client/core/file_table.h"

namespace cairn::client {

namespace {
// Limits the prefetched data to 64 MiB.
constexpr size_t kMaxOpenedAhead = 256;
}  // namespace

void File::prefetch() {
  if (size() > ReadPattern::kSmallFile || pending() || kernel_.shownBytes(size()) != 0) return;
  if (const auto use = tryEnter(LeaseMode::kRead, Urgency::kCanWait))
    readAhead(0, size(), core_.io.session());
}

void FileTable::openAhead(InodeId ino) {
  if (core_.options.readaheadBytes == 0) return;
  // A release in flight must not reach the MDS after the open.
  if (ahead_.size() >= kMaxOpenedAhead || ahead_.contains(ino) || reports_.releasing(ino) ||
      closing_.contains(ino))
    return;
  auto file = get(ino);
  if (file->opens != 0) return;
  // The kernel may have pages from an earlier File, and a lookup may load this File before the
  // reply does.
  if (!file->loaded()) file->kernel().dropAtOpen();
  if (loadCached(*file)) return file->prefetch();
  reports_.cancelRelease(ino);
  ahead_.emplace(ino, Ahead{file, std::nullopt, core_.io.session()});
  core_.scope.spawn(askAhead(std::move(file)));
}

Task<void> FileTable::askAhead(std::shared_ptr<File> file) {
  const InodeId ino = file->ino();
  const File::Asked asked = file->asking();
  auto entry = co_await core_.mds.open(ino, false);
  if (entry) {
    // The later open() sends no request and cannot see a change of the data, so record it now.
    if (!file->learn(*entry, asked)) file->kernel().dropAtOpen();
    ahead_.at(ino).openedAt = core_.env.reactor.now();
    file->prefetch();
  } else {
    ahead_.erase(ino);
    if (file->opens == 0) {
      queueRelease(ino);  // the MDS may have registered the open
      if (!file->loaded()) forget(ino);
    }
  }
  aheadReplied_.fire();
}

// Removes the entry, and returns true if the file is open at the MDS. The caller must release the
// inode even if the result is false.
Task<bool> FileTable::takeAhead(InodeId ino) {
  while (ahead_.contains(ino) && !ahead_.at(ino).openedAt) co_await aheadReplied_.wait();
  const auto taken = ahead_.extract(ino);
  co_return !taken.empty() && taken.mapped().session == core_.io.session();
}

void FileTable::releaseAhead(TimePoint openedBefore) {
  for (auto it = ahead_.begin(); it != ahead_.end();) {
    const InodeId ino = it->first;
    const Ahead& ahead = it->second;
    const bool old = ahead.openedAt && *ahead.openedAt < openedBefore;
    if (!old || ahead.file->opens != 0 || closing_.contains(ino)) {
      ++it;
      continue;
    }
    it = ahead_.erase(it);
    queueRelease(ino);
  }
}

}  // namespace cairn::client
