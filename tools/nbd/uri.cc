#include "tools/nbd/uri.h"

#include "common/base/text.h"
#include "common/daemon/daemon.h"

namespace cairn::nbd {

Endpoint publicAddress(Endpoint listen) {
  if (listen.host.find_first_not_of("0.:") == std::string::npos) listen.host = Daemon::hostName();
  return listen;
}

std::string tlsUri(const Endpoint& listen, const std::string& name, const std::string& user) {
  return "nbds://" + (user.empty() ? "" : percentEncoded(user) + "@") +
         percentEncoded(publicAddress(listen).text(), "[]:") + "/" + percentEncoded(name);
}

std::string nvmeUri(const Endpoint& listen) {
  return "nvme+tcp://" + percentEncoded(publicAddress(listen).text(), "[]:");
}

}  // namespace cairn::nbd
