#include "common/net/own_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <memory>
#include <sstream>

#include "common/net/socket_address.h"

namespace cairn {
namespace {

bool isLoopback(const SocketAddress& a) {
  if (a.family() == AF_INET)
    return ntohl(reinterpret_cast<const sockaddr_in*>(&a.storage)->sin_addr.s_addr) >> 24 == 127;
  return a.family() == AF_INET6 &&
         IN6_IS_ADDR_LOOPBACK(&reinterpret_cast<const sockaddr_in6*>(&a.storage)->sin6_addr) != 0;
}

// Connecting a datagram socket sends nothing: the kernel only chooses the route.
std::string sourceTowards(const SocketAddress& to) {
  const int fd = ::socket(to.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return {};
  SocketAddress own;
  own.length = sizeof own.storage;
  const bool known = ::connect(fd, to.get(), to.length) == 0 &&
                     ::getsockname(fd, own.get(), &own.length) == 0 && !isLoopback(own);
  ::close(fd);
  return known ? own.endpoint().host : std::string();
}

// The interface of the IPv4 default route.
std::string defaultInterface() {
  std::ifstream routes("/proc/net/route");
  std::string line;
  std::getline(routes, line);  // the heading
  while (std::getline(routes, line)) {
    std::istringstream fields(line);
    std::string name, destination;
    if (fields >> name >> destination && destination == "00000000") return name;
  }
  return {};
}

std::string ipv4Of(const std::string& interface) {
  ifaddrs* list = nullptr;
  if (interface.empty() || ::getifaddrs(&list) != 0) return {};
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner(list, &::freeifaddrs);
  for (const ifaddrs* i = list; i != nullptr; i = i->ifa_next) {
    if (i->ifa_addr == nullptr || i->ifa_addr->sa_family != AF_INET || interface != i->ifa_name)
      continue;
    char text[INET_ADDRSTRLEN] = {};
    const auto* address = reinterpret_cast<const sockaddr_in*>(i->ifa_addr);
    if (::inet_ntop(AF_INET, &address->sin_addr, text, sizeof text) != nullptr) return text;
  }
  return {};
}

}  // namespace

std::vector<std::string> ownAddresses(const std::string& hostName, const Endpoint& server) {
  std::vector<std::string> out;
  auto add = [&out](std::string host) {
    if (!host.empty() && std::ranges::find(out, host) == out.end()) out.push_back(std::move(host));
  };
  // Debian maps the host name to 127.0.1.1 in /etc/hosts. Other machines may not know such a name.
  auto named = resolve({hostName, 1}, false);
  if (named && !std::ranges::all_of(*named, isLoopback)) add(hostName);
  if (auto to = resolve(server, false); to && !to->empty()) add(sourceTowards(to->front()));
  add(ipv4Of(defaultInterface()));
  add(hostName);
  return out;
}

}  // namespace cairn
