#include "tools/gateway/s3/protection.h"

#include "tools/gateway/s3/bucket_settings.h"
#include "tools/gateway/s3/xml_tree.h"

namespace cairn::s3 {

namespace {

using tools::kHoldXattr;
using tools::kRetainXattr;

Outcome<Retention> askedRetention(std::string_view mode, std::string_view until, int64_t nowMs,
                                  Code malformed) {
  if (mode.empty() && until.empty()) return Retention{};
  const auto untilMs = parseIsoDate(until);
  if (!isRetentionMode(mode) || !untilMs)
    return refuse(malformed,
                  "a retention needs the mode GOVERNANCE or COMPLIANCE, and a date such as "
                  "2040-01-02T15:04:05Z");
  if (*untilMs <= nowMs) return refuse(kInvalidArgument, "a retention must end in the future");
  return Retention{std::string(mode), *untilMs};
}

std::optional<Retention> retentionInName(std::string_view name) {
  if (!name.starts_with(kRetainXattr)) return std::nullopt;
  const auto words = split(name.substr(kRetainXattr.size()), '.');
  const auto untilMs = gateway::wholeNumber(words.back());
  if (words.size() != 2 || !isRetentionMode(words[0]) || !untilMs) return std::nullopt;
  return Retention{words[0], static_cast<int64_t>(*untilMs)};
}

// Of several retentions on one inode, the strongest counts.
std::pair<int64_t, bool> strengthOf(const Retention& retention) {
  return {retention.untilMs, retention.mode == kCompliance};
}

}  // namespace

Outcome<Retention> Retention::parse(std::string_view body, int64_t nowMs) {
  pugi::xml_document document;
  auto root = rootElement(document, body, {{"", {"Mode", "RetainUntilDate"}}});
  TRY(root);
  return askedRetention(textOf(*root, "Mode"), textOf(*root, "RetainUntilDate"), nowMs,
                        kMalformedXml);
}

Outcome<void> Retention::allows(const Retention& next, int64_t nowMs, bool bypass) const {
  if (untilMs <= nowMs || (bypass && mode == kGovernance)) return {};
  if (next.mode == mode && next.untilMs >= untilMs) return {};
  std::string why = "the version has a " + mode + " retention until " + isoDate(untilMs);
  if (mode == kGovernance)
    why += "; send x-amz-bypass-governance-retention with a key that has bypass_governance = true";
  return refuse(kAccessDenied, std::move(why));
}

Outcome<bool> parseLegalHold(std::string_view body) {
  pugi::xml_document document;
  auto root = rootElement(document, body, {{"", {"Status"}}});
  TRY(root);
  const std::string status = textOf(*root, "Status");
  if (status != "ON" && status != "OFF") return refuse(kMalformedXml, "Status must be ON or OFF");
  return status == "ON";
}

Outcome<Protection> Protection::ofRequest(const Request& request, int64_t nowMs) {
  auto asked = askedRetention(request.header(kModeHeader), request.header(kUntilHeader), nowMs,
                              kInvalidArgument);
  TRY(asked);
  const std::string_view hold = request.header(kHoldHeader);
  if (!hold.empty() && hold != "ON" && hold != "OFF")
    return refuse(kInvalidArgument, std::string(kHoldHeader) + " must be ON or OFF");
  return Protection{std::move(*asked), hold == "ON"};
}

void Protection::addTo(HttpFields& headers) const {
  if (legalHold) headers.push_back({kHoldHeader, "ON"});
  if (retention.mode.empty()) return;
  headers.push_back({kModeHeader, retention.mode});
  headers.push_back({kUntilHeader, isoDate(retention.untilMs)});
}

Protection Protection::withDefault(const Versioning& bucket, int64_t nowMs) const {
  if (!retention.mode.empty() || bucket.mode.empty()) return *this;
  const uint64_t mostLeapDays = (bucket.years + 3) / 4;
  const auto days = static_cast<int64_t>(bucket.days + bucket.years * 365 + mostLeapDays);
  return {{bucket.mode, nowMs + days * kDayMs}, legalHold};
}

Outcome<void> Protection::allowsRemoval(int64_t nowMs, bool bypass) const {
  if (legalHold) return refuse(kAccessDenied, "the version has a legal hold; turn it off first");
  return retention.allows({}, nowMs, bypass);
}

Task<Outcome<Protection>> protectionOf(Store& store, InodeId ino) {
  Protection found;
  auto names = co_await store.fs.listxattr(ino);
  CO_TRY(names);
  for (const std::string& name : *names) {
    found.legalHold |= name == kHoldXattr;
    const auto retention = retentionInName(name);
    if (retention && strengthOf(*retention) > strengthOf(found.retention))
      found.retention = *retention;
  }
  co_return found;
}

// setxattr() is not tied to the key's lock. So this adds a name, and removes no retention that is
// stronger than `old`: a gateway that has lost the lock cannot undo another gateway's extension.
Task<Outcome<void>> protect(Store& store, InodeId ino, Protection old, Protection next) {
  if (next.legalHold != old.legalHold)
    CO_TRY(co_await store.setAttribute(ino, kHoldXattr, next.legalHold ? "1" : ""));
  const Retention& wanted = next.retention;
  if (wanted == old.retention) co_return Outcome<void>{};
  if (!wanted.mode.empty())
    CO_TRY(co_await store.setAttribute(
        ino, std::string(kRetainXattr) + wanted.mode + "." + std::to_string(wanted.untilMs), "1"));
  if (old.retention.mode.empty()) co_return Outcome<void>{};
  auto names = co_await store.fs.listxattr(ino);
  CO_TRY(names);
  for (const std::string& name : *names) {
    const auto stored = retentionInName(name);
    if (stored && *stored != wanted && strengthOf(*stored) <= strengthOf(old.retention))
      CO_TRY(co_await store.setAttribute(ino, name, ""));
  }
  co_return Outcome<void>{};
}

}  // namespace cairn::s3
