// A Filesystem that wraps another Filesystem and shows the views stored in it. See views.h.
#pragma once

#include <list>
#include <unordered_map>
#include <unordered_set>

#include "client/core/client_stats.h"
#include "client/core/kernel_cache.h"
#include "client/core/succession.h"
#include "client/views/engine.h"
#include "client/views/views.h"

namespace cairn::client::views {

class MountedViews final : public Filesystem, private KernelCache, private Succession {
 public:
  MountedViews(Env& env, std::unique_ptr<Filesystem> below, GroupsOf groupsOf);

  Task<Result<void>> unmount() override;
  Task<void> abandon() override;

  Task<Result<Attr>> lookup(InodeId parent, std::string name) override;
  Task<Result<std::string>> spelling(InodeId dir, std::string name) override;
  Task<Result<Attr>> getattr(InodeId ino, bool toRead) override;
  std::optional<uint64_t> ownSize(const std::shared_ptr<Handle>& h) const override;
  Task<Result<Attr>> setattr(InodeId ino, AttrChange change) override;
  Task<Result<void>> protect(InodeId ino, Protection protection, Caller caller) override;
  Task<Result<std::string>> readlink(InodeId ino) override;
  Task<Result<Attr>> mknod(InodeId parent, std::string name, uint32_t mode, uint64_t rdev,
                           Maker maker) override;
  Task<Result<Attr>> mkdir(InodeId parent, std::string name, uint32_t mode, Maker maker) override;
  Task<Result<Attr>> symlink(InodeId parent, std::string name, std::string target,
                             Maker maker) override;
  Task<Result<Attr>> link(InodeId ino, InodeId newParent, std::string newName, Caller caller,
                          std::shared_ptr<Handle> lock) override;
  Task<Result<void>> unlink(InodeId parent, std::string name, Caller caller,
                            std::shared_ptr<Handle> lock, const Attr* victim) override;
  Task<Result<void>> rmdir(InodeId parent, std::string name, Caller caller) override;
  Task<Result<void>> rename(InodeId parent, std::string name, InodeId newParent,
                            std::string newName, uint32_t flags, Caller caller,
                            std::shared_ptr<Handle> lock, const Attr* victim) override;
  Task<Result<DirPage>> readdir(InodeId dir, uint64_t cookie, uint32_t limit, bool plus,
                                bool quiet) override;
  Task<Result<std::string>> getxattr(InodeId ino, std::string name) override;
  Task<Result<std::vector<std::string>>> listxattr(InodeId ino) override;
  Task<Result<void>> setxattr(InodeId ino, std::string name, std::string value, uint32_t flags,
                              bool dropSgid, Caller caller) override;
  Task<Result<void>> removexattr(InodeId ino, std::string name, Caller caller) override;
  Task<Result<Capacity>> statfs(InodeId ino) override {
    const auto place = places_.find(ino);
    return below_->statfs(place != places_.end() ? place->second.view->directory : ino);
  }
  [[nodiscard]] ClientStats stats() const override { return below_->stats(); }
  [[nodiscard]] const DiskCacheStats& diskCacheStats() const override {
    return below_->diskCacheStats();
  }
  Task<bool> awaitOpenDiskCache(Duration patience) override {
    return below_->awaitOpenDiskCache(patience);
  }
  Task<void> awaitDiskCache() override { return below_->awaitDiskCache(); }
  Task<Result<InodeId>> ownerUsage(QuotaUsage& usage, InodeId dir) override {
    const auto place = places_.find(dir);
    return below_->ownerUsage(usage, place != places_.end() ? place->second.view->directory : dir);
  }
  Throttle& throttle() override { return below_->throttle(); }
  Trash& trash() override { return below_->trash(); }
  [[nodiscard]] Result<void> health() const override { return below_->health(); }
  [[nodiscard]] Loss loss() const override { return below_->loss(); }
  [[nodiscard]] WallNs mdsTimeNs() const override { return below_->mdsTimeNs(); }
  [[nodiscard]] uint64_t timeline() const override { return below_->timeline(); }
  [[nodiscard]] InodeId root() const override { return below_->root(); }
  Task<Result<void>> sync() override { return below_->sync(); }
  Task<Result<void>> syncNames() override { return below_->syncNames(); }
  void withdrawMutations() override { below_->withdrawMutations(); }
  Task<Result<void>> audit(Audited what, InodeId ino, std::string path, Caller caller) override {
    return below_->audit(what, ino, std::move(path), std::move(caller));
  }

