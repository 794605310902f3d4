#include "mds/worm/records.h"

#include "common/base/reserved_names.h"
#include "mds/ops/limits.h"
#include "mds/state/record_version.h"
#include "mds/state/state.h"

namespace cairn::mds {

Result<WormRule> decodeWormRule(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  const WormRule rule{InodeId(keys::be64(key, 2)), in.varint32(), in.varint32()};
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return rule;
}

Result<WormRule> WormRecords::rule(InodeId top) {
  const std::string key = keys::wormRule(top);
  auto value = state_.txn.get(key);
  TRY(value);
  return *value ? decodeWormRule(key, **value) : WormRule{top};
}

Result<std::vector<InodeId>> WormRecords::tops(InodeId after, size_t limit) {
  std::vector<InodeId> found;
  const auto add = [&](std::string_view key, std::string_view) {
    found.emplace_back(keys::be64(key, 2));
    return found.size() < limit;
  };
  TRY(state_.txn.scan(keys::wormRules(), keys::wormRule(after) + '\0', add));
  return found;
}

Result<InodeId> WormRecords::nextQueue(InodeId after) {
  InodeId top;
  const auto take = [&](std::string_view key, std::string_view) {
    top = InodeId(keys::be64(key, 2));
    return false;
  };
  TRY(state_.txn.scan(keys::wormEntries(), keys::wormEntries(InodeId(after.value + 1)), take));
  return top;
}

// A damaged value only costs the file one more visit.
Result<std::vector<WormEntry>> WormRecords::entries(InodeId top, int64_t fromNs, int64_t toNs,
                                                    size_t limit) {
  std::vector<WormEntry> found;
  const auto add = [&](std::string_view key, std::string_view value) {
    const auto dueNs = static_cast<int64_t>(keys::be64(key, 10));
    if (dueNs > toNs) return false;
    found.push_back({top, dueNs, InodeId(keys::be64(key, 18)), InodeId(keys::be64(key, 26)),
                     decodeNumber(key, value).value_or(0)});
    return found.size() < limit;
  };
  TRY(state_.txn.scan(keys::wormEntries(top), keys::wormEntry(top, fromNs, {}, {}), add));
  return found;
}

// The audit trail may know a name whose directory the inode does not record.
Result<std::vector<InodeId>> WormRecords::directoriesAbove(const Inode& file, InodeId dir) {
  std::vector<InodeId> parents, all;
  if (file.nlink == 0) return all;
  if (file.parent) return pathUp(file.parent, file.worm);
  if (!file.knowsAllParents() && state_.trail.on()) {
    auto names = state_.trail.names().namesOf(file.ino);
    TRY(names);
    for (const auto& name : *names) parents.push_back(name.parent);
  }
  if (!file.knowsAllParents() && parents.size() < file.nlink) parents.push_back(dir);
  parents.insert(parents.end(), file.linkDirs.begin(), file.linkDirs.end());
  for (InodeId parent : parents) {
    auto path = pathUp(parent, file.worm);
    TRY(path);
    all.insert(all.end(), path->begin(), path->end());
  }
  return all;
}

// Empty if `dir` is gone, or lies at or below a reserved name.
Result<std::vector<InodeId>> WormRecords::pathUp(InodeId dir, InodeId top) {
  const std::vector<InodeId> none;
  std::vector<InodeId> path{dir};
  while (path.back() != top && path.size() < ops::kMaxDepth) {
    auto at = state_.inode(path.back());
    TRY(at);
    if (!*at) return none;
    for (const char* name : {kBucketWorkName, kEventQueues, kViewStateName, kVolumesName}) {
      auto reserved = state_.dentry((*at)->parent, name);
      TRY(reserved);
      if (*reserved && (*reserved)->ino == path.back()) return none;
    }
    path.push_back((*at)->parent);
  }
  return path;
}

void WormRecords::put(const WormRule& rule) {
  Encoder out;
  out.u8(kRecordVersion).varint(rule.keepSec).varint(rule.afterSec);
  state_.txn.put(keys::wormRule(rule.top), out.take());
}

void WormRecords::eraseRule(InodeId top) {
  state_.txn.del(keys::wormRule(top));
}

void WormRecords::put(const WormEntry& e) {
  state_.txn.put(keys::wormEntry(e.top, e.dueNs, e.file, e.dir), encodeNumber(e.version));
}

void WormRecords::erase(const WormEntry& e) {
  state_.txn.del(keys::wormEntry(e.top, e.dueNs, e.file, e.dir));
}

}  // namespace cairn::mds
