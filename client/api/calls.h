// Implements the functions of cairn.h. Each call makes the checks that the kernel would make for a
// mount, in the same order. The calls run on the connection's thread. Pointer arguments refer to
// the memory of the calling thread, which waits meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "client/api/cairn.h"
#include "client/api/context.h"
#include "client/api/outcome.h"
#include "client/api/path.h"
#include "client/core/filesystem.h"

namespace cairn::api {

// file_calls.cc
Call open(Context& c, const char* path, int flags, uint32_t mode);
Call close(Context& c, int fd);
// For `stopsAt`, see client::Reading.
Call read(Context& c, int fd, void* data, size_t size, int64_t offset, uint64_t stopsAt);
// Appends if there is no offset.
Call write(Context& c, int fd, const void* data, size_t size, std::optional<int64_t> offset);
Call fsync(Context& c, int fd);
Call ftruncate(Context& c, int fd, int64_t size);
Call fstat(Context& c, int fd, cairn_attr* out);
Call flock(Context& c, int fd, int operation);
Call readdir(Context& c, int fd, cairn_dirent* out, size_t count);

// read_many.cc
// Sets `first` to the failure of the read with the lowest index, if any read fails.
Call readMany(Context& c, cairn_read* reads, size_t count, uint32_t concurrency,
              std::optional<Failure>* first);

// name_calls.cc
Call mkdir(Context& c, const char* path, uint32_t mode);
Call rmdir(Context& c, const char* path);
Call unlink(Context& c, const char* path);
Call rename(Context& c, const char* from, const char* to, int flags);
Call link(Context& c, const char* from, const char* to);
Call symlink(Context& c, const char* target, const char* path);

// attribute_calls.cc
cairn_attr publicAttr(const client::Attr& attr);
Call stat(Context& c, const char* path, Follow follow, cairn_attr* out);
Call truncate(Context& c, const char* path, int64_t size);
Call chmod(Context& c, const char* path, uint32_t mode);
Call chown(Context& c, const char* path, uint32_t uid, uint32_t gid, int flags);
Call utimens(Context& c, const char* path, int64_t atimeNs, int64_t mtimeNs, int flags);
Call statfs(Context& c, const char* path, cairn_capacity* out);
Call readlink(Context& c, const char* path, char* out, size_t size);
Call getxattr(Context& c, const char* path, const char* name, void* out, size_t size);
Call listxattr(Context& c, const char* path, char* out, size_t size);
Call setxattr(Context& c, const char* path, const char* name, const void* value, size_t size,
              int flags);
Call removexattr(Context& c, const char* path, const char* name);

}  // namespace cairn::api
