#include "mds/state/kept_versions.h"

#include "mds/state/keys.h"

namespace cairn::mds {

void KeptVersions::keep(std::string_view key, uint64_t last, std::string value) {
  std::string version = keys::version(key, last);
  kept_[last].push_back(version);
  state_.txn.put(std::move(version), std::move(value));
}

void KeptVersions::keepStored(std::string_view key, uint64_t last) {
  auto record = state_.txn.get(key);  // its failure stops the machine
  if (record && *record) keep(key, last, std::move(**record));
}

void KeptVersions::keepInode(InodeId ino, uint64_t last) {
  keepStored(keys::inode(ino), last);
}

void KeptVersions::keepDentry(InodeId dir, std::string_view name, uint64_t last) {
  keepStored(keys::dentry(dir, state_.cookieOf(name), name), last);
}

void KeptVersions::keepXattr(InodeId ino, std::string_view name, uint64_t last) {
  keepStored(keys::xattr(ino, name), last);
}

void KeptVersions::keepChunk(InodeId ino, uint32_t index, const ChunkRecord& record,
                             uint64_t last) {
  keep(keys::chunk(ino, index), last, encodeChunk(record));
}

Result<void> KeptVersions::keepOrReplace(std::string_view key, uint64_t last, std::string value) {
  auto existing = state_.txn.get(keys::version(key, last));
  TRY(existing);
  if (*existing)  // it is listed already
    state_.txn.put(keys::version(key, last), std::move(value));
  else
    keep(key, last, std::move(value));
  return {};
}

void KeptVersions::finish() {
  const LogIndex index(state_.counters.applied.value + 1);
  for (const auto& [last, versions] : kept_)
    state_.txn.put(keys::versionsKept(last, index), encodeKept(versions));
}

Result<void> KeptVersions::giveUp(const std::string& version, uint64_t number, Purged& purged) {
  auto value = state_.txn.get(version);
  TRY(value);
  if (!*value)
    return fail(Errc::kCorrupt, "record " + keys::text(version) + " is listed and does not exist");
  const std::string key = keys::versioned(version);
  auto older = state_.newestBefore(InodeId(keys::be64(key, 1)), number);
  TRY(older);
  state_.txn.del(version);
  uint64_t since = 0;
  switch (key[0]) {
    case keys::kInode: {
      auto inode = decodeInode(key, **value);
      TRY(inode);
      since = inode->since;
      break;
    }
    case keys::kDentry: {
      auto entry = decodeDentry(key, **value);
      TRY(entry);
      since = entry->since;
      break;
    }
    case keys::kXattr: {
      auto xattr = decodeXattr(key, **value);
      TRY(xattr);
      since = xattr->since;
      break;
    }
    case keys::kLastSettings:
      return *older != 0 ? keepOrReplace(key, *older, std::move(**value)) : Result<void>{};
    default: {
      auto chunk = decodeChunk(key, **value);
      TRY(chunk);
      if (chunk->birth().value < state_.snapshots.bound(*older)) break;
      purged.freed.push_back(*chunk);
      return {};
    }
  }
  if (*older > since) keep(key, *older, std::move(**value));
  return {};
}

Result<KeptVersions::Purged> KeptVersions::purge(uint64_t number, size_t budget) {
  Txn& txn = state_.txn;
  const std::string prefix = keys::versionsKept(number);
  std::vector<std::pair<std::string, std::string>> lists;
  size_t found = 0;
  Result<void> failure;
  TRY(txn.scan(prefix, prefix, [&](std::string_view key, std::string_view value) {
    if (found >= budget) return false;
    auto versions = decodeKept(key, value);
    if (!versions) {
      failure = fail(std::move(versions).error());
      return false;
    }
    found += versions->size();
    lists.emplace_back(key, value);
    return true;
  }));
  TRY(failure);
  Purged purged{{}, found < budget};
  for (auto& [key, value] : lists) {
    auto versions = decodeKept(key, value);
    TRY(versions);
    while (!versions->empty() && budget > 0) {
      TRY(giveUp(versions->back(), number, purged));
      versions->pop_back();
      --budget;
    }
    if (versions->empty())
      txn.del(std::move(key));
    else
      txn.put(std::move(key), encodeKept(*versions));
  }
  return purged;
}

}  // namespace cairn::mds
