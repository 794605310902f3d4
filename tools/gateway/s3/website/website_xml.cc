// Reads and writes the XML of a website configuration.
#include <algorithm>

#include "tools/gateway/s3/bucket.h"
#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/website/website.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

namespace {

constexpr size_t kMostRoutingRules = 50;
constexpr uint64_t kRedirectStatuses[] = {301, 302, 303, 307, 308};

std::unexpected<Fault> badWebsite(const std::string& reason) {
  return refuse(kInvalidArgument, reason + "; see cairn-s3-website(7)");
}

std::unexpected<Fault> badWebsiteValue(pugi::xml_node element, const std::string& advice) {
  return badWebsite(element.name() + (" \"" + textOf(element)) + "\" is not valid: " + advice);
}

// Reads the element Redirect or RedirectAllRequestsTo.
Outcome<Website::Rule> redirectOf(pugi::xml_node element) {
  Website::Rule rule{.protocol = textOf(element, "Protocol"), .host = textOf(element, "HostName")};
  if (!rule.protocol.empty() && rule.protocol != "http" && rule.protocol != "https")
    return badWebsiteValue(element.child("Protocol"), "use http or https");
  if (!rule.host.empty() && !isHostAndPort(rule.host))
    return badWebsiteValue(element.child("HostName"), "give only HOST or HOST:PORT");
  if (const auto key = element.child("ReplaceKeyWith")) rule.newKey = textOf(key);
  if (const auto prefix = element.child("ReplaceKeyPrefixWith")) rule.newPrefix = textOf(prefix);
  if (rule.newKey && rule.newPrefix)
    return badWebsite("give either ReplaceKeyWith or ReplaceKeyPrefixWith");
  if (const auto code = element.child("HttpRedirectCode")) {
    const uint64_t status = gateway::wholeNumber(textOf(code)).value_or(0);
    if (std::ranges::count(kRedirectStatuses, status) == 0)
      return badWebsiteValue(code, "use 301, 302, 303, 307 or 308");
    rule.status = static_cast<int>(status);
  }
  return rule;
}

Outcome<Website::Rule> routingRuleOf(pugi::xml_node element) {
  auto rule = redirectOf(element.child("Redirect"));
  TRY(rule);
  if (rule->protocol.empty() && rule->host.empty() && !rule->newKey && !rule->newPrefix)
    return badWebsite("Redirect needs HostName, Protocol, ReplaceKeyWith or ReplaceKeyPrefixWith");
  const pugi::xml_node condition = element.child("Condition");
  rule->prefix = textOf(condition, "KeyPrefixEquals");
  if (const auto code = condition.child("HttpErrorCodeReturnedEquals")) {
    const uint64_t error = gateway::wholeNumber(textOf(code)).value_or(0);
    if (error < 400 || error > 599) return badWebsiteValue(code, "use a status from 400 to 599");
    rule->error = static_cast<int>(error);
  }
  return rule;
}

Outcome<std::string> documentKeyOf(pugi::xml_node parent, const char* name) {
  const pugi::xml_node element = parent.child(name);
  const std::string key = textOf(element);
  if (key.empty()) return badWebsite(std::string(parent.name()) + " needs a " + name);
  if (key != closestUtf8(key)) return badWebsiteValue(element, "use UTF-8");
  if (key.ends_with('/')) return badWebsiteValue(element, "name a file, not a directory");
  if (auto valid = checkKey(key); !valid) return badWebsiteValue(element, valid.error().message);
  return key;
}

Outcome<Website> websiteWithPages(pugi::xml_node root) {
  const pugi::xml_node indexElement = root.child("IndexDocument");
  if (!indexElement) return badWebsite("a website needs IndexDocument or RedirectAllRequestsTo");
  auto index = documentKeyOf(indexElement, "Suffix");
  TRY(index);
  if (index->contains('/'))
    return badWebsiteValue(indexElement.child("Suffix"), "give a name without a slash");
  Website website;
  website.index = *index;
  if (const auto element = root.child("ErrorDocument")) {
    auto key = documentKeyOf(element, "Key");
    TRY(key);
    website.errorKey = *key;
  }
  for (const pugi::xml_node element : root.child("RoutingRules").children("RoutingRule")) {
    const size_t number = website.rules.size() + 1;
    if (number > kMostRoutingRules)
      return badWebsite("a website may have at most 50 routing rules");
    auto rule = routingRuleOf(element);
    if (!rule)
      return refuse(kInvalidArgument,
                    "routing rule " + std::to_string(number) + ": " + rule.error().message);
    website.rules.push_back(std::move(*rule));
  }
  return website;
}

void addRedirect(Xml& xml, std::string_view name, const Website::Rule& rule) {
  xml.open(name);
  if (!rule.host.empty()) xml.add("HostName", rule.host);
  if (!rule.protocol.empty()) xml.add("Protocol", rule.protocol);
  if (rule.newKey) xml.add("ReplaceKeyWith", *rule.newKey);
  if (rule.newPrefix) xml.add("ReplaceKeyPrefixWith", *rule.newPrefix);
  if (rule.status) xml.add("HttpRedirectCode", std::to_string(*rule.status));
  xml.close();
}

void addRoutingRule(Xml& xml, const Website::Rule& rule) {
  xml.open("RoutingRule");
  if (!rule.prefix.empty() || rule.error != 0) {
    xml.open("Condition");
    if (!rule.prefix.empty()) xml.add("KeyPrefixEquals", rule.prefix);
    if (rule.error != 0) xml.add("HttpErrorCodeReturnedEquals", std::to_string(rule.error));
    xml.close();
  }
  addRedirect(xml, "Redirect", rule);
  xml.close();
}

}  // namespace

Outcome<Website> Website::parse(std::string_view xml) {
  const XmlGrammar grammar{
      {"", {"RedirectAllRequestsTo", "IndexDocument", "ErrorDocument", "RoutingRules"}},
      {"RedirectAllRequestsTo", {"HostName", "Protocol"}},
      {"IndexDocument", {"Suffix"}},
      {"ErrorDocument", {"Key"}},
      {"RoutingRules", {"RoutingRule*"}},
      {"RoutingRule", {"Condition", "Redirect"}},
      {"Condition", {"KeyPrefixEquals", "HttpErrorCodeReturnedEquals"}},
      {"Redirect",
       {"HostName", "Protocol", "ReplaceKeyWith", "ReplaceKeyPrefixWith", "HttpRedirectCode"}}};
  pugi::xml_document document;
  auto root = rootElement(document, xml, grammar);
  TRY(root);
  const pugi::xml_node all = root->child("RedirectAllRequestsTo");
  if (!all) return websiteWithPages(*root);
  for (const char* other : {"IndexDocument", "ErrorDocument", "RoutingRules"})
    if (root->child(other))
      return badWebsite(std::string("give either RedirectAllRequestsTo or ") + other);
  auto rule = redirectOf(all);
  TRY(rule);
  if (rule->host.empty()) return badWebsite("RedirectAllRequestsTo needs a HostName");
  Website website;
  website.redirectAll = std::move(*rule);
  return website;
}

std::string Website::document() const {
  Xml xml("WebsiteConfiguration");
  if (redirectAll) addRedirect(xml, "RedirectAllRequestsTo", *redirectAll);
  if (!index.empty()) xml.open("IndexDocument").add("Suffix", index).close();
  if (!errorKey.empty()) xml.open("ErrorDocument").add("Key", errorKey).close();
  if (!rules.empty()) xml.open("RoutingRules");
  for (const Rule& rule : rules) addRoutingRule(xml, rule);
  return xml.finish();
}

}  // namespace cairn::s3
