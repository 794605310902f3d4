// The locks of a bucket: bytes of one file in its work directory. README.md gives their order.
#include <fcntl.h>

#include "common/crc/crc32c.h"
#include "tools/gateway/s3/bucket.h"

namespace cairn::s3 {

namespace {

constexpr const char* kLockFile = "locks";
// All gateways of a cluster must use the same numbers (README.md).
constexpr uint32_t kNameLocks = 4096;  // there are as many key locks
constexpr uint64_t kFirstKeyLock = uint64_t{1} << 33;
constexpr uint64_t kFirstEventLock = uint64_t{1} << 34;

uint64_t crcOf(std::string_view text) {
  return crc32c({reinterpret_cast<const uint8_t*>(text.data()), text.size()});
}

Task<Outcome<File>> openLocksIn(Store& store, Attr work) {
  client::Filesystem& fs = store.fs;
  auto attr = co_await fs.lookup(work.ino, kLockFile);
  if (!attr && attr.error().code == Errc::kNotFound)
    attr = co_await fs.mknod(work.ino, kLockFile, S_IFREG | 0600, 0, store.makerIn(work));
  if (!attr && attr.error().code == Errc::kExists) attr = co_await fs.lookup(work.ino, kLockFile);
  CO_TRY(attr);
  auto opened = co_await fs.open(attr->ino, O_RDONLY | O_NOATIME, false, store.caller);
  CO_TRY(opened);
  co_return store.own(std::move(*opened));
}

}  // namespace

Task<Outcome<Attr>> Bucket::workDirectory() {
  auto found = co_await store_.fs.lookup(attr_.ino, kWorkDirectory);
  if (!found && found.error().code == Errc::kNotFound)
    found = co_await store_.fs.mkdir(attr_.ino, kWorkDirectory, 0700, store_.makerIn(attr_));
  if (!found && found.error().code == Errc::kExists)
    found = co_await store_.fs.lookup(attr_.ino, kWorkDirectory);
  CO_TRY(found);
  if (!plainDirectory(*found))
    co_return refuse(kInternalError, std::string(kWorkDirectory) +
                                         " in the bucket is not a directory; remove it on a mount");
  co_return *found;
}

std::shared_ptr<client::Handle> Bucket::NameLock::fence() const {
  return file ? file->handle : nullptr;
}

Task<Outcome<File>> Bucket::openLocks() {
  auto work = co_await workDirectory();
  CO_TRY(work);
  co_return co_await openLocksIn(store_, *work);
}

Task<Outcome<Bucket::NameLock>> Bucket::lockByte(uint64_t byte) {
  auto work = co_await workDirectory();
  CO_TRY(work);
  auto file = co_await openLocksIn(store_, *work);
  CO_TRY(file);
  CO_TRY(co_await store_.lock(*file, byte));
  co_return NameLock{std::move(*file), work->ino, "new-" + std::to_string(byte)};
}

Task<Outcome<Bucket::NameLock>> Bucket::lock(InodeId directory, std::string name) {
  return lockByte(crcOf(std::to_string(directory.value) + "/" + name) % kNameLocks);
}

Task<Outcome<File>> Bucket::lockUpload(std::string id) {
  auto held = co_await lockByte(kNameLocks + crcOf(id));
  CO_TRY(held);
  co_return held->file;
}

Task<Outcome<File>> Bucket::lockEvents(std::string key) {
  auto held = co_await lockByte(kFirstEventLock + crcOf(key));
  CO_TRY(held);
  co_return held->file;
}

// A full bucket must allow removals, so this takes no lock if there is no room for the lock file.
// All other requests that need a lock then fail.
Task<Outcome<Bucket::NameLock>> Bucket::lockToRemove(InodeId directory, std::string name) {
  auto held = co_await lock(directory, std::move(name));
  if (!held && noRoom(held.error())) co_return NameLock{};
  co_return held;
}

// clear() removes the lock file. If the bucket survives, a lock on the old file excludes nothing.
Task<Outcome<bool>> Bucket::isLockFile(File file) {
  auto work = co_await workDirectory();
  CO_TRY(work);
  auto named = co_await store_.find(work->ino, kLockFile);
  CO_TRY(named);
  co_return *named && (*named)->ino == file->attr.ino;
}

Task<Outcome<Bucket::NameLock>> Bucket::lockKey(std::string key) {
  auto held = co_await lockByte(kFirstKeyLock + crcOf(key) % kNameLocks);
  CO_TRY(held);
  auto valid = co_await isLockFile(held->file);
  CO_TRY(valid);
  if (!*valid) co_return keepsChanging();
  co_return held;
}

// Locks piece by piece, because the whole range may never be free in a busy bucket.
Task<Outcome<File>> Bucket::lockAll(uint64_t first) {
  constexpr uint64_t kPiece = 128;
  auto file = co_await openLocks();
  CO_TRY(file);
  for (uint64_t byte = first; byte < first + kNameLocks; byte += kPiece)
    CO_TRY(co_await store_.lock(*file, byte, kPiece));
  auto valid = co_await isLockFile(*file);
  CO_TRY(valid);
  if (!*valid) co_return keepsChanging();
  co_return file;
}

Task<Outcome<File>> Bucket::lockAllNames() {
  return lockAll(0);
}

Task<Outcome<File>> Bucket::lockAllKeys() {
  return lockAll(kFirstKeyLock);
}

}  // namespace cairn::s3
