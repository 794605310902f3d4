// The paths in a collection.
#include "client/views/documents/engine.h"

#include "client/core/acl.h"
#include "client/views/documents/operations.h"
#include "client/views/kv/feed.h"
#include "client/views/kv/names.h"
#include "client/views/state_directory.h"

namespace cairn::client::views::documents {

namespace {

constexpr std::string_view kStatusName = ".status.json", kBatchCommit = ".batch/commit";
constexpr std::string_view kMergePrefix = ".merge/", kIndexPrefix = ".by/";
constexpr std::string_view kMisfitsName = ".misfits";

const Item kDerivedDirectory{.directory = true, .version = 1};
const Item kPermanentDirectory{.directory = true, .version = 1, .permanent = true};

bool isStoredName(std::string_view name) {
  return isDocumentName(name) || isRulesName(name);
}

bool isMergePath(std::string_view path) {
  return path.starts_with(kMergePrefix) && isStoredName(path.substr(kMergePrefix.size()));
}

class CollectionFiles final : public Engine {
 public:
  CollectionFiles(Env& env, Filesystem& fs, InodeId directory, InodeId state, Maker owner,
                  GroupsOf groupsOf)
      : fs_(fs),
        state_(state),
        groupsOf_(groupsOf),
        collection_(env, fs, directory, state, std::move(owner)) {}

  Task<void> close() override { return collection_.close(); }
  // Documents are listed files, once their commits are complete.
  Task<Result<bool>> holdsData() override {
    CO_TRY(co_await settleNames());
    co_return false;
  }
  std::vector<std::string> ownFiles() const override {
    return {kBatchName, kSchemaName, kSettingsName};  // the first may be impossible to remove
  }
  bool hides(std::string_view name) const override {
    // list() adds the pending names that exist.
    return isRulesName(name) || name == kBatchName || collection_.stage().pending().contains(name);
  }
  bool mayMakeDirectory(std::string_view) const override { return true; }
  bool nests(std::string_view name) const override { return !name.starts_with('.'); }
  bool manages(std::string_view path) const override {
    return isStoredName(path) || isMergePath(path) || path == kAllName || path == kBatchCommit;
  }

  Task<Result<Item>> find(std::string path) override {
    if (isStoredName(path)) {
      CO_TRY(co_await settleNames());
      co_return co_await stored(std::move(path));
    }
    if (path == ".by" || path == ".merge" || path == kMisfitsName) co_return kPermanentDirectory;
    if (path.starts_with(kIndexPrefix) || path.starts_with(".misfits/"))
      co_return co_await findIndexed(std::move(path));
    if (path == kBatchName) co_return co_await batchDirectory();
    if (path == kStatusName) {
      auto text = co_await collection_.status();
      CO_TRY(text);
      co_return Item{.size = text->size(), .version = std::hash<std::string>{}(*text) | 1};
    }
    const kv::Feed* feed = kv::feedNamed(path);
    if (feed == nullptr && path != kAllName) co_return fail(Errc::kNotFound);
    auto totals = co_await collection_.settle();
    CO_TRY(totals);
    if (feed == nullptr) co_return Item{.takesInput = true, .size = totals->lineBytes};
    co_return co_await collection_.query<Item>(
        [feed](Catalog& c) { return feed->describe(c.transaction); });
  }

  Task<Result<std::vector<Listed>>> list(std::string path) override {
    constexpr size_t kPageEntries = 1024;
    std::vector<Listed> all;
    if (path.empty() || path == ".merge") {
      CO_TRY(co_await settleNames());
      for (const auto& [name, file] : collection_.stage().pending())
        if (path.empty() && file && isDocumentName(name)) all.push_back({name});
      co_return all;
    }
    if (path == ".by") {
      auto totals = co_await collection_.settle();
      CO_TRY(totals);
      for (const std::string& field : totals->completeFields) all.push_back({field, true});
      co_return all;
    }
    const bool values = std::ranges::count(path, '/') == 1;
    while (true) {
      auto names = co_await children(path, all.empty() ? "" : all.back().name, kPageEntries);
      CO_TRY(names);
      for (std::string& name : *names) all.push_back({std::move(name), values});
      if (names->size() < (values ? 1 : kPageEntries)) co_return all;
    }
  }

