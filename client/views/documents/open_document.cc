// Open documents, and open merge patches.
#include "client/views/documents/json_text.h"
#include "client/views/documents/operations.h"
#include "client/views/draft.h"
#include "client/views/kv/feed.h"

namespace cairn::client::views::documents {

namespace {

class DocumentReader final : public ReadOnlyItem {
 public:
  DocumentReader(Filesystem& fs, std::shared_ptr<Handle> file, bool quiet)
      : fs_(fs), file_(std::move(file)), quiet_(quiet) {}

  Task<Result<std::string>> read(uint64_t offset, uint32_t length) override {
    return readRange(fs_, file_, offset, length, {.quiet = quiet_});
  }
  Task<void> released() override { return fs_.release(file_); }

 private:
  Filesystem& fs_;
  const std::shared_ptr<Handle> file_;
  const bool quiet_;
};

class DocumentDraft final : public Draft {
 public:
  // `base`: the inode that the kernel has for this open file. It is the old version, or an unnamed
  // file that becomes the first version.
  DocumentDraft(Collection& collection, const OpenRequest& request, Filesystem::Opened base,
                std::string text)
      : Draft(collection.env.reactor, request, Kind::kFile, kMaxDocumentBytes, std::move(text)),
        collection_(collection),
        name_(request.path),
        caller_(request.maker.caller),
        base_(std::move(base)),
        baseUnused_(!request.item),
        exclusive_(!request.item && (request.flags & O_EXCL) != 0) {}

  // cp -p sets the times before the close, vim sets the mode after its fsync.
  Task<Result<void>> attributesChanged(AttrChange change) override {
    if (change.mtime) {
      mtimeNs_ = change.mtime->now ? std::nullopt : std::optional(change.mtime->ns);
      mtimeSetAt_ = changes();
    }
    co_return co_await onLatest([&](InodeId ino) { return repeatChange(ino, change); });
  }

  Task<Result<void>> xattrChanged(std::string name, std::optional<std::string> value,
                                  Caller caller) override {
    co_return co_await onLatest([&](InodeId ino) { return repeatXattr(ino, name, value, caller); });
  }

  Task<void> released() override {
    co_await Draft::released();
    co_await collection_.fs.release(base_.handle);
  }

 private:
  // Calls `operation` with the inode whose metadata the next commit takes. That is the document's
  // current version, which changes by path have reached. It is `base_` if the name is gone, or if a
  // file with other readers has replaced the document: they must not get this content.
  Task<Result<void>> onLatest(std::function<Task<Result<void>>(InodeId)> operation) {
    for (InodeId replaced; !baseUnused_;) {
      auto now = co_await collection_.fs.lookup(collection_.directory, name_);
      if (!now && now.error().code == Errc::kNotFound) break;
      CO_TRY(now);
      if (now->ino == replaced || opensToOthers(*now)) break;
      auto done = co_await operation(now->ino);
      if (done || done.error().code != Errc::kStale) co_return done;
      replaced = now->ino;
    }
    co_return co_await operation(base_.attr.ino);
  }

  // Makes the same choice as onLatest(), for Change::refresh.
  Task<Result<void>> refresh(InodeId current, Metadata& metadata) {
    auto now = co_await collection_.fs.getattr(current ? current : base_.attr.ino);
    CO_TRY(now);
    const InodeId latest = opensToOthers(*now) ? base_.attr.ino : now->ino;
    co_return co_await refreshMetadata(collection_.fs, latest, metadata);
  }

  [[nodiscard]] bool opensToOthers(const Attr& version) const {
    if (version.ino == committed_) return false;
    const Attr& opened = base_.attr;
    return version.uid != opened.uid || version.gid != opened.gid ||
           (version.mode & ~opened.mode & 077) != 0;
  }

  // The kernel has checked the caller's rights to `base_`, which a chown by path does not reach.
  Task<Result<void>> checkOwner(InodeId version, uint32_t caller) {
    auto checked = co_await collection_.fs.getattr(base_.attr.ino);
    CO_TRY(checked);
    auto now = co_await collection_.fs.getattr(version);
    CO_TRY(now);
    if (caller == 0 || now->uid == checked->uid) co_return {};
    co_return fail(Errc::kPermission, name_ + " has got another owner since it was opened");
  }

  // A change through the descriptor has reached only `base_`.
  Task<Result<void>> repeatChange(InodeId ino, AttrChange change) {
    if (ino == base_.attr.ino) co_return {};
    CO_TRY(co_await checkOwner(ino, change.caller.uid));
    CO_TRY(co_await collection_.fs.setattr(ino, std::move(change)));
    co_return {};
  }

  Task<Result<void>> repeatXattr(InodeId ino, std::string name, std::optional<std::string> value,
                                 Caller caller) {
    if (ino == base_.attr.ino) co_return {};
    CO_TRY(co_await checkOwner(ino, caller.uid));
    Filesystem& fs = collection_.fs;
    auto done = value ? co_await fs.setxattr(ino, name, *value, 0, false, caller)
                      : co_await fs.removexattr(ino, name, caller);
    if (!done && done.error().code != Errc::kNoAttribute) co_return done;
    co_return {};
  }

