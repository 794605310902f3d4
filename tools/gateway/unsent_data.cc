#include "tools/gateway/unsent_data.h"

#include <netinet/tcp.h>

#include <cstdio>
#include <fstream>
#include <string>

namespace cairn::gateway {

bool hasUnsentData(uint16_t port) {
  for (const char* path : {"/proc/net/tcp", "/proc/net/tcp6"}) {  // see proc_net(5)
    std::ifstream table(path);
    for (std::string line; std::getline(table, line);) {
      unsigned local = 0, state = 0, queued = 0;  // the final FIN counts as one queued byte
      if (std::sscanf(line.c_str(), "%*s %*[^:]:%x %*s %x %x", &local, &state, &queued) == 3 &&
          local == port && state != TCP_ESTABLISHED && state != TCP_LISTEN && queued > 1)
        return true;
    }
  }
  return false;
}

}  // namespace cairn::gateway
