// Lifecycle rules from and to XML.
#include <set>

#include "common/base/text.h"
#include "tools/gateway/http_input.h"
#include "tools/gateway/s3/lifecycle.h"
#include "tools/gateway/s3/storage_classes.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

namespace {

constexpr const char *kLarger = "ObjectSizeGreaterThan", *kSmaller = "ObjectSizeLessThan";
constexpr const char* kNoncurrent = "NoncurrentVersionExpiration";
constexpr const char* kNoncurrentMove = "NoncurrentVersionTransition";
constexpr const char* kAbortUpload = "AbortIncompleteMultipartUpload";
constexpr const char* kExpiredMarker = "ExpiredObjectDeleteMarker";

XmlGrammar lifecycleGrammar() {
  return {{"", {"Rule*"}},
          {"Rule",
           {"ID", "Status", "Prefix", "Filter", "Expiration", kNoncurrent, kAbortUpload,
            "Transition*", "NoncurrentVersionTransition*"}},
          {"Filter", {"Prefix", "Tag", kLarger, kSmaller, "And"}},
          {"And", {"Prefix", "Tag*", kLarger, kSmaller}},
          {"Tag", {"Key", "Value"}},
          {"Expiration", {"Days", "Date", kExpiredMarker}},
          {kNoncurrent, {"NoncurrentDays", "NewerNoncurrentVersions"}},
          {kAbortUpload, {"DaysAfterInitiation"}},
          {"Transition", {"Days", "Date", "StorageClass"}},
          {kNoncurrentMove, {"NoncurrentDays", "NewerNoncurrentVersions", "StorageClass"}}};
}

// Leaves `into` empty if there is no child `name`.
Outcome<void> readNumber(pugi::xml_node parent, const char* name, LifecycleRule::Number& into,
                         uint64_t least = 1, uint64_t most = INT32_MAX) {
  if (!parent.child(name)) return {};
  into = gateway::wholeNumber(textOf(parent, name));
  if (into && *into >= least && *into <= most) return {};
  return refuse(kInvalidArgument, std::string(name) + " must be a number from " +
                                      std::to_string(least) + " to " + std::to_string(most));
}

Outcome<void> readFilter(pugi::xml_node node, LifecycleRule& rule) {
  rule.barePrefix = !node.child("Filter");
  if (rule.barePrefix == !node.child("Prefix"))
    return refuse(kMalformedXml, "give either Filter or Prefix; an empty Filter means all objects");
  pugi::xml_node parts = rule.barePrefix ? node : node.child("Filter");
  if (parts.child("And")) {
    for (const char* name : {"Prefix", "Tag", kLarger, kSmaller})
      if (parts.child(name))
        return refuse(kMalformedXml, std::string("move ") + name + " into And");
    parts = parts.child("And");
  }
  if (parts.child("Prefix")) rule.prefix = textOf(parts, "Prefix");
  if (rule.prefix && closestUtf8(*rule.prefix) != *rule.prefix)
    return refuse(kInvalidArgument, "Prefix must be UTF-8");
  auto tags = tagsIn(parts, kMostObjectTags);
  TRY(tags);
  rule.tags = std::move(*tags);
  TRY(readNumber(parts, kLarger, rule.largerThan, 0, INT64_MAX));
  return readNumber(parts, kSmaller, rule.smallerThan, rule.largerThan.value_or(0) + 1, INT64_MAX);
}

Outcome<void> readDate(pugi::xml_node parent, std::optional<int64_t>& dateMs) {
  if (!parent.child("Date")) return {};
  dateMs = parseIsoDate(textOf(parent, "Date"));
  if (dateMs && *dateMs % kDayMs == 0) return {};
  return refuse(kInvalidArgument, "Date must be a midnight UTC, such as 2040-01-02T00:00:00Z");
}

Outcome<void> readTransitions(pugi::xml_node rule, bool current, std::vector<Transition>& steps) {
  constexpr size_t kMostSteps = 16;
  for (const pugi::xml_node node : rule.children(current ? "Transition" : kNoncurrentMove)) {
    if (steps.size() == kMostSteps)
      return refuse(kInvalidArgument, "it may have at most " + std::to_string(kMostSteps) +
                                          " transitions of one kind");
    Transition& step = steps.emplace_back();
    TRY(readNumber(node, current ? "Days" : "NoncurrentDays", step.days, 0));
    TRY(readNumber(node, "NewerNoncurrentVersions", step.newerVersions));
    TRY(readDate(node, step.dateMs));
    if (step.days.has_value() == step.dateMs.has_value())
      return refuse(kMalformedXml, current ? "Transition needs either Days or Date"
                                           : "NoncurrentVersionTransition needs NoncurrentDays");
    step.storageClass = closestUtf8(textOf(node, "StorageClass"));
    if (step.storageClass.empty() || step.storageClass == kStandardClass)
      return refuse(kInvalidArgument, "a transition needs a StorageClass other than STANDARD");
  }
  return {};
}

Outcome<void> readExpiration(pugi::xml_node node, LifecycleRule& rule) {
  TRY(readNumber(node, "Days", rule.days));
  TRY(readDate(node, rule.dateMs));
  if (node.child(kExpiredMarker)) {
    const std::string flag = gateway::lowerCase(textOf(node, kExpiredMarker));
    if (flag != "true" && flag != "false")
      return refuse(kMalformedXml, "ExpiredObjectDeleteMarker must be true or false");
    // Some clients send "false" beside each Days or Date.
    if (flag == "true" || (!rule.days && !rule.dateMs)) rule.expiredMarkers = flag == "true";
  }
  if (rule.days.has_value() + rule.dateMs.has_value() + rule.expiredMarkers.has_value() != 1)
    return refuse(kMalformedXml,
                  "Expiration needs one of Days, Date and ExpiredObjectDeleteMarker");
  return {};
}

Outcome<void> readRule(pugi::xml_node node, LifecycleRule& rule) {
  const std::string status = textOf(node, "Status");
  if (status != "Enabled" && status != "Disabled")
    return refuse(kMalformedXml, "Status must be Enabled or Disabled");
  rule.enabled = status == "Enabled";
  TRY(readFilter(node, rule));
  if (node.child("Expiration")) TRY(readExpiration(node.child("Expiration"), rule));
  TRY(readTransitions(node, /*current=*/true, rule.transitions));
  TRY(readTransitions(node, /*current=*/false, rule.noncurrentTransitions));
  TRY(readNumber(node.child(kNoncurrent), "NoncurrentDays", rule.noncurrentDays));
  TRY(readNumber(node.child(kNoncurrent), "NewerNoncurrentVersions", rule.newerVersions));
  TRY(readNumber(node.child(kAbortUpload), "DaysAfterInitiation", rule.uploadDays));
  if (node.child(kNoncurrent) && !rule.noncurrentDays)
    return refuse(kMalformedXml, "NoncurrentVersionExpiration needs NoncurrentDays");
  if (node.child(kAbortUpload) && !rule.uploadDays)
    return refuse(kMalformedXml, "AbortIncompleteMultipartUpload needs DaysAfterInitiation");
  if (!node.child("Expiration") && !rule.noncurrentDays && !rule.uploadDays && !rule.moves())
    return refuse(kInvalidArgument, "it needs an action, such as Expiration");
  if ((rule.uploadDays || rule.expiredMarkers.value_or(false)) &&
      (!rule.tags.empty() || rule.largerThan || rule.smallerThan))
    return refuse(kInvalidArgument, "uploads and delete markers can be filtered only by Prefix");
  return {};
}

void addFilter(Xml& xml, const LifecycleRule& rule) {
  const size_t parts = rule.tags.size() + rule.prefix.has_value() + rule.largerThan.has_value() +
                       rule.smallerThan.has_value();
  if (!rule.barePrefix) xml.open("Filter");
  if (parts > 1) xml.open("And");
  if (rule.prefix) xml.add("Prefix", *rule.prefix);
  addTags(xml, rule.tags);
  if (rule.largerThan) xml.add(kLarger, *rule.largerThan);
  if (rule.smallerThan) xml.add(kSmaller, *rule.smallerThan);
  if (parts > 1) xml.close();
  if (!rule.barePrefix) xml.close();
}

void addTransitions(Xml& xml, bool current, const std::vector<Transition>& steps) {
  for (const Transition& step : steps) {
    xml.open(current ? "Transition" : kNoncurrentMove);
    if (step.days) xml.add(current ? "Days" : "NoncurrentDays", *step.days);
    if (step.dateMs) xml.add("Date", isoDate(*step.dateMs));
    if (step.newerVersions) xml.add("NewerNoncurrentVersions", *step.newerVersions);
    xml.add("StorageClass", step.storageClass).close();
  }
}

}  // namespace

