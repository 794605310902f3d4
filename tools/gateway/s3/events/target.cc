#include "tools/gateway/s3/events/target.h"

#include "common/base/text.h"
#include "tools/gateway/download.h"
#include "tools/gateway/http_input.h"

namespace cairn::s3 {

bool EventTarget::hasSetting(std::string_view name) {
  return name == "webhook" || name == "webhook_token" || name == "webhook_ca" ||
         name == "queue_limit" || name == "when_full";
}

Result<void> EventTarget::set(const std::string& name, const std::string& value) {
  if (value.find_first_of(" \"'") != value.npos || printable(value) != value)
    return fail(Errc::kInvalid, "write " + name + " without quotes, spaces or a comment");
  if (name == "webhook") url = value;
  if (name == "webhook_token") token = value;
  if (name == "webhook_ca") caFile = value;
  if (name == "queue_limit") {
    queueLimit = gateway::wholeNumber(value).value_or(0);
    // A courier holds the names of all waiting events in memory.
    if (queueLimit == 0 || queueLimit > 1'000'000)
      return fail(Errc::kInvalid, "queue_limit must be a number from 1 to 1000000");
  }
  if (name == "when_full") {
    dropsWhenFull = value == "drop";
    if (!dropsWhenFull && value != "refuse")
      return fail(Errc::kInvalid, "when_full must be refuse or drop");
  }
  return {};
}

Result<void> EventTarget::check(const std::string& sectionName) const {
  if (sectionName != percentEncoded(sectionName) || sectionName.contains('.'))
    return fail(Errc::kInvalid,
                "this target needs a name of letters, digits, hyphens and underscores");
  if (!gateway::isHttpUrl(url))
    return fail(Errc::kInvalid, "this target needs a line such as webhook = https://HOST/PATH");
  if (!token.empty() && !gateway::isSafeUrl(url))
    return fail(Errc::kInvalid, "the webhook_token would travel unencrypted; use https");
  if (!caFile.empty() && !caFile.starts_with('/'))
    return fail(Errc::kInvalid, "webhook_ca must be an absolute path");
  return {};
}

}  // namespace cairn::s3
