#include "client/core/name_cache.h"

#include <algorithm>

#include "client/core/letter_case.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::client {

namespace {
constexpr size_t kNodeBytes = 80;  // of an element of a hash table, with a short string
constexpr size_t kCaseNodeBytes = 40;

size_t caseHash(const std::string& name) {
  return std::hash<std::u32string>()(foldCase(name));
}

// The MDS answers other names without an entry of the directory, or with an error.
bool isEntryName(const std::string& name) {
  return !name.empty() && name.size() <= kMaxNameBytes && name != "." && name != ".." &&
         name != ".snap";
}

size_t cachedXattrBytes(const std::string& name, const NameCache::Xattr& value) {
  return 2 * kNodeBytes + name.size() + (value ? value->size() : 0);
}

size_t listingBytes(const std::vector<DirEntry>& entries) {
  size_t bytes = 0;
  for (const DirEntry& entry : entries) bytes += sizeof entry + entry.name.size();
  return bytes;
}
}  // namespace

NameCache::Entry* NameCache::leased(InodeId ino) {
  auto it = entries_.find(ino);
  if (it == entries_.end()) return nullptr;
  if (it->second.since != leases_.since(ino) || !leases_.tryUse(ino, LeaseMode::kRead))
    return nullptr;
  return &it->second;
}

const ServerAttr* NameCache::attr(InodeId ino) {
  const Entry* e = blindChanges_ == 0 ? usable(ino) : nullptr;
  return e != nullptr && e->attrEpoch == attrEpoch_ ? &e->attr : nullptr;
}

std::optional<InodeId> NameCache::name(InodeId dir, const std::string& name) {
  Entry* e = usable(dir);
  if (e == nullptr || !isEntryName(name)) return std::nullopt;
  if (auto it = e->names.find(name); it != e->names.end()) return it->second;
  noteIfComplete(*e);
  return e->complete ? std::optional(InodeId{}) : std::nullopt;
}

// The size of a directory is the number of its entries.
void NameCache::noteIfComplete(Entry& dir) const {
  if (dir.attrEpoch == attrEpoch_ && S_ISDIR(dir.attr.mode) && dir.attr.size == dir.present)
    dir.complete = true;
}

std::optional<std::string> NameCache::spelling(InodeId dir, const std::string& name) {
  Entry* e = leased(dir);
  if (e == nullptr) return std::nullopt;
  const size_t hash = caseHash(name);
  if (const auto busy = busy_.find(dir); busy == busy_.end())
    noteIfComplete(*e);
  else if (std::ranges::any_of(busy->second.names, [&](auto* n) { return caseHash(*n) == hash; }))
    return std::nullopt;
  if (!e->complete) return std::nullopt;
  if (!e->byCase) indexByCase(*e);
  SpellingChoice choice(name);
  for (auto [at, end] = e->byCase->equal_range(hash); at != end; ++at) choice.consider(*at->second);
  return choice.best();
}

void NameCache::indexByCase(Entry& dir) {
  dir.byCase = std::make_unique<CaseIndex>(dir.present);
  for (const auto& [name, ino] : dir.names)
    if (ino) dir.byCase->emplace(caseHash(name), &name);
  dir.bytes += dir.present * kCaseNodeBytes;
  bytes_ += dir.present * kCaseNodeBytes;
}

const std::vector<DirEntry>* NameCache::listing(InodeId dir) {
  const Entry* e = blindChanges_ == 0 ? usable(dir) : nullptr;
  return e != nullptr && e->listingEpoch == attrEpoch_ ? &e->listing : nullptr;
}

std::vector<InodeId> NameCache::entries(InodeId dir, size_t limit,
                                        const std::function<bool(InodeId)>& wanted) {
  std::vector<InodeId> found;
  const Entry* e = usable(dir);
  if (e == nullptr) return found;
  for (auto it = e->names.begin(); it != e->names.end() && found.size() < limit; ++it)
    if (it->second && wanted(it->second)) found.push_back(it->second);
  return found;
}

