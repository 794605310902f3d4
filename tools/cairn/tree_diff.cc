#include "tools/cairn/tree_diff.h"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <sstream>

#include "common/base/reserved_names.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::tools {
namespace {

// The directories that must be compared; nullopt stands for all.
using DiffScope = std::optional<std::set<InodeId>>;

Task<Result<DiffScope>> askDiffScope(MdsConnection& mds, InodeId before, InodeId after) {
  std::set<InodeId> dirs;
  uint64_t number = 0, position = 0;
  do {
    auto reply = co_await mds.ask(
        [&](schema::MdsRequest::Builder b) {
          auto args = b.initSnapshotChanges();
          args.setBefore(before.value);
          args.setAfter(after.value);
          args.initPlace().setNumber(number);
          args.getPlace().setPosition(position);
        },
        kRecallPatience);
    CO_TRY(reply);
    const auto page = reply->body<schema::MdsReply>().getChangedDirectories();
    if (page.getAnywhere()) co_return DiffScope();
    for (uint64_t dir : page.getDirs()) dirs.emplace(dir);
    number = page.getNext().getNumber();
    position = page.getNext().getPosition();
  } while (number != 0);
  co_return DiffScope(std::move(dirs));
}

// Each listed entry waits until its counterpart in the other state is listed too. The entries that
// are left at the end were renamed, replaced, removed or added.
class TreeComparison {
 public:
  enum Side { kBefore, kAfter };

  // If `stored` is given, the comparison enters views and fills it as pairEntries() describes.
  TreeComparison(MdsConnection& mds, const DiffScope& scope,
                 std::vector<EntryPair>* stored = nullptr, std::set<InodeId> renewed = {})
      : mds_(mds), scope_(scope), stored_(stored), renewed_(std::move(renewed)) {}

  Task<Result<void>> addTops(InodeId before, InodeId after, std::string name) {
    for (auto [side, dir] : {std::pair(kBefore, before), {kAfter, after}}) {
      if (!dir) continue;
      auto found = co_await lookUp(mds_, dir, name);
      if (!found && found.error().code == Errc::kNotFound && !stored_) continue;
      CO_TRY(found);
      add(side, {{}, name, found->body<schema::MdsReply>().getEntry().getAttr()});
    }
    co_return {};
  }

  void add(Side side, DiffEntry entry) {
    // A directory has only one name, so its number identifies it.
    const Key key{identityOf(entry), S_ISDIR(entry.mode) ? DiffEntry::Place() : entry.place};
    if (auto other = waiting_[side == kBefore ? kAfter : kBefore].extract(key)) {
      auto& pair = pairs_.emplace_back(std::move(entry), std::move(other.mapped()));
      if (side == kAfter) std::swap(pair.first, pair.second);
      return;
    }
    // The changed directories of the first state go first. They reveal the origin of each moved
    // tree, which then need not be listed.
    if (S_ISDIR(entry.mode))
      singleDirs_.emplace(side == kAfter ? 1 : inScope(entry.ino) ? 0 : 2, side, key.first);
    waiting_[side].emplace(key, std::move(entry));
  }

  Task<Result<std::vector<TreeChange>>> run() {
    CO_TRY(co_await comparePairs());
    while (!singleDirs_.empty()) {
      const auto [rank, side, ino] = *singleDirs_.begin();
      singleDirs_.erase(singleDirs_.begin());
      const auto dir = waiting_[side].find({ino, {}});
      if (dir != waiting_[side].end()) CO_TRY(co_await list(side, dir->second));
      CO_TRY(co_await comparePairs());
    }
    pairRenamedFiles();
    CO_TRY(co_await comparePairs());
    if (stored_)
      storeUnpaired();
    else
      reportUnpaired();
    co_return std::move(changes_);
  }

 private:
  using Key = std::pair<InodeId, DiffEntry::Place>;
  using Kind = TreeChange::Kind;
  using Xattrs = std::map<std::string, std::string>;

  // A replaced entry gets a number that no inode has, so that it finds no counterpart.
  static InodeId identityOf(const DiffEntry& entry) {
    constexpr uint64_t kReplacedBit = uint64_t{1} << (kViewShift - 1);
    return InodeId(liveOf(entry.ino).value | (entry.replaced ? kReplacedBit : 0));
  }

  // The live tree may change during the comparison.
  static bool vanished(const DiffEntry& entry, const Result<InMessage>& reply) {
    if (reply || inSnapshot(entry.ino)) return false;
    const Errc code = reply.error().code;
    return code == Errc::kStale || code == Errc::kNotFound || code == Errc::kNoAttribute;
  }

  [[nodiscard]] bool inScope(InodeId dir) const { return !scope_ || scope_->contains(liveOf(dir)); }

