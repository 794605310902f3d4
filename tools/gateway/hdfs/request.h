// The URL of a WebHDFS request: /webhdfs/v1/PATH?op=NAME&... Pure; any thread.
#pragma once

#include "tools/gateway/hdfs/exceptions.h"
#include "tools/gateway/http_input.h"

namespace cairn::hdfs {

struct Request {
  // Checks all parameters that flag(), number() and mode() read. An error never quotes a value,
  // because the query can hold a password.
  static Outcome<Request> parse(std::string_view urlPath, std::string_view query);
  [[nodiscard]] std::string url() const;  // without the scheme and the host

  // An empty parameter counts as absent.
  [[nodiscard]] std::string text(std::string_view name) const;
  [[nodiscard]] bool flag(std::string_view name, bool absent = false) const;
  [[nodiscard]] std::optional<uint64_t> number(std::string_view name) const;  // at most INT64_MAX
  [[nodiscard]] std::optional<uint32_t> mode(std::string_view name) const;
  // True if `word`, which is in lower case, is among the parameter's comma-separated words.
  [[nodiscard]] bool lists(std::string_view name, std::string_view word) const;

  std::string path;
  gateway::HttpFields parameters = {};  // the names are in lower case
};

// Parses the value of an extended attribute: 0xHEX, 0sBASE64, "TEXT" or TEXT.
std::optional<std::string> parseXattrValue(std::string_view text);
// Also accepts the alphabet for URLs, and missing padding.
std::optional<std::string> fromAnyBase64(std::string text);

}  // namespace cairn::hdfs
