// The Redis commands that read or change keys. cairn-kv(7) lists them.
#pragma once

#include "client/views/kv/keys.h"
#include "tools/gateway/resp.h"

namespace cairn::gateway {

struct RedisCommand {
  std::string_view name;
  size_t minWords, maxWords;
  bool writes;
  // Errors:
  //   - kInvalid, kTooBig: this command was refused and has changed nothing. The other commands in
  //     the same transaction still run.
  //   - Any other error aborts the whole transaction.
  Task<Result<void>> (*run)(client::views::kv::Keys&, const RedisWords&, RedisReplies&);
};

// Null if there is no such command.
const RedisCommand* findRedisCommand(std::string_view name);

}  // namespace cairn::gateway