  Task<Result<void>> list(Side side, DiffEntry dir) {
    constexpr uint32_t kPage = 1024;
    if ((dir.isView && !stored_) || !listed_[side].insert(liveOf(dir.ino)).second) co_return {};
    const std::string prefix = dir.path == "." ? "" : dir.path + "/";
    for (uint64_t cookie = 0;;) {
      auto reply = co_await mds_.ask(
          [&](schema::MdsRequest::Builder b) {
            auto args = b.initReaddir();
            args.setIno(dir.ino.value);
            args.setCookie(cookie);
            args.setLimit(kPage);
            args.setPlus(true);
          },
          kRecallPatience);
      if (vanished(dir, reply)) co_return {};
      CO_TRY(reply);
      const auto page = reply->body<schema::MdsReply>().getReaddir();
      for (auto e : page.getEntries()) {
        cookie = e.getCookie();
        const std::string name = nameText(e.getName());
        if (name == "." || name == "..") continue;
        DiffEntry entry({identityOf(dir), name}, prefix + name, e.getAttr());
        entry.view = dir.isView ? liveOf(dir.ino) : dir.view;
        entry.replaced =
            side == kBefore &&
            (dir.replaced || (name == kViewStateName && renewed_.contains(liveOf(dir.ino))));
        add(side, std::move(entry));
      }
      if (page.getEnd()) co_return {};
    }
  }

  Task<Result<void>> comparePairs() {
    while (!pairs_.empty()) {
      const auto [before, after] = std::move(pairs_.back());
      pairs_.pop_back();
      if (before.place != after.place)
        changes_.push_back({Kind::kRenamed, after.mode, after.path, before.path});
      auto fields = co_await differingFields(before, after);
      CO_TRY(fields);
      if (stored_) store({before, after, !fields->empty()});
      if (!fields->empty())
        changes_.push_back({Kind::kModified, after.mode, after.path, {}, std::move(*fields)});
      if (!S_ISDIR(after.mode)) continue;
      // If one side is listed already, its entries are waiting for those of the other side.
      const InodeId dir = liveOf(after.ino);
      if (inScope(dir) || listed_[kBefore].contains(dir) || listed_[kAfter].contains(dir)) {
        CO_TRY(co_await list(kBefore, before));
        CO_TRY(co_await list(kAfter, after));
      }
    }
    co_return {};
  }

  Task<Result<std::vector<std::string>>> differingFields(const DiffEntry& a, const DiffEntry& b) {
    std::vector<std::string> fields;
    if (dataDiffers(a, b)) fields.emplace_back("data");
    if (!stored_ && a.isView && b.isView && inScope(a.ino)) {
      auto differs = co_await viewDiffers(a, b);
      CO_TRY(differs);
      if (*differs) fields.emplace_back("data");
    }
    if (!stored_ && a.protection.flags != b.protection.flags) fields.emplace_back("flags");
    if (a.mode != b.mode) fields.emplace_back("mode");
    if (a.mtimeNs != b.mtimeNs && !S_ISDIR(a.mode)) fields.emplace_back("mtime");
    if (a.owner != b.owner) fields.emplace_back("owner");
    if (a.ctimeNs != b.ctimeNs) {
      auto first = co_await xattrsOf(a);
      CO_TRY(first);
      auto second = co_await xattrsOf(b);
      CO_TRY(second);
      if (*first != *second) fields.emplace_back("xattrs");
    }
    co_return fields;
  }

  // The MDS knows only the files in which a view is stored, and users never see their names.
  Task<Result<bool>> viewDiffers(DiffEntry before, DiffEntry after) {
    before.isView = after.isView = false;
    TreeComparison stored(mds_, scope_);
    CO_TRY(co_await stored.list(kBefore, before));
    CO_TRY(co_await stored.list(kAfter, after));
    auto changes = co_await stored.run();
    CO_TRY(changes);
    co_return !changes->empty();
  }

  Task<Result<Xattrs>> xattrsOf(const DiffEntry& entry) {
    Xattrs all;
    if (!entry.hasXattrs) co_return all;
    auto listing = co_await mds_.ask(
        [&](schema::MdsRequest::Builder b) { b.setListxattr(entry.ino.value); }, kRecallPatience);
    if (vanished(entry, listing)) co_return all;
    CO_TRY(listing);
    std::istringstream names(nameText(listing->body<schema::MdsReply>().getData()));
    for (std::string name; std::getline(names, name, '\0');) {
      auto value = co_await mds_.ask(
          [&](schema::MdsRequest::Builder b) {
            b.initGetxattr().setIno(entry.ino.value);
            b.getGetxattr().setName(nameData(name));
          },
          kRecallPatience);
      if (vanished(entry, value)) continue;
      CO_TRY(value);
      all[name] = nameText(value->body<schema::MdsReply>().getData());
    }
    co_return all;
  }

  void pairRenamedFiles() {
    auto& [gone, came] = waiting_;
    for (auto old = gone.begin(); old != gone.end();) {
      const InodeId ino = old->first.first;
      const auto renamed = came.lower_bound({ino, {}});
      if (renamed == came.end() || renamed->first.first != ino) {
        ++old;
        continue;
      }
      pairs_.emplace_back(std::move(old->second), std::move(renamed->second));
      came.erase(renamed);
      old = gone.erase(old);
    }
  }

