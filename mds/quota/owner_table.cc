#include "mds/quota/owner_table.h"

#include <string>
#include <utility>

#include "mds/state/keys.h"
#include "mds/state/record_version.h"
#include "mds/state/txn.h"

namespace cairn::mds {
namespace {

std::string ownerKey(QuotaOwner owner) {
  return keys::ownerQuota(std::to_underlying(owner.kind), owner.id);
}

}  // namespace

Result<OwnerQuota> decodeOwnerQuota(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  OwnerQuota q;
  q.owner = {QuotaOwner::Kind{keys::be32(key, 2)}, keys::be32(key, 6)};
  const uint8_t flags = in.u8();
  q.ownLimits = flags == 1;
  q.decode(in);
  if (version != kRecordVersion || flags > 1 || !q.owner.known() || !in.done())
    return fail(damaged(key, version));
  return q;
}

Result<UncountedInodes> decodeUncounted(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  const UncountedInodes range{in.varint(), in.varint()};
  if (version != kRecordVersion || range.empty() || !in.done()) return fail(damaged(key, version));
  return range;
}

Result<void> OwnerTable::load() {
  TRY(eachRecord(txn_, keys::ownerQuotas(),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto quota = decodeOwnerQuota(key, value);
                   TRY(quota);
                   all_[quota->owner] = *quota;
                   return {};
                 }));
  auto stored = txn_.get(keys::uncountedInodes());
  TRY(stored);
  if (!*stored) return {};
  auto range = decodeUncounted(keys::uncountedInodes(), **stored);
  TRY(range);
  uncounted_ = *range;
  return {};
}

OwnerQuota OwnerTable::of(QuotaOwner owner) const {
  if (const auto it = all_.find(owner); it != all_.end()) return it->second;
  OwnerQuota quota;
  quota.owner = owner;
  const auto defaults = all_.find(owner.defaults());
  if (defaults != all_.end() && !owner.isRoot()) quota.takeLimits(defaults->second);
  return quota;
}

bool OwnerTable::limitsBytes(QuotaOwner owner) const {
  const QuotaMeter bytes = of(owner).bytes;
  return bytes.soft != 0 || bytes.hard != 0;
}

void OwnerTable::set(const OwnerQuota& quota) {
  if (!quota.ownLimits && quota.members == 0) {
    txn_.del(ownerKey(quota.owner));
    all_.erase(quota.owner);
  } else if (std::exchange(all_[quota.owner], quota) != quota) {
    Encoder out;
    out.u8(kRecordVersion).u8(quota.ownLimits ? 1 : 0);
    quota.encode(out);
    txn_.put(ownerKey(quota.owner), out.take());
  }
}

void OwnerTable::setUncounted(UncountedInodes range) {
  if (std::exchange(uncounted_, range) == range) return;
  if (range.empty())
    txn_.del(keys::uncountedInodes());
  else
    txn_.put(keys::uncountedInodes(),
             Encoder().u8(kRecordVersion).varint(range.from).varint(range.to).take());
}

void OwnerTable::clear() {
  for (const auto& [owner, quota] : all_) txn_.del(ownerKey(owner));
  all_.clear();
  setUncounted({});
}

}  // namespace cairn::mds
