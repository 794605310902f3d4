#include "tools/gateway/s3/store.h"

#include <fcntl.h>

#include "tools/gateway/s3/ssec/reading.h"

namespace cairn::s3 {

namespace {
std::unexpected<Fault> readFault(const Error& error) {
  return error.code == Errc::kBusy ? refuse(kUnavailable, error.message) : fail(Fault(error));
}
}  // namespace

std::unexpected<Fault> keepsChanging() {
  return refuse(kUnavailable, "other clients keep changing this path; repeat the request");
}

File Store::own(client::Filesystem::Opened opened) {
  return gateway::own(fs, pending_.closes, std::move(opened));
}

Task<Outcome<void>> Store::lock(File file, uint64_t byte, uint64_t count) {
  const client::LockRequest request{.space = LockSpace::kRange,
                                    .owner = env.random.next(),
                                    .piece = {byte, byte + count - 1, LockType::kWrite}};
  const auto wait = pending_.lockWaits.insert(
      pending_.lockWaits.end(),
      std::make_shared<client::LockWait>(env.reactor, !pending_.stopping));
  auto locked = co_await fs.lock(file->handle, request, *wait);
  pending_.lockWaits.erase(wait);
  if (!locked && pending_.stopping) co_return refuse(kUnavailable, "the gateway is stopping");
  CO_TRY(locked);
  co_return Outcome<void>{};
}

Task<Outcome<std::optional<Attr>>> Store::find(InodeId parent, std::string name) {
  if (!parent || name.empty() || name == "." || name == ".." || name.size() > kMaxNameBytes ||
      name.contains('\0') || name.contains('/'))
    co_return std::nullopt;
  auto attr = co_await fs.lookup(parent, std::move(name));
  if (!attr && vanished(attr.error())) co_return std::nullopt;
  CO_TRY(attr);
  co_return *attr;
}

Task<Outcome<std::optional<Attr>>> Store::findDirectory(InodeId parent, std::string name) {
  auto found = co_await find(parent, std::move(name));
  if (found && *found && !plainDirectory(**found)) co_return std::nullopt;
  co_return found;
}

Task<Outcome<std::optional<Record>>> Store::recordOf(InodeId ino) {
  auto text = co_await fs.getxattr(ino, kRecordXattr);
  if (!text && (text.error().code == Errc::kNoAttribute || vanished(text.error())))
    co_return std::nullopt;
  CO_TRY(text);
  co_return Record::decode(*text);
}

// Completes an object that has only `attr`. Returns false if the inode is gone, or is a directory
// without a record.
Task<Outcome<bool>> Store::describe(Object& object, bool open) {
  const bool directory = S_ISDIR(object.attr.mode);
  if (open && !directory) {
    auto opened = co_await fs.open(object.attr.ino, O_RDONLY, false, caller);
    if (!opened && vanished(opened.error())) co_return false;
    CO_TRY(opened);
    object.attr = opened->attr;
    object.file = own(std::move(*opened));
  }
  auto text = co_await fs.getxattr(object.attr.ino, kRecordXattr);
  if (!text && vanished(text.error())) co_return false;
  if (!text && text.error().code != Errc::kNoAttribute) co_return fail(text.error());
  auto record = Record::decode(text.value_or(""));
  if (directory && !record) co_return false;
  if (directory) object.attr.size = 0;
  // A placeholder (slots.h) with a new mtime must not turn into an empty part.
  const bool placeholder = record && record->slot && object.attr.size == 0;
  if (record && (directory || placeholder || record->stamp == stampOf(object.attr)))
    object.record = std::move(*record);
  else
    object.examined = co_await ssec::recognize(*this, object, record);
  if (open) CO_TRY(object.examined);  // an unreadable file can still be listed and deleted
  if (object.record.etag.empty()) object.record.etag = etagWithoutMd5(object.attr);
  co_return true;
}

Task<Outcome<std::optional<Object>>> Store::object(InodeId ino, bool open) {
  auto attr = co_await fs.getattr(ino);
  if (!attr && vanished(attr.error())) co_return std::nullopt;
  CO_TRY(attr);
  Object object{*attr, {}, nullptr};
  auto exists = co_await describe(object, open);
  CO_TRY(exists);
  if (!*exists) co_return std::nullopt;
  co_return object;
}

Task<Outcome<std::optional<Object>>> Store::object(InodeId parent, std::string name, bool open) {
  Object object{};
  auto exists = co_await load(parent, std::move(name), open, object);
  CO_TRY(exists);
  if (!*exists) co_return std::nullopt;
  co_return object;
}

Task<Outcome<bool>> Store::load(InodeId parent, std::string name, bool open, Object& into) {
  const bool directory = name.ends_with('/');
  if (directory) name.pop_back();
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    auto found = co_await find(parent, name);
    CO_TRY(found);
    if (!*found || !(directory ? plainDirectory(**found) : S_ISREG((*found)->mode)))
      co_return false;
    into.attr = **found;
    auto exists = co_await describe(into, open);
    if (!exists || *exists || directory) co_return exists;
  }
  co_return keepsChanging();
}