  Task<Result<Opened>> open(InodeId ino, int flags, bool clearSuid, Caller caller) override;
  Task<Result<Opened>> create(InodeId parent, std::string name, uint32_t mode, Maker maker,
                              int flags) override;
  Task<Result<Opened>> tmpfile(InodeId parent, uint32_t mode, Maker maker, int flags) override;
  Task<Result<std::vector<Buffer>>> read(std::shared_ptr<Handle> h, uint64_t offset,
                                         uint32_t length, Reading how) override;
  Task<Result<void>> write(std::shared_ptr<Handle> h, uint64_t offset, Buffer data,
                           Writing how) override;
  Task<Result<void>> flush(std::shared_ptr<Handle> h) override;
  Task<Result<void>> fsync(std::shared_ptr<Handle> h) override;
  Task<Result<void>> fdatasync(std::shared_ptr<Handle> h) override;
  Task<Result<void>> fsyncInode(InodeId ino) override;
  Task<void> release(std::shared_ptr<Handle> h) override;
  Task<Result<void>> fallocate(std::shared_ptr<Handle> h, int mode, uint64_t offset,
                               uint64_t length, bool clearSuid) override;
  Task<Result<uint64_t>> seek(std::shared_ptr<Handle> h, uint64_t offset, int whence) override;
  Task<Result<uint64_t>> copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                   std::shared_ptr<Handle> out, uint64_t outOffset, uint64_t length,
                                   bool clearSuid) override;
  void recordAccesses(AccessPolicy policy) override { below_->recordAccesses(policy); }
  Task<Result<void>> lock(std::shared_ptr<Handle> h, LockRequest what,
                          std::shared_ptr<LockWait> wait) override;
  Task<Result<LockPiece>> testLock(std::shared_ptr<Handle> h, LockRequest what) override;
  Task<void> unlockRanges(std::shared_ptr<Handle> h, uint64_t owner) override;
  KernelCache& kernelCache() override { return *this; }
  Succession& succession() override { return *this; }

 private:
  KernelFiles& files() override { return cacheBelow_.files(); }
  // A *derived* item is a file or directory that a view's Engine computes from the view's data.
  // Such an item can change without a lease recall.
  //
  // A readdir reply passes an entry's attributes to the kernel only if the entry's *stamp* shows
  // that the attributes are still valid (KernelCache::stillTrue()). A derived item gets an empty
  // stamp, which always fails that check.
  Stamp stamp(InodeId ino) const override {
    return isDerived(ino) ? Stamp{} : cacheBelow_.stamp(ino);
  }
  Duration mayCache(InodeId ino) override;
  Duration mayCacheName(InodeId dir, const std::string& name, InodeId ino) override;
  void forgotten(InodeId ino) override;

  struct View {
    View(Reactor& reactor, CrashNotes* notes, InodeId ino, std::string mark)
        : directory(ino),
          kind(std::move(mark)),
          note(notes, {.kind = CrashFact::Kind::kView, .ino = ino}),
          releasing(reactor) {}
    const InodeId directory;
    const std::string kind;  // empty after a crash, until the view is loaded again
    const CrashNote note;
    InodeId state;  // the hidden directory
    Maker owner;    // of the directory, when the view was loaded
    bool stateRemoved = false;
    // True if the view was loaded during a rollback, which may yet change its kind and its owner.
    // The engine then serves only to remove the view.
    bool provisional = false;
    uint64_t timeline = 0;               // Filesystem::timeline() when the view was loaded
    std::unique_ptr<Engine> engine;      // null if the kind or version is unknown to this program
    std::unordered_set<InodeId> cached;  // derived directories whose attributes the kernel may keep
    // A cached copy of the directory's access ACL (acl.h), valid as long as `aclStamp` is valid.
    // The ACLs of derived files are computed from it; the kernel asks for such an ACL at each
    // permission check.
    std::string acl;
    Stamp aclStamp;
    // release() holds this mutex while it commits a *draft*, that is, an open file's unsaved writes
    // (draft.h). close(2) can return before that commit ends. Lookups and listings therefore wait
    // for the mutex, so that they see the result of the commit.
    AsyncMutex releasing;
  };
  using ViewPtr = std::shared_ptr<View>;
  // A Place is an item that an engine shows, together with the item's view and path. A *shown* item
  // is either derived or a *stored file*. A stored file has a real inode (Item::file); a document
  // is an example.
  struct Place {
    ViewPtr view;
    std::string path;
    Item item = {};
    // True if this Place belongs to a new file that create() has opened. Until that file is
    // committed, the engine might show nothing at `path`.
    bool created = false;
  };
  struct OpenShown {
    InodeId ino;
    Place place;
    std::shared_ptr<OpenItem> item;
    bool readOnly = false;
    bool nameless = false;  // true if this mount has since removed or replaced the file at its path
  };
  using OpenPtr = std::shared_ptr<OpenShown>;
  // Filesystem identifies an open file by a shared_ptr<Handle>, but a file that an engine shows has
  // no Handle. Such a file gets a shared_ptr whose deleter is a HandleOf, and the deleter carries
  // the file's OpenPtr. shown() returns that OpenPtr, or null for an ordinary file.
  struct HandleOf {
    OpenPtr open;
    void operator()(Handle*) const {}
  };
  static OpenPtr shown(const std::shared_ptr<Handle>& h) {
    const HandleOf* of = std::get_deleter<HandleOf>(h);
    return of == nullptr ? nullptr : of->open;
  }
  static constexpr uint64_t kDerivedBit = 1ull << 63;
  static bool isDerived(InodeId ino) { return (ino.value & kDerivedBit) != 0; }
  [[nodiscard]] bool isShown(InodeId ino) const {
    return isDerived(ino) || places_.contains(ino) || storedNotes_.contains(ino);
  }
  // Returns the view at `directory`, or null. This function never loads a view, because noted()
  // loads each view when the kernel looks up the view's directory.
  [[nodiscard]] ViewPtr viewAt(InodeId directory) const {
    auto at = views_.find(directory);
    return at == views_.end() ? nullptr : at->second;
  }
  [[nodiscard]] bool inView(InodeId parent) const { return isDerived(parent) || viewAt(parent); }