  void store(EntryPair pair) {
    const DiffEntry &a = *pair.before, &b = *pair.after;
    pair.differs |= a.place != b.place || a.mtimeNs != b.mtimeNs || a.size != b.size ||
                    renewed_.contains(liveOf(a.ino));
    if (pair.touched() || S_ISDIR(b.mode) || b.nlink > 1) stored_->push_back(std::move(pair));
  }

  void storeUnpaired() {
    for (auto& [key, entry] : waiting_[kBefore]) {
      if (entry.replaced) entry.ino = key.first;
      stored_->push_back({std::move(entry), {}});
    }
    for (auto& [key, entry] : waiting_[kAfter]) stored_->push_back({{}, std::move(entry)});
  }

  // Editors save a file by replacing it, so a new file under an old name counts as modified.
  void reportUnpaired() {
    std::map<DiffEntry::Place, const DiffEntry*> gone;
    for (const auto& [key, entry] : waiting_[kBefore]) gone[entry.place] = &entry;
    for (const auto& [key, entry] : waiting_[kAfter]) {
      const auto old = gone.find(entry.place);
      if (old != gone.end() && S_ISREG(entry.mode) && S_ISREG(old->second->mode)) {
        changes_.push_back({Kind::kModified, entry.mode, entry.path, {}, {"inode"}});
        gone.erase(old);
      } else {
        changes_.push_back({Kind::kAdded, entry.mode, entry.path});
      }
    }
    for (const auto& [place, entry] : gone)
      changes_.push_back({Kind::kRemoved, entry->mode, entry->path});
  }

  MdsConnection& mds_;
  const DiffScope& scope_;
  std::vector<EntryPair>* const stored_;
  const std::set<InodeId> renewed_;
  std::array<std::map<Key, DiffEntry>, 2> waiting_;
  std::set<std::tuple<int, Side, InodeId>> singleDirs_;  // waiting directories, in listing order
  std::array<std::set<InodeId>, 2> listed_;
  std::vector<std::pair<DiffEntry, DiffEntry>> pairs_;  // not compared yet
  std::vector<TreeChange> changes_;
};

// True if an added file has further names that the comparison has not met. A directory that moves
// into the tree can bring a second name of a file without changing that file.
bool mayLackLinks(const std::vector<EntryPair>& pairs) {
  std::map<InodeId, uint32_t> names;
  for (const EntryPair& pair : pairs)
    if (pair.after) ++names[pair.after->ino];
  return std::ranges::any_of(pairs, [&](const EntryPair& pair) {
    return !pair.before && !S_ISDIR(pair.after->mode) && names[pair.after->ino] < pair.after->nlink;
  });
}

}  // namespace

DiffEntry::DiffEntry(Place at, std::string shown, schema::Attr::Reader attr)
    : place(std::move(at)),
      path(std::move(shown)),
      ino(attr.getIno()),
      pool(attr.getPool()),
      mode(attr.getMode()),
      nlink(attr.getNlink()),
      owner(attr.getUid(), attr.getGid()),
      atimeNs(attr.getAtimeNs()),
      mtimeNs(attr.getMtimeNs()),
      ctimeNs(attr.getCtimeNs()),
      size(attr.getSize()),
      rdev(attr.getRdev()),
      dataVersion(attr.getDataVersion()),
      protection{attr.getProtection()},
      hasXattrs(!attr.getBare()),
      isView(attr.getView()),
      isRealmTop(attr.getRealmTop()),
      writeOnce(attr.getWriteOnce()) {}

Task<Result<std::vector<EntryPair>>> pairEntries(MdsConnection& mds, InodeId before, InodeId after,
                                                 std::set<InodeId> renewed) {
  Result<DiffScope> scope;
  if (before) scope = co_await askDiffScope(mds, before, after);
  CO_TRY(scope);
  for (;; scope->reset()) {
    std::vector<EntryPair> pairs;
    TreeComparison comparison(mds, *scope, &pairs, renewed);
    CO_TRY(co_await comparison.addTops(before, after, "."));
    CO_TRY(co_await comparison.run());
    if (!*scope || !mayLackLinks(pairs)) co_return pairs;
  }
}

Task<Result<std::vector<TreeChange>>> compareTrees(MdsConnection& mds, InodeId before,
                                                   InodeId after, std::string only) {
  Result<DiffScope> scope;
  if (only.empty()) scope = co_await askDiffScope(mds, before, after);
  CO_TRY(scope);
  TreeComparison comparison(mds, *scope);
  CO_TRY(co_await comparison.addTops(before, after, only.empty() ? "." : only));
  auto changes = co_await comparison.run();
  CO_TRY(changes);
  std::ranges::sort(*changes, {}, [](const TreeChange& c) { return std::tie(c.path, c.kind); });
  co_return changes;
}

}  // namespace cairn::tools
