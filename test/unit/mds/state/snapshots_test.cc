// Compares snapshots with full copies: no later change may alter a snapshot.
#include <map>
#include <set>

#include "mds/ops/parents.h"
#include "mds/state/keys.h"
#include "mds/state/records.h"
#include "mds/state/versions.h"
#include "test/unit/mds/state/fixture.h"

using namespace cairn;
using namespace cairn::mds;
using namespace cairn::mds::statetest;

namespace {

// Only a few cookie values, so that many names collide.
uint64_t cookieOfInitial(std::string_view name) {
  return 3 + static_cast<uint64_t>(name.front()) % 3;
}

class World {
 public:
  World(uint64_t seed, StateOptions options)
      : random_(seed), mds_(0, options, 0), options_(options) {
    run([](auto m) {
      auto b = m.initBootstrap();
      b.initCluster().setHi(7);
      b.setReplicas(2);
    });
    for (uint64_t i = 1; i <= 3; ++i)
      run([i](auto m) {
        auto o = m.initOsdRegister();
        o.initUuid().setLo(i);
        o.setAddr("a:" + std::to_string(i));
        o.setHost("h" + std::to_string(i));
        o.setBytesTotal(1ull << 40);
      });
    session_ = run([](auto m) { m.initSessionOpen().setMount("/m"); }).id();
  }

  void step() {
    const uint64_t what = random_.below(100);
    if (what < 22) return make();
    if (what < 45) return write();
    if (what < 52) return cut();
    if (what < 57) return attributes();
    if (what < 60) return setRule();
    if (what < 70) return remove();
    if (what < 79) return rename();
    if (what < 86) return link();
    if (what < 93) return snapshot();
    if (what < 96) return release();
    removeSnapshot();
  }

  void check() {
    for (const auto& [number, copy] : copies_) {
      CAPTURE(number);
      const Snapshot s = find(number);
      const InodeId root = inView(s.view, s.source);
      REQUIRE(tree(root, number) == copy);
      auto named = mds_->lookup(inView(kListView, s.home()), s.name);
      REQUIRE(named.has_value());
      if (s.isOfFile()) named = mds_->lookup(named->ino, s.file);
      REQUIRE(named.value().ino == root);
    }
    if (exact_) checkNothingElseIsFrozen();
    if (exact_) checkRules();
  }

  // Reads the changes since one snapshot in tiny pages, and purges between the pages.
  void checkChanges() {
    if (copies_.empty()) return;
    const Snapshot s = find(std::next(copies_.begin(), random_.below(copies_.size()))->first);
    if (s.isOfFile()) return;
    const InodeId root = inView(s.view, s.source);
    std::set<InodeId> changed;
    ChangedDirectories page;
    do {
      page = mds_->changedDirectories(root, s.source, page.next, 1).value();
      if (page.anywhere) return;
      changed.merge(page.dirs);
      purge();
    } while (page.next.snapshot != 0);
    for (std::vector<InodeId> left{root}; !left.empty();) {
      const InodeId dir = left.back();
      left.pop_back();
      if (!changed.contains(liveOf(dir))) {
        REQUIRE(tree(dir, s.number) == tree(liveOf(dir), 0));
        ++skippedTrees;
        continue;
      }
      const auto entries = mds_->readdir(dir, kCookieDotDot, 1000).value();
      for (const Dentry& entry : entries)
        if (mds_->inode(entry.ino)->isDirectory()) left.push_back(entry.ino);
    }
  }
  uint64_t skippedTrees = 0;  // that checkChanges() found unchanged

  void checkAll() {
    auto problems = mds_->verify();
    for (const auto& p : problems) MESSAGE(p);
    REQUIRE(problems.empty());
  }

  // The following commands are those of a release without Inode::linkDirs, until upgrade().
  void useOlderRules() {
    mds_.rules = ops::kLinkDirsSinceRules - 1;
    exact_ = false;
  }
  void upgrade() { mds_.rules = kCommandRules; }
  void fillParents() {
    run([](auto m) { m.initFillParents().setLimit(1000); });
  }

  void reopen() { mds_.reopen(); }

