// The settings of one member of a group.
#pragma once

#include "mds/group/record.h"
#include "mds/server/mds.h"

namespace cairn::mds {

struct MemberOptions {
  MdsOptions mds;       // `cluster`, `create`, `addr` and `onMade` are not used
  std::string address;  // HOST:PORT at which the other members and all clients reach this member
  Duration timeout = 500ms;
  bool preferred = false;  // mds.preferred
  // Up to this many bytes of the newest commands stay in memory. If a member has missed older
  // commands too, it gets a copy of the database.
  uint64_t catchUpBytes = 32 * kMiB;

  // A leader with less free space than this tries to hand over to a follower. The limit is above
  // the setting mds.reserve, so that the handover comes before the leader must refuse changes.
  [[nodiscard]] uint64_t lowSpaceBytes() const { return 2 * mds.server.reserve; }
  // A follower needs this much free space for such a handover, so that it does not soon hand back.
  [[nodiscard]] uint64_t ampleSpaceBytes() const { return 2 * lowSpaceBytes(); }
  [[nodiscard]] GroupTiming timing() const {
    // GroupRecord stores these times in whole milliseconds.
    const auto whole = [](Duration d) { return std::chrono::ceil<std::chrono::milliseconds>(d); };
    return {whole(timeout), whole(mds.server.osdLease), whole(mds.server.clientLease)};
  }
};

}  // namespace cairn::mds
