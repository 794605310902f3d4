// Answers the HTTP requests of `cairn web`; cairn-web(7) lists the paths. One reactor thread.
#pragma once

#include <string>

#include "common/reactor/task.h"
#include "tools/gateway/http_connection.h"

namespace cairn::tools::web {

class Monitor;

struct Access {
  bool loopback = true;  // if true, the Host header must name a loopback address
  std::string token;     // empty: no token is required
};

// Replies to the current request of `http`. The arguments must outlive the task.
Task<void> serve(gateway::HttpConnection& http, const Access& access, Monitor& monitor);

}  // namespace cairn::tools::web
