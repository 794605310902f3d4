#include "tools/gateway/resp.h"

#include <doctest/doctest.h>

namespace cairn::gateway {

TEST_CASE("resp: a request is taken only when it is complete") {
  const std::string request = "*3\r\n$3\r\nset\r\n$0\r\n\r\n$4\r\na\r\nb\r\n";
  for (size_t size = 0; size < request.size(); ++size) {
    std::string_view part(request.data(), size);
    CHECK_FALSE(takeRedisRequest(part, 100).value());
    CHECK(part.size() == size);
  }
  const std::string two = request + " get  k\n";
  std::string_view in = two;
  CHECK(takeRedisRequest(in, request.size()).value() == RedisWords{"SET", "", "a\r\nb"});
  CHECK(takeRedisRequest(in, 100).value() == RedisWords{"GET", "k"});
  CHECK(in.empty());
}

TEST_CASE("resp: malformed and oversized requests are refused") {
  for (std::string_view in :
       {"*x\r\n", "*-2\r\n", "*99999\r\n", "*1\r\n:1\r\n", "*1\r\n$-1\r\n", "*1\r\n$21\r\n",
        "*1\r\n$1\r\nab\r\n", "SET k \"v\"\n", "a line that has no end"})
    CHECK_FALSE(takeRedisRequest(in, 20));
}

TEST_CASE("resp: an error reply is one line") {
  RedisReplies out;
  out.error("ERR a\r\n+OK");
  CHECK(out.bytes.find('\n') == out.bytes.size() - 1);
}

}  // namespace cairn::gateway
