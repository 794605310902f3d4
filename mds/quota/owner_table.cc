#include "mds/quota/owner_table.h"

#include <string>
#include <utility>

#include "mds/state/keys.h"
#include "mds/state/record_version.h"
#include "mds/state/txn.h"

namespace cairn::mds {
namespace {

// Older programs ignore the scope at the end of a key. The flag makes them refuse the record.
constexpr uint8_t kOwnerHasLimits = 1, kOwnerInScope = 2, kKnownOwnerFlags = 3;

std::string ownerKey(OwnerQuotaId id) {
  return keys::ownerQuota(std::to_underlying(id.owner.kind), id.owner.id, id.scope);
}

}  // namespace

// The message has no path, because the scope may lie above the directory of a confined key.
Error quotaError(OwnerQuotaId id) {
  return Error(Errc::kQuota,
               "the quota of " + id.owner.text() +
                   (id.scope ? " in the enclosing directory" : " in the whole filesystem") +
                   " would be exceeded; see: cairn quota ls --" + id.owner.text());
}

Result<OwnerQuota> decodeOwnerQuota(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  OwnerQuota q;
  q.id.owner = {QuotaOwner::Kind{keys::be32(key, 2)}, keys::be32(key, 6)};
  const uint8_t flags = in.u8();
  q.ownLimits = (flags & kOwnerHasLimits) != 0;
  if ((flags & kOwnerInScope) != 0) q.id.scope = InodeId(keys::be64(key, 10));
  q.decode(in);
  if (version != kRecordVersion || flags > kKnownOwnerFlags || !q.id.owner.known() ||
      key != ownerKey(q.id) || !in.done())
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
                   all_[quota->id] = *quota;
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

OwnerQuota OwnerTable::of(OwnerQuotaId id) const {
  if (const auto it = all_.find(id); it != all_.end()) return it->second;
  OwnerQuota quota;
  quota.id = id;
  const auto defaults = all_.find(id.defaults());
  if (defaults != all_.end() && !id.owner.isRoot()) quota.takeLimits(defaults->second);
  return quota;
}

bool OwnerTable::limitsBytes(OwnerQuotaId id) const {
  const QuotaMeter bytes = of(id).bytes;
  return bytes.soft != 0 || bytes.hard != 0;
}

void OwnerTable::set(const OwnerQuota& quota) {
  if (!quota.ownLimits && quota.members == 0) {
    txn_.del(ownerKey(quota.id));
    all_.erase(quota.id);
  } else if (std::exchange(all_[quota.id], quota) != quota) {
    Encoder out;
    out.u8(kRecordVersion);
    out.u8((quota.ownLimits ? kOwnerHasLimits : 0) | (quota.id.scope ? kOwnerInScope : 0));
    quota.encode(out);
    txn_.put(ownerKey(quota.id), out.take());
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

void OwnerTable::deactivate() {
  for (; active(); all_.erase(all_.begin())) txn_.del(ownerKey(all_.begin()->first));
  setUncounted({});
}

}  // namespace cairn::mds
