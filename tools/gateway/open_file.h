// Opens and reads files for the protocols that serve them. One reactor thread. Each argument that
// is a reference must outlive the call.
#pragma once

#include "client/core/filesystem.h"
#include "tools/gateway/http_content.h"

namespace cairn::gateway {

// An open file. It is closed in the background when the last copy of the pointer is destroyed.
using File = std::shared_ptr<client::Filesystem::Opened>;

// True if the error says that a name or an inode no longer exists.
inline bool vanished(const Error& error) {
  return error.code == Errc::kNotFound || error.code == Errc::kStale;
}
inline bool plainDirectory(const client::Attr& attr) {
  return S_ISDIR(attr.mode) && !attr.view;
}

// The task that closes the file runs in `closes`. `fs` and `closes` must outlive the file.
File own(client::Filesystem& fs, TaskScope& closes, client::Filesystem::Opened opened);

// Fails with kBusy if the file no longer has the size and the mtime of `seen`.
Task<Result<void>> checkUnchanged(client::Filesystem& fs, const client::Attr& seen);
// Reads the next piece of the range, at most 1 MiB, and removes it from `range`.
// Errors: kBusy if the file ends before the piece does.
Task<Result<std::vector<Buffer>>> readPiece(client::Filesystem& fs, File file, ByteRange& range);
// The same, but reading the last piece includes checkUnchanged().
Task<Result<std::vector<Buffer>>> readPiece(client::Filesystem& fs, File file,
                                            const client::Attr& seen, ByteRange& range);

}  // namespace cairn::gateway