  // Removes all snapshots in random order, and checks that nothing is left of them.
  void removeAll() {
    while (!copies_.empty()) {
      removeSnapshot();
      while (purge()) check();
    }
    while (purge()) {
    }
    checkAll();
    auto it = mds_.kv().iterate();
    size_t left = 0;
    for (it->seek("V"); it->valid() && it->key()[0] == 'V'; it->next()) ++left;
    CHECK(left == 2);  // the last snapshot's number, and the flag that files know their parents
    CHECK(mds_->snapshots().empty());
    // A chunk that is in no chunk map is garbage.
    std::set<uint64_t> there;
    auto chunks = mds_->fileChunks({}, 0, SIZE_MAX);
    REQUIRE(chunks.has_value());
    for (const auto& c : *chunks) there.insert(c.chunk.id.value);
    for (const auto& g : mds_.garbage()) there.insert(g.chunk.value);
    for (const auto& [id, content] : content_) REQUIRE(there.contains(id));
  }

  // The same log gives the same database, in whatever groups it is applied.
  void checkReplay() {
    Mds other(0, options_, 0);
    std::vector<schema::Command::Reader> readers;
    for (auto& c : log_) readers.push_back(c->getRoot<schema::Command>().asReader());
    for (size_t at = 0; at < readers.size();) {
      const size_t n = std::min<size_t>(1 + random_.below(50), readers.size() - at);
      REQUIRE(other->apply(LogIndex(at + 1), std::span(readers).subspan(at, n)).has_value());
      at += n;
    }
    CHECK(dump(other.kv()) == dump(mds_.kv()));
  }

  [[nodiscard]] uint64_t taken() const { return taken_; }

 private:
  Answer run(const Build& build, By by = {}) {
    by.timeNs = now_ += 1000;
    by.rules = mds_.rules;
    log_.push_back(command(build, by));
    const schema::Command::Reader reader = log_.back()->getRoot<schema::Command>().asReader();
    auto applied = mds_->apply(LogIndex(mds_->applied().value + 1), {&reader, 1});
    REQUIRE_MESSAGE(applied.has_value(), applied.error().text());
    return Answer(std::move(applied->front()));
  }

  void checkNothingElseIsFrozen() {
    collect();
    const auto snapshots = mds_->snapshots();
    for (InodeId file : files_) {
      const auto contains = [&](const Snapshot& s) {
        return contained_.contains({s.number, file});
      };
      if (std::ranges::none_of(snapshots, contains)) REQUIRE_FALSE(mds_->holdsFrozen(file).value());
    }
  }

  // A directory that a snapshot sees has its last rule, even if it is removed.
  void checkRules() {
    for (const auto& [number, ino] : contained_) {
      if (!copies_.contains(number) || !rules_.contains(ino)) continue;
      const Answer settings = mds_.settingsOf(ino);
      REQUIRE(settings.reply().getDirSettings().size() == 1);
      REQUIRE(settings.reply().getDirSettings()[0].getExpiry().getAfterSec() == rules_.at(ino));
    }
  }

  Snapshot find(uint64_t number) {
    for (const Snapshot& s : mds_->snapshots())
      if (s.number == number) return s;
    FAIL("a snapshot is gone");
    return {};
  }

