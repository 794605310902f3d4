// The records that a mirror stores and sends, and their encoding (tools/cairn/mirror/FORMAT.md).
// No I/O.
//
// A mirror has a *source* and one or more *targets*; each of these is a *side*. A *round* is one
// run that brings a target up to date. A *promotion* makes a target the source.
#pragma once

#include <algorithm>
#include <vector>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::mirror {

enum class Role : uint8_t {
  kNone,
  kSource,
  kTarget,
  kDemoted,  // made a target by `cairn mirror demote`; has not yet accepted a round
};

struct Membership {
  static constexpr const char* kNote = "mirror";
  Role role = Role::kNone;
  std::string id = {};  // the same on both sides; empty in a hand-made copy until its first round
};

// The name of the target that was set without a name.
inline constexpr const char* kDefaultTarget = "default";
inline constexpr size_t kMaxTargets = 8;

// True for 1 to 32 letters, digits, dashes and underscores, unless a dash is first.
bool isValidTargetName(std::string_view name);

// If a mirror has several targets, a side must not prune the snapshots that the other sides still
// need. These snapshots are called *held*.
struct Holds {
  // The number of promotions. If a source offers a lower count than its target has, that source has
  // been replaced by a promotion.
  uint64_t promotions = 0;
  uint64_t targets = 0;
  std::vector<std::string> snapshots = {};

  [[nodiscard]] bool apply() const { return targets > 1; }
  [[nodiscard]] bool has(const std::string& snapshot) const;
  // Ignores an empty name.
  void add(const std::string& snapshot);
  bool operator==(const Holds&) const = default;
};

// Every client of the cluster can change these settings. So the *runner* (`cairn mirror run`) must
// never build a command from them.
struct Settings {
  static constexpr const char* kNote = "mirror.settings";
  std::string host;  // empty if the target is mounted on this machine
  std::string path;  // empty if no target is set
  Duration every = 5min, timeout = 1min;
  uint64_t keep = 12;
  uint64_t rateBytesPerSec = 0;  // 0: no limit

  // These fields describe the whole mirror. They are stored in the default target's record. An
  // older release, which does not know holds, then cannot decode that record. So it refuses to run,
  // and cannot prune a held snapshot.
  std::vector<std::string> names = {};  // of the other targets
  Holds holds = {};                     // as last received; a promoted side inherits them
  // The targets in `names` to which this side sends rounds even while it is a target itself. A
  // target that passes snapshots on in this way is a *relay*.
  std::vector<std::string> relayed = {};

  [[nodiscard]] bool relaysTo(const std::string& name) const;
  [[nodiscard]] std::string target() const;
  // False if a number is outside the range that `cairn mirror set` accepts.
  [[nodiscard]] bool inRange() const;
  bool operator==(const Settings&) const = default;
};

// True if `host` is empty or a plain [USER@]HOST, and `path` is absolute and has no control codes.
bool isValidTarget(std::string_view host, std::string_view path);

// The record that `cairn mirror status` and the alerts show.
struct Progress {
  static constexpr const char* kNote = "mirror.progress";
  WallNs syncedNs = 0;   // the target has all changes that were made before this time
  std::string snapshot;  // the newest snapshot that both sides have
  uint64_t bytes = 0;    // of the current or last stream
  Duration every = 0s;
  std::string error;  // of the last round
  WallNs errorNs = 0;
  std::string kept;  // the snapshot in which the latest rollback saved the target's changes
};

// The held snapshots that a target has confirmed, oldest first.
struct Delivered {
  static constexpr const char* kNote = "mirror.delivered";
  std::vector<std::string> snapshots;
};

// Returns the lag at which a mirror becomes unhealthy. `every` is the interval of its rounds.
inline Duration lagLimit(Duration every) {
  return std::max<Duration>(3 * every, 1min);
}

// Returns the interval at which the changes of the source reach the target of a relay. `every` is
// the interval of the relay's rounds, and `received` is the relay's own progress as a target.
inline Duration chainInterval(Duration every, const Progress& received) {
  return every + std::clamp<Duration>(received.every, 0s, 365 * 24h);
}

// True if a relay has passed on all that it has received. If the relay's target lags in that case,
// the cause lies between the source and the relay.
inline bool isPassedOn(const Progress& sent, const Progress& received) {
  return sent.syncedNs != 0 && sent.syncedNs >= received.syncedNs;
}

// The source's first message.
struct Offer {
  std::string id;
  uint64_t keep = 0;
  Duration every = 0s;
  std::vector<std::string> snapshotIds = {};
  Holds holds = {};
  std::string via = {};  // the ids of the relays from the source to the sender; see FORMAT.md
};

// The target's answer to an Offer. `base` names the newest snapshot that both sides have.
struct Agreement {
  std::string base;       // empty: the target needs a full stream
  bool current = false;   // true if `base` is the mirror's newest snapshot on the target
  std::string kept = {};  // see Progress::kept
};

template <class Record>
std::string encode(Record record);
// Errors: kVersion if the record is damaged or has an unknown version.
template <class Record>
Result<Record> decode(std::string_view bytes);

}  // namespace cairn::mirror