bool NameCache::knowsAllNames(InodeId dir) {
  Entry* e = usable(dir);
  if (e != nullptr) noteIfComplete(*e);
  return e != nullptr && e->complete;
}

const NameCache::Xattr* NameCache::xattr(InodeId ino, const std::string& name) {
  const Entry* e = usable(ino);
  if (e == nullptr || e->xattrEpoch != attrEpoch_) return nullptr;
  const auto it = e->xattrs.find(name);
  return it == e->xattrs.end() ? nullptr : &it->second;
}

uint32_t NameCache::countMiss(InodeId dir) {
  Entry* e = usable(dir);
  if (e == nullptr) return 0;
  if (std::exchange(e->missEpoch, attrEpoch_) != attrEpoch_) e->misses = 0;
  return ++e->misses;
}

bool NameCache::knowsAnythingOf(InodeId ino) const {
  const auto it = entries_.find(ino);
  return it != entries_.end() && (it->second.attrEpoch == attrEpoch_ || it->second.present != 0);
}

std::vector<InodeId> NameCache::nonDirectoriesIn(InodeId dir) const {
  std::vector<InodeId> found;
  if (!entries_.contains(dir)) return found;
  for (const auto& [name, ino] : entries_.at(dir).names)
    if (const auto it = entries_.find(ino); it != entries_.end() && !S_ISDIR(it->second.attr.mode))
      found.push_back(ino);
  return found;
}

NameCache::Entry* NameCache::toFill(InodeId ino) {
  const uint64_t since = leases_.since(ino);
  // Inodes in snapshots end with their snapshot, without a recall.
  if (since == 0 || inSnapshot(ino)) return nullptr;
  // The mount returns unused leases well before this limit, so this is rare.
  if (bytes_ > limitBytes_) {
    entries_.clear();
    bytes_ = 0;
  }
  Entry& e = entries_[ino];
  if (e.since != since) {
    bytes_ -= e.bytes;
    e = Entry();
    e.since = since;
    e.bytes = sizeof(Entry) + kNodeBytes;
    bytes_ += e.bytes;
  }
  return &e;
}

void NameCache::learn(const ServerAttr& attr) {
  // An inode without a name ends without a recall.
  if (attr.lease == LeaseMode::kNone || attr.nlink == 0) return doubtAttr(attr.ino);
  if (Entry* e = toFill(attr.ino)) {
    e->attr = attr;
    e->attrEpoch = attrEpoch_;
  }
}

void NameCache::learn(InodeId dir, const std::string& name, InodeId ino) {
  if (Entry* e = toFill(dir)) bind(*e, name, ino);
}

void NameCache::learnListing(InodeId dir, const std::vector<DirEntry>& entries) {
  Entry* e = toFill(dir);
  if (e == nullptr) return;
  bytes_ -= e->bytes;
  e->bytes = e->bytes - listingBytes(e->listing) + listingBytes(entries);
  bytes_ += e->bytes;
  e->listing = entries;
  e->listingEpoch = attrEpoch_;
}

void NameCache::learnXattr(InodeId ino, const std::string& name, Xattr value) {
  // An inode without a name has no cached attributes, and can end without a recall.
  Entry* e = attr(ino) != nullptr ? toFill(ino) : nullptr;
  if (e == nullptr) return;
  bytes_ -= e->bytes;
  if (std::exchange(e->xattrEpoch, attrEpoch_) != attrEpoch_)
    for (const auto& [key, old] : std::exchange(e->xattrs, {}))
      e->bytes -= cachedXattrBytes(key, old);
  if (const auto [at, isNew] = e->xattrs.emplace(name, std::move(value)); isNew)
    e->bytes += cachedXattrBytes(name, at->second);
  bytes_ += e->bytes;
}

