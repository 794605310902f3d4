#include "client/core/caller.h"

#include <unistd.h>

#include <fstream>

namespace cairn::client {

const Caller& ownCaller() {
  static const Caller own = [] {
    Caller c{.uid = ::geteuid(), .gid = ::getegid(), .pid = static_cast<uint32_t>(::getpid())};
    if (uint32_t login = 0; std::ifstream("/proc/self/loginuid") >> login) c.loginUid = login;
    std::getline(std::ifstream("/proc/self/comm"), c.process);
    return c;
  }();
  return own;
}

}  // namespace cairn::client
