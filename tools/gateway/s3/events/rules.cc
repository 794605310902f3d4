#include "tools/gateway/s3/events/rules.h"

#include <algorithm>
#include <bit>
#include <set>

#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

namespace {

constexpr size_t kMostEventRules = 100, kMaxEventRuleIdBytes = 255;

// In the order of the bits of EventKind.
constexpr std::string_view kEventNames[] = {
    "ObjectCreated:Put",          "ObjectCreated:Post",
    "ObjectCreated:Copy",         "ObjectCreated:CompleteMultipartUpload",
    "ObjectRemoved:Delete",       "ObjectRemoved:DeleteMarkerCreated",
    "LifecycleExpiration:Delete", "LifecycleExpiration:DeleteMarkerCreated",
    "ObjectTagging:Put",          "ObjectTagging:Delete"};

constexpr struct {
  const char *element, *arnElement;
} kEventRuleForms[] = {{"QueueConfiguration", "Queue"},
                       {"TopicConfiguration", "Topic"},
                       {"CloudFunctionConfiguration", "CloudFunction"}};

Outcome<EventKinds> eventKindsOf(const std::string& asked) {
  EventKinds kinds = 0;
  for (size_t bit = 0; bit < std::size(kEventNames); ++bit) {
    const std::string name = "s3:" + std::string(kEventNames[bit]);
    if (asked == name || asked == name.substr(0, name.rfind(':')) + ":*") kinds |= 1U << bit;
  }
  if (kinds != 0) return kinds;
  return refuse(
      kInvalidArgument,
      "the gateway sends no event " + quotedName(asked) +
          "; use s3:ObjectCreated:*, s3:ObjectRemoved:*, or another name from cairn-s3-events(7)");
}

Outcome<std::string> targetOfArn(const std::string& arn) {
  const auto parts = split(arn, ':');
  if (parts.size() == 6 && parts[0] == "arn") return parts[parts[1] == "minio" ? 4 : 5];
  if (parts.size() == 7 && parts[0] == "arn" && parts[5] == "function") return parts[6];
  return refuse(kInvalidArgument, quotedName(arn) +
                                      " is not the ARN of a target; write arn:aws:sqs:::NAME, with "
                                      "a name from your administrator");
}

Outcome<void> readKeyFilter(pugi::xml_node filter, EventRule& rule) {
  std::set<std::string> unused{"prefix", "suffix"};
  for (const pugi::xml_node one : filter.child("S3Key").children("FilterRule")) {
    const std::string name = gateway::lowerCase(textOf(one, "Name"));
    if (unused.erase(name) == 0)
      return refuse(kInvalidArgument,
                    "the FilterRule " + quotedName(name) +
                        " is unknown or repeated; give at most one prefix and one suffix");
    (name == "prefix" ? rule.prefix : rule.suffix) = textOf(one, "Value");
  }
  return {};
}

Outcome<EventRule> readEventRule(pugi::xml_node element, size_t form) {
  EventRule rule{form, textOf(element, "Id"), textOf(element, kEventRuleForms[form].arnElement)};
  if (rule.id.size() > kMaxEventRuleIdBytes)
    return refuse(kInvalidArgument,
                  "the Id of a configuration is too long; shorten it to 255 bytes");
  auto target = targetOfArn(rule.arn);
  TRY(target);
  rule.target = std::move(*target);
  for (const pugi::xml_node event : element.children("Event")) {
    auto kinds = eventKindsOf(rule.events.emplace_back(textOf(event)));
    TRY(kinds);
    rule.kinds |= *kinds;
  }
  if (rule.events.empty())
    return refuse(kInvalidArgument, "the configuration for " + quotedName(rule.arn) +
                                        " has no Event; add one, such as s3:ObjectCreated:*");
  TRY(readKeyFilter(element.child("Filter"), rule));
  return rule;
}

Outcome<void> completeRuleIds(std::vector<EventRule>& rules) {
  std::set<std::string> taken;
  for (const EventRule& rule : rules)
    if (!rule.id.empty() && !taken.insert(rule.id).second)
      return refuse(kInvalidArgument,
                    "two configurations have the Id " + quotedName(rule.id) + "; rename one");
  size_t number = 0;
  for (EventRule& rule : rules)
    while (rule.id.empty())
      if (const std::string id = "rule-" + std::to_string(++number); !taken.contains(id))
        rule.id = id;
  return {};
}

}  // namespace

std::string_view eventName(EventKind kind) {
  return kEventNames[std::countr_zero(EventKinds{kind})];
}

// MinIO compares a filter with the key itself, and Amazon with the URL-encoded key.
bool EventRule::matches(EventKinds some, std::string_view key) const {
  if ((kinds & some) == 0) return false;
  if (key.starts_with(prefix) && key.ends_with(suffix)) return true;
  // Decodes the filter, because the suffix "9" would match the encoded key "caf%C3%A9".
  const auto start = percentDecoded(replaced(prefix, "+", " "));
  const auto end = percentDecoded(replaced(suffix, "+", " "));
  return start && end && key.starts_with(*start) && key.ends_with(*end);
}

Outcome<EventRules> EventRules::parse(std::string_view body) {
  static const XmlGrammar kGrammar{
      {"",
       {"QueueConfiguration*", "TopicConfiguration*", "CloudFunctionConfiguration*",
        "EventBridgeConfiguration"}},
      {"QueueConfiguration", {"Id", "Queue", "Event*", "Filter"}},
      {"TopicConfiguration", {"Id", "Topic", "Event*", "Filter"}},
      {"CloudFunctionConfiguration", {"Id", "CloudFunction", "Event*", "Filter"}},
      {"Filter", {"S3Key"}},
      {"S3Key", {"FilterRule*"}},
      {"FilterRule", {"Name", "Value"}}};
  pugi::xml_document document;
  auto root = rootElement(document, body, kGrammar);
  TRY(root);
  if (root->child("EventBridgeConfiguration"))
    return refuse(kNotImplemented, "the gateway has no EventBridge; use a QueueConfiguration");
  EventRules rules;
  for (size_t form = 0; form < std::size(kEventRuleForms); ++form)
    for (const pugi::xml_node element : root->children(kEventRuleForms[form].element)) {
      if (rules.list.size() == kMostEventRules)
        return refuse(kInvalidArgument, "a bucket has at most 100 configurations; merge some");
      auto rule = readEventRule(element, form);
      TRY(rule);
      rules.list.push_back(std::move(*rule));
    }
  TRY(completeRuleIds(rules.list));
  return rules;
}

Outcome<EventRules> EventRules::ofStored(std::string_view value) {
  if (value.empty()) return EventRules{};
  auto rules = parse(value);
  if (rules) return rules;
  return refuse(kInvalidBucketState,
                "replace the bucket's notification configuration, which is invalid: " +
                    rules.error().message);
}

std::string EventRules::document() const {
  Xml xml("NotificationConfiguration");
  for (const EventRule& rule : list) {
    const auto& form = kEventRuleForms[rule.form];
    xml.open(form.element).add("Id", rule.id).add(form.arnElement, rule.arn);
    for (const std::string& event : rule.events) xml.add("Event", event);
    if (!rule.prefix.empty() || !rule.suffix.empty()) {
      xml.open("Filter").open("S3Key");
      if (!rule.prefix.empty())
        xml.open("FilterRule").add("Name", "prefix").add("Value", rule.prefix).close();
      if (!rule.suffix.empty())
        xml.open("FilterRule").add("Name", "suffix").add("Value", rule.suffix).close();
      xml.close().close();
    }
    xml.close();
  }
  return xml.finish();
}

}  // namespace cairn::s3
