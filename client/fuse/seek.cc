#include "client/fuse/seek.h"

#include <unistd.h>

#include <algorithm>

namespace cairn::client {

namespace {

// Also true if the bytes cannot be read: reporting a hole as data is always safe.
Task<bool> mayBeZeros(Filesystem& fs, std::shared_ptr<Handle> file, uint64_t from, uint64_t to) {
  const auto parts = co_await fs.read(std::move(file), from, static_cast<uint32_t>(to - from),
                                      {.quiet = true, .stopsAt = to});
  co_return !parts || std::ranges::all_of(*parts, [](const Buffer& part) {
    return std::ranges::all_of(part.bytes(), [](uint8_t byte) { return byte == 0; });
  });
}

}  // namespace

Task<Result<uint64_t>> seekForKernel(Filesystem& fs, std::shared_ptr<Handle> file, uint64_t offset,
                                     int whence) {
  auto hole = co_await fs.seek(file, offset, whence);
  if (whence != SEEK_HOLE) co_return hole;
  for (uint64_t start = offset; hole && *hole > start;) {  // the data before the hole begins there
    const auto data = co_await fs.seek(file, *hole, SEEK_DATA);
    if (!data && data.error().code == Errc::kNoAttribute) break;
    CO_TRY(data);
    if (*data - *hole >= kPreferredIoBytes) break;
    // If the last buffer begins before `start`, earlier rounds have found that part to be zeros.
    const uint64_t from =
        std::max(start, offset + roundDown(*hole - 1 - offset, kPreferredIoBytes));
    // Mostly the first block decides.
    const uint64_t rest = std::min(*hole, from + kBlockSize);
    if (!co_await mayBeZeros(fs, file, from, rest)) break;
    if (rest < *hole && !co_await mayBeZeros(fs, file, rest, *hole)) break;
    if (co_await unwanted()) co_return fail(Errc::kCanceled, "the calling process was killed");
    start = *data;
    hole = co_await fs.seek(file, start, SEEK_HOLE);
  }
  co_return hole;
}

}  // namespace cairn::client
