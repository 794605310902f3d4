// The rules for counting usage and enforcing limits. They are the same for the quotas of
// directories, users and groups (README.md). Pure.
#pragma once

#include <cstdint>

#include "mds/state/codec.h"
#include "mds/state/inode.h"

namespace cairn::mds {

// Holes count, so 16,384 sparse files of the largest size would wrap 64 bits.
__extension__ using QuotaCount = __int128;

// Stops at the largest number that a message can hold. Requires: `count` is not negative.
uint64_t saturated(QuotaCount count);

// The limits and the usage of one resource: bytes or inodes.
struct QuotaMeter {
  static constexpr uint64_t kUnlimited = UINT64_MAX;

  uint64_t soft = 0, hard = 0;  // 0: no limit
  QuotaCount used = 0;          // includes the usage of nested quotas
  int64_t graceEndsNs = 0;      // 0 unless `used` is above the soft limit

  // The limit in force: the soft limit after the grace period, and otherwise the hard limit.
  [[nodiscard]] uint64_t limit(int64_t nowNs) const;
  // kUnlimited if no limit is in force.
  [[nodiscard]] uint64_t left(int64_t nowNs) const;
  bool operator==(const QuotaMeter&) const = default;
};

// An amount that is added to a quota's usage.
struct Charge {
  InodeId quota;
  QuotaCount bytes = 0, inodes = 0;
  uint64_t members = 0;
  QuotaCount unlinkedBytes = 0;

  // The amount that the inode adds to its quota, as cairn-quota(7) defines it.
  static Charge of(const Inode& inode);
  [[nodiscard]] Charge refund() const { return {quota, -bytes, -inodes, -members, -unlinkedBytes}; }
  bool operator==(const Charge&) const = default;
};

struct QuotaAccount {
  QuotaMeter bytes, inodes;
  uint32_t graceSec = 7 * 24 * 3600;
  uint64_t members = 0;          // like inodes.used, but includes unlinked inodes
  QuotaCount unlinkedBytes = 0;  // the part of bytes.used that belongs to files without a name

  // The whole usage, as a charge to `quota`.
  [[nodiscard]] Charge usage(InodeId quota = {}) const;
  void add(const Charge& charge);
  // Copies the limits and the length of the grace period.
  void takeLimits(const QuotaAccount& from);
  // Makes the next settle() restart the grace periods that are running.
  void restartGrace() { bytes.graceEndsNs = inodes.graceEndsNs = 0; }
  // Call at the end of a command that has changed the usage or the limits. Starts and ends grace
  // periods, and counts as the command's `rules` demand.
  void settle(int64_t nowNs, uint32_t rules);
  // True if the usage has grown since `before`, and is above the limit in force.
  [[nodiscard]] bool grewPastLimit(const QuotaAccount& before, int64_t nowNs) const;
  // True if the usage is above a soft limit, or has reached a hard limit.
  [[nodiscard]] bool exceeded() const;

  void encode(Encoder& out) const;
  void decode(Decoder& in);
  bool operator==(const QuotaAccount&) const = default;
};

}  // namespace cairn::mds
