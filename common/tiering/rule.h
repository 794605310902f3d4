// Value types for the rules and pins of tiering (mds/tiering/README.md). Pure; any thread.
#pragma once

#include <span>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/units.h"
#include "common/schema/tiering.capnp.h"

namespace cairn {

struct OsdEntry;

namespace tiering {

inline constexpr size_t kMaxStages = 16;
inline constexpr uint32_t kChunksPerMove = 16;
inline constexpr uint32_t kInodesPerReplacement = 256;  // see schema::TierReplacePool
// The report of a pool migration lists the snapshots that still hold chunks in the old pool. It
// lists at most this many.
inline constexpr size_t kMaxNamedSnapshots = 100;
// When the MDS lists a directory for tiering, each file's entry (schema::TierEntry) includes only
// the chunks whose index is below this number.
inline constexpr uint32_t kChunksPerEntry = 16;
inline constexpr Duration kLongestAge = 100 * 366 * 24h;
// A move between pools never fills an OSD above this percentage.
inline constexpr unsigned kFullPercent = 90;
// To find hot files, reads are counted over this many periods. Each period lasts Rule::heatPeriod.
inline constexpr unsigned kHeatPeriods = 64;

// Returns `percent` percent of the OSD's capacity, in bytes. OsdEntry::bytesReserved does not count
// as capacity.
uint64_t bytesAtMark(const OsdEntry& osd, unsigned percent);

struct Stage {
  PoolId pool;
  Duration after{};          // files of at least this age belong in this stage
  bool byMtime = false;      // if true, age counts from the mtime, so reads do not reset the age
  uint64_t largerBytes = 0;  // only files above this size move to this stage
  bool operator==(const Stage&) const = default;
};

struct Rule {
  std::vector<Stage> stages;  // the fastest stage first; empty if there is no rule
  // If a pool is fuller than `highPercent` (the high mark), files move to a later stage until the
  // pool is down to `lowPercent` (the low mark).
  uint8_t highPercent = 80, lowPercent = 70;
  bool overflow = false;  // if true, new chunks go to a later stage while the file's pool is full
  // A file is hot if one of its chunks was read in at least this many of the last kHeatPeriods
  // periods. If this is 0, no file is hot.
  uint8_t heatReads = 3;
  Duration heatPeriod = 10min;

  bool operator==(const Rule&) const = default;
  explicit operator bool() const { return !stages.empty(); }
  // The index of the pool in `stages`; stages.size() if the rule does not name it.
  [[nodiscard]] size_t stageOf(PoolId pool) const;
  // Returns kInvalid with the reason if the rule is invalid. Does not check that the pools exist.
  [[nodiscard]] Result<void> check() const;

  static Rule read(schema::TierRule::Reader in);
  void write(schema::TierRule::Builder out) const;
};

struct Pin {
  PoolId pool;         // the pool that keeps the files; unset: no pin
  WallNs untilNs = 0;  // when the pin expires; 0: never
  // True for a *heat pin*: cairn-tierd pinned the file because the file is hot. If the pin's pool
  // is above the high mark, the file may move to a later stage despite a heat pin.
  bool byHeat = false;

  bool operator==(const Pin&) const = default;
  [[nodiscard]] bool holdsAt(WallNs now) const { return pool && (untilNs == 0 || now < untilNs); }

  static Pin read(schema::TierPin::Reader in);
  void write(schema::TierPin::Builder out) const;
};

// A rule and a pin. An inode's *own* policy is the policy set on the inode itself. The inode's
// *effective* policy also includes the rule and the pin inherited from the directories above it.
struct Policy {
  InodeId ino;
  Rule rule;
  Pin pin;

  bool operator==(const Policy&) const = default;
  explicit operator bool() const { return rule || pin.pool; }
  // Call this on a directory's effective policy. Returns the effective policy of an inode in that
  // directory, given the inode's `own` policy:
  //   - A rule in `own` replaces the inherited rule, and removes the inherited pin.
  //   - A pin in `own` that has not expired replaces the inherited pin. The rule stays.
  //   - A heat pin (Pin::byHeat) in `own` is weaker. It is ignored if an inherited pin is in force.
  //     Otherwise it applies only if it names the pool of the first stage of the effective rule.
  [[nodiscard]] Policy refinedBy(const Policy& own, WallNs now) const;
  // Returns this policy with `to` in place of `from`. If the rule names both pools, the result
  // fails Rule::check().
  [[nodiscard]] Policy withPoolReplaced(PoolId from, PoolId to) const;

  static Policy read(schema::TierPolicy::Reader in);
  void write(schema::TierPolicy::Builder out) const;
};

// Returns the effective policy of the last inode of a path. `path` lists the own policies of the
// inodes along the path, starting nearest to the root.
Policy effective(std::span<const Policy> path, WallNs now);

}  // namespace tiering
}  // namespace cairn
