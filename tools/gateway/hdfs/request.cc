#include "tools/gateway/hdfs/request.h"

#include <algorithm>

#include "common/base/text.h"
#include "tools/gateway/http_content.h"

namespace cairn::hdfs {

namespace {

constexpr std::string_view kUrlPrefix = "/webhdfs/v1";
constexpr uint64_t kLastTimeMs = INT64_MAX / 1'000'000;

Outcome<void> checkParameters(const Request& r) {
  for (const std::string name :
       {"allusers", "createparent", "data", "noredirect", "overwrite", "recursive"})
    if (!r.flag(name, true) && gateway::lowerCase(r.text(name)) != "false")
      return kIllegalArgument(name + " must be true or false");
  for (const std::string name : {"fileid", "length", "newlength", "offset"})
    if (!r.text(name).empty() && !r.number(name))
      return kIllegalArgument(name + " must be a number, 0 or more");
  for (const std::string name : {"accesstime", "modificationtime"})
    if (!r.text(name).empty() && r.text(name) != "-1" &&
        r.number(name).value_or(UINT64_MAX) > kLastTimeMs)
      return kIllegalArgument(name + " must be -1, or lie in the years 1970 to 2261");
  for (const std::string name : {"permission", "unmaskedpermission"})
    if (!r.text(name).empty() && !r.mode(name))
      return kIllegalArgument(name + " must be an octal number from 0 to 1777");
  return {};
}

}  // namespace

Outcome<Request> Request::parse(std::string_view urlPath, std::string_view query) {
  if (!share::within(urlPath, kUrlPrefix))
    return kIllegalArgument("the URL must begin with /webhdfs/v1/");
  auto path = share::parsePath('/' + std::string(urlPath.substr(kUrlPrefix.size())), "");
  TRY(path);
  if (closestUtf8(*path) != *path)
    return kIllegalArgument("the path is not UTF-8; run Java with -Dfile.encoding=UTF-8");
  Request request{std::move(*path)};
  auto parameters = gateway::parseQuery(query);
  if (!parameters) return kIllegalArgument("the URL has a '%' without two hexadecimal digits");
  for (const auto& [name, value] : *parameters)
    if (!value.empty()) request.parameters.push_back({gateway::lowerCase(name), value});
  TRY(checkParameters(request));
  return request;
}

std::string Request::url() const {
  std::string url = std::string(kUrlPrefix) + share::urlOf(path, false);
  for (char separator = '?'; const auto& [name, value] : parameters)
    url += std::exchange(separator, '&') + percentEncoded(name) + '=' + percentEncoded(value);
  return url;
}

std::string Request::text(std::string_view name) const {
  return std::string(gateway::valueOf(parameters, name));
}

bool Request::flag(std::string_view name, bool absent) const {
  return text(name).empty() ? absent : gateway::lowerCase(text(name)) == "true";
}

std::optional<uint64_t> Request::number(std::string_view name) const {
  const auto value = gateway::wholeNumber(text(name));
  return value > uint64_t{INT64_MAX} ? std::nullopt : value;
}

std::optional<uint32_t> Request::mode(std::string_view name) const {
  const auto value = gateway::wholeNumber(text(name), 8);
  if (!value || *value > 01777) return std::nullopt;
  return static_cast<uint32_t>(*value);
}

bool Request::lists(std::string_view name, std::string_view word) const {
  return std::ranges::count(gateway::split(gateway::lowerCase(text(name)), ','), word) != 0;
}

std::optional<std::string> parseXattrValue(std::string_view text) {
  const std::string prefix = gateway::lowerCase(text.substr(0, 2));
  if (prefix == "0x") return fromHex(text.substr(2));
  if (prefix == "0s") return fromAnyBase64(std::string(text.substr(2)));
  const bool quoted = text.size() >= 2 && text.starts_with('"') && text.ends_with('"');
  return std::string(quoted ? text.substr(1, text.size() - 2) : text);
}

std::optional<std::string> fromAnyBase64(std::string text) {
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  while (text.size() % 4 != 0) text += '=';
  return fromBase64(text);
}

}  // namespace cairn::hdfs
