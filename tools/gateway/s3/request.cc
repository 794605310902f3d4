#include "tools/gateway/s3/request.h"

#include <algorithm>

#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/xml_body.h"

namespace cairn::s3 {

Outcome<Target> parseTarget(std::string_view path, std::string_view query) {
  const auto badEscape = [] {
    return refuse(kInvalidArgument, "the URL has a '%' without two hexadecimal digits");
  };
  Target target;
  auto decoded = percentDecoded(path);
  if (!decoded) return badEscape();
  target.path = std::move(*decoded);
  const std::string_view rest = std::string_view(target.path).substr(target.path.starts_with('/'));
  const size_t slash = rest.find('/');
  target.bucket = rest.substr(0, slash);
  if (slash != rest.npos) target.key = rest.substr(slash + 1);
  auto parameters = gateway::parseQuery(query);
  if (!parameters) return badEscape();
  target.query = std::move(*parameters);
  return target;
}

Outcome<Request> Request::parse(const gateway::HttpHead& head, const std::string& domain) {
  auto target = parseTarget(head.path, head.query);
  TRY(target);
  const std::string host = gateway::lowerCase(split(head.field("host"), ':')[0]);
  std::string encodedPath = head.path;
  if (!domain.empty() && host.ends_with('.' + domain)) {
    target->bucket = host.substr(0, host.size() - domain.size() - 1);
    target->key = target->path.substr(1);
    encodedPath.insert(0, '/' + percentEncoded(target->bucket));
  }
  return Request{std::move(*target), head.method, head.fields, false, std::move(encodedPath)};
}

std::string_view Request::header(std::string_view name) const {
  return gateway::valueOf(headers, name);
}

std::string_view Request::parameter(std::string_view name) const {
  return gateway::valueOf(query, name);
}

bool Request::has(std::string_view name) const {
  return std::ranges::find(query, name, &HttpField::name) != query.end();
}

Outcome<uint64_t> Request::limit(std::string_view name, uint64_t most) const {
  if (parameter(name).empty()) return most;
  const auto number = gateway::wholeNumber(parameter(name));
  if (!number) return refuse(kInvalidArgument, std::string(name) + " must be a number, 0 or more");
  return std::min(*number, most);
}

Outcome<uint64_t> Request::partNumber() const {
  const uint64_t number = gateway::wholeNumber(parameter("partNumber")).value_or(0);
  if (number == 0 || number > kMaxParts)
    return refuse(kInvalidArgument, "partNumber must be a number from 1 to 10000");
  return number;
}

Outcome<std::optional<ByteRange>> parseRange(std::string_view header, uint64_t size) {
  const auto range = gateway::requestedRange(header, size);
  if (range && range->length == 0) {
    Fault fault(kInvalidRange, "the object has only " + std::to_string(size) + " bytes");
    fault.objectSize = size;
    return fail(std::move(fault));
  }
  return range;
}

}  // namespace cairn::s3
