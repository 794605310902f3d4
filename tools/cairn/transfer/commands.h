// The work of `cairn snapshot send`, `receive`, `clone` and `rollback`. See cairn-send(7).
#pragma once

#include "tools/cairn/transfer/new_tree.h"

namespace cairn::tools::transfer {

struct Request {
  Directory dir;  // with `name`: the snapshot to send, to clone or to return to
  std::string name;
  std::optional<std::string> since;
  Destination to;  // for receive and clone
};

Task<Result<void>> sendSnapshot(Site& site, const Request& request);
Task<Result<void>> receiveSnapshot(Site& site, const Request& request);
Task<Result<void>> cloneSnapshot(Site& site, const Request& request);
Task<Result<void>> rollBackToSnapshot(Site& site, const Request& request);

}  // namespace cairn::tools::transfer
