// An RpcHandler that can refuse the holder of a client key because of its address.
#pragma once

#include <optional>

#include "common/wire/rpc.h"

namespace cairn {

// The RpcServer keeps one for each connection. The handler notes in it what it has checked.
using ScreenMemo = std::optional<int64_t>;

class ScreeningHandler : public RpcHandler {
 public:
  // Called only for a peer with a client key: before its hello can close an older connection, and
  // before each of its requests. An error is sent as the reply.
  virtual Result<void> screen(const RpcPeer& peer, ScreenMemo& memo) = 0;
};

}  // namespace cairn
