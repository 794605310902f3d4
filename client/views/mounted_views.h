// A Filesystem in front of another one, with the views of that one. See views.h.
#pragma once

#include <unordered_map>

#include "client/views/engine.h"
#include "client/views/views.h"

namespace cairn::client::views {

class MountedViews final : public Filesystem {
 public:
  MountedViews(Env& env, std::unique_ptr<Filesystem> below);

  Task<Result<void>> unmount() override;
  Task<void> abandon() override { return below_->abandon(); }

  Task<Result<Attr>> lookup(InodeId parent, std::string name) override;
  Task<Result<Attr>> getattr(InodeId ino, bool toRead) override;
  Task<Result<Attr>> setattr(InodeId ino, AttrChange change) override;
  Task<Result<std::string>> readlink(InodeId ino) override;
  Task<Result<Attr>> mknod(InodeId parent, std::string name, uint32_t mode, uint64_t rdev,
                           Maker maker) override;
  Task<Result<Attr>> mkdir(InodeId parent, std::string name, uint32_t mode, Maker maker) override;
  Task<Result<Attr>> symlink(InodeId parent, std::string name, std::string target,
                             Maker maker) override;
  Task<Result<Attr>> link(InodeId ino, InodeId newParent, std::string newName, Caller caller,
                          std::shared_ptr<Handle> lock) override;
  Task<Result<void>> unlink(InodeId parent, std::string name, Caller caller,
                            std::shared_ptr<Handle> lock) override;
  Task<Result<void>> rmdir(InodeId parent, std::string name, Caller caller) override;
  Task<Result<void>> rename(InodeId parent, std::string name, InodeId newParent,
                            std::string newName, uint32_t flags, Caller caller,
                            std::shared_ptr<Handle> lock) override;
  Task<Result<DirPage>> readdir(InodeId dir, uint64_t cookie, uint32_t limit, bool plus,
                                bool quiet) override;
  Task<Result<std::string>> getxattr(InodeId ino, std::string name) override;
  Task<Result<std::vector<std::string>>> listxattr(InodeId ino) override;
  Task<Result<void>> setxattr(InodeId ino, std::string name, std::string value, uint32_t flags,
                              bool dropSgid, Caller caller) override;
  Task<Result<void>> removexattr(InodeId ino, std::string name, Caller caller) override;
  Task<Result<Capacity>> statfs() override { return below_->statfs(); }
  Task<Result<void>> sync() override { return below_->sync(); }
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
                               uint64_t length) override;
  Task<Result<uint64_t>> seek(std::shared_ptr<Handle> h, uint64_t offset, int whence) override;
  Task<Result<uint64_t>> copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                   std::shared_ptr<Handle> out, uint64_t outOffset,
                                   uint64_t length) override;
  void recordAccesses(AccessPolicy policy) override { below_->recordAccesses(policy); }
  Task<Result<void>> lock(std::shared_ptr<Handle> h, LockRequest what,
                          std::shared_ptr<LockWait> wait) override;
  Task<Result<LockPiece>> testLock(std::shared_ptr<Handle> h, LockRequest what) override;
  Task<void> unlockRanges(std::shared_ptr<Handle> h, uint64_t owner) override;

  // The kernel keeps nothing of derived files: they change without a lease of their own.
  Stamp stamp(InodeId ino) const override { return isDerived(ino) ? Stamp{} : below_->stamp(ino); }
  Duration mayCache(InodeId ino) override {
    return isDerived(ino) ? Duration{} : below_->mayCache(ino);
  }
  // An engine changes names in its view without the kernel.
  Duration mayCacheName(InodeId dir, const std::string& name, InodeId ino) override {
    return viewAt(dir) ? Duration{} : below_->mayCacheName(dir, name, ino);
  }
  SizeDoubt sizeDoubt(InodeId ino) const override { return below_->sizeDoubt(ino); }
  void sizeRaised(InodeId ino, SizeDoubt doubt) override { below_->sizeRaised(ino, doubt); }
  std::vector<PageWait> pageWaits(InodeId ino) const override { return below_->pageWaits(ino); }
  Task<void> writesAdmitted(InodeId ino) override { return below_->writesAdmitted(ino); }
  bool writeWaits(InodeId ino) const override { return below_->writeWaits(ino); }
  void forgotten(InodeId ino) override;

 private:
  struct View {
    InodeId directory;
    std::string kind;
    std::unique_ptr<Engine> engine;  // null: of a kind or version that this release does not know
    Attr attr;                       // of the directory, true as long as its lease has this stamp
    uint64_t attrUnder = 0;
  };
  using ViewPtr = std::shared_ptr<View>;
  // What a derived inode number stands for.
  struct Place {
    ViewPtr view;
    std::string path;
  };
  struct OpenDerived {
    Place place;
    std::shared_ptr<OpenItem> item;
  };
  // Handles of derived files point to nothing; this deleter says whose they are.
  struct HandleOf {
    std::shared_ptr<OpenDerived> open;
    void operator()(Handle*) const {}
  };
  static constexpr uint64_t kDerivedBit = 1ull << 63;
  static bool isDerived(InodeId ino) { return (ino.value & kDerivedBit) != 0; }
  static std::shared_ptr<OpenDerived> derived(const std::shared_ptr<Handle>& h) {
    const HandleOf* of = std::get_deleter<HandleOf>(h);
    return of == nullptr ? nullptr : of->open;
  }

  // The view that `directory` is, or null. Every directory that the kernel names was looked up
  // before, and noted.
  [[nodiscard]] ViewPtr viewAt(InodeId directory) const {
    auto at = views_.find(directory);
    return at == views_.end() ? nullptr : at->second;
  }
  // Of attributes that were just learned of a directory: whether it is a view.
  Task<Result<Attr>> noted(Task<Result<Attr>> task);
  Task<Result<ViewPtr>> load(const Attr& directory);

  // What the kernel names by `parent` and `name`, if it is derived; kNotFound: it is not, and
  // `below` tells whether it may be an ordinary file.
  Task<Result<Place>> derivedAt(InodeId parent, std::string name, bool& below);
  Result<Place> placeOf(InodeId derived) const;
  Task<Result<Attr>> attrOf(Place place);
  Task<Result<Attr>> directoryOf(View& view);
  Attr describe(const Place& place, const Item& item, const Attr& directory);
  // Whether something ordinary may be made there.
  Task<Result<void>> mayMake(InodeId parent, std::string name, bool directory);
  Task<Result<std::vector<DirEntry>>> listing(Place place, InodeId dir);
  Task<Result<void>> removeDerived(Place place, bool directory, Caller caller);
  Task<Result<void>> makeView(InodeId directory, std::string kind, Caller caller);
  Task<Result<void>> removeView(InodeId directory, Caller caller);
  // An empty view goes like an empty directory.
  Task<Result<void>> removeIfEmpty(InodeId parent, std::string name, Caller caller);
  // The names in a directory below, without "." and "..".
  Task<Result<std::vector<DirEntry>>> namesIn(InodeId directory);

  Env& env_;
  const std::unique_ptr<Filesystem> below_;
  std::unordered_map<InodeId, ViewPtr> views_;
  std::unordered_map<InodeId, Place> places_;  // that the kernel may ask for
  std::unordered_map<InodeId, std::shared_ptr<std::vector<DirEntry>>> listings_;  // being read
};

}  // namespace cairn::client::views
