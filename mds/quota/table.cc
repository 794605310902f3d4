#include "mds/quota/table.h"

#include <utility>

#include "mds/state/record_version.h"
#include "mds/state/records.h"
#include "mds/state/txn.h"

namespace cairn::mds {
namespace {

constexpr uint8_t kQuotaRemoved = 1, kQuotaFollows = 2, kQuotaHasDefault = 4, kQuotaIsScope = 8;
constexpr uint8_t kKnownQuotaFlags = 15;

std::string encodeQuota(const Quota& q) {
  Encoder out;
  out.u8(kRecordVersion);
  out.u8((q.removed ? kQuotaRemoved : 0) | (q.ownLimits ? 0 : kQuotaFollows) |
         (q.subdirs ? kQuotaHasDefault : 0) | (q.isScope ? kQuotaIsScope : 0));
  out.varint(q.outer.value);
  q.encode(out);
  if (q.subdirs) q.subdirs->encode(out);
  return out.take();
}

}  // namespace

Result<Quota> decodeQuota(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  Quota q;
  q.dir = InodeId(keys::be64(key, 2));
  const uint8_t flags = in.u8();
  q.removed = (flags & kQuotaRemoved) != 0;
  q.ownLimits = (flags & kQuotaFollows) == 0;
  q.isScope = (flags & kQuotaIsScope) != 0;
  q.outer = InodeId(in.varint());
  q.decode(in);
  if ((flags & kQuotaHasDefault) != 0) q.subdirs.emplace().decode(in);
  if (version != kRecordVersion || flags > kKnownQuotaFlags || !in.done())
    return fail(damaged(key, version));
  return q;
}

Result<void> QuotaTable::load() {
  TRY(eachRecord(txn_, keys::quotas(),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto quota = decodeQuota(key, value);
                   TRY(quota);
                   all_[quota->dir] = *quota;
                   return {};
                 }));
  return eachRecord(txn_, keys::quotaQueue(),
                    [&](std::string_view key, std::string_view value) -> Result<void> {
                      auto cookie = decodeNumber(key, value);
                      TRY(cookie);
                      queue_[InodeId(keys::be64(key, 2))] = *cookie;
                      return {};
                    });
}

const Quota* QuotaTable::find(InodeId dir) const {
  const auto it = all_.find(dir);
  return it == all_.end() ? nullptr : &it->second;
}

InodeId QuotaTable::inside(const Inode& inode) const {
  const Quota* own = find(inode.ino);
  return own != nullptr && !own->removed ? inode.ino : inode.quota;
}

InodeId QuotaTable::scopeInside(const Inode& inode) const {
  const Quota* own = find(inode.ino);
  return own != nullptr && own->isScope ? inode.ino : inode.scope;
}

std::vector<const Quota*> QuotaTable::chain(InodeId quota) const {
  std::vector<const Quota*> out;
  for (const Quota* q = find(quota); q != nullptr; q = find(q->outer))
    if (!q->removed) out.push_back(q);
  return out;
}

void QuotaTable::set(const Quota& quota) {
  if (quota.removed && quota.members == 0) {
    txn_.del(keys::quota(quota.dir));
    all_.erase(quota.dir);
  } else if (std::exchange(all_[quota.dir], quota) != quota) {
    txn_.put(keys::quota(quota.dir), encodeQuota(quota));
  }
}

void QuotaTable::setQueued(InodeId dir, std::optional<uint64_t> cookie) {
  if (cookie) {
    txn_.put(keys::quotaQueue(dir), encodeNumber(*cookie));
    queue_[dir] = *cookie;
  } else if (queue_.erase(dir) != 0) {
    txn_.del(keys::quotaQueue(dir));
  }
}

void QuotaTable::putLink(InodeId file, InodeId dir, std::string_view name) {
  txn_.put(keys::quotaLink(file, dir, name), encodeMark());
}

Result<void> QuotaTable::eraseLink(InodeId file, InodeId dir, std::string_view name) {
  for (const auto& key : {keys::quotaLink(file, dir, name), keys::quotaLink(file, dir, "")}) {
    auto stored = txn_.get(key);
    TRY(stored);
    if (!*stored) continue;
    txn_.del(key);
    break;
  }
  return {};
}

Result<void> QuotaTable::eraseLinks(InodeId file) {
  const std::string prefix = keys::quotaLinks(file);
  std::vector<std::string> found;
  TRY(txn_.scan(prefix, prefix, [&](std::string_view key, std::string_view) {
    found.emplace_back(key);
    return true;
  }));
  for (std::string& key : found) txn_.del(std::move(key));
  return {};
}

Result<InodeId> QuotaTable::firstLink(InodeId file) {
  const std::string prefix = keys::quotaLinks(file);
  InodeId dir;
  TRY(txn_.scan(prefix, prefix, [&](std::string_view key, std::string_view) {
    dir = InodeId(keys::be64(key, prefix.size()));
    return false;
  }));
  return dir;
}

}  // namespace cairn::mds