Task<Outcome<std::vector<Store::Entry>>> Store::entries(InodeId directory, std::string prefix) {
  std::vector<Entry> all;
  for (uint64_t cookie = 0;;) {
    auto page = co_await fs.readdir(directory, cookie, 1024, false, true);
    if (!page && vanished(page.error())) co_return std::vector<Entry>{};
    CO_TRY(page);
    for (client::DirEntry& entry : page->entries) {
      cookie = entry.cookie;
      if (entry.name != "." && entry.name != ".." && entry.name.starts_with(prefix))
        all.push_back({std::move(entry.name), entry.type, entry.ino});
    }
    if (page->end) co_return all;
  }
}

Task<Outcome<std::string>> Store::attribute(InodeId ino, std::string name) {
  auto value = co_await fs.getxattr(ino, std::move(name));
  if (!value && value.error().code != Errc::kNoAttribute) co_return fail(value.error());
  co_return value.value_or("");
}

Task<Outcome<void>> Store::setAttribute(InodeId ino, std::string name, std::string value) {
  auto done = value.empty() ? co_await fs.removexattr(ino, name, caller)
                            : co_await fs.setxattr(ino, name, value, 0, false, caller);
  if (!done && done.error().code != Errc::kNoAttribute) co_return fail(done.error());
  co_return Outcome<void>{};
}

Task<Outcome<void>> Store::rewriteRecord(Object object) {
  CO_TRY(object.examined);
  if (!S_ISDIR(object.attr.mode)) object.record.stamp = stampOf(object.attr);
  co_return co_await setAttribute(object.attr.ino, kRecordXattr, object.record.encode());
}

client::Maker Store::makerIn(const Attr& directory) const {
  return {.uid = directory.uid, .gid = directory.gid, .umask = 0, .caller = caller};
}

Task<Outcome<File>> Store::draft(Attr directory) {
  auto made = co_await fs.tmpfile(directory.ino, S_IFREG | (directory.mode & 0666),
                                  makerIn(directory), O_WRONLY);
  if (!made && vanished(made.error())) co_return nullptr;
  CO_TRY(made);
  co_return own(std::move(*made));
}

Task<Outcome<Object>> Store::seal(File draft, Record record) {
  CO_TRY(co_await fs.fsync(draft->handle));
  auto attr = co_await fs.getattr(draft->attr.ino);
  CO_TRY(attr);
  record.stamp = stampOf(*attr);
  CO_TRY(co_await fs.setxattr(attr->ino, kRecordXattr, record.encode(), 0, false, caller));
  if (record.etag.empty()) record.etag = etagWithoutMd5(*attr);
  co_return Object{*attr, std::move(record), std::move(draft)};
}

Task<Outcome<void>> Store::checkUnchanged(const Object& object) {
  auto same = co_await gateway::checkUnchanged(fs, object.attr);
  if (!same) co_return readFault(same.error());
  co_return Outcome<void>{};
}

Task<Outcome<std::vector<Buffer>>> Store::read(const Object& object, ByteRange& range) {
  if (object.record.plainSize) co_return co_await ssec::decryptPiece(*this, object, range);
  auto parts = co_await gateway::readPiece(fs, object.file, object.attr, range);
  if (!parts) co_return readFault(parts.error());
  co_return std::move(*parts);
}

}  // namespace cairn::s3
