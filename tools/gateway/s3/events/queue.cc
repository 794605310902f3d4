#include "tools/gateway/s3/events/queue.h"

#include <fcntl.h>

#include <algorithm>

#include "common/base/reserved_names.h"
#include "common/crypto/secret_file.h"
#include "tools/gateway/s3/events/message.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

// An entry with this name also exempts its directory, and so the queues, from cairn-expiry(7).
constexpr const char* kEventLockFile = kBucketWorkName;

Task<Outcome<Attr>> ensureQueueEntry(Store& store, Attr parent, std::string name, uint32_t type) {
  client::Filesystem& fs = store.fs;
  auto found = co_await fs.lookup(parent.ino, name);
  if (!found && found.error().code == Errc::kNotFound) {
    if (type == S_IFDIR)
      found = co_await fs.mkdir(parent.ino, name, 0700, store.makerIn(parent));
    else
      found = co_await fs.mknod(parent.ino, name, type | 0600, 0, store.makerIn(parent));
  }
  if (!found && found.error().code == Errc::kExists) found = co_await fs.lookup(parent.ino, name);
  CO_TRY(found);
  if ((found->mode & S_IFMT) != type || found->view)
    co_return refuse(kInternalError,
                     "the event queues in gateway.s3_root need the name " + name +
                         ", but another kind of file has it; remove that on a mount");
  co_return *found;
}

// If all users may write to the root, any of them can make these directories before the gateway.
Outcome<void> checkQueueOwner(const Attr& root, const Attr& directory, const std::string& target) {
  if ((directory.uid == root.uid || directory.uid == 0) &&
      (directory.mode & (S_IWGRP | S_IWOTH)) == 0)
    return {};
  return refuse(kInternalError, std::string("other users can change the events in ") +
                                    kEventQueues + "/" + target +
                                    "; ask the administrator to remove that directory, or to give "
                                    "it mode 700 and the owner of gateway.s3_root");
}

}  // namespace

std::string encodeEvent(const ObjectEvent& event) {
  const ChangedObject& object = event.object;
  const std::string size = object.sizeBytes ? std::to_string(*object.sizeBytes) : "";
  std::string text = "1,";
  for (const std::string* field : {&event.name, &event.rule, &event.principal, &event.address,
                                   &object.version, &object.etag, &size, &event.bucket})
    text += percentEncoded(*field, ":") + ',';
  return text + event.key;
}

std::optional<ObjectEvent> decodeEvent(std::string_view text) {
  ObjectEvent event;
  ChangedObject& object = event.object;
  std::string format, size;
  for (std::string* field : {&format, &event.name, &event.rule, &event.principal, &event.address,
                             &object.version, &object.etag, &size, &event.bucket}) {
    const size_t end = text.find(',');
    auto value = percentDecoded(text.substr(0, end));
    if (end == text.npos || !value) return std::nullopt;
    *field = std::move(*value);
    text.remove_prefix(end + 1);
  }
  if (format != "1") return std::nullopt;
  object.sizeBytes = gateway::wholeNumber(size);
  event.key = text;
  return event;
}

Task<Outcome<std::optional<EventQueue>>> EventQueue::find(Store& store, Attr root,
                                                          std::string target) {
  auto found = co_await store.findDirectory(root.ino, kEventQueues);
  if (found && *found) {
    CO_TRY(checkQueueOwner(root, **found, ""));
    found = co_await store.findDirectory((*found)->ino, target);
  }
  CO_TRY(found);
  if (!*found) co_return std::nullopt;
  CO_TRY(checkQueueOwner(root, **found, target));
  co_return EventQueue(store, **found);
}

Task<Outcome<EventQueue>> EventQueue::findOrMake(Store& store, Attr root, std::string target) {
  auto all = co_await ensureQueueEntry(store, root, kEventQueues, S_IFDIR);
  CO_TRY(all);
  CO_TRY(checkQueueOwner(root, *all, ""));
  // Makes the lock file while there is room: a queue must drain when a quota is full.
  CO_TRY(co_await ensureQueueEntry(store, *all, kEventLockFile, S_IFREG));
  auto own = co_await ensureQueueEntry(store, *all, target, S_IFDIR);
  CO_TRY(own);
  CO_TRY(checkQueueOwner(root, *own, target));
  co_return EventQueue(store, *own);
}

Task<Outcome<void>> EventQueue::add(ObjectEvent event) {
  CO_TRY(co_await store_->fs.symlink(directory_.ino, randomHex(24), encodeEvent(event),
                                     store_->makerIn(directory_)));
  co_return Outcome<void>{};
}

Task<Outcome<File>> EventQueue::tryLock() {
  client::Filesystem& fs = store_->fs;
  auto all = co_await fs.getattr(directory_.parent);
  CO_TRY(all);
  auto attr = co_await ensureQueueEntry(*store_, *all, kEventLockFile, S_IFREG);
  CO_TRY(attr);
  // In a read-only directory this open fails. An event that cannot be removed must not be sent.
  auto opened = co_await fs.open(attr->ino, O_WRONLY, false, store_->caller);
  CO_TRY(opened);
  const File file = store_->own(std::move(*opened));
  const uint64_t byte = directory_.ino.value;
  const client::LockRequest request{.owner = store_->env.random.next(),
                                    .piece = {byte, byte, LockType::kWrite}};
  auto locked = co_await fs.lock(file->handle, request, nullptr);
  if (!locked && locked.error().code == Errc::kWouldBlock) co_return nullptr;
  CO_TRY(locked);
  co_return file;
}

Task<Outcome<std::vector<std::string>>> EventQueue::names() {
  auto entries = co_await store_->entries(directory_.ino);
  CO_TRY(entries);
  std::ranges::sort(*entries, {}, &Store::Entry::ino);
  std::vector<std::string> all;
  for (Store::Entry& entry : *entries) all.push_back(std::move(entry.name));
  co_return all;
}

Task<Outcome<std::string>> EventQueue::message(std::string name) {
  auto link = co_await store_->find(directory_.ino, std::move(name));
  CO_TRY(link);
  if (!*link) co_return "";
  Result<std::string> text;
  if (S_ISLNK((*link)->mode)) text = co_await store_->fs.readlink((*link)->ino);
  CO_TRY(text);
  const auto event = decodeEvent(*text);
  if (!event)
    co_return refuse(
        kInternalError,
        "the entry has an unknown format; upgrade this gateway, or remove the entry on a mount");
  const WallNs queuedNs = (*link)->mtimeNs;
  co_return eventMessage(*event, isoDate(queuedNs / kMillisecondNs),
                         static_cast<uint64_t>(queuedNs));
}

Task<Outcome<void>> EventQueue::remove(std::string name, File lock) {
  auto removed =
      co_await store_->fs.unlink(directory_.ino, std::move(name), store_->caller, lock->handle);
  if (!removed && removed.error().code != Errc::kNotFound) co_return fail(removed.error());
  co_return Outcome<void>{};
}

}  // namespace cairn::s3
