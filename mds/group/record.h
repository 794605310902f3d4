// The group's *record*: the leader, the members, and which of them are in sync. The arbiter holds
// the authoritative record; each member stores the newest version that it has seen. FORMAT.md has
// the format.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/units.h"
#include "common/base/uuid.h"

namespace cairn::mds {

// A leader's timeout and lease periods. The next leader needs them to know how long to wait.
struct GroupTiming {
  Duration timeout = 500ms;  // mds.group_timeout
  Duration osdLease{}, clientLease{};

  [[nodiscard]] Duration heartbeat() const { return timeout / 5; }
  // After a follower has confirmed an order (follower.h), it must wait this long before trying to
  // lead. The leader relies on a confirmation only for `timeout`. The difference allows for clocks
  // of different speeds.
  [[nodiscard]] Duration promise() const { return timeout * 7 / 5; }
  bool operator==(const GroupTiming&) const = default;
};

struct GroupMember {
  uint32_t id = 0;     // the number shown to users; never reused
  uint64_t token = 0;  // random; identifies the member's data directory
  std::string addr;
  bool inSync = false;

  [[nodiscard]] std::string label() const;  // "mds.2 at HOST:PORT"
  bool operator==(const GroupMember&) const = default;
};

struct GroupRecord {
  static constexpr size_t kMaxMembers = 9;

  Uuid cluster;
  uint64_t group = 0;   // random; a group that is founded again gets another number
  uint64_t serial = 0;  // grows with each change of the record
  uint64_t epoch = 0;   // grows with each takeover; 0 until the founder leads
  uint32_t leader = 0, nextId = 1;
  GroupTiming timing;
  std::vector<GroupMember> members;

  [[nodiscard]] const GroupMember* withToken(uint64_t token) const;
  [[nodiscard]] GroupMember* withToken(uint64_t token);
  [[nodiscard]] const GroupMember* withId(uint32_t id) const;
  [[nodiscard]] bool isInSync(uint64_t token) const;
  [[nodiscard]] size_t inSyncCount() const;
  // Marks the member as not in sync. Does nothing if the member is the leader, or if too few
  // members would stay in sync. A group of three or more keeps two members in sync, and a smaller
  // group keeps one.
  void takeOut(uint32_t id);

  [[nodiscard]] std::string encode() const;
  // Errors: kCorrupt, kVersion.
  static Result<GroupRecord> decode(std::string_view text);
  bool operator==(const GroupRecord&) const = default;
};

}  // namespace cairn::mds
