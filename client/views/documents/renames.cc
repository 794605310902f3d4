// Renames that commit. They copy the bytes: an ordinary file can have other names and open writers,
// which would change a document past its checks.
#include <unistd.h>

#include "client/views/documents/operations.h"
#include "client/views/kv/names.h"
#include "client/views/state_directory.h"

namespace cairn::client::views::documents {

namespace {

constexpr std::string_view kRemovalSuffix = ".delete";

std::string privateName(Collection& c) {
  return std::string(kViewStateName) + "." + std::to_string(c.env.random.next());
}

Task<Result<void>> readSource(Filesystem& fs, InodeId directory, std::string name, Caller caller,
                              Content& source) {
  auto found = co_await readNamed(fs, directory, name, std::move(caller));
  CO_TRY(found);
  if (!*found) co_return fail(Errc::kNotFound, name + " does not exist");
  source = std::move(**found);
  source.metadata.mtimeNs = source.attr.mtimeNs;
  co_return {};
}

Task<Result<void>> copyToOrdinary(Collection& c, const Content& source,
                                  const RenameRequest& request, Filesystem::Opened& copy) {
  CO_TRY(co_await writeUnnamed(c.env, c.fs, c.directory, source.text, source.metadata,
                               request.caller, copy));
  const std::string temporary = privateName(c);
  CO_TRY(co_await c.fs.link(copy.attr.ino, c.directory, temporary, request.caller));
  auto done = co_await c.fs.rename(c.directory, temporary, c.directory, request.to,
                                   request.noReplace ? RENAME_NOREPLACE : 0, request.caller);
  if (!done) (void)co_await c.fs.unlink(c.directory, temporary, request.caller);
  co_return done;
}

// Fills `change` from one file of a batch. `bytes` counts the whole batch.
Task<Result<void>> readBatchFile(Filesystem& fs, InodeId batch, std::string file, Caller caller,
                                 Change& change, Content& source, uint64_t& bytes) {
  const bool removal = file.ends_with(kRemovalSuffix);
  change.name = file.substr(0, file.size() - (removal ? kRemovalSuffix.size() : 0));
  change.label = file + ": ";
  if (!isDocumentName(change.name) && !isRulesName(change.name))
    co_return fail(Errc::kInvalid, file + ": a batch holds only NAME.json and NAME.json.delete");
  auto attr = co_await fs.lookup(batch, file);
  CO_TRY(attr);
  if ((bytes += attr->size) > kMaxDocumentBytes)
    co_return fail(Errc::kTooBig, "the batch is larger than 64 MiB: split it");
  CO_TRY(co_await readSource(fs, batch, file, std::move(caller), source));
  if (!removal) change.text = source.text;
  change.metadata = source.metadata;
  co_return {};
}

// The checks that the kernel makes for a rename in the collection itself.
Task<Result<void>> checkBatch(Collection& c, const Attr& batch, std::span<const Change> changes,
                              const Caller& caller) {
  auto parent = co_await c.fs.getattr(c.directory);
  CO_TRY(parent);
  if (isShared(*parent) && caller.uid != 0 && caller.uid != batch.uid)
    co_return fail(Errc::kPermission, "the batch belongs to another user");
  const bool sticky = (parent->mode & S_ISVTX) != 0 && caller.uid != 0 && caller.uid != parent->uid;
  Strings names;
  for (const Change& change : changes) {
    if (!names.insert(change.name).second)
      co_return fail(Errc::kInvalid, change.name + " is both written and deleted");
    if (!sticky) continue;
    auto old = co_await c.fs.lookup(c.directory, change.name);
    if (old ? old->uid != caller.uid : old.error().code != Errc::kNotFound)
      co_return fail(Errc::kPermission, change.name + " belongs to another user");
  }
  co_return {};
}

Task<Result<void>> moveDocument(Collection& c, RenameRequest request) {
  const bool fromOrdinary = !!request.fromDirectory;
  if (!fromOrdinary && request.from == request.to) co_return {};
  Content source;
  CO_TRY(co_await readSource(c.fs, fromOrdinary ? request.fromDirectory : c.directory, request.from,
                             request.caller, source));
  std::vector<Change> changes;
  if (isDocumentName(request.to) || isRulesName(request.to)) {
    changes.push_back({.name = request.to,
                       .text = source.text,
                       .metadata = source.metadata,
                       .renamed = !fromOrdinary && isDocumentName(request.from)});
    if (!fromOrdinary)
      changes.back().refresh = [&](InodeId, Metadata& metadata) {
        return refreshMetadata(c.fs, source.attr.ino, metadata);
      };
    if (request.noReplace) changes.back().expected = InodeId{};
  } else {
    Filesystem::Opened copy;
    auto copied = co_await copyToOrdinary(c, source, request, copy);
    if (copy.handle) co_await c.fs.release(copy.handle);
    // An editor writes the document next. The old version stays until then, also if that fails.
    if (!copied || kv::isBackupName(request.to, request.from)) co_return copied;
  }
  if (!fromOrdinary) changes.push_back({.name = request.from, .expected = source.attr.ino});
  CO_TRY(co_await c.commit(changes, request.caller));
  if (fromOrdinary)
    CO_TRY(co_await c.fs.unlink(request.fromDirectory, request.from, request.caller));
  co_return {};
}

Task<Result<void>> moveBatch(Collection& c, RenameRequest request) {
  auto batch = co_await c.fs.lookup(request.fromDirectory, request.from);
  CO_TRY(batch);
  auto files = co_await namesIn(c.fs, batch->ino);
  CO_TRY(files);
  if (files->size() > kMaxChangesAtOnce)
    co_return fail(Errc::kTooBig, "the batch has more than 10000 files: split it");
  std::ranges::sort(*files, {}, &DirEntry::name);
  std::vector<Change> changes(files->size());
  std::vector<Content> sources(files->size());
  uint64_t bytes = 0;
  CO_TRY(co_await forEach(c.env.reactor, files->size(), [&](size_t i) {
    return readBatchFile(c.fs, batch->ino, (*files)[i].name, request.caller, changes[i], sources[i],
                         bytes);
  }));
  CO_TRY(co_await checkBatch(c, *batch, changes, request.caller));
  CO_TRY(co_await c.commit(changes, request.caller));
  // The batch is committed, so a directory that stays is no error.
  if (co_await forEach(c.env.reactor, files->size(), [&](size_t i) {
        return c.fs.unlink(batch->ino, (*files)[i].name, request.caller);
      }))
    (void)co_await c.fs.rmdir(request.fromDirectory, request.from, request.caller);
  co_return {};
}

// The source has a private name during `move`. Another mount can give its name to a new file, which
// must not be removed in its place.
Task<Result<void>> withSourceTaken(Collection& c, RenameRequest request,
                                   Task<Result<void>> (*move)(Collection&, RenameRequest)) {
  const InodeId in = request.fromDirectory;
  const std::string name = std::exchange(request.from, privateName(c));
  CO_TRY(co_await c.fs.rename(in, name, in, request.from, RENAME_NOREPLACE, request.caller));
  auto done = co_await move(c, request);
  if (done) co_return done;
  static constexpr bool kGivenUp = false;  // the name returns even if the caller was killed
  if (!co_await c.fs.rename(in, request.from, in, name, RENAME_NOREPLACE, request.caller)
           .unless(kGivenUp))
    done.error().message += "; the source is now " + request.from;
  co_return done;
}

}  // namespace

Task<Result<void>> renameDocument(Collection& c, RenameRequest request) {
  if (!request.fromDirectory) return moveDocument(c, std::move(request));
  return withSourceTaken(c, std::move(request), moveDocument);
}

Task<Result<void>> commitBatch(Collection& c, RenameRequest request) {
  return withSourceTaken(c, std::move(request), moveBatch);
}

}  // namespace cairn::client::views::documents
