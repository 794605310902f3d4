// Parses requests and encodes replies in the wire formats of Redis, RESP2 and RESP3. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace cairn::gateway {

// The name of a command in upper case, then its arguments.
using RedisWords = std::vector<std::string>;

inline constexpr size_t kMaxRedisWords = 10'001;

// Removes one request from the front of `in`, and returns it. A request is an array of bulk
// strings, or a line of words. An empty line or array gives an empty RedisWords. Returns nullopt if
// the request is not complete.
// Errors: kInvalid if the request is malformed or too large; the caller must then close the
// connection.
Result<std::optional<RedisWords>> takeRedisRequest(std::string_view& in, size_t maxBytes);

// Accepts only the form that Redis prints: no plus sign, no leading zeros.
std::optional<int64_t> parseRedisInteger(std::string_view text);
std::string upperCase(std::string_view text);

struct RedisReplies {
  bool resp3 = false;
  std::string bytes = {};

  void status(std::string_view text) { line('+', text); }
  // `text` begins with the Redis error code, such as "ERR".
  void error(std::string_view text);
  void integer(int64_t number) { line(':', std::to_string(number)); }
  void bulk(std::optional<std::string_view> value);
  // array() and map() write only the header; the caller adds the elements.
  void array(size_t count) { line('*', std::to_string(count)); }
  void map(size_t pairs) { resp3 ? line('%', std::to_string(pairs)) : array(2 * pairs); }
  void nullArray() { resp3 ? line('_', "") : line('*', "-1"); }

 private:
  void line(char type, std::string_view text) { (bytes += type).append(text).append("\r\n"); }
};

}  // namespace cairn::gateway