  // view_lifecycle.cc
  // True if `views_` is up to date for this inode, so that noted() has nothing to do.
  [[nodiscard]] bool isNoted(const Attr& attr) const;
  // Returns the result of `task`. If that result is a directory, also updates `views_`:
  //   - If the directory has the xattr kViewMark, loads the directory's view. A view that was
  //     loaded before a restore of the metadata is loaded again.
  //   - Otherwise, unloads any view that is still loaded for the directory (retire()).
  Task<Result<Attr>> noted(Task<Result<Attr>> task);
  Task<Result<void>> load(Attr directory);
  void startEngine(View& view);
  // Call when the engine has failed with kStale. Another mount may have removed the view and made a
  // new view in the same directory. If so, loads the new view for the next request.
  Task<void> reloadIfReplaced(ViewPtr view);
  // Errors: kBusy if the view is closed (state_directory.h), or was closed when it was loaded.
  Task<Result<void>> checkOpen(ViewPtr view);
  void retire(InodeId directory);
  Task<void> closeRetired(ViewPtr view);
  Task<void> closeEngines();
  Task<Result<void>> makeView(InodeId directory, std::string kind, Caller caller);
  Task<Result<Attr>> makeNested(ViewPtr parent, std::string name, uint32_t mode, Maker maker);

  // view_removal.cc
  // `closed`: true if the caller has closed the view for this removal.
  Task<Result<void>> removeView(InodeId directory, Caller caller, bool closed = false);
  Task<Result<void>> removeIfEmpty(InodeId parent, std::string name, Caller caller);

  // view_succession.cc
  Result<void> settle() override;
  void save(schema::Handover::Builder out, const Handles& handles) const override;
  void savePlace(InodeId ino, schema::Handover::View::Place::Builder out) const;
  Handles restore(schema::Handover::Reader in) override;
  [[nodiscard]] CrashNotes* crashNotes() const override {
    return below_->succession().crashNotes();
  }
  [[nodiscard]] SessionId sessionId() const override { return below_->succession().sessionId(); }
  void saveSettings(schema::Handover::Builder out) const override {
    below_->succession().saveSettings(out);
  }
  Handles recover(schema::Handover::Reader settings, std::span<const CrashFact> facts) override;
  void noteStored(InodeId ino);
  [[nodiscard]] bool lostInCrash(InodeId directory) const {
    const ViewPtr view = viewAt(directory);
    return view && view->kind.empty();
  }

  // mounted_views.cc
  // Returns the Place of `name` in `parent`, with `item` not filled in. Returns null if `parent` is
  // neither a view's directory nor a directory that a view shows.
  [[nodiscard]] std::optional<Place> pathAt(InodeId parent, const std::string& name) const;
  // Like pathAt(), but also null if the engine does not manage the path. An engine *manages* a path
  // if only the engine may create, open, rename and remove the file there (Engine::manages()).
  [[nodiscard]] std::optional<Place> managedAt(InodeId parent, const std::string& name) const;
  [[nodiscard]] bool nests(InodeId parent, const std::string& name) const;
  // Asks the engine for `name`. Requires: inView(parent). A null result means that `name` may
  // belong to an ordinary file. The result is null only if all of these hold:
  //   - `parent` is the view's top directory.
  //   - The engine shows nothing under `name`.
  //   - The engine does not manage `name`.
  Task<Result<std::optional<Place>>> find(InodeId parent, std::string name);
  Task<Result<Attr>> remember(Place place);
  [[nodiscard]] Result<Place> placeOf(InodeId ino) const;
  // Like placeOf(), but refreshes `item` from the engine. The refresh is skipped in three cases:
  //   - The item is a stored file.
  //   - The item never changes (Item::version is not 0).
  //   - Place::created is set.
  Task<Result<Place>> currentPlace(InodeId ino);
  Task<Result<Attr>> directoryOf(View& view) { return below_->getattr(view.directory); }
  Task<void> forgetDerived(InodeId directory);
  Task<void> forget(InodeId ino, Cached what);
  static InodeId numberOf(const View& view, const std::string& path, uint64_t version);
  static Attr describe(InodeId ino, const Item& item, const Attr& directory);
  Task<Result<std::vector<DirEntry>>> listing(Place place, InodeId dir);

