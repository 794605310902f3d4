#include "client/views/storage/files.h"

#include <fcntl.h>

#include "client/views/state_directory.h"
#include "client/views/storage/coding.h"

namespace cairn::client::views::storage {

namespace {
constexpr size_t kMostRecentFiles = 128;
constexpr uint64_t kTransferBytes = 1 * kMiB;
}  // namespace

Files::Files(Env& env, Filesystem& fs, InodeId directory, Maker owner)
    : env(env),
      fs(fs),
      directory(directory),
      owner(owner),
      timeline(fs.timeline()),
      tasks_(env.reactor),
      closing_(env.reactor) {}

Result<void> Files::checkTimeline() const {
  if (timeline == fs.timeline()) return {};
  return fail(Errc::kStale, "the metadata was restored; try again");
}

FilePtr Files::own(Filesystem::Opened opened) {
  return {new Filesystem::Opened(std::move(opened)), [this](Filesystem::Opened* file) {
            tasks_.spawn(fs.release(std::move(file->handle)));
            delete file;
          }};
}

Task<Result<FilePtr>> Files::create(std::string name, uint32_t mode) {
  CO_TRY(co_await checkNotClosed(fs, directory));
  auto made = co_await fs.create(directory, std::move(name), mode, owner, O_WRONLY | O_EXCL);
  CO_TRY(made);
  co_return own(std::move(*made));
}

Task<Result<Attr>> Files::findOrCreate(std::string name, uint32_t mode) {
  CO_TRY(co_await checkNotClosed(fs, directory));
  while (true) {
    auto found = co_await fs.lookup(directory, name);
    CO_TRY(checkTimeline());
    if (found || found.error().code != Errc::kNotFound) co_return found;
    auto made = co_await fs.mknod(directory, name, S_IFREG | mode, 0, owner);
    if (made || made.error().code != Errc::kExists) co_return made;
  }
}

Task<Result<FilePtr>> Files::open(InodeId ino, int flags) {
  const std::pair key(ino, flags);
  if (auto node = older_.extract(key)) recent_.insert(std::move(node));
  if (auto known = recent_.find(key); known != recent_.end()) co_return known->second;
  auto opened = co_await fs.open(ino, flags);
  if (!opened && opened.error().code == Errc::kNotFound) co_return fail(Errc::kStale);
  CO_TRY(opened);
  if (recent_.size() >= kMostRecentFiles) older_ = std::exchange(recent_, {});
  if (!std::exchange(watching_, true)) tasks_.spawn(closeIdle());
  co_return recent_.try_emplace(key, own(std::move(*opened))).first->second;
}

void Files::discard(InodeId ino) {
  for (OpenFiles* files : {&recent_, &older_})
    std::erase_if(*files, [ino](const auto& entry) { return entry.first.first == ino; });
}

Task<void> Files::closeIdle() {
  while (!recent_.empty() || !older_.empty()) {
    co_await closing_.waitFor(1s);
    older_ = std::exchange(recent_, {});
  }
  watching_ = false;
}

Task<Result<std::string>> Files::read(InodeId ino, uint64_t offset, uint64_t length) {
  auto file = co_await open(ino, O_RDONLY | O_NOATIME);
  CO_TRY(file);
  std::string bytes;
  bytes.reserve(std::min(length, kTransferBytes));
  while (bytes.size() < length) {
    const size_t had = bytes.size();
    const auto wanted = static_cast<uint32_t>(std::min(length - had, kTransferBytes));
    auto parts = co_await fs.read((*file)->handle, offset + had, wanted, {.quiet = true});
    if (!parts) discard(ino);
    CO_TRY(parts);
    for (const Buffer& part : *parts)
      bytes.append(reinterpret_cast<const char*>(part.data()), part.size());
    if (bytes.size() == had) co_return fail(Errc::kCorrupt, "a file of the view is too short");
  }
  co_return bytes;
}

Task<Result<void>> Files::write(FilePtr file, uint64_t offset, std::string_view bytes) {
  for (size_t at = 0; at < bytes.size(); at += kTransferBytes)
    CO_TRY(co_await fs.write(file->handle, offset + at,
                             env.buffers.copyOf(bytesOf(bytes.substr(at, kTransferBytes)))));
  co_return Result<void>{};
}

Task<Result<void>> Files::replace(std::string name, std::string bytes,
                                  std::shared_ptr<Handle> lock) {
  const std::string temporary = std::string(kTemporaryPrefix) + std::to_string(env.random.next());
  auto file = co_await create(temporary);
  CO_TRY(file);
  auto done = co_await write(*file, 0, bytes);
  if (done) done = co_await fs.fsync((*file)->handle);
  if (done)
    done = co_await fs.rename(directory, temporary, directory, name, 0, {}, std::move(lock));
  if (!done) (void)co_await remove(temporary);  // or the next compactor removes it
  co_return done;
}

Task<Result<void>> Files::remove(std::string name, std::shared_ptr<Handle> lock) {
  auto removed = co_await fs.unlink(directory, std::move(name), {}, std::move(lock));
  if (!removed && removed.error().code == Errc::kNotFound) co_return Result<void>{};
  co_return removed;
}

Task<Result<std::vector<std::string>>> Files::names() {
  constexpr uint32_t kPageEntries = 1024;
  std::vector<std::string> all;
  for (uint64_t cookie = 0;;) {
    auto page = co_await fs.readdir(directory, cookie, kPageEntries, false, true);
    CO_TRY(page);
    for (DirEntry& entry : page->entries) {
      cookie = entry.cookie;
      if (entry.name != "." && entry.name != "..") all.push_back(std::move(entry.name));
    }
    if (page->end || page->entries.empty()) co_return all;
  }
}

Task<Result<FilePtr>> Files::lock(std::string name, std::shared_ptr<LockWait> wait) {
  auto attr = co_await findOrCreate(std::move(name));
  CO_TRY(attr);
  auto opened = co_await fs.open(attr->ino, O_RDONLY | O_NOATIME);
  CO_TRY(opened);
  FilePtr file = own(std::move(*opened));
  LockRequest request{
      .space = LockSpace::kFlock, .owner = env.random.next(), .piece = {}, .ofView = true};
  request.piece.type = LockType::kWrite;
  CO_TRY(co_await fs.lock(file->handle, request, std::move(wait)));
  CO_TRY(checkTimeline());
  co_return file;
}

Task<void> Files::close() {
  closing_.set();
  co_await tasks_.join();
}

}  // namespace cairn::client::views::storage
