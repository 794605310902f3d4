#include "mds/quota/account.h"

#include <algorithm>

#include "common/base/units.h"

namespace cairn::mds {
namespace {

constexpr uint32_t kWideCountsSinceRules = 36;

// A count that an older release has wrapped is too low by a multiple of 2^64, so refunds can take
// it below zero. Wrapping it back makes it exact once the true count fits into 64 bits.
QuotaCount wrappedIfNegative(QuotaCount count) {
  return count < 0 ? static_cast<uint64_t>(count) : count;
}

// A count is stored like a varint, but with up to 126 bits.
constexpr int kCountBits = 126;

void encodeCount(Encoder& out, QuotaCount count) {
  for (; count >= 0x80; count >>= 7) out.u8(static_cast<uint8_t>(count | 0x80));
  out.u8(static_cast<uint8_t>(count));
}

QuotaCount decodeCount(Decoder& in) {
  QuotaCount count = 0;
  for (int shift = 0; shift < kCountBits; shift += 7) {
    const uint8_t byte = in.u8();
    count |= QuotaCount{byte & 0x7f} << shift;
    if (byte < 0x80) return count;
  }
  in.fail();
  return 0;
}

}  // namespace

uint64_t saturated(QuotaCount count) {
  return static_cast<uint64_t>(std::min<QuotaCount>(count, UINT64_MAX));
}

uint64_t QuotaMeter::limit(int64_t nowNs) const {
  if (graceEndsNs != 0 && nowNs >= graceEndsNs) return soft;
  return hard != 0 ? hard : kUnlimited;
}

uint64_t QuotaMeter::left(int64_t nowNs) const {
  const uint64_t most = limit(nowNs);
  return most == kUnlimited ? kUnlimited : most - std::min(most, saturated(used));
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

void QuotaAccount::settle(int64_t nowNs, uint32_t rules) {
  for (QuotaCount* count : {&bytes.used, &unlinkedBytes})
    *count =
        rules < kWideCountsSinceRules ? static_cast<uint64_t>(*count) : wrappedIfNegative(*count);
  for (QuotaMeter* meter : {&bytes, &inodes}) {
    if (meter->soft == 0 || meter->used <= meter->soft)
      meter->graceEndsNs = 0;
    else if (meter->graceEndsNs == 0)
      meter->graceEndsNs = nowNs + int64_t{graceSec} * 1'000'000'000;
  }
}

bool QuotaAccount::grewPastLimit(const QuotaAccount& before, int64_t nowNs) const {
  // Clients report a close in the background, so a removed or replaced file may only seem open.
  auto namedBytes = [](const QuotaAccount& a) {
    return wrappedIfNegative(a.bytes.used - a.unlinkedBytes);
  };
  const bool grew =
      bytes.used > wrappedIfNegative(before.bytes.used) && namedBytes(*this) > namedBytes(before);
  return (grew && saturated(namedBytes(*this)) > bytes.limit(nowNs)) ||
         (inodes.used > before.inodes.used && inodes.used > inodes.limit(nowNs));
}

bool QuotaAccount::exceeded() const {
  auto over = [](const QuotaMeter& m) {
    return m.graceEndsNs != 0 || (m.hard != 0 && m.used >= m.hard);
  };
  return over(bytes) || over(inodes);
}

void QuotaAccount::encode(Encoder& out) const {
  out.varint(graceSec).varint(members);
  encodeCount(out, unlinkedBytes);
  for (const QuotaMeter& m : {bytes, inodes}) {
    out.varint(m.soft).varint(m.hard);
    encodeCount(out, m.used);
    out.delta(m.graceEndsNs, 0);
  }
}

void QuotaAccount::decode(Decoder& in) {
  graceSec = in.varint32();
  members = in.varint();
  unlinkedBytes = decodeCount(in);
  for (QuotaMeter* m : {&bytes, &inodes})
    *m = {in.varint(), in.varint(), decodeCount(in), in.delta(0)};
}

}  // namespace cairn::mds
