// Hands messages to standard output, sendmail, a webhook and a command.
#pragma once

#include "tools/cairn/notify.h"
#include "tools/cairn/notify/message.h"

namespace cairn::tools::notify {

struct Receiver {
  std::string name;
  // Makes one attempt. Gives up on a server or a program after about 30 s.
  std::function<Result<void>(const Message&)> send;
};

// Standard output is always the first. `options` must outlive the receivers.
Result<std::vector<Receiver>> makeReceivers(const Options& options);

}  // namespace cairn::tools::notify
