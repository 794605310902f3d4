// Reads records as a snapshot sees them; versions.h has the rules.
#include <algorithm>
#include <tuple>

#include "mds/state/keys.h"
#include "mds/state/state.h"

namespace cairn::mds {
namespace {

// Most ancestors to examine. A deeper inode counts as seen by every snapshot.
constexpr int kMaxParents = 1000;
// Records of one kind that a listing looks at together.
constexpr size_t kListedAtOnce = 1024;

}  // namespace

uint64_t Snapshots::newest(uint64_t below) const {
  auto it = all.lower_bound(below);
  return it == all.begin() ? 0 : std::prev(it)->first;
}

bool Snapshots::shownOf(InodeId dir) const {
  for (auto it = byHome.lower_bound({dir, 0}); it != byHome.end() && it->first == dir; ++it)
    if (!all.at(it->second).removed) return true;
  return false;
}

uint64_t Snapshots::newestOf(InodeId source, uint64_t below) const {
  auto it = bySource.lower_bound({source, below});
  if (it == bySource.begin() || std::prev(it)->first != source) return 0;
  return std::prev(it)->second;
}

Result<std::optional<std::string>> State::recordAt(std::string_view key, uint64_t number) {
  const std::string prefix = keys::versions(key);
  std::optional<std::string> found;
  TRY(txn.scan(prefix, keys::version(key, number), [&](std::string_view, std::string_view value) {
    found = value;
    return false;
  }));
  if (found) return found;
  return txn.get(key);
}

Result<std::optional<Inode>> State::inodeAt(InodeId ino, uint64_t number) {
  const std::string key = keys::inode(ino);
  auto record = recordAt(key, number);
  TRY(record);
  std::optional<Inode> none;
  if (!*record) return none;
  auto inode = decodeInode(key, **record);
  TRY(inode);
  if (inode->since >= number) return none;
  return std::optional(std::move(*inode));
}

Result<std::optional<DentryRecord>> State::dentryAt(InodeId dir, std::string_view name,
                                                    uint64_t number) {
  const std::string key = keys::dentry(dir, cookieOf(name), name);
  auto record = recordAt(key, number);
  TRY(record);
  std::optional<DentryRecord> none;
  if (!*record) return none;
  auto entry = decodeDentry(key, **record);
  TRY(entry);
  if (entry->since >= number) return none;
  return std::optional(*entry);
}

// Merges two lists with the same order, live entries and versions. Each round reads a page of both
// and uses the range that both pages cover.
Result<std::vector<Dentry>> State::dentriesAt(InodeId dir, uint64_t number, uint64_t cookie,
                                              size_t limit) {
  std::vector<Dentry> out;
  const std::string live = keys::dentries(dir), old = keys::versions(live).substr(0, 10);
  for (size_t page = kListedAtOnce; out.size() < limit && cookie < kLastCookie;) {
    std::map<std::pair<uint64_t, std::string>, std::string> seen;  // records by cookie and name
    uint64_t end = kLastCookie + 1;  // all entries before this cookie are in `seen`
    size_t count = 0;
    uint64_t at = 0;
    const std::string from = keys::dentriesFrom(dir, cookie + 1);
    // The first version that is new enough is the one that counts.
    TRY(txn.scan(old, keys::versions(from).substr(0, 18),
                 [&](std::string_view key, std::string_view value) {
                   const std::string entry = keys::versioned(key);
                   at = keys::be64(entry, 9);
                   if (++count > page) {
                     end = at;
                     return false;
                   }
                   if (keys::lastOf(key) >= number)
                     seen.try_emplace({at, entry.substr(17)}, std::string(value));
                   return true;
                 }));
    count = 0;
    TRY(txn.scan(live, from, [&](std::string_view key, std::string_view value) {
      at = keys::be64(key, 9);
      if (at >= end) return false;
      if (++count > page) {
        end = at;
        return false;
      }
      seen.try_emplace({at, std::string(key.substr(17))}, std::string(value));
      return true;
    }));
    if (end == cookie + 1) {  // more names at one position than a page holds
      page *= 2;
      continue;
    }
    for (const auto& [place, value] : seen) {
      if (place.first >= end) break;
      if (out.size() >= limit && out.back().cookie != place.first) return out;
      auto entry = decodeDentry(keys::dentry(dir, place.first, place.second), value);
      TRY(entry);
      if (entry->since < number)
        out.push_back({place.second, entry->ino, entry->type, place.first});
    }
    cookie = end - 1;
  }
  return out;
}

Result<std::vector<std::string>> State::xattrNamesAt(InodeId ino, uint64_t number) {
  std::set<std::string> names;
  const std::string live = keys::xattrs(ino);
  TRY(txn.scan(live, live, [&](std::string_view key, std::string_view) {
    names.emplace(key.substr(live.size()));
    return true;
  }));
  const std::string old = keys::versions(live).substr(0, 10);
  TRY(txn.scan(old, old, [&](std::string_view key, std::string_view) {
    names.insert(keys::versioned(key).substr(live.size()));
    return true;
  }));
  std::vector<std::string> out;
  for (const auto& name : names) {
    const std::string key = keys::xattr(ino, name);
    auto record = recordAt(key, number);
    TRY(record);
    if (!*record) continue;
    auto xattr = decodeXattr(key, **record);
    TRY(xattr);
    if (xattr->since < number) out.push_back(name);
  }
  return out;
}

Result<std::vector<Chunk>> State::chunksAt(InodeId ino, uint64_t number, uint32_t from,
                                           uint32_t to) {
  std::map<uint32_t, ChunkRecord> seen;
  Result<void> failure;
  auto note = [&](uint32_t index, std::string_view key, std::string_view value) {
    auto chunk = decodeChunk(key, value);
    if (chunk)
      seen.try_emplace(index, *chunk);
    else
      failure = fail(std::move(chunk).error());
    return failure.has_value();
  };
  const std::string live = keys::chunks(ino);
  TRY(txn.scan(keys::versions(live), keys::versions(keys::chunk(ino, from)),
               [&](std::string_view key, std::string_view value) {
                 const uint32_t index = keys::be32(key, 10);
                 if (index >= to) return false;
                 return keys::lastOf(key) < number || note(index, key, value);
               }));
  TRY(failure);
  TRY(txn.scan(live, keys::chunk(ino, from), [&](std::string_view key, std::string_view value) {
    const uint32_t index = keys::be32(key, 9);
    return index < to && note(index, key, value);
  }));
  TRY(failure);
  const uint64_t bound = snapshots.bound(number);
  std::vector<Chunk> out;
  for (const auto& [index, c] : seen)
    if (c.birth().value < bound) out.push_back({index, c.id, c.pool, c.written, true, {}});
  return out;
}

// The newest snapshot below `below` that has seen the inode, given the `seen` of its record. If
// that snapshot is purged, the newest remaining version gives the answer.
Result<uint64_t> State::seenBefore(InodeId ino, uint64_t seen, uint64_t below) {
  if (seen == 0 || (seen < below && snapshots.all.contains(seen))) return seen;
  uint64_t newest = 0;
  const std::string prefix = keys::versions(keys::inode(ino));
  TRY(txn.scan(prefix, prefix, [&](std::string_view key, std::string_view) {
    if (keys::lastOf(key) >= below) return false;
    newest = keys::lastOf(key);
    return true;
  }));
  return newest;
}

// Walks from `ino` up to the root: in the snapshot `before`, or else in the live tree. Only the
// snapshots after `since` count.
//
// A snapshot sees an inode if it sees the inode's directory and is newer than the inode's record.
// So an ancestor's snapshot counts if it is newer than every record on the path up to it.
Result<uint64_t> State::newestFrom(InodeId ino, std::optional<uint64_t> before, uint64_t since) {
  if (snapshots.all.empty()) return 0;
  const uint64_t below = before.value_or(UINT64_MAX), any = snapshots.newest(below);
  uint64_t newest = 0;
  const auto consider = [&](uint64_t number) {
    if (number > since) newest = std::max(newest, number);
  };
  for (int steps = 0; steps < kMaxParents; ++steps) {
    auto found = before ? inodeAt(ino, *before) : inode(ino);
    TRY(found);
    auto seen = seenBefore(ino, *found ? (*found)->seen : before.value_or(0), below);
    TRY(seen);
    consider(*seen);
    if (!*found) return newest;
    const Inode& i = **found;
    consider(snapshots.newestOf(ino, below));
    since = std::max(since, i.since);
    if (i.nlink == 0 || std::max(since, newest) >= any || ino == kRootInode) return newest;
    if (!i.knowsAllParents()) break;
    for (InodeId dir : i.parents().subspan(1)) {
      auto other = newestFrom(dir, before, std::max(since, newest));
      TRY(other);
      consider(*other);
    }
    ino = i.parents().front();
  }
  consider(any);
  return newest;
}

}  // namespace cairn::mds
