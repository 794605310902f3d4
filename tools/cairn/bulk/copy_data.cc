#include "tools/cairn/bulk/copy_data.h"

#include <algorithm>
#include <cstring>
#include <mutex>
#include <semaphore>

#include "common/base/units.h"

namespace cairn::tools::bulk {

namespace {

// With more, the read-ahead of a mount would not fit into its memory.
constexpr int kLargeCopiesAtOnce = 4;
constexpr uint64_t kPartsAtOnce = 4;  // of one file
constexpr uint64_t kLargeCopyBytes = 8 * kMiB;
constexpr uint64_t kStepBytes = kMiB;

// Files in /proc and /sys have sizes that say nothing about their data.
Result<void> sizeIsWrong(const Node& source) {
  TRY(checkUnchanged(source));
  return fail(Errc::kNotSupported, "has more or less data than its size says; copy it with cp(1)");
}

Result<void> checkEndsAtSize(const Node& source) {
  const auto size = static_cast<off_t>(source.status.stx_size);
  if (size == 0) ::fcntl(source.fd(), F_SETFL, O_NONBLOCK);  // some files in /proc wait for data
  char byte = 0;
  const ssize_t n = ::pread(source.fd(), &byte, 1, size);
  if (n < 0) return callFailed("cannot read");
  return n == 0 ? Result<void>() : sizeIsWrong(source);
}

struct FilePart {
  uint64_t from = 0, to = 0;
};

// Hands out the ranges in which any of the files has data. A range begins at a multiple of the
// block size, and lies within one chunk, so that the threads keep different OSDs busy.
class FileParts {
 public:
  FileParts(uint64_t size, std::vector<const Node*> files) : size_(size), files_(std::move(files)) {
    const auto dense = [&](const Node* file) { return file->status.stx_blocks * 512 >= size; };
    if (size <= kStepBytes && std::ranges::any_of(files_, dense)) data_.to = size;
  }

  std::optional<FilePart> next() {
    const std::lock_guard lock(mutex_);
    if (data_.from == data_.to && data_.to < size_) findData();
    if (data_.from == data_.to) return std::nullopt;
    const uint64_t from = data_.from;
    data_.from = std::min(data_.to, roundDown(from, kChunkSize) + kChunkSize);
    return FilePart{from, data_.from};
  }

  void stop() {
    const std::lock_guard lock(mutex_);
    data_ = {size_, size_};
  }

 private:
  // If a filesystem cannot tell, all the rest counts as data.
  void findData() {
    const auto at = static_cast<off_t>(data_.to);
    data_ = {size_, size_};
    for (const Node* file : files_) {
      const off_t data = ::lseek(file->fd(), at, SEEK_DATA);
      if (data < 0 && errno == ENXIO) continue;
      const off_t hole = data < at ? -1 : ::lseek(file->fd(), data, SEEK_HOLE);
      const uint64_t from = roundDown(static_cast<uint64_t>(std::max(data, at)), kBlockSize);
      const uint64_t to = hole <= data ? size_ : roundUp(static_cast<uint64_t>(hole), kBlockSize);
      if (from < data_.from) data_ = {from, std::min(to, size_)};
    }
  }