  // A commit can replace a stored file with a new inode after the kernel has looked the file up.
  // The kernel's next request then names the old inode. Replying ESTALE is not enough: the kernel
  // retries only once, and another commit may replace the file again before the retry. So the next
  // three functions redirect requests for the old inode to the new inode.
  [[nodiscard]] std::optional<Attr> storedFileOf(InodeId ino) const;
  Task<Result<void>> followCommit(InodeId ino, Attr gone);
  template <class T, class Operation>
  Task<Result<T>> onStored(InodeId ino, Operation operation) {
    while (true) {
      const std::optional<Attr> file = storedFileOf(ino);
      auto result = co_await operation(file ? file->ino : ino);
      if (result || !file || result.error().code != Errc::kStale) co_return result;
      CO_TRY(co_await followCommit(ino, *file));
    }
  }

  // name_operations.cc
  Task<Result<void>> mayMake(InodeId parent, std::string name, bool directory);
  Task<Result<void>> checkOrdinary(InodeId parent, std::string name);
  Task<Result<void>> recordView(InodeId directory, Caller caller);
  // Fails if the view of `to` would refuse the content of `from`, which lies in another view.
  Task<Result<void>> checkCopy(Place from, Place to, Caller caller);
  Task<Result<void>> removeShown(Place place, bool directory, Caller caller);

  // attribute_operations.cc
  Task<Result<void>> truncate(InodeId ino, AttrChange change);
  // A change of the mode, the owner, the times or an extended attribute of a real inode.
  struct MetadataChange {
    std::function<Task<Result<void>>(InodeId)> apply;
    std::function<Task<Result<void>>(OpenItem&)> announce;
    bool inherited = true;  // true if the next version of a stored file must keep the change
    // True if the right to make the change depends on the owner, not on the mode, group or ACL.
    bool ownerOnly = true;
  };
  Task<Result<void>> changeMetadata(InodeId ino, MetadataChange change);
  Task<Result<void>> changeVersions(InodeId ino, const MetadataChange& change);
  Task<Result<void>> announce(InodeId ino, const MetadataChange& change);
  Task<Result<std::string>> derivedAcl(InodeId ino);
  Task<Result<void>> setDerivedAttribute(InodeId ino, std::string name,
                                         std::optional<std::string> value);

  // file_operations.cc
  [[nodiscard]] std::vector<OpenPtr> openFilesOf(InodeId ino) const;
  Opened handOut(Attr attr, OpenShown file);
  Task<Result<OpenedItem>> openItem(InodeId ino, OpenRequest request);
  void pinVersion(InodeId ino, OpenedItem& opened, bool writes);
  Task<Result<Opened>> createManaged(Place place, uint32_t mode, Maker maker, int flags);
  // A draft stays in memory, so the filesystem below cannot refuse its changes.
  [[nodiscard]] Result<void> allowDraft() const { return loss().allowChange(); }
  Task<Result<void>> save(OpenPtr open, bool sync);
  [[nodiscard]] std::vector<OpenPtr> draftsAt(const Place& place) const;
  Task<Result<void>> flushDrafts(Place place, bool onlyCreated);
  void disownDrafts(const Place& place);
  Task<void> moveDrafts(Place from, std::string to);

  Env& env_;
  const std::unique_ptr<Filesystem> below_;
  KernelCache& cacheBelow_;
  const GroupsOf groupsOf_;
  std::unordered_map<InodeId, ViewPtr> views_;
  std::list<ViewPtr> retired_;                 // unloaded views that are still in use
  std::unordered_map<InodeId, Place> places_;  // the shown items that the kernel may ask for
  // The crash notes of the stored files in `places_`. After a crash, only the notes exist. Requests
  // for such a file then fail with kStale, so that the kernel looks it up again.
  std::unordered_map<InodeId, CrashNote> storedNotes_;
  std::unordered_multimap<InodeId, OpenPtr> open_;
  // The listings that readdir() is returning page by page, by directory.
  std::unordered_map<InodeId, std::shared_ptr<std::vector<DirEntry>>> listings_;
  const std::shared_ptr<uint64_t> draftBytes_ = std::make_shared<uint64_t>();
  TaskScope closing_;
  bool ended_ = false;
};

}  // namespace cairn::client::views
