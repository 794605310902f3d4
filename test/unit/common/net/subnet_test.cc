#include "common/net/subnet.h"

#include <doctest/doctest.h>

namespace cairn {

TEST_CASE("a subnet contains the addresses with its prefix") {
  const auto contains = [](const char* subnet, const char* host) {
    SocketAddress address;
    REQUIRE(literalAddress({host, 1}, address));
    return Subnet::parse(subnet).value().contains(address);
  };
  CHECK(contains("10.1.2.3/23", "10.1.3.255"));
  CHECK(!contains("10.1.2.3/23", "10.1.1.255"));
  CHECK(contains("fd00:1::/64", "fd00:1::7"));
  CHECK(!contains("fd00:1::/64", "fd00:1:0:1::7"));
  CHECK(!contains("::/8", "0.0.0.1"));
  CHECK(Subnet::parse("127.0.0.0/31")->ownAddress() == "127.0.0.1");
  for (const char* wrong :
       {"10.1.0.0", "10.1.0.0/", "10.1.0.0/0", "10.1.0.0/33", "eth1/24", "10.1.0.0/255.0.0.0"})
    CHECK(!Subnet::parse(wrong));
}

}  // namespace cairn
