#include "tools/gateway/open_file.h"

namespace cairn::gateway {

namespace {
std::unexpected<Error> changedWhileRead() {
  return fail(Errc::kBusy, "the file was changed through a mount while it was read");
}
}  // namespace

File own(client::Filesystem& fs, TaskScope& closes, client::Filesystem::Opened opened) {
  return {new client::Filesystem::Opened(std::move(opened)),
          [&fs, &closes](client::Filesystem::Opened* file) {
            closes.spawn(fs.release(std::move(file->handle)));
            delete file;
          }};
}

Task<Result<void>> checkUnchanged(client::Filesystem& fs, const client::Attr& seen) {
  auto now = co_await fs.getattr(seen.ino);
  CO_TRY(now);
  if (now->size != seen.size || now->mtimeNs != seen.mtimeNs) co_return changedWhileRead();
  co_return Result<void>{};
}

Task<Result<std::vector<Buffer>>> readPiece(client::Filesystem& fs, File file, ByteRange& range) {
  const uint64_t length = std::min(range.length, kMiB - range.offset % kMiB);
  auto parts = co_await fs.read(file->handle, range.offset, static_cast<uint32_t>(length),
                                {.stopsAt = range.offset + range.length});
  CO_TRY(parts);
  uint64_t got = 0;
  for (const Buffer& part : *parts) got += part.size();
  if (got != length) co_return changedWhileRead();
  range = {range.offset + length, range.length - length};
  co_return parts;
}

Task<Result<std::vector<Buffer>>> readPiece(client::Filesystem& fs, File file,
                                            const client::Attr& seen, ByteRange& range) {
  auto parts = co_await readPiece(fs, file, range);
  if (parts && range.length == 0) CO_TRY(co_await checkUnchanged(fs, seen));
  co_return parts;
}

}  // namespace cairn::gateway
