#include "common/net/subnet.h"

#include <ifaddrs.h>
#include <netinet/in.h>

#include <charconv>
#include <cstring>
#include <memory>

namespace cairn {
namespace {

Bytes ipBytes(const SocketAddress& a) {
  if (a.family() == AF_INET6)
    return reinterpret_cast<const sockaddr_in6*>(a.get())->sin6_addr.s6_addr;
  const in_addr& v4 = reinterpret_cast<const sockaddr_in*>(a.get())->sin_addr;
  return {reinterpret_cast<const uint8_t*>(&v4), sizeof v4};
}

}  // namespace

Result<Subnet> Subnet::parse(std::string_view text) {
  Subnet subnet;
  if (const size_t slash = text.find('/'); slash != std::string_view::npos) {
    const char* end = text.data() + text.size();
    const auto [after, error] = std::from_chars(text.data() + slash + 1, end, subnet.bits_);
    if (error == std::errc() && after == end &&
        literalAddress({std::string(text.substr(0, slash)), 0}, subnet.base_) &&
        subnet.bits_ != 0 && subnet.bits_ <= 8 * ipBytes(subnet.base_).size())
      return subnet;
  }
  return fail(Errc::kInvalid, "\"" + std::string(text) +
                                  "\" is not a network; write it like 10.1.0.0/24 or fd00:1::/64");
}

bool Subnet::contains(const SocketAddress& address) const {
  if (address.family() != base_.family()) return false;
  const Bytes ours = ipBytes(base_), theirs = ipBytes(address);
  for (size_t bit = 0; bit < bits_; ++bit)
    if (((ours[bit / 8] ^ theirs[bit / 8]) & (0x80 >> bit % 8)) != 0) return false;
  return true;
}

std::string asNetwork(std::string text) {
  if (SocketAddress one; literalAddress({text, 0}, one))
    text += one.family() == AF_INET ? "/32" : "/128";
  return text;
}

std::string Subnet::ownAddress() const {
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return {};
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner(list, &::freeifaddrs);
  for (const ifaddrs* i = list; i != nullptr; i = i->ifa_next) {
    if (i->ifa_addr == nullptr || i->ifa_addr->sa_family != base_.family()) continue;
    SocketAddress own = base_;
    std::memcpy(own.get(), i->ifa_addr, own.length);
    if (contains(own)) return own.endpoint().host;
  }
  return {};
}

}  // namespace cairn