  Task<Result<std::shared_ptr<OpenItem>>> open(std::string path) override {
    if (const kv::Feed* feed = kv::feedNamed(path)) co_return feed->open(collection_.store());
    auto text = co_await collection_.status();
    CO_TRY(text);
    co_return std::make_shared<FixedText>(std::move(*text));
  }

  Task<Result<OpenedItem>> openManaged(OpenRequest request) override {
    if (isStoredName(request.path))
      co_return co_await openDocument(collection_, std::move(request));
    const Caller& caller = request.maker.caller;
    const Credentials user{caller, caller.uid == 0 ? Groups{} : groupsOf_(caller)};
    if (isMergePath(request.path))
      co_return OpenedItem{{.takesInput = true}, openMerge(collection_, request, user)};
    if (request.path != kAllName || !request.item) co_return fail(Errc::kPermission);
    co_return OpenedItem{*request.item, openAllLines(collection_, request, user)};
  }

  Task<Result<void>> remove(std::string, bool) override { co_return fail(Errc::kPermission); }

  Task<Result<void>> removeStored(std::string path, Caller caller) override {
    if (!isStoredName(path)) co_return fail(Errc::kPermission);
    co_return co_await collection_.remove(std::move(path), std::move(caller));
  }

  Task<Result<void>> betweenCommits(std::function<Task<Result<void>>()> action) override {
    return collection_.store().betweenTurns(std::move(action));
  }

  Task<Result<void>> rename(RenameRequest request) override {
    const bool batch = request.to == kBatchCommit && request.fromDirectory;
    if (!batch && ((manages(request.to) && !isStoredName(request.to)) ||
                   (!request.fromDirectory && !isStoredName(request.from))))
      co_return fail(Errc::kPermission);
    auto done = co_await (batch ? commitBatch : renameDocument)(collection_, request);
    co_return co_await reportRename(batch ? ".batch/" + request.from : request.to, std::move(done));
  }

  Task<Result<void>> checkContent(std::string path, std::string bytes) override {
    if (!isStoredName(path)) co_return {};
    auto fits = co_await collection_.check({.name = path, .text = bytes});
    co_return co_await reportRename(std::move(path), std::move(fits));
  }

 private:
  Task<Result<void>> reportRename(std::string name, Result<void> done) {
    if (done || done.error().code == Errc::kExists) co_return done;
    co_await kv::listRefusal(collection_.env, collection_.store(), name, done.error());
    // mv(1) explains EINVAL as a move of a directory into itself.
    if (done.error().code == Errc::kInvalid) done.error().code = Errc::kPermission;
    co_return done;
  }

  // Documents stay readable when the catalog is damaged.
  Task<Result<void>> settleNames() {
    auto settled = co_await collection_.settle();
    if (settled || settled.error().code == Errc::kCorrupt || settled.error().code == Errc::kIo)
      co_return {};
    co_return fail(settled.error());
  }

  Task<Result<Item>> stored(std::string name) {
    const auto place = collection_.stage().locate(std::move(name));
    if (!place) co_return fail(Errc::kNotFound);
    auto attr = co_await fs_.lookup(place->first, place->second);
    if (!inSnapshot(state_)) CO_TRY(co_await checkNotClosed(fs_, state_));
    CO_TRY(attr);
    co_return Item{.takesInput = true, .size = attr->size, .file = *attr};
  }

