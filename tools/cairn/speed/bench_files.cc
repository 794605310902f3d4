#include "tools/cairn/speed/bench_files.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/text.h"
#include "common/reactor/clock.h"

namespace cairn::tools::speed {

BenchData::BenchData(uint64_t seed) : pattern_(kBytes / kBlockSize), space_(kBytes / kBlockSize) {
  SeededRandom random(seed);
  for (Block& block : pattern_)
    for (uint64_t& word : block.words) word = random.next();
}

const void* BenchData::contents(uint64_t file, uint64_t offset, size_t size) {
  Block* const first = &pattern_[offset % kBytes / kBlockSize];
  for (size_t i = 0; i < size / kBlockSize; ++i) {
    first[i].words[0] = file;
    first[i].words[1] = offset + i * kBlockSize;
  }
  return first;
}

Result<std::unique_ptr<BenchFile>> BenchFile::open(const std::string& path, int flags,
                                                   uint64_t number, BenchData& data) {
  const int fd = ::open(path.c_str(), flags | O_CLOEXEC, 0600);
  if (fd < 0) {
    const int err = errno;
    return fail(errnoError(err, "cannot open " + quotedName(path)));
  }
  return std::make_unique<BenchFile>(fd, path, number, data);
}

std::unexpected<Error> BenchFile::failed(int err, const char* action) const {
  Error error = errnoError(err, std::string("cannot ") + action + " " + quotedName(path_));
  if (err == ENOSPC || err == EDQUOT || err == EFBIG)
    error.message += "; give a smaller --size or fewer --files";
  return fail(std::move(error));
}

Result<void> BenchFile::write(uint64_t offset, size_t size) {
  const auto* bytes = static_cast<const char*>(data_.contents(number_, offset, size));
  for (size_t done = 0; done < size;) {
    const ssize_t n =
        ::pwrite(file_.fd, bytes + done, size - done, static_cast<off_t>(offset + done));
    if (n <= 0) return failed(n < 0 ? errno : EIO, "write");
    done += static_cast<size_t>(n);
  }
  return {};
}

Result<void> BenchFile::readAndVerify(uint64_t offset, size_t size) {
  auto* bytes = static_cast<char*>(data_.space());
  size_t done = 0;
  while (done < size) {
    const ssize_t n =
        ::pread(file_.fd, bytes + done, size - done, static_cast<off_t>(offset + done));
    if (n < 0) return failed(errno, "read");
    if (n == 0) break;
    done += static_cast<size_t>(n);
  }
  const auto* wanted = static_cast<const char*>(data_.contents(number_, offset, size));
  if (done == size && std::memcmp(bytes, wanted, size) == 0) return {};
  const auto equal =
      static_cast<uint64_t>(std::mismatch(bytes, bytes + done, wanted).first - bytes);
  return fail(Errc::kCorrupt, quotedName(path_) + " differs from the written data at byte " +
                                  std::to_string(offset + equal) +
                                  "; check the filesystem, its disks and this machine's memory");
}

Result<void> BenchFile::sync() {
  if (::fsync(file_.fd) != 0) return failed(errno, "sync");
  return {};
}

Result<void> BenchFile::syncData() {
  if (::fdatasync(file_.fd) != 0) return failed(errno, "sync");
  return {};
}

bool BenchFile::evict(uint64_t size) {
  if (::posix_fadvise(file_.fd, 0, 0, POSIX_FADV_DONTNEED) != 0) return false;
  const auto pageBytes = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  for (uint64_t at = 0; at < size; at += kGiB) {
    const size_t length = std::min(size - at, kGiB);
    void* map = ::mmap(nullptr, length, PROT_READ, MAP_SHARED, file_.fd, static_cast<off_t>(at));
    if (map == MAP_FAILED) return false;
    std::vector<unsigned char> pages(roundUp(length, pageBytes) / pageBytes);
    const bool known = ::mincore(map, length, pages.data()) == 0;
    ::munmap(map, length);
    if (!known || std::ranges::any_of(pages, [](unsigned char page) { return (page & 1) != 0; }))
      return false;
  }
  return true;
}

}  // namespace cairn::tools::speed
