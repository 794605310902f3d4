#include "tools/gateway/s3/access/cors.h"

#include <algorithm>

#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

namespace {

constexpr size_t kMostCorsRules = 100, kMaxCorsValueBytes = 255;
constexpr std::string_view kCorsMethods[] = {"GET", "HEAD", "PUT", "POST", "DELETE"};
constexpr std::pair<const char*, std::vector<std::string> Cors::Rule::*> kCorsLists[] = {
    {"AllowedOrigin", &Cors::Rule::origins},
    {"AllowedMethod", &Cors::Rule::methods},
    {"AllowedHeader", &Cors::Rule::headers},
    {"ExposeHeader", &Cors::Rule::exposed}};

Outcome<void> checkCorsValue(const std::string& element, const std::string& value) {
  const auto wrong = [&](const char* advice) {
    return refuse(kInvalidRequest, element + " \"" + value + "\" is not valid; " + advice);
  };
  if (value.empty() || value.size() > kMaxCorsValueBytes || std::ranges::count(value, '*') > 1 ||
      value != percentEncoded(value, "*:/[]+"))
    return wrong("give one name in each element, with at most one *");
  if (element == "AllowedMethod" && std::ranges::count(kCorsMethods, value) == 0)
    return wrong("use GET, HEAD, PUT, POST or DELETE");
  if (element == "AllowedOrigin" && std::ranges::count(value, '/') > 2)
    return wrong("leave out the path and the final slash, as in https://app.example.org");
  return {};
}

Outcome<Cors::Rule> corsRuleOf(pugi::xml_node element) {
  Cors::Rule rule;
  rule.id = textOf(element, "ID");
  for (const auto& [name, list] : kCorsLists)
    for (const pugi::xml_node child : element.children(name))
      TRY(checkCorsValue(name, (rule.*list).emplace_back(textOf(child))));
  if (rule.origins.empty() || rule.methods.empty())
    return refuse(kMalformedXml, "each CORSRule needs an AllowedOrigin and an AllowedMethod");
  rule.maxAgeSeconds = gateway::wholeNumber(textOf(element, "MaxAgeSeconds"));
  if (element.child("MaxAgeSeconds") && !rule.maxAgeSeconds)
    return refuse(kMalformedXml, "MaxAgeSeconds must be a number, 0 or more");
  return rule;
}

bool listed(const std::vector<std::string>& patterns, std::string_view value) {
  return value.size() <= kMaxCorsValueBytes && std::ranges::any_of(patterns, [value](auto& one) {
           return matchesPattern(gateway::lowerCase(one), gateway::lowerCase(value));
         });
}

std::string withCommas(const std::vector<std::string>& words) {
  std::string out;
  for (const std::string& word : words) out += (out.empty() ? "" : ", ") + word;
  return out;
}

// Returns no fields if no rule matches.
HttpFields grantOf(const Cors& cors, std::string_view origin, std::string_view method,
                   const std::vector<std::string>& headers) {
  const auto rule = std::ranges::find_if(cors.rules, [&](const Cors::Rule& r) {
    return listed(r.origins, origin) && listed(r.methods, method) &&
           std::ranges::all_of(headers, [&r](auto& name) { return listed(r.headers, name); });
  });
  if (origin.empty() || rule == cors.rules.end()) return {};
  const bool everySite = std::ranges::count(rule->origins, "*") != 0;
  HttpFields fields{
      {"Access-Control-Allow-Origin", everySite ? "*" : std::string(origin)},
      {"Access-Control-Allow-Credentials", everySite ? "" : "true"},
      {"Access-Control-Allow-Methods", withCommas(rule->methods)},
      {"Access-Control-Allow-Headers", withCommas(headers)},
      {"Access-Control-Expose-Headers", withCommas(rule->exposed)},
      {"Access-Control-Max-Age", rule->maxAgeSeconds ? std::to_string(*rule->maxAgeSeconds) : ""}};
  std::erase_if(fields, [](const HttpField& field) { return field.value.empty(); });
  return fields;
}

}  // namespace

Outcome<Cors> Cors::parse(std::string_view xml) {
  pugi::xml_document document;
  auto root = rootElement(document, xml,
                          {{"", {"CORSRule*"}},
                           {"CORSRule",
                            {"ID", "AllowedOrigin*", "AllowedMethod*", "AllowedHeader*",
                             "ExposeHeader*", "MaxAgeSeconds"}}});
  TRY(root);
  Cors cors;
  for (const pugi::xml_node element : root->children("CORSRule")) {
    auto rule = corsRuleOf(element);
    TRY(rule);
    cors.rules.push_back(std::move(*rule));
  }
  if (cors.rules.empty() || cors.rules.size() > kMostCorsRules)
    return refuse(kMalformedXml, "give 1 to 100 CORS rules; DeleteBucketCors removes them all");
  return cors;
}

std::string Cors::document() const {
  Xml xml("CORSConfiguration");
  for (const Rule& rule : rules) {
    xml.open("CORSRule");
    if (!rule.id.empty()) xml.add("ID", rule.id);
    for (const auto& [name, list] : kCorsLists)
      for (const std::string& value : rule.*list) xml.add(name, value);
    if (rule.maxAgeSeconds) xml.add("MaxAgeSeconds", *rule.maxAgeSeconds);
    xml.close();
  }
  return xml.finish();
}

HttpFields Cors::fieldsFor(const Request& request) const {
  if (rules.empty()) return {};
  HttpFields fields = grantOf(*this, request.header("origin"), request.method, {});
  // Also sent without an Origin. Otherwise a browser would cache the reply for an <img>, and then
  // refuse the cached reply to a script.
  fields.push_back({"Vary", "Origin"});
  return fields;
}

Outcome<HttpFields> Cors::preflight(const Request& request) const {
  constexpr size_t kMostHeaders = 100;
  const std::string origin(request.header("origin"));
  const std::string method(request.header("access-control-request-method"));
  std::vector<std::string> headers;
  for (const std::string& name : split(request.header("access-control-request-headers"), ','))
    if (const auto bare = gateway::withoutBlanks(name); !bare.empty()) headers.emplace_back(bare);
  if (origin.empty() || method.empty() || headers.size() > kMostHeaders)
    return refuse(kInvalidRequest,
                  "OPTIONS needs Origin and Access-Control-Request-Method, and may ask for at most "
                  "100 headers");
  HttpFields fields = grantOf(*this, origin, method, headers);
  if (fields.empty())
    return refuse(kCorsForbidden, "no CORS rule allows " + method + " from " + origin +
                                      (headers.empty() ? "" : " with " + withCommas(headers)) +
                                      "; add one with PutBucketCors");
  fields.push_back(
      {"Vary", "Origin, Access-Control-Request-Method, Access-Control-Request-Headers"});
  return fields;
}

}  // namespace cairn::s3