  // Describes all visible state of an inode and its subtree. `view` 0 is the live tree.
  std::string tree(InodeId ino, uint64_t view) {
    auto found = mds_->inode(ino);
    REQUIRE_MESSAGE(found.has_value(), found.error().text() << " of " << ino.value);
    const Inode& i = *found;
    if (view != 0) contained_.emplace(view, liveOf(ino));
    auto text = [](uint64_t n) { return std::to_string(n) + " "; };
    std::string out = text(liveOf(i.ino).value) + text(i.mode) + text(i.nlink) + text(i.uid) +
                      text(i.size) + text(static_cast<uint64_t>(i.mtimeNs)) +
                      text(static_cast<uint64_t>(i.ctimeNs)) + i.target;
    auto names = mds_->listxattr(ino);
    REQUIRE(names.has_value());
    for (const auto& name : *names) {
      auto value = mds_->getxattr(ino, name);
      REQUIRE(value.has_value());
      out += name + "=" + *value + " ";
    }
    if (i.isRegular()) {
      auto chunks = mds_->chunks(ino, 0, 100);
      REQUIRE(chunks.has_value());
      for (const Chunk& c : *chunks) {
        if (view != 0) REQUIRE(c.frozen);
        out += text(c.index) + ":" + text(content_[c.id.value]);
      }
    }
    if (!i.isDirectory()) return out + "\n";
    std::map<std::string, std::string> below;
    // Pages of two entries exercise the page boundaries.
    for (uint64_t cookie = 2;;) {
      auto entries = mds_->readdir(ino, cookie, 2);
      REQUIRE(entries.has_value());
      if (entries->empty()) break;
      for (const Dentry& e : *entries) {
        auto there = mds_->lookup(ino, e.name);
        REQUIRE(there.has_value());
        REQUIRE(there->ino == e.ino);
        REQUIRE(below.emplace(e.name, tree(e.ino, view)).second);
      }
      cookie = entries->back().cookie;
    }
    for (const auto& [name, subtree] : below) out += "(" + name + " " + subtree + ")";
    return out;
  }

  void collect() {
    dirs_ = {kRootInode};
    files_.clear();
    entries_.clear();
    for (size_t at = 0; at < dirs_.size(); ++at) {
      auto entries = mds_->readdir(dirs_[at], 2, SIZE_MAX);
      REQUIRE(entries.has_value());
      for (const Dentry& e : *entries) {
        entries_.emplace_back(dirs_[at], e);
        if (e.type == S_IFDIR >> 12)
          dirs_.push_back(e.ino);
        else if (e.type == S_IFREG >> 12)
          files_.push_back(e.ino);
      }
    }
    for (const Orphan& orphan : mds_.orphans())
      if (!orphan.holders.empty() && mds_.inode(orphan.ino).isRegular())
        files_.push_back(orphan.ino);
  }
  template <class T>
  const T& any(const std::vector<T>& of) {
    return of[random_.below(of.size())];
  }
  std::string name() { return std::string(1, static_cast<char>('a' + random_.below(5))); }

  void make() {
    collect();
    const InodeId dir = any(dirs_);
    const uint64_t kind = random_.below(5);
    run([&, n = name()](auto m) {
      auto k = m.initMake();
      k.setParent(dir.value);
      k.setName(asData(n));
      k.setMode(kind < 2 ? S_IFDIR | 0755 : kind == 2 ? S_IFLNK : S_IFREG | 0644);
      if (kind == 2) k.setTarget(asData("there"));
    });
  }

  // Writes as a client does: copies a frozen chunk to a spare, and changes the spare.
  void write() {
    collect();
    if (files_.empty()) return;
    const InodeId file = any(files_);
    const auto index = static_cast<uint32_t>(random_.below(3));
    const By by{.session = session_};
    auto alloc = [&](bool own) {
      auto answer = run(
          [&](auto m) {
            auto c = m.initAllocChunks();
            c.setIno(file.value);
            c.setFirst(index);
            c.setCount(1);
            c.setOwn(own);
          },
          by);
      auto c = answer.reply().getChunks().getChunks()[0];
      return std::tuple(c.getChunk(), c.getFrozen(), c.getSpare());
    };
    auto [chunk, frozen, none] = alloc(false);
    REQUIRE(none == 0);
    if (frozen) {
      auto [again, still, spare] = alloc(true);
      REQUIRE((again == chunk && still && spare != 0));
      content_[spare] = random_.next();
      if (random_.chance(1, 5)) return;  // the client died before reporting it
      run(
          [&](auto m) {
            auto c = m.initCommitWrite();
            c.setIno(file.value);
            c.setSize((index + 1) * kChunkSize);
            auto r = c.initReplaced(1)[0];
            r.setIndex(index);
            r.setChunk(spare);
            r.setWritten(true);
          },
          by);
      return;
    }
    content_[chunk] = random_.next();
    run(
        [&](auto m) {
          auto c = m.initCommitWrite();
          c.setIno(file.value);
          c.setSize((index + 1) * kChunkSize - random_.below(100));
        },
        by);
  }