void NameCache::bind(Entry& dir, const std::string& name, std::optional<InodeId> ino) {
  if (!isEntryName(name)) return;
  const size_t cost = kNodeBytes + name.size();
  const auto old = dir.names.find(name);
  if (old != dir.names.end() && old->second == ino) return;
  bytes_ -= dir.bytes;
  if (old != dir.names.end()) {
    if (old->second) --dir.present;
    if (old->second && dir.byCase) {
      const auto [first, end] = dir.byCase->equal_range(caseHash(name));
      dir.byCase->erase(std::ranges::find(first, end, &old->first, &CaseIndex::value_type::second));
      dir.bytes -= kCaseNodeBytes;
    }
    dir.names.erase(old);
    dir.bytes -= cost;
  }
  if (!ino) {
    dir.complete = false;
  } else if (*ino || !dir.complete) {
    const std::string& key = dir.names.emplace(name, *ino).first->first;
    if (*ino) ++dir.present;
    if (*ino && dir.byCase) {
      dir.byCase->emplace(caseHash(name), &key);
      dir.bytes += kCaseNodeBytes;
    }
    dir.bytes += cost;
  }
  bytes_ += dir.bytes;
}

void NameCache::accessed(InodeId ino, int64_t atNs) {
  if (auto it = entries_.find(ino); it != entries_.end())
    it->second.attr.atimeNs = std::max(it->second.attr.atimeNs, atNs);
}

void NameCache::doubtAttr(InodeId ino) {
  if (auto it = entries_.find(ino); it != entries_.end())
    it->second.attrEpoch = it->second.listingEpoch = it->second.xattrEpoch = 0;
}

void NameCache::drop(InodeId ino) {
  if (auto old = entries_.extract(ino)) bytes_ -= old.mapped().bytes;
  const auto busy = busy_.find(ino);
  if (busy != busy_.end() && !busy->second.names.empty() &&
      !std::exchange(busy->second.unleased, true))
    ++unleasedBusy_;
}

NameCache::Change::Change(NameCache& cache, InodeId ino, std::vector<Name> names)
    : cache_(&cache), names_(std::move(names)) {
  auto add = [this](InodeId one) {
    if (one && std::ranges::count(inodes_, one) == 0) inodes_.push_back(one);
  };
  add(ino);
  for (const Name& n : names_) {
    const std::optional<InodeId> named = cache.name(n.dir, n.name);
    before_.push_back({cache.leases_.since(n.dir), named});
    add(n.dir);
    if (n.unbinds) add(named.value_or(InodeId{}));
    if (n.unbinds && !named) blind_ = true;
  }
  for (InodeId one : inodes_)
    if (Busy& busy = cache.busy_[one]; ++busy.changes > 1) busy.overlapped = true;
  for (const Name& n : names_)
    if (n.dir) cache.busy_.at(n.dir).names.push_back(&n.name);
  if (blind_) ++cache.blindChanges_;
}

void NameCache::Change::end(const std::vector<std::optional<InodeId>>& after) {
  if (cache_ == nullptr) return;
  NameCache& cache = *std::exchange(cache_, nullptr);
  // If a lease went meanwhile, another mount may have changed the names before or after this one.
  bool alone = true;
  for (size_t i = 0; i < names_.size(); ++i)
    alone = alone && before_[i].since != 0 &&
            before_[i].since == cache.leases_.since(names_[i].dir) &&
            !cache.busy_.at(names_[i].dir).overlapped;
  for (size_t i = 0; i < names_.size(); ++i) {
    if (Entry* dir = cache.toFill(names_[i].dir))
      cache.bind(*dir, names_[i].name, alone && i < after.size() ? after[i] : std::nullopt);
    if (names_[i].unbinds && !reported_ && (blind_ || !alone)) cache.doubtAttrs();
    if (names_[i].dir) std::erase(cache.busy_.at(names_[i].dir).names, &names_[i].name);
  }
  for (InodeId ino : inodes_) {
    cache.doubtAttr(ino);
    if (--cache.busy_.at(ino).changes != 0) continue;
    if (cache.busy_.extract(ino).mapped().unleased) --cache.unleasedBusy_;
  }
  if (blind_) --cache.blindChanges_;
}

}  // namespace cairn::client
