#include "client/views/documents/document_file.h"

#include <fcntl.h>

#include "client/core/acl.h"
#include "client/views/documents/json.h"
#include "client/views/storage/coding.h"

namespace cairn::client::views::documents {

namespace {

constexpr uint64_t kPieceBytes = 1 * kMiB;

Task<Result<Content>> contentOf(Filesystem& fs, const Filesystem::Opened& file) {
  if (file.attr.size > kMaxDocumentBytes)
    co_return fail(Errc::kTooBig, "the file is larger than 64 MiB: split it");
  auto text = co_await readRange(fs, file.handle, 0, file.attr.size);
  CO_TRY(text);
  auto metadata = co_await metadataOf(fs, file.attr.ino);
  CO_TRY(metadata);
  co_return Content{file.attr, std::move(*text), std::move(*metadata)};
}

Task<void> runJobs(size_t& next, size_t count, const std::function<Task<Result<void>>(size_t)>& job,
                   Result<void>& outcome) {
  while (outcome && next < count)
    if (auto done = co_await job(next++); !done && outcome) outcome = std::move(done);
}

}  // namespace

Task<Result<Metadata>> metadataOf(Filesystem& fs, InodeId ino) {
  auto attr = co_await fs.getattr(ino);
  CO_TRY(attr);
  Metadata metadata{.mode = attr->mode & 0777, .uid = attr->uid, .gid = attr->gid, .exact = true};
  metadata.source = {ino, attr->ctimeNs};
  auto names = co_await fs.listxattr(ino);
  CO_TRY(names);
  for (const std::string& name : *names) {
    if (name == "security.capability") continue;
    auto value = co_await fs.getxattr(ino, name);
    if (!value && value.error().code == Errc::kNoAttribute) continue;
    CO_TRY(value);
    metadata.xattrs.emplace(name, std::move(*value));
  }
  co_return metadata;
}

Task<Result<void>> refreshMetadata(Filesystem& fs, InodeId ino, Metadata& metadata) {
  auto attr = co_await fs.getattr(ino);
  CO_TRY(attr);
  if (metadata.source == std::pair(ino, attr->ctimeNs)) co_return {};
  auto fresh = co_await metadataOf(fs, ino);
  CO_TRY(fresh);
  fresh->mtimeNs = metadata.mtimeNs;
  metadata = std::move(*fresh);
  co_return {};
}

Task<Result<void>> makeExact(Filesystem& fs, Attr file, const Metadata& wanted, Caller caller) {
  auto inherited = co_await fs.listxattr(file.ino);
  CO_TRY(inherited);
  for (const std::string& name : *inherited)
    if (!wanted.xattrs.contains(name)) CO_TRY(co_await fs.removexattr(file.ino, name, caller));
  for (const auto& [name, value] : wanted.xattrs)
    CO_TRY(co_await fs.setxattr(file.ino, name, value, 0, false, caller));
  if ((file.mode & 07777) == wanted.mode && file.uid == wanted.uid && file.gid == wanted.gid)
    co_return {};
  AttrChange change;
  change.mode = wanted.mode;
  change.uid = wanted.uid;
  change.gid = wanted.gid;
  change.caller = std::move(caller);
  CO_TRY(co_await fs.setattr(file.ino, std::move(change)));
  co_return {};
}

Task<Result<std::string>> readRange(Filesystem& fs, std::shared_ptr<Handle> file, uint64_t offset,
                                    uint64_t length, Reading how) {
  std::string text;
  while (text.size() < length) {
    const uint64_t had = text.size(), wanted = std::min(length - had, kPieceBytes);
    auto parts = co_await fs.read(file, offset + had, static_cast<uint32_t>(wanted), how);
    CO_TRY(parts);
    for (const Buffer& part : *parts)
      text.append(reinterpret_cast<const char*>(part.data()), part.size());
    if (text.size() < had + wanted) break;
  }
  co_return text;
}

Task<Result<Content>> readFile(Filesystem& fs, InodeId ino, Caller caller) {
  auto file = co_await fs.open(ino, O_RDONLY | O_NOATIME, false, std::move(caller));
  if (!file && file.error().code == Errc::kNotFound) co_return fail(Errc::kStale);
  CO_TRY(file);
  auto content = co_await contentOf(fs, *file);
  co_await fs.release(file->handle);
  co_return content;
}

Task<Result<std::optional<Content>>> readNamed(Filesystem& fs, InodeId directory, std::string name,
                                               Caller caller) {
  for (InodeId replaced;;) {
    auto attr = co_await fs.lookup(directory, name);
    if (!attr && attr.error().code == Errc::kNotFound) co_return std::nullopt;
    CO_TRY(attr);
    if (!S_ISREG(attr->mode)) co_return fail(Errc::kInvalid, name + " is not a regular file");
    auto content = co_await readFile(fs, attr->ino, caller);
    if (content) co_return std::move(*content);
    if (content.error().code != Errc::kStale || attr->ino == std::exchange(replaced, attr->ino))
      co_return fail(content.error().code, name + ": " + content.error().message);
  }
}

Task<Result<void>> writeUnnamed(Env& env, Filesystem& fs, InodeId directory, std::string_view text,
                                const Metadata& metadata, Caller caller, Filesystem::Opened& file) {
  if (!file.handle) {
    auto made = co_await fs.tmpfile(directory, metadata.mode,
                                    {metadata.uid, metadata.gid, metadata.umask, caller}, O_WRONLY);
    CO_TRY(made);
    file = std::move(*made);
    // A new file can inherit another group, an ACL and with it another mode.
    if (metadata.exact) CO_TRY(co_await makeExact(fs, file.attr, metadata, caller));
  }
  for (size_t at = 0; at < text.size(); at += kPieceBytes)
    CO_TRY(co_await fs.write(file.handle, at,
                             env.buffers.copyOf(storage::bytesOf(text.substr(at, kPieceBytes)))));
  if (metadata.mtimeNs) {
    AttrChange change;
    change.mtime = AttrChange::Time{false, *metadata.mtimeNs};
    change.caller = std::move(caller);
    CO_TRY(co_await fs.setattr(file.attr.ino, std::move(change)));
  }
  co_return co_await fs.fsync(file.handle);
}

bool mayAccess(const Credentials& user, const Metadata& file, uint32_t right) {
  const auto acl = file.xattrs.find(kAccessAcl);
  return permits(file.uid, file.gid, file.mode, acl == file.xattrs.end() ? "" : acl->second, user,
                 right);
}

Task<Result<void>> forEach(Reactor& reactor, size_t count,
                           std::function<Task<Result<void>>(size_t)> job) {
  constexpr size_t kParallelJobs = 64;
  size_t next = 0;
  Result<void> outcome;
  std::vector<Task<void>> workers;
  while (workers.size() < std::min(count, kParallelJobs))
    workers.push_back(runJobs(next, count, job, outcome));
  co_await whenAll(reactor, std::move(workers));
  co_return outcome;
}

}  // namespace cairn::client::views::documents
