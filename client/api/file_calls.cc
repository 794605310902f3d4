// Calls that make or use a descriptor.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <memory>
#include <utility>

#include "client/api/calls.h"
#include "common/base/buffer.h"
#include "common/base/units.h"
#include "common/locks/lock_ranges.h"
#include "common/reactor/pulse.h"

namespace cairn::api {
namespace {

// A large transfer yields after each step, so that recalls and keepalives are not delayed.
constexpr size_t kStepBytes = kMiB;
constexpr size_t kPageEntries = 1024;

// Keeps a descriptor open during a call.
struct Use {
  std::shared_ptr<Descriptor> file;
  RangeLock::Guard guard;
};

Task<Outcome<Use>> useDescriptor(Context& c, int fd) {
  const auto found = c.descriptors.find(fd);
  if (found == c.descriptors.end()) co_return refuse(EBADF);
  auto file = found->second;
  // Calls on a directory take turns, because they share its position.
  auto guard = co_await file->inUse.lock(0, 1, !file->handle);
  co_return Use{std::move(file), std::move(guard)};
}

// Numbers are reused as late as possible, so that a use after a close fails.
int addDescriptor(Context& c, InodeId ino, int flags, std::shared_ptr<client::Handle> handle) {
  auto file = std::make_shared<Descriptor>(c.env.reactor);
  file->ino = ino;
  file->flags = flags;
  file->handle = std::move(handle);
  do {
    c.lastFd = c.lastFd % INT_MAX + 1;
  } while (!c.descriptors.emplace(c.lastFd, file).second);
  return c.lastFd;
}

Outcome<> checkOpenFlags(int flags) {
  if ((flags & O_PATH) != 0 || (flags & O_TMPFILE) == O_TMPFILE)
    return refuse(EOPNOTSUPP, "O_PATH and O_TMPFILE are not supported");
  if ((flags & O_ACCMODE) == O_ACCMODE) return refuse(EINVAL, "O_WRONLY excludes O_RDWR");
  if ((flags & O_CREAT) != 0 && (flags & O_DIRECTORY) != 0)
    return refuse(EINVAL, "O_CREAT excludes O_DIRECTORY");
  return {};
}

Follow followOfOpen(int flags) {
  if ((flags & O_CREAT) != 0)
    return (flags & (O_EXCL | O_NOFOLLOW)) != 0 ? Follow::kNever : Follow::kUnlessSlash;
  return (flags & O_NOFOLLOW) != 0 ? Follow::kIfSlash : Follow::kAlways;
}

Call openExisting(Context& c, client::Attr attr, int flags) {
  if (S_ISDIR(attr.mode)) {
    if ((flags & (O_ACCMODE | O_CREAT | O_TRUNC)) != 0) co_return refuse(EISDIR);
    CO_TRY(refuseView(attr));
    co_return addDescriptor(c, attr.ino, flags, nullptr);
  }
  if ((flags & O_DIRECTORY) != 0) co_return refuse(ENOTDIR);
  if (S_ISLNK(attr.mode)) co_return refuse(ELOOP, "O_NOFOLLOW met a symbolic link");
  if (!S_ISREG(attr.mode)) co_return refuse(ENXIO, "devices, FIFOs and sockets need a mount");
  if ((flags & (O_ACCMODE | O_TRUNC)) != 0) CO_TRY(c.checkWritable());
  auto opened = co_await c.fs->open(attr.ino, flags, c.clearsSuid(), c.maker.caller);
  // The inode is gone, but its name may now mean another file.
  if (!opened && opened.error().code == Errc::kNotFound) co_return refuse(ESTALE);
  CO_TRY(opened);
  co_return addDescriptor(c, attr.ino, flags, opened->handle);
}

Outcome<> checkTransfer(const void* data, size_t size, int64_t offset) {
  if (offset < 0 || size > static_cast<uint64_t>(INT64_MAX - offset))
    return refuse(EINVAL, "the offset is out of range");
  if (data == nullptr && size != 0) return refuse(EFAULT, "the buffer is NULL");
  return {};
}

Outcome<LockType> lockTypeOf(int operation) {
  switch (operation & ~LOCK_NB) {
    case LOCK_SH:
      return LockType::kRead;
    case LOCK_EX:
      return LockType::kWrite;
    case LOCK_UN:
      return LockType::kNone;
    default:
      return refuse(EINVAL, "unknown lock operation");
  }
}

}  // namespace

Call open(Context& c, const char* path, int flags, uint32_t mode) {
  CO_TRY(checkOpenFlags(flags));
  auto place = co_await locate(c, path, followOfOpen(flags));
  CO_TRY(place);
  if ((flags & O_CREAT) != 0) {
    if (place->named() && place->slash) co_return refuse(EISDIR, "the path ends in a slash");
    if (!place->attr) {
      CO_TRY(c.checkWritable());
      auto made = co_await c.fs->create(place->parent(), place->name, mode, c.maker, flags);
      CO_TRY(made);
      co_return addDescriptor(c, made->attr.ino, flags, made->handle);
    }
    if ((flags & O_EXCL) != 0) co_return refuse(EEXIST);
  }
  CO_TRY(existing(*place));
  co_return co_await openExisting(c, *place->attr, flags);
}

Call close(Context& c, int fd) {
  const auto removed = c.descriptors.extract(fd);
  if (!removed) co_return refuse(EBADF);
  Descriptor& file = *removed.mapped();
  file.interruptLocks();
  const auto alone = co_await file.inUse.lock(0, 1, true);
  if (!file.handle) co_return 0;
  auto flushed = co_await c.fs->flush(file.handle);
  co_await c.fs->release(file.handle);
  CO_TRY(flushed);
  co_return 0;
}

Call read(Context& c, int fd, void* data, size_t size, int64_t offset, uint64_t stopsAt) {
  CO_TRY(checkTransfer(data, size, offset));
  auto use = co_await useDescriptor(c, fd);
  CO_TRY(use);
  const Descriptor& file = *use->file;
  if ((file.flags & O_ACCMODE) == O_WRONLY) co_return refuse(EBADF, "not open for reading");
  if (!file.handle) co_return refuse(EISDIR);
  size_t done = 0;
  while (done < size) {
    if (done != 0) co_await yield(c.env.reactor);
    const size_t end = std::min(size, done + kStepBytes);
    auto parts = co_await c.fs->read(file.handle, offset + done, static_cast<uint32_t>(end - done),
                                     {.quiet = (file.flags & O_NOATIME) != 0, .stopsAt = stopsAt});
    CO_TRY(parts);
    for (const Buffer& part : *parts) {
      std::memcpy(static_cast<uint8_t*>(data) + done, part.data(), part.size());
      done += part.size();
    }
    if (done < end) break;
  }
  co_return done;
}

Call write(Context& c, int fd, const void* data, size_t size, std::optional<int64_t> offset) {
  CO_TRY(checkTransfer(data, size, offset.value_or(0)));
  auto use = co_await useDescriptor(c, fd);
  CO_TRY(use);
  const Descriptor& file = *use->file;
  if ((file.flags & O_ACCMODE) == O_RDONLY) co_return refuse(EBADF, "not open for writing");
  const client::Writing how{.clearSuid = c.clearsSuid(),
                            .dropCapability = true,
                            .flags = offset ? file.flags : file.flags | O_APPEND};
  for (size_t done = 0; done < size; done += kStepBytes) {
    if (done != 0) co_await yield(c.env.reactor);
    const Bytes part(static_cast<const uint8_t*>(data) + done, std::min(kStepBytes, size - done));
    CO_TRY(co_await c.fs->write(file.handle, offset.value_or(0) + done, c.env.buffers.copyOf(part),
                                how));
  }
  co_return size;
}

Call fsync(Context& c, int fd) {
  auto use = co_await useDescriptor(c, fd);
  CO_TRY(use);
  const auto& handle = use->file->handle;
  const auto synced = handle ? co_await c.fs->fsync(handle) : co_await c.fs->syncNames();
  CO_TRY(synced);
  co_return 0;
}

Call ftruncate(Context& c, int fd, int64_t size) {
  if (size < 0) co_return refuse(EINVAL, "the size is negative");
  auto use = co_await useDescriptor(c, fd);
  CO_TRY(use);
  const Descriptor& file = *use->file;
  if ((file.flags & O_ACCMODE) == O_RDONLY) co_return refuse(EINVAL, "not open for writing");
  client::AttrChange change;
  change.size = size;
  change.clearSuid = c.clearsSuid();
  change.caller = c.maker.caller;
  change.through = file.handle;
  CO_TRY(co_await c.fs->setattr(file.ino, std::move(change)));
  co_return 0;
}

Call fstat(Context& c, int fd, cairn_attr* out) {
  if (out == nullptr) co_return refuse(EFAULT, "the buffer is NULL");
  auto use = co_await useDescriptor(c, fd);
  CO_TRY(use);
  auto attr = co_await c.fs->getattr(use->file->ino);
  CO_TRY(attr);
  *out = publicAttr(*attr);
  co_return 0;
}

Call flock(Context& c, int fd, int operation) {
  auto type = lockTypeOf(operation);
  CO_TRY(type);
  auto use = co_await useDescriptor(c, fd);
  CO_TRY(use);
  Descriptor& file = *use->file;
  if (!file.handle) co_return refuse(EOPNOTSUPP, "directories cannot be locked");
  const client::LockRequest request{.space = LockSpace::kFlock,
                                    .owner = static_cast<uint64_t>(fd),
                                    .piece = {.type = *type, .pid = c.maker.caller.pid}};
  auto wait = std::make_shared<client::LockWait>(c.env.reactor, (operation & LOCK_NB) == 0);
  file.lockWaits.insert(wait);
  auto locked = co_await c.fs->lock(file.handle, request, wait);
  file.lockWaits.erase(wait);
  CO_TRY(locked);
  co_return 0;
}

Call readdir(Context& c, int fd, cairn_dirent* out, size_t count) {
  if (out == nullptr) co_return refuse(EFAULT, "the buffer is NULL");
  if (count == 0) co_return refuse(EINVAL, "the buffer has no room for an entry");
  auto use = co_await useDescriptor(c, fd);
  CO_TRY(use);
  Descriptor& dir = *use->file;
  if (dir.handle) co_return refuse(ENOTDIR);
  const auto limit = static_cast<uint32_t>(std::min(count, kPageEntries));
  size_t stored = 0;
  while (stored == 0 && !dir.listed) {
    auto page =
        co_await c.fs->readdir(dir.ino, dir.cookie, limit, true, (dir.flags & O_NOATIME) != 0);
    CO_TRY(page);
    if (page->entries.size() > limit) {
      page->entries.resize(limit);
      page->end = false;
    }
    for (client::DirEntry& entry : page->entries) {
      if (entry.name == "." || entry.name == "..") continue;
      if (!entry.attr) {  // another client is writing the file
        auto attr = co_await c.fs->lookup(dir.ino, entry.name);
        if (!attr && attr.error().code == Errc::kNotFound) continue;
        CO_TRY(attr);
        entry.attr = *attr;
      }
      out[stored] = {.attr = publicAttr(*entry.attr), .name = {}};
      entry.name.copy(out[stored++].name, kMaxNameBytes);
    }
    if (!page->entries.empty()) dir.cookie = page->entries.back().cookie;
    dir.listed = page->end;
  }
  co_return stored;
}

}  // namespace cairn::api