  const uint64_t size_;
  const std::vector<const Node*> files_;
  std::mutex mutex_;  // guards `data_`
  FilePart data_;     // the rest of the range that findData() found
};

// Calls `work` in one thread, or in several for a large file. The first error stops all of them.
Result<void> workOnParts(const Node& source, FileParts& parts,
                         const std::function<Result<void>(const Node& in)>& work) {
  if (source.status.stx_size <= kLargeCopyBytes) return work(source);
  static std::counting_semaphore<> turns(kLargeCopiesAtOnce);
  std::mutex mutex;
  Result<void> outcome;
  turns.acquire();
  const uint64_t chunks = roundUp(source.status.stx_size, kChunkSize) / kChunkSize;
  runInThreads(std::min(chunks, kPartsAtOnce), [&] {
    const Node in(source.reopen());  // read-ahead follows one position for each open file
    auto done = work(in.error == 0 ? in : source);
    if (done) return;
    parts.stop();
    const std::lock_guard lock(mutex);
    if (outcome) outcome = std::move(done);
  });
  turns.release();
  return outcome;
}

// Aligned for direct I/O.
struct alignas(kBlockSize) StepBuffers {
  char source[kStepBytes], copy[kStepBytes];
};
StepBuffers& stepBuffers() {
  thread_local const auto buffers = std::make_unique_for_overwrite<StepBuffers>();
  return *buffers;
}

// Asks for whole blocks, as direct I/O demands. Returns false at an early end of the file.
Result<bool> readStep(const Node& file, char* to, uint64_t at, uint64_t length, const char* what) {
  for (uint64_t done = 0; done < length;) {
    const ssize_t n = ::pread(file.fd(), to + done, roundUp(length, kBlockSize) - done,
                              static_cast<off_t>(at + done));
    if (n < 0) return callFailed(what);
    if (n == 0) return false;
    done += static_cast<uint64_t>(n);
  }
  return true;
}

Result<void> readSource(const Node& source, uint64_t at, uint64_t length) {
  const auto whole = readStep(source, stepBuffers().source, at, length, "cannot read");
  if (!whole) return fail(whole.error());
  if (!*whole) return sizeIsWrong(source);
  return {};
}

Result<void> movePart(const Node& source, const Node& copy, FilePart part, ByteTally& bytes) {
  for (uint64_t at = part.from; at < part.to; at += kStepBytes) {
    const uint64_t length = std::min(kStepBytes, part.to - at);
    TRY(readSource(source, at, length));
    for (uint64_t done = 0; done < length;) {
      const ssize_t n = ::pwrite(copy.fd(), stepBuffers().source + done, length - done,
                                 static_cast<off_t>(at + done));
      if (n < 0) return callFailed("cannot write the copy");
      done += static_cast<uint64_t>(n);
    }
    bytes += length;
  }
  return {};
}

// Returns the rest of the part. After an error, movePart() either does the work or tells which side
// has failed. A full target and a failed device are final: the call may report them only once.
Result<FilePart> sharePart(const Node& source, const Node& copy, FilePart part, ByteTally& bytes) {
  while (part.from < part.to) {
    auto in = static_cast<off_t>(part.from), out = in;
    const ssize_t n = ::copy_file_range(source.fd(), &in, copy.fd(), &out, part.to - part.from, 0);
    if (n < 0 && (errno == ENOSPC || errno == EDQUOT || errno == EIO))
      return callFailed("cannot copy the data");
    if (n <= 0) break;
    part.from += static_cast<uint64_t>(n);
    bytes += static_cast<uint64_t>(n);
  }
  return part;
}

}  // namespace

Result<void> copyData(const Node& source, const Node& copy, ByteTally& bytes) {
  const uint64_t size = source.status.stx_size;
  FileParts parts(size, {&source});
  const bool shares = source.device() == copy.device();
  std::atomic<bool> endsInHole = size != 0;
  const auto work = [&](const Node& in) -> Result<void> {
    while (const auto part = parts.next()) {
      const auto rest = shares ? sharePart(in, copy, *part, bytes) : *part;
      if (!rest) return fail(rest.error());
      TRY(movePart(in, copy, *rest, bytes));
      if (part->to == size) endsInHole = false;
    }
    return {};
  };
  // Cairn can place a chunk beside its source only while it lies past the end of the copy. So
  // shared parts go in order, and the size is set last.
  TRY(shares ? work(source) : workOnParts(source, parts, work));
  if (endsInHole && ::ftruncate(copy.fd(), static_cast<off_t>(size)) != 0)
    return callFailed("cannot set the copy's size");
  return checkEndsAtSize(source);
}

Result<bool> sameData(const Node& source, const Node& copy, std::atomic<uint64_t>& bytes) {
  const auto openCopy = [&] {
    const int direct = copy.reopen(O_DIRECT);
    return direct < 0 && errno == EINVAL ? copy.reopen() : direct;
  };
  const Node stored(openCopy());
  if (stored.error != 0) return fail(errnoError(stored.error, "cannot open the copy"));
  FileParts parts(source.status.stx_size, {&source, &stored});
  std::atomic<bool> same = true;
  TRY(workOnParts(source, parts, [&](const Node& in) -> Result<void> {
    StepBuffers& buffers = stepBuffers();
    for (std::optional<FilePart> part; same && (part = parts.next());)
      for (uint64_t at = part->from; same && at < part->to; at += kStepBytes) {
        const uint64_t length = std::min(kStepBytes, part->to - at);
        TRY(readSource(in, at, length));
        const auto whole = readStep(stored, buffers.copy, at, length, "cannot read the copy");
        if (!whole && whole.error().code == Errc::kIo)
          return fail(Errc::kCorrupt, whole.error().message);
        if (!whole) return fail(whole.error());
        if (!*whole || std::memcmp(buffers.source, buffers.copy, length) != 0) same = false;
        bytes += length;
      }
    return {};
  }));
  return same.load();
}

Result<void> checkUnchanged(const Node& source) {
  Status now{};
  if (::statx(source.fd(), "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &now) != 0)
    return callFailed("cannot read");
  const Status& before = source.status;
  if (source.type() == S_IFDIR) {
    if (sameTime(now.stx_mtime, before.stx_mtime)) return {};
    return fail(Errc::kBusy,
                "its entries changed during the run, so the copy may lack some; run the command "
                "again, or copy from a snapshot");
  }
  if (now.stx_size != before.stx_size || !sameTime(now.stx_mtime, before.stx_mtime) ||
      !sameTime(now.stx_ctime, before.stx_ctime))
    return fail(
        Errc::kBusy,
        "changed while it was read, and was not copied; run the command again, or copy from "
        "a snapshot");
  return {};
}

}  // namespace cairn::tools::bulk
