// CREATE, APPEND and TRUNCATE. README.md explains the two steps and the writer's lock.
#include <fcntl.h>

#include "tools/gateway/hdfs/call.h"
#include "tools/gateway/share/draft.h"

namespace cairn::hdfs {

namespace {

constexpr size_t kUploadBufferBytes = 256 * kKiB;

// Opens the file, and runs `work` under the writer's lock. Checks no permission.
Answer asOnlyWriter(Call& call, InodeId ino, Answer (*work)(Call&, File)) {
  client::Filesystem& fs = call.tree.fs;
  auto opened = co_await fs.open(ino, O_WRONLY | O_APPEND, false, call.caller());
  CO_TRY(opened);
  const File file = call.tree.own(std::move(*opened));
  client::LockRequest lock{LockSpace::kFlock, call.env.random.next(), {.type = LockType::kWrite}};
  auto locked = co_await fs.lock(file->handle, lock, nullptr);
  if (!locked && locked.error().code == Errc::kWouldBlock)
    co_return kBeingWritten("another client is writing " + shown(call.request.path));
  CO_TRY(locked);
  auto attr = co_await fs.getattr(ino);  // the previous writer may have ended after the open
  CO_TRY(attr);
  file->attr = *attr;
  auto reply = co_await work(call, file);
  // The file is closed in the background. That would be too late for the client's next request.
  lock.piece.type = LockType::kNone;
  (void)co_await fs.lock(file->handle, lock, nullptr);
  co_return reply;
}

Answer appendBody(Call& call, File file) {
  if (!call.secondStep())
    co_return call.redirect({{"fileid", std::to_string(file->attr.ino.value)}});
  call.http.allowPauses(kLongestPause);
  auto received =
      co_await call.receive(file, kUploadBufferBytes, {.clearSuid = true, .dropCapability = true});
  CO_TRY(co_await call.tree.fs.fsync(file->handle));
  CO_TRY(received);
  auto attr = co_await call.tree.fs.getattr(file->attr.ino);
  CO_TRY(attr);
  if (attr->nlink == 0)
    co_return kFileNotFound(shown(call.request.path) +
                            " was deleted or replaced during the upload");
  co_return Reply{};
}

Answer extendFile(Call& call, File file) {
  call.appending = call.secondStep();
  return appendBody(call, std::move(file));
}

Answer fillNewFile(Call& call, File file) {
  if (file->attr.size != 0)
    co_return kAlreadyExists("another request has written " + shown(call.request.path));
  CO_TRY(co_await appendBody(call, file));
  const std::string host(call.http.head().field("host"));
  co_return Reply{201,
                  {{"Location", (call.tls ? "swebhdfs://" : "webhdfs://") + host +
                                    share::urlOf(call.request.path, false)}}};
}

// setattr() and fsync() succeed if the writer's lock is lost after the size has changed.
// Unlocking a range that is not locked sends no request, and fails only after such a loss.
Task<Outcome<void>> checkStillOnlyWriter(Call& call, File file) {
  const client::LockRequest nothing{LockSpace::kRange, 0, {.type = LockType::kNone}};
  if (co_await call.tree.fs.lock(file->handle, nothing, nullptr)) co_return Outcome<void>{};
  co_return kRefused(
      "the gateway lost its lock on " + shown(call.request.path) +
      ", so another client may have written it; check the file's length and contents");
}

Answer cutFile(Call& call, File file) {
  client::AttrChange change;
  change.caller = call.caller();
  change.size = call.request.number("newlength");
  change.mtime = client::AttrChange::Time{.now = true};
  change.clearSuid = true;
  change.through = file->handle;
  if (!change.size || change.size > file->attr.size)
    co_return kIllegalArgument("newlength must lie between 0 and the file's size, " +
                               std::to_string(file->attr.size));
  if (change.size != file->attr.size) CO_TRY(co_await call.tree.fs.setattr(file->attr.ino, change));
  CO_TRY(co_await call.tree.fs.fsync(file->handle));
  CO_TRY(co_await checkStillOnlyWriter(call, file));
  co_return jsonReply("boolean", true);
}

Task<Outcome<InodeId>> placeEmptyFile(Tree& tree, const Resource& target, NewMode mode) {
  CO_TRY(co_await checkParent(tree, target));
  CO_TRY(co_await tree.mayWrite(target));
  const InodeId parent = target.parent->ino;
  if (!target.attr) {
    auto made =
        co_await tree.fs.mknod(parent, target.name(), S_IFREG | mode.unmasked, 0, mode.maker(tree));
    CO_TRY(made);
    co_return made->ino;
  }
  CO_TRY(co_await tree.mayRemove(target));
  auto made = co_await tree.fs.tmpfile(parent, S_IFREG | mode.unmasked, mode.maker(tree), O_WRONLY);
  CO_TRY(made);
  const File draft = tree.own(std::move(*made));
  CO_TRY(co_await publish(tree, draft, target, false));
  co_return draft->attr.ino;
}

Task<Outcome<InodeId>> beginFile(Call& call) {
  const Request& request = call.request;
  if (request.lists("createflag", "append"))
    co_return kUnsupported("CREATE cannot append; use APPEND");
  const bool overwrite = request.flag("overwrite") || request.lists("createflag", "overwrite");
  const NewMode mode = NewMode::of(request, 0666);
  if (request.flag("createparent", true))
    CO_TRY(co_await ensureDirectory(call.tree, share::parentOf(request.path), mode.forParents()));
  for (int attempt = 0; attempt < share::kMostLookups; ++attempt) {
    auto target = co_await call.tree.find(request.path);
    CO_TRY(target);
    if (target->isDirectory()) co_return kAlreadyExists(shown(request.path) + " is a directory");
    if (target->attr && !overwrite)
      co_return kAlreadyExists(shown(request.path) + " already exists");
    auto ino = co_await placeEmptyFile(call.tree, *target, mode);
    if (ino || ino.error().code != Errc::kExists) co_return ino;
  }
  co_return fail(Errc::kBusy, "other clients keep replacing the file");
}

// Fails if the request's `fileid` names another inode than its path does.
Task<Outcome<Resource>> intendedFile(Call& call) {
  auto target = co_await call.existingFile();
  const auto id = call.request.number("fileid");
  if (target && id && *id != target->attr->ino.value)
    co_return kFileNotFound(shown(target->path) + " was replaced before the upload began");
  co_return target;
}

// The file of the first step. Its mode may forbid writing, but its owner could change that anyway.
Task<Outcome<InodeId>> begunFile(Call& call) {
  auto target = co_await intendedFile(call);
  CO_TRY(target);
  CO_TRY(checkChangeable(*target));
  if (!call.tree.owns(*target->attr)) CO_TRY(co_await call.tree.mayWrite(*target));
  co_return target->attr->ino;
}

Answer changeFile(Call& call, Answer (*work)(Call&, File)) {
  auto target = co_await intendedFile(call);
  CO_TRY(target);
  CO_TRY(co_await call.tree.mayWrite(*target));
  co_return co_await asOnlyWriter(call, target->attr->ino, work);
}

}  // namespace

// A client may skip the first step.
Answer createFile(Call& call) {
  // The second step would find the port closed, and the file would stay empty.
  if (!call.secondStep() && call.http.draining())
    co_return share::refuse(503, "the gateway is stopping; repeat the request");
  auto ino = co_await (call.request.number("fileid") ? begunFile(call) : beginFile(call));
  CO_TRY(ino);
  if (!call.secondStep()) co_return call.redirect({{"fileid", std::to_string(ino->value)}});
  co_return co_await asOnlyWriter(call, *ino, fillNewFile);
}

// The first step tries the lock too, so that a second writer fails before it sends any data.
Answer appendToFile(Call& call) {
  return changeFile(call, extendFile);
}

Answer truncateFile(Call& call) {
  return changeFile(call, cutFile);
}

}  // namespace cairn::hdfs
