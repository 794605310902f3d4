// Supplies the reports for `cairn top --by` (common/load/README.md). One reactor thread.
#pragma once

#include "common/schema/mds.capnp.h"

namespace cairn::client {

class LoadSource {
 public:
  // Called after each keepalive, with MapReply.wantsLoad.
  virtual void want(bool wanted) = 0;
  // Called before each keepalive. Sets Activity.load if a report is wanted.
  virtual void report(schema::Activity::Builder out) = 0;

 protected:
  ~LoadSource() = default;
};

}  // namespace cairn::client
