#include "tools/gateway/s3/versioning.h"

#include "common/base/text.h"
#include "common/crypto/secret_file.h"
#include "tools/gateway/http_input.h"
#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

namespace {

constexpr std::string_view kStateNames[] = {"", "suspended", "enabled", "locked"};

Outcome<Versioning> withDefaultRetention(const std::string& mode, std::string_view days,
                                         std::string_view years) {
  if (!isRetentionMode(mode)) return refuse(kMalformedXml, "Mode must be GOVERNANCE or COMPLIANCE");
  Versioning out{Versioning::kLocked, mode, gateway::wholeNumber(days).value_or(0),
                 gateway::wholeNumber(years).value_or(0)};
  if ((out.days == 0) == (out.years == 0) || out.days > 36500 || out.years > 100)
    return refuse(kInvalidRetention, "a default retention has 1 to 36500 days, or 1 to 100 years");
  return out;
}

}  // namespace

bool yieldsToObjectLock(std::string_view versioning) {
  return versioning == kStateNames[Versioning::kEnabled] ||
         versioning == kStateNames[Versioning::kSuspended];
}

Outcome<void> checkVersionId(std::string_view id) {
  if (id == kNullVersion || (id.size() == kVersionIdDigits && fromHex(id))) return {};
  return refuse(kInvalidArgument,
                quotedName(id) + " is not a version id; ListObjectVersions shows the ids");
}

std::string Versioning::newId() const {
  return enabled() ? randomHex(kVersionIdDigits) : "";
}

std::string Versioning::encode() const {
  std::string out(kStateNames[state]);
  if (!mode.empty()) out += " " + mode + " " + std::to_string(days) + " " + std::to_string(years);
  return out;
}

Outcome<Versioning> Versioning::decode(std::string_view text) {
  for (const State one : {kOff, kSuspended, kEnabled, kLocked})
    if (text == kStateNames[one]) return Versioning{one};
  if (const auto words = split(text, ' '); words.size() == 4 && words[0] == kStateNames[kLocked])
    if (auto decoded = withDefaultRetention(words[1], words[2], words[3])) return decoded;
  return refuse(kInternalError, std::string("the bucket's attribute ") + kVersioningXattr +
                                    " has the unknown value " + quotedName(text) +
                                    "; use a newer gateway, or correct it on a mount");
}

Outcome<Versioning> parseVersioning(std::string_view body) {
  pugi::xml_document document;
  auto root = rootElement(document, body, {{"", {"Status", "MfaDelete"}}});
  TRY(root);
  if (root->child("MfaDelete") && textOf(*root, "MfaDelete") != "Disabled")
    return refuse(kNotImplemented, "MfaDelete is not supported; object lock can protect versions");
  const std::string status = textOf(*root, "Status");
  if (status != "Enabled" && status != "Suspended")
    return refuse(kMalformedXml, "Status must be Enabled or Suspended");
  return Versioning{status == "Enabled" ? Versioning::kEnabled : Versioning::kSuspended};
}

Outcome<Versioning> parseLockConfiguration(std::string_view body) {
  pugi::xml_document document;
  auto root = rootElement(document, body,
                          {{"", {"ObjectLockEnabled", "Rule"}},
                           {"Rule", {"DefaultRetention"}},
                           {"DefaultRetention", {"Mode", "Days", "Years"}}});
  TRY(root);
  if (textOf(*root, "ObjectLockEnabled") != "Enabled")
    return refuse(kMalformedXml, "ObjectLockEnabled must be Enabled; it cannot be turned off");
  if (!root->child("Rule")) return Versioning{Versioning::kLocked};
  const pugi::xml_node rule = root->child("Rule").child("DefaultRetention");
  if (rule.child("Days") && rule.child("Years"))
    return refuse(kMalformedXml, "DefaultRetention must have either Days or Years");
  return withDefaultRetention(textOf(rule, "Mode"), textOf(rule, "Days"), textOf(rule, "Years"));
}

}  // namespace cairn::s3
