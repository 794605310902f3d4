// The exported functions. They run on the caller's thread, and hand the work to the connection's.
#include "client/api/cairn.h"

#include <pthread.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>

#include "client/api/calls.h"
#include "client/api/registry.h"

namespace api = cairn::api;

namespace {

thread_local char lastError[1024];

int report(const api::Failure& failure) {
  std::snprintf(lastError, sizeof lastError, "%s",
                failure.cause.empty() ? std::strerror(failure.number) : failure.cause.c_str());
  return -failure.number;
}

// Turns the outcome of `body`, or its exception, into a C result.
int64_t guarded(const auto& body) noexcept {
  // The connection's thread uses the caller's stack, which a cancellation would free.
  int cancelState = 0;
  ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancelState);
  int64_t result = 0;
  try {
    const api::Outcome<int64_t> outcome = body();
    result = outcome ? *outcome : report(outcome.error());
  } catch (...) {
    result = report(api::caughtFailure());
  }
  ::pthread_setcancelstate(cancelState, nullptr);
  return result;
}

int64_t call(cairn_fs* fs, auto function, auto... arguments) {
  return guarded([&]() -> api::Outcome<int64_t> {
    auto connection = api::findConnection(fs);
    TRY(connection);
    return (*connection)->run([&](api::Context& c) { return function(c, arguments...); });
  });
}

int callByPath(cairn_fs* fs, auto function, auto... arguments) {
  int64_t result = -ESTALE;
  for (int i = 0; i < api::kPathTries && result == -ESTALE; ++i)
    result = call(fs, function, arguments...);
  return static_cast<int>(result);
}

void discard(cairn_fs* fs) {
  guarded([fs] {
    api::removeConnection(fs);
    return 0;
  });
}

}  // namespace

const char* cairn_last_error(void) {
  return lastError;
}

int cairn_connect(const char* mds, const char* key_file, uint32_t timeout_ms, cairn_fs** fs) {
  return cairn_connect_with(mds, key_file, timeout_ms, nullptr, fs);
}

int cairn_connect_with(const char* mds, const char* key_file, uint32_t timeout_ms,
                       const char* options, cairn_fs** fs) {
  return guarded([&]() -> api::Outcome<int64_t> {
    if (fs == nullptr) return api::refuse(EFAULT, "the pointer for the connection is NULL");
    *fs = nullptr;
    auto added = api::addConnection();
    TRY(added);
    const int64_t result = call(*added, api::openSession, mds, key_file, timeout_ms, options);
    if (result < 0)
      discard(*added);
    else
      *fs = *added;
    return result;
  });
}

int cairn_disconnect(cairn_fs* fs) {
  const int result = call(fs, api::closeSession);
  discard(fs);
  return result;
}

int cairn_umask(cairn_fs* fs, uint32_t mask) {
  return call(fs, api::setUmask, mask);
}

int cairn_sync(cairn_fs* fs) {
  return call(fs, api::sync);
}

int cairn_counters(cairn_fs* fs, char* text, size_t size) {
  return call(fs, api::counters, text, size);
}

int cairn_open(cairn_fs* fs, const char* path, int flags, uint32_t mode) {
  return callByPath(fs, api::open, path, flags, mode);
}

int cairn_close(cairn_fs* fs, int fd) {
  return call(fs, api::close, fd);
}

int64_t cairn_pread(cairn_fs* fs, int fd, void* data, size_t size, int64_t offset) {
  return call(fs, api::read, fd, data, size, offset, UINT64_MAX);
}

int64_t cairn_pwrite(cairn_fs* fs, int fd, const void* data, size_t size, int64_t offset) {
  return call(fs, api::write, fd, data, size, offset);
}

int64_t cairn_append(cairn_fs* fs, int fd, const void* data, size_t size) {
  return call(fs, api::write, fd, data, size, std::nullopt);
}

int cairn_fsync(cairn_fs* fs, int fd) {
  return call(fs, api::fsync, fd);
}

int cairn_ftruncate(cairn_fs* fs, int fd, int64_t size) {
  return call(fs, api::ftruncate, fd, size);
}

int cairn_fstat(cairn_fs* fs, int fd, cairn_attr* attr) {
  return call(fs, api::fstat, fd, attr);
}

int cairn_flock(cairn_fs* fs, int fd, int operation) {
  return call(fs, api::flock, fd, operation);
}

int cairn_readdir(cairn_fs* fs, int fd, cairn_dirent* entries, size_t count) {
  return call(fs, api::readdir, fd, entries, count);
}

int64_t cairn_read_many(cairn_fs* fs, cairn_read* reads, size_t count, uint32_t concurrency) {
  std::optional<api::Failure> first;
  const int64_t result = call(fs, api::readMany, reads, count, concurrency, &first);
  if (first) report(*first);
  return result;
}

void cairn_free(void* data) {
  std::free(data);
}

int cairn_mkdir(cairn_fs* fs, const char* path, uint32_t mode) {
  return callByPath(fs, api::mkdir, path, mode);
}

int cairn_rmdir(cairn_fs* fs, const char* path) {
  return callByPath(fs, api::rmdir, path);
}

int cairn_unlink(cairn_fs* fs, const char* path) {
  return callByPath(fs, api::unlink, path);
}

int cairn_rename(cairn_fs* fs, const char* from, const char* to, int flags) {
  return callByPath(fs, api::rename, from, to, flags);
}

int cairn_link(cairn_fs* fs, const char* from, const char* to) {
  return callByPath(fs, api::link, from, to);
}

int cairn_symlink(cairn_fs* fs, const char* target, const char* path) {
  return callByPath(fs, api::symlink, target, path);
}

int cairn_stat(cairn_fs* fs, const char* path, cairn_attr* attr) {
  return callByPath(fs, api::stat, path, api::Follow::kAlways, attr);
}

int cairn_lstat(cairn_fs* fs, const char* path, cairn_attr* attr) {
  return callByPath(fs, api::stat, path, api::Follow::kIfSlash, attr);
}

int cairn_truncate(cairn_fs* fs, const char* path, int64_t size) {
  return callByPath(fs, api::truncate, path, size);
}

int cairn_chmod(cairn_fs* fs, const char* path, uint32_t mode) {
  return callByPath(fs, api::chmod, path, mode);
}

int cairn_chown(cairn_fs* fs, const char* path, uint32_t uid, uint32_t gid, int flags) {
  return callByPath(fs, api::chown, path, uid, gid, flags);
}

int cairn_utimens(cairn_fs* fs, const char* path, int64_t atime_ns, int64_t mtime_ns, int flags) {
  return callByPath(fs, api::utimens, path, atime_ns, mtime_ns, flags);
}

int cairn_statfs(cairn_fs* fs, const char* path, cairn_capacity* capacity) {
  return callByPath(fs, api::statfs, path, capacity);
}

int cairn_readlink(cairn_fs* fs, const char* path, char* target, size_t size) {
  return callByPath(fs, api::readlink, path, target, size);
}

int cairn_getxattr(cairn_fs* fs, const char* path, const char* name, void* value, size_t size) {
  return callByPath(fs, api::getxattr, path, name, value, size);
}

int cairn_listxattr(cairn_fs* fs, const char* path, char* names, size_t size) {
  return callByPath(fs, api::listxattr, path, names, size);
}

int cairn_setxattr(cairn_fs* fs, const char* path, const char* name, const void* value, size_t size,
                   int flags) {
  return callByPath(fs, api::setxattr, path, name, value, size, flags);
}

int cairn_removexattr(cairn_fs* fs, const char* path, const char* name) {
  return callByPath(fs, api::removexattr, path, name);
}