  void setRule() {
    collect();
    const InodeId dir = any(dirs_);
    if (dir == kRootInode) return;
    rules_[dir] = static_cast<uint32_t>(random_.below(1000));
    run([&](auto m) {
      m.initExpirySet().setDir(dir.value);
      m.getExpirySet().setAfterSec(rules_[dir]);
    });
  }

  void cut() {
    collect();
    if (files_.empty()) return;
    const InodeId file = any(files_);
    if (random_.chance(1, 3)) {
      run([&](auto m) {
        auto c = m.initRemoveChunks();
        c.setIno(file.value);
        c.setFirst(1);
        c.setCount(1);
      });
      return;
    }
    run([&](auto m) {
      auto s = m.initSetattr();
      s.setIno(file.value);
      s.setSetSize(true);
      s.setSize(random_.below(3) * kChunkSize);
    });
  }

  void attributes() {
    collect();
    const InodeId ino = entries_.empty() ? kRootInode : any(entries_).second.ino;
    const std::string name = "user." + this->name();
    if (random_.chance(1, 3))
      run([&](auto m) {
        auto s = m.initSetattr();
        s.setIno(ino.value);
        s.setSetUid(true);
        s.setUid(static_cast<uint32_t>(random_.below(1000)));
      });
    else if (random_.chance(2, 3))
      run([&](auto m) {
        auto x = m.initSetxattr();
        x.setIno(ino.value);
        x.setName(asData(name));
        x.setValue(asData(std::to_string(random_.below(100))));
      });
    else
      run([&](auto m) {
        auto x = m.initRemovexattr();
        x.setIno(ino.value);
        x.setName(asData(name));
      });
  }

  void remove() {
    collect();
    if (entries_.empty()) return;
    const auto& [dir, entry] = any(entries_);
    By by;
    if (random_.chance(1, 3)) by.openBy = {session_};
    run(
        [&](auto m) {
          auto r = m.initRemove();
          r.setParent(dir.value);
          r.setName(asData(entry.name));
          r.setDirectory(entry.type == S_IFDIR >> 12);
        },
        by);
  }

  void rename() {
    collect();
    if (entries_.empty()) return;
    const auto& [dir, entry] = any(entries_);
    const InodeId to = any(dirs_);
    constexpr uint32_t kExchange = 2;
    run([&, n = name()](auto m) {
      auto r = m.initRename();
      r.setParent(dir.value);
      r.setName(asData(entry.name));
      r.setNewParent(to.value);
      r.setNewName(asData(n));
      r.setFlags(random_.chance(1, 5) ? kExchange : 0);
    });
  }

  void link() {
    collect();
    if (files_.empty()) return;
    const InodeId file = any(files_), dir = any(dirs_);
    run([&, n = name()](auto m) {
      auto l = m.initLink();
      l.setIno(file.value);
      l.setParent(dir.value);
      l.setName(asData(n));
    });
  }

  void release() {
    for (const Orphan& orphan : mds_.orphans()) {
      if (orphan.holders.empty()) continue;
      run([&](auto m) {
        auto r = m.initReleaseOrphan();
        r.setIno(orphan.ino.value);
        r.setSession(session_);
      });
      return;
    }
  }

  void snapshot() {
    if (copies_.size() >= 8) return removeSnapshot();
    collect();
    std::erase_if(entries_, [](const auto& e) { return e.second.type != S_IFREG >> 12; });
    const bool ofFile = !entries_.empty() && random_.chance(1, 3);
    const auto [dir, file] = ofFile ? any(entries_) : std::pair(any(dirs_), Dentry{});
    std::string before = tree(ofFile ? file.ino : dir, 0);
    const auto made = run([&](auto m) {
      auto s = m.initSnapshotCreate();
      s.setDir(dir.value);
      s.setFile(asData(file.name));
      s.setFileIno(file.ino.value);
      s.setName(asData("s" + std::to_string(taken_)));
    });
    copies_[made.id()] = std::move(before);
    ++taken_;
  }

  void removeSnapshot() {
    if (!copies_.empty()) {
      const auto gone =
          std::next(copies_.begin(), static_cast<ptrdiff_t>(random_.below(copies_.size())));
      const Snapshot s = find(gone->first);
      const auto removed = run([&](auto m) {
        auto r = m.initSnapshotRemove();
        r.setDir(s.home().value);
        r.setFile(asData(s.file));
        r.setName(asData(s.name));
      });
      REQUIRE(removed.ok());
      copies_.erase(gone);
    }
    if (random_.chance(1, 2)) purge();
  }

