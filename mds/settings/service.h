// The leader's part of `cairn config`: hands the stored values to this server, OSDs and mounts,
// collects the values that the daemons use, and removes lapsed values. One reactor thread.
//
// Each heartbeat and each reply carries the whole list. So neither end has to notice that the other
// has restarted.
#pragma once

#include "common/wire/rpc.h"
#include "mds/log/command_log.h"
#include "mds/server/proposer.h"
#include "mds/settings/stored.h"

namespace cairn::mds {

// Checks a request to store a value. Errors: kInvalid.
Result<void> checkConfigSet(schema::ConfigChange::Reader change);

class SettingsService {
 public:
  // The arguments must outlive this object. `own` may be null. Otherwise each reload() calls `use`
  // with this server's current settings.
  SettingsService(Env& env, StateMachine& state, Proposer& proposer, LiveConfig* own,
                  std::function<void(const Config&)> use)
      : env_(env), state_(state), proposer_(proposer), own_(own), use_(std::move(use)) {}

  // Call at the start, and after each command that changes the stored values.
  void reload();
  // Call about once a second.
  Task<void> removeLapsed();
  void heartbeat(schema::Heartbeat::Reader beat, schema::MapReply::Builder reply);
  // Adds the client's rate limits to the reply. If there are none, the list may be absent.
  void tellClient(SessionId session, schema::MapReply::Builder reply) const;
  // One page of the answer to MdsRequest.config. `self` is this server's id in `group`.
  [[nodiscard]] OutMessage report(OsdId from, uint32_t self, const GroupStatus& group) const;

 private:
  void writeStored(schema::ConfigReport::Builder reply) const;

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  LiveConfig* const own_;
  const std::function<void(const Config&)> use_;
  StoredSettings stored_;
  std::map<OsdId, UsedSettings> heard_;  // an OSD of an older release has an empty list
};

}  // namespace cairn::mds