Outcome<Lifecycle> Lifecycle::parse(std::string_view body) {
  pugi::xml_document document;
  auto root = rootElement(document, body, lifecycleGrammar());
  TRY(root);
  Lifecycle lifecycle;
  std::set<std::string> ids;
  for (const pugi::xml_node node : root->children("Rule")) {
    LifecycleRule& rule = lifecycle.rules.emplace_back();
    const std::string where = "rule " + std::to_string(lifecycle.rules.size()) + ": ";
    rule.id = closestUtf8(textOf(node, "ID"));
    if (rule.id.size() > 255 || (!rule.id.empty() && !ids.insert(rule.id).second))
      return refuse(kInvalidArgument, where + "its ID must be unique, and have at most 255 bytes");
    if (auto read = readRule(node, rule); !read)
      return refuse(read.error().code, where + read.error().message);
  }
  if (lifecycle.rules.empty())
    return refuse(kMalformedXml, "the body has no Rule; DeleteBucketLifecycle removes all rules");
  size_t number = 0;
  for (LifecycleRule& rule : lifecycle.rules)
    while (rule.id.empty())
      if (std::string id = "rule-" + std::to_string(++number); !ids.contains(id)) rule.id = id;
  return lifecycle;
}

std::string Lifecycle::document() const {
  Xml xml("LifecycleConfiguration");
  for (const LifecycleRule& rule : rules) {
    xml.open("Rule").add("ID", rule.id).add("Status", rule.enabled ? "Enabled" : "Disabled");
    addFilter(xml, rule);
    addTransitions(xml, /*current=*/true, rule.transitions);
    addTransitions(xml, /*current=*/false, rule.noncurrentTransitions);
    if (rule.days) xml.open("Expiration").add("Days", *rule.days).close();
    if (rule.dateMs) xml.open("Expiration").add("Date", isoDate(*rule.dateMs)).close();
    if (rule.expiredMarkers)
      xml.open("Expiration").add(kExpiredMarker, *rule.expiredMarkers ? "true" : "false").close();
    if (rule.noncurrentDays) {
      xml.open(kNoncurrent).add("NoncurrentDays", *rule.noncurrentDays);
      if (rule.newerVersions) xml.add("NewerNoncurrentVersions", *rule.newerVersions);
      xml.close();
    }
    if (rule.uploadDays)
      xml.open(kAbortUpload).add("DaysAfterInitiation", *rule.uploadDays).close();
    xml.close();
  }
  return xml.finish();
}

}  // namespace cairn::s3
