// Passes the clients' load reports to `cairn top --by` (common/load/README.md). The reports are
// kept only in memory, and their size, number and age are limited. One reactor thread.
#pragma once

#include <memory>

#include "common/wire/message.h"
#include "mds/server/sessions.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class LoadWatch {
 public:
  LoadWatch(Env& env, StateMachine& state, const Sessions& sessions, Duration clientLease);
  ~LoadWatch();

  // Call for each keepalive, before Sessions::noteActivity(). Returns MapReply.wantsLoad.
  bool heard(SessionId session, schema::Activity::Reader activity);
  // Answers MdsRequest.load.
  Result<OutMessage> answer(capnp::AnyPointer::Reader body);

 private:
  struct Watch;
  // Drops old reports, and ends the watch if no `cairn top` polls any more.
  void expire();

  Env& env_;
  StateMachine& state_;
  const Sessions& sessions_;
  const Duration beat_;           // the time between two keepalives of a client
  std::unique_ptr<Watch> watch_;  // null while no administrator watches
};

}  // namespace cairn::mds
