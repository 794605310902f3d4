#include "client/views/storage/shared_log.h"

#include <fcntl.h>

#include "client/views/state_directory.h"
#include "client/views/storage/coding.h"
#include "common/logging/log.h"

namespace cairn::client::views::storage {

namespace {

constexpr uint64_t kReplayStepBytes = 512 * kKiB;

template <class T>
bool isGone(const Result<T>& result) {
  return !result && (result.error().code == Errc::kStale || result.error().code == Errc::kNotFound);
}

// After the other errors of a write, such as a timeout, the OSDs may hold its bytes.
bool leavesNothing(const Error& error) {
  return error.code == Errc::kTooBig || error.outOfSpace();
}

}  // namespace

SharedLog::SharedLog(Files& files, ManifestFile& manifest, LogLimits limits)
    : files_(files),
      manifest_(manifest),
      limits_(limits),
      following_(files.env.reactor),
      appending_(files.env.reactor) {}

Task<Result<void>> SharedLog::append(std::string_view records, std::shared_ptr<Handle> lock) {
  while (true) {
    auto log = co_await openLog();
    CO_TRY(log);
    auto written = co_await appendTo(*log, records, lock);
    CO_TRY(written);
    if (*written) co_return Result<void>{};
  }
}

Task<Result<void>> SharedLog::appendFollowed(std::string_view records, std::shared_ptr<Handle> lock,
                                             LogFollower& follower) {
  auto guard = co_await following_.lock();
  const bool mayFill = leftover_.bytes != 0;
  CO_TRY(co_await append(records, std::move(lock)));
  if (!mayFill && position_.log == tail_ && position_.offset != 0) {
    handOn(records, follower);
    co_return Result<void>{};
  }
  guard.unlock();
  co_return co_await follow(follower);
}

Task<Result<uint64_t>> SharedLog::openLog() {
  auto guard = co_await appending_.lock();
  while (!tailIno_) {
    auto manifest = co_await manifest_.current();
    CO_TRY(manifest);
    tail_ = std::max(tail_, (*manifest)->firstLog);
    if (tail_ >= (*manifest)->firstLog + limits_.maxLogs)
      co_return fail(Errc::kBusyTryLater, "the logs of the view are full and wait for compaction");
    auto attr = co_await files_.findOrCreate(logName(tail_));
    if (isGone(attr)) co_return fail(Errc::kStale, "the view was removed");
    CO_TRY(attr);
    manifest = co_await manifest_.current();
    CO_TRY(manifest);
    if (tail_ < (*manifest)->firstLog || attr->size >= limits_.logBytes)
      ++tail_;
    else
      tailIno_ = attr->ino;
  }
  co_return tail_;
}

Task<Result<bool>> SharedLog::appendTo(uint64_t log, std::string_view records,
                                       std::shared_ptr<Handle> lock) {
  if (records.size() > limits_.logBytes)
    co_return fail(Errc::kTooBig, "the change is larger than a log of the view; split it");
  CO_TRY(co_await checkNotClosed(files_.fs, files_.directory));
  auto guard = co_await appending_.lock();
  if (log != tail_ || !tailIno_) co_return false;
  // After every outcome but success, openLog() looks for the open log again.
  const InodeId ino = *std::exchange(tailIno_, {});
  std::string filled;
  if (leftover_.ino == ino && leftover_.bytes > records.size())
    records = filled.assign(leftover_.bytes - records.size(), kRecordFiller).append(records);
  auto written = co_await writeAtEnd(ino, records, std::move(lock));
  if (written) {
    leftover_ = {};
    if (!*written) co_return false;
    tailIno_ = ino;
    // A removal that has closed the view during the write may have missed these records.
    if (auto open = co_await checkNotClosed(files_.fs, files_.directory); !open)
      co_return fail(Errc::kIo, "the change may be lost: " + open.error().text());
    co_return true;
  }
  if (!leavesNothing(written.error())) leftover_ = {ino, records.size()};
  if (written.error().code != Errc::kTooBig) co_return written;
  CO_TRY(co_await sealFile(ino));
  co_return false;
}

Task<Result<bool>> SharedLog::writeAtEnd(InodeId ino, std::string_view bytes,
                                         std::shared_ptr<Handle> lock) {
  auto file = co_await files_.open(ino, O_WRONLY | O_APPEND | O_DSYNC);
  if (isGone(file)) co_return false;
  CO_TRY(file);
  auto attr = co_await files_.fs.getattr(ino);
  if (isGone(attr) || (attr && attr->nlink == 0)) co_return false;
  CO_TRY(attr);
  Writing how;
  how.endAtMost = limits_.logBytes;
  how.timeline = files_.timeline;
  how.lock = std::move(lock);
  auto written =
      co_await files_.fs.write((*file)->handle, 0, files_.env.buffers.copyOf(bytesOf(bytes)), how);
  if (written) co_return true;
  files_.discard(ino);
  // The file keeps a write error, and gives it to each new handle, until an fsync has taken it.
  if (written.error().code != Errc::kTooBig) (void)co_await files_.fs.fsync((*file)->handle);
  co_return fail(written.error());
}

Task<Result<void>> SharedLog::sealFile(InodeId ino) {
  auto attr = co_await files_.fs.getattr(ino);
  if (attr && attr->size < limits_.logBytes && leftover_.ino == ino) {
    // A hole would show the leftover. The zeros take one write, so that no record can follow them.
    // If they do not fit, the log has grown over the leftover meanwhile.
    const std::string zeros(limits_.logBytes - attr->size, '\0');
    auto written = co_await writeAtEnd(ino, zeros, {});
    if (!written && written.error().code != Errc::kTooBig) co_return fail(written.error());
    leftover_ = {};
    if (written) co_return Result<void>{};
  }
  if (attr && attr->size < limits_.logBytes) {
    AttrChange change;
    change.size = limits_.logBytes;
    attr = co_await files_.fs.setattr(ino, change);
  }
  if (!isGone(attr)) CO_TRY(attr);
  co_return Result<void>{};
}

Task<Result<void>> SharedLog::seal(uint64_t log) {
  auto guard = co_await appending_.lock();
  auto attr = co_await files_.fs.lookup(files_.directory, logName(log));
  if (isGone(attr)) co_return Result<void>{};
  CO_TRY(attr);
  co_return co_await sealFile(attr->ino);
}

Task<Result<Attr>> SharedLog::followedLog() {
  // During an append of this mount, the size includes bytes that are not durable yet.
  auto guard = co_await appending_.lock();
  // The attributes of an open file cost no request while its lease stands.
  if (followedIno_ && co_await files_.open(*followedIno_, O_RDONLY | O_NOATIME)) {
    auto attr = co_await files_.fs.getattr(*followedIno_);
    if (attr && attr->nlink != 0) co_return attr;
  }
  co_return co_await files_.fs.lookup(files_.directory, logName(position_.log));
}

size_t SharedLog::handOn(std::string_view bytes, LogFollower& follower) {
  const Scanned scanned = scanRecords(bytes, [&](size_t at, const Record& record) {
    return follower.onRecord({position_.log, position_.offset + at}, record);
  });
  if (scanned.damaged != 0)
    files_.env.log.error("a view has damaged records in its log: their data is lost",
                         {{"inode", files_.directory.value},
                          {"log", position_.log},
                          {"records", uint64_t{scanned.damaged}}});
  position_.offset += scanned.bytes;
  return scanned.bytes;
}

Task<Result<void>> SharedLog::replay(Attr log, LogFollower& follower) {
  std::string bytes;
  while (position_.offset + bytes.size() < log.size) {
    const uint64_t from = position_.offset + bytes.size();
    auto more = co_await files_.read(log.ino, from, std::min(kReplayStepBytes, log.size - from));
    CO_TRY(files_.checkTimeline());
    CO_TRY(more);
    bytes += *more;
    bytes.erase(0, handOn(bytes, follower));
  }
  co_return Result<void>{};
}

Task<Result<void>> SharedLog::follow(LogFollower& follower) {
  auto guard = co_await following_.lock();
  // A view that opens between the next two reads must not show the log as missing.
  if (!followedManifest_) CO_TRY(co_await checkNotClosed(files_.fs, files_.directory));
  while (true) {
    auto log = co_await followedLog();
    auto manifest = co_await manifest_.current();
    CO_TRY(manifest);
    if (*manifest != followedManifest_) {
      CO_TRY(follower.onManifest(*manifest));
      followedManifest_ = *manifest;
    }
    followedIno_.reset();
    if (position_.log < (*manifest)->firstLog) {
      position_ = {(*manifest)->firstLog, 0};
      continue;
    }
    if (!log && log.error().code == Errc::kNotFound) co_return Result<void>{};
    CO_TRY(log);
    createdAt_ = log->btimeNs;
    auto replayed = co_await replay(*log, follower);
    if (isGone(replayed)) continue;  // compacted meanwhile
    CO_TRY(replayed);
    if (log->size < limits_.logBytes) {
      followedIno_ = log->ino;
      co_return Result<void>{};
    }
    position_ = {position_.log + 1, 0};
  }
}

}  // namespace cairn::client::views::storage