  Task<Result<bool>> commit(std::string_view bytes, bool final) override {
    Change change{.name = name_, .text = bytes};
    if (exclusive_ && !committed_) change.expected = InodeId{};
    // A second handle, because the commit releases it.
    if (baseUnused_)
      CO_TRY(co_await kv::Store::assign(
          collection_.fs.open(base_.attr.ino, O_WRONLY, false, caller_), change.file));
    else
      CO_TRY(co_await onLatest([&](InodeId ino) {
        return kv::Store::assign(metadataOf(collection_.fs, ino), change.metadata);
      }));
    if (!baseUnused_) change.refresh = std::bind_front(&DocumentDraft::refresh, this);
    if (mtimeSetAt_ == changes()) change.metadata.mtimeNs = mtimeNs_;
    auto done = co_await collection_.commit({&change, 1}, caller_);
    baseUnused_ = change.file.handle != nullptr;
    if (baseUnused_) co_await collection_.fs.release(change.file.handle);
    if (change.incomplete && !final) co_return false;
    CO_TRY(done);
    committed_ = change.file.attr.ino;
    co_return true;
  }

  Task<void> refused(Error why) override {
    return kv::listRefusal(collection_.env, collection_.store(), name_, std::move(why));
  }

  bool moveTo(const std::string& path) override {
    if (!isDocumentName(path) && !isRulesName(path)) return false;
    name_ = path;
    return true;
  }

  Collection& collection_;
  std::string name_;
  const Caller caller_;
  const Filesystem::Opened base_;
  bool baseUnused_;
  const bool exclusive_;
  InodeId committed_;
  std::optional<int64_t> mtimeNs_;
  uint64_t mtimeSetAt_ = 0;  // a later write ends that time
};

class MergeDraft final : public Draft {
 public:
  MergeDraft(Collection& collection, const OpenRequest& request, Credentials user)
      : Draft(collection.env.reactor, request, Kind::kFile, kMaxDocumentBytes),
        collection_(collection),
        request_(request),
        user_(std::move(user)) {}

 private:
  Task<Result<bool>> commit(std::string_view bytes, bool final) override {
    // White space behind a patch must not apply it a second time.
    if (applied_ && bytes.size() > applied_->size() && bytes.starts_with(*applied_) &&
        isBlank(bytes.substr(applied_->size()))) {
      applied_ = bytes;
      co_return true;
    }
    std::expected<Json, JsonError> patch;
    co_await collection_.compute(bytes.size(), [&] { patch = Json::parse(bytes); });
    if (!patch && patch.error().incomplete && !final) co_return false;
    if (!patch) co_return fail(Errc::kInvalid, patch.error().reason);
    const Maker& maker = request_.maker;
    CO_TRY(co_await collection_.merge(request_.path.substr(request_.path.find('/') + 1), *patch,
                                      {request_.mode & 0777, maker.uid, maker.gid, maker.umask},
                                      user_));
    applied_ = bytes;
    co_return true;
  }

  Task<void> refused(Error why) override {
    return kv::listRefusal(collection_.env, collection_.store(), request_.path, std::move(why));
  }

  Collection& collection_;
  const OpenRequest request_;
  const Credentials user_;
  std::optional<std::string> applied_;
};

}  // namespace

Task<Result<OpenedItem>> openDocument(Collection& collection, OpenRequest request) {
  Filesystem& fs = collection.fs;
  if (!request.item) {
    // Another user can take the name before the commit, and the sticky bit protects that document.
    auto parent = co_await fs.getattr(collection.directory);
    CO_TRY(parent);
    if ((parent->mode & S_ISVTX) != 0) request.flags |= O_EXCL;
  }
  auto base =
      request.item
          ? co_await fs.open(request.item->file->ino, O_RDONLY, false, request.maker.caller)
          : co_await fs.tmpfile(collection.directory, request.mode, request.maker, O_WRONLY);
  CO_TRY(base);
  const Item item{.takesInput = true, .size = base->attr.size, .file = base->attr};
  if (!request.writes())
    co_return OpenedItem{
        item, std::make_shared<DocumentReader>(fs, base->handle, (request.flags & O_NOATIME) != 0)};
  Result<std::string> text;
  if ((request.flags & O_TRUNC) == 0)
    text = co_await readRange(fs, base->handle, 0, std::min(item.size, kMaxDocumentBytes + 1));
  if (!text) co_await fs.release(base->handle);
  CO_TRY(text);
  co_return OpenedItem{item, std::make_shared<DocumentDraft>(collection, request, std::move(*base),
                                                             std::move(*text))};
}

std::shared_ptr<OpenItem> openMerge(Collection& collection, const OpenRequest& request,
                                    const Credentials& user) {
  return std::make_shared<MergeDraft>(collection, request, user);
}

}  // namespace cairn::client::views::documents