  // Purges a few versions of the oldest removed snapshot. Returns false if there is none.
  bool purge() {
    for (const Snapshot& s : mds_->snapshots()) {
      if (!s.removed) continue;
      const auto purged = run([&](auto m) {
        auto p = m.initSnapshotPurge();
        p.setNumber(s.number);
        p.setLimit(static_cast<uint32_t>(1 + random_.below(20)));
      });
      REQUIRE(purged.ok());
      return true;
    }
    return false;
  }

  SeededRandom random_;
  Mds mds_;
  StateOptions options_;
  int64_t now_ = 1'700'000'000'000'000'000;
  uint64_t session_ = 0, taken_ = 0;
  std::vector<Command> log_;
  std::map<uint64_t, std::string> copies_;            // the expected contents of each snapshot
  std::map<uint64_t, uint64_t> content_;              // of chunks
  std::set<std::pair<uint64_t, InodeId>> contained_;  // the inodes of each snapshot
  std::map<InodeId, uint32_t> rules_;                 // the period of each directory's last rule
  bool exact_ = true;                                 // all files have always known their parents
  std::vector<InodeId> dirs_, files_;
  std::vector<std::pair<InodeId, Dentry>> entries_;
};

}  // namespace

TEST_CASE("snapshots: each shows its moment, whatever is changed and removed since") {
  uint64_t taken = 0;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    StateOptions options;
    if (seed % 2 == 0) options.cookieOf = cookieOfInitial;
    World world(seed, options);
    if (seed % 3 == 0) world.useOlderRules();
    for (int i = 0; i < 200; ++i) {
      CAPTURE(i);
      if (i == 100) world.upgrade();
      if (i == 130) world.fillParents();
      world.step();
      world.check();
      if (i % 50 == 0) world.checkAll();
      if (i % 100 == 0) world.reopen();
    }
    world.removeAll();
    world.checkReplay();
    taken += world.taken();
  }
  CHECK(taken > 40);
}

TEST_CASE("snapshots: nothing differs outside the changed directories") {
  uint64_t skipped = 0;
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    World world(seed, {});
    for (int i = 0; i < 200; ++i) {
      if (i == 0 && seed == 1) world.useOlderRules();
      world.step();
      world.checkChanges();
    }
    skipped += world.skippedTrees;
  }
  CHECK(skipped > 20);
}

TEST_CASE(
    "snapshots: files from before they knew their directory learn it, and nothing else of them "
    "changes") {
  Mds mds;
  const InodeId dir = mds.dir("d"), file = mds.file("f", dir), linked = mds.file("g", dir);
  REQUIRE(mds.link(linked, kRootInode, "again").ok());
  // As an older program has stored them.
  KvBatch batch;
  for (InodeId ino : {file, linked}) {
    Inode old = mds.inode(ino);
    old.parent = {};
    old.linkDirs.clear();
    batch.put(keys::inode(ino), encodeInode(old));
  }
  batch.del(keys::parentsFilled());
  REQUIRE(mds.kv().write(batch).has_value());
  mds.reopen();
  CHECK_FALSE(mds->parentsFilled());
  CHECK(mds->maybeBelow(file, dir).value());
  const Inode before = mds.inode(file);
  uint64_t in = 0, cookie = 0;
  while (!mds->parentsFilled()) {
    const auto filled = mds.run([&](auto m) {
      auto f = m.initFillParents();
      f.setDir(in);
      f.setCookie(cookie);
      f.setLimit(1);
    });
    auto entries = filled.reply().getReaddir().getEntries();
    if (entries.size() == 0) break;
    in = entries[0].getIno();
    cookie = entries[0].getCookie();
  }
  CHECK(mds->parentsFilled());
  CHECK(mds.inode(file).parent == dir);
  CHECK(mds.inode(file).changeVersion == before.changeVersion);
  CHECK(mds.inode(linked).linkDirs == std::vector{kRootInode, dir});
}
