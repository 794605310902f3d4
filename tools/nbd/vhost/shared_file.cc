#include "tools/nbd/vhost/shared_file.h"

#include <sys/mman.h>
#include <sys/stat.h>

#include <cerrno>

namespace cairn::nbd::vhost {

Result<SharedFile> SharedFile::map(int fd, uint64_t offset, uint64_t size) {
  struct stat st{};
  if (::fstat(fd, &st) != 0) return fail(errnoError(errno, "shared memory"));
  const auto whole = static_cast<uint64_t>(st.st_size);
  if (offset > whole || size > whole - offset || offset % 16 != 0)
    return fail(Errc::kBadMessage, "the shared memory is misaligned, or larger than its file");
  // A part of a file with huge pages could not be unmapped unless it were aligned to them.
  void* start = ::mmap(nullptr, whole, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, fd, 0);
  if (start == MAP_FAILED) return fail(errnoError(errno, "cannot map shared memory"));
  (void)::madvise(start, whole, MADV_DONTDUMP);  // keeps the guest's secrets out of core dumps
  SharedFile file;
  file.mapping_ = {start, [whole](void* at) { ::munmap(at, whole); }};
  file.bytes_ = {static_cast<uint8_t*>(start) + offset, size};
  return file;
}

}  // namespace cairn::nbd::vhost
