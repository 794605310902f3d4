#include "mds/quota/account.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn::mds {

uint64_t QuotaMeter::limit(int64_t nowNs) const {
  if (graceEndsNs != 0 && nowNs >= graceEndsNs) return soft;
  return hard != 0 ? hard : kUnlimited;
}

uint64_t QuotaMeter::left(int64_t nowNs) const {
  return std::max(limit(nowNs), used) - used;
}

Charge Charge::of(const Inode& inode) {
  const uint64_t bytes =
      inode.isRegular() ? roundUp(std::max(inode.size, inode.allocatedEnd), kBlockSize) : 0;
  const bool named = inode.nlink != 0;
  return {inode.quota, bytes, named ? 1u : 0u, 1, named ? 0 : bytes};
}

Charge QuotaAccount::usage(InodeId quota) const {
  return {quota, bytes.used, inodes.used, members, unlinkedBytes};
}

void QuotaAccount::add(const Charge& charge) {
  bytes.used += charge.bytes;
  inodes.used += charge.inodes;
  members += charge.members;
  unlinkedBytes += charge.unlinkedBytes;
}

void QuotaAccount::takeLimits(const QuotaAccount& from) {
  bytes.soft = from.bytes.soft;
  bytes.hard = from.bytes.hard;
  inodes.soft = from.inodes.soft;
  inodes.hard = from.inodes.hard;
  graceSec = from.graceSec;
}

void QuotaAccount::updateGrace(int64_t nowNs) {
  for (QuotaMeter* meter : {&bytes, &inodes}) {
    if (meter->soft == 0 || meter->used <= meter->soft)
      meter->graceEndsNs = 0;
    else if (meter->graceEndsNs == 0)
      meter->graceEndsNs = nowNs + int64_t{graceSec} * 1'000'000'000;
  }
}

bool QuotaAccount::grewPastLimit(const QuotaAccount& before, int64_t nowNs) const {
  // Clients report a close in the background, so a removed or replaced file may only seem open.
  auto namedBytes = [](const QuotaAccount& a) { return a.bytes.used - a.unlinkedBytes; };
  const bool grew = bytes.used > before.bytes.used;
  return (grew && namedBytes(*this) > std::max(namedBytes(before), bytes.limit(nowNs))) ||
         inodes.used > std::max(before.inodes.used, inodes.limit(nowNs));
}

bool QuotaAccount::exceeded() const {
  auto over = [](const QuotaMeter& m) {
    return m.graceEndsNs != 0 || (m.hard != 0 && m.used >= m.hard);
  };
  return over(bytes) || over(inodes);
}

void QuotaAccount::encode(Encoder& out) const {
  out.varint(graceSec).varint(members).varint(unlinkedBytes);
  for (const QuotaMeter& m : {bytes, inodes})
    out.varint(m.soft).varint(m.hard).varint(m.used).delta(m.graceEndsNs, 0);
}

void QuotaAccount::decode(Decoder& in) {
  graceSec = in.varint32();
  members = in.varint();
  unlinkedBytes = in.varint();
  for (QuotaMeter* m : {&bytes, &inodes}) *m = {in.varint(), in.varint(), in.varint(), in.delta(0)};
}

}  // namespace cairn::mds
