// A range of IPv4 or IPv6 addresses with a common prefix. Any thread.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/net/socket_address.h"

namespace cairn {

class Subnet {
 public:
  // Parses ADDRESS/BITS. An error shows the right form.
  static Result<Subnet> parse(std::string_view text);
  [[nodiscard]] bool contains(const SocketAddress& address) const;
  // The first address of this machine that lies in the subnet; empty if there is none.
  [[nodiscard]] std::string ownAddress() const;

 private:
  SocketAddress base_;
  size_t bits_ = 0;
};

// Turns a single address into the network that has only this address. Other text is unchanged.
std::string asNetwork(std::string text);

}  // namespace cairn