  Task<Result<void>> copyAcl(InodeId from, InodeId to, const char* name) {
    auto wanted = co_await readAcl(fs_, from, name);
    CO_TRY(wanted);
    auto present = co_await readAcl(fs_, to, name);
    CO_TRY(present);
    if (*present == *wanted) co_return {};
    if (!wanted->empty()) co_return co_await fs_.setxattr(to, name, *wanted, 0, false);
    auto removed = co_await fs_.removexattr(to, name);
    if (!removed && removed.error().code != Errc::kNoAttribute) co_return removed;
    co_return {};
  }

  // It gives the right to change documents, so it has the collection's owner, mode and ACLs.
  Task<Result<Item>> batchDirectory() {
    auto parent = co_await fs_.getattr(collection_.directory);
    CO_TRY(parent);
    if (inSnapshot(parent->ino)) co_return fail(Errc::kNotFound);
    auto attr = co_await findOrMakeDirectory(fs_, parent->ino, kBatchName, parent->mode & 07777,
                                             ownerOf(*parent));
    CO_TRY(attr);
    if (const std::pair state{attr->ino, parent->ctimeNs}; state != aclsCopiedAt_) {
      for (const char* name : {kAccessAcl, kDefaultAcl})
        CO_TRY(co_await copyAcl(parent->ino, attr->ino, name));
      aclsCopiedAt_ = state;
    }
    if (attr->mode != parent->mode || attr->uid != parent->uid || attr->gid != parent->gid) {
      AttrChange change;
      change.mode = parent->mode & 07777;
      change.uid = parent->uid;
      change.gid = parent->gid;
      attr = co_await fs_.setattr(attr->ino, std::move(change));
      CO_TRY(attr);
    }
    co_return Item{.directory = true, .file = *attr};
  }

  // kNotFound below a field whose index is not complete.
  static Result<void> checkIndexed(const Totals& totals, std::string_view path) {
    if (kv::takeName(path) == kMisfitsName) return {};
    if (!totals.completeFields.contains(kv::takeName(path))) return fail(Errc::kNotFound);
    return {};
  }

  Task<Result<std::vector<std::string>>> children(std::string path, std::string after,
                                                  size_t limit) {
    std::vector<std::string> names;
    auto totals = co_await collection_.settle(
        [&](Catalog& c) { return kv::Store::assign(c.children(path, after, limit), names); });
    CO_TRY(totals);
    CO_TRY(checkIndexed(*totals, path));
    co_return names;
  }

  Task<Result<Item>> findIndexed(std::string path) {
    const auto depth = path.starts_with(kIndexPrefix) ? std::ranges::count(path, '/') : 3;
    if (depth == 2) {
      auto first = co_await children(path, "", 1);
      CO_TRY(first);
      if (first->empty()) co_return fail(Errc::kNotFound);
      co_return kDerivedDirectory;
    }
    auto totals = co_await collection_.settle();
    CO_TRY(totals);
    CO_TRY(checkIndexed(*totals, path));
    if (depth < 2) co_return kDerivedDirectory;
    // The file has the value if its record is the same before and after the lookup.
    Result<Item> item;
    for (uint64_t before = 0;;) {
      auto sequence =
          co_await collection_.query<uint64_t>([&](Catalog& c) { return c.sequenceAt(path); });
      CO_TRY(sequence);
      if (*sequence == 0) co_return fail(Errc::kNotFound);
      if (*sequence == std::exchange(before, *sequence)) co_return item;
      item = co_await stored(path.substr(path.rfind('/') + 1));
    }
  }

  Filesystem& fs_;
  const InodeId state_;
  const GroupsOf groupsOf_;
  Collection collection_;
  std::pair<InodeId, int64_t> aclsCopiedAt_;  // the inode of .batch, and the collection's ctime
};

}  // namespace

std::unique_ptr<Engine> makeEngine(Env& env, Filesystem& fs, InodeId directory, InodeId state,
                                   Maker owner, GroupsOf groupsOf) {
  return std::make_unique<CollectionFiles>(env, fs, directory, state, std::move(owner), groupsOf);
}

}  // namespace cairn::client::views::documents
