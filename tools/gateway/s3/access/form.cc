#include "tools/gateway/s3/access/form.h"

#include <set>

#include "tools/gateway/s3/access/json_input.h"
#include "tools/gateway/s3/bucket.h"

namespace cairn::s3 {

namespace {

constexpr std::string_view kFileNameVariable = "${filename}";

struct FieldRule {
  std::string field, value;
  bool prefix = false;  // if true, the field only has to begin with `value`
};

struct UploadPolicy {
  int64_t expiresMs = 0;
  std::vector<FieldRule> rules = {};
  SizeRange sizes = {};
};

// Returns false if the condition is malformed.
bool addUploadCondition(UploadPolicy& policy, const Json& condition) {
  if (condition.is_object()) {
    for (const auto& member : condition.items()) {
      const auto values = textsOf(member.value());
      if (values.size() != 1) return false;
      policy.rules.push_back({gateway::lowerCase(member.key()), values[0]});
    }
    return !condition.empty();
  }
  const auto words = textsOf(condition);
  if (words.size() != 3) return false;
  const std::string test = gateway::lowerCase(words[0]);
  if (test == "content-length-range") {
    const auto least = gateway::wholeNumber(words[1]), most = gateway::wholeNumber(words[2]);
    if (!least || !most) return false;
    policy.sizes = {std::max(policy.sizes.least, *least), std::min(policy.sizes.most, *most)};
    return true;
  }
  if ((test != "eq" && test != "starts-with") || !words[1].starts_with('$')) return false;
  policy.rules.push_back({gateway::lowerCase(words[1].substr(1)), words[2], test != "eq"});
  return true;
}

Outcome<UploadPolicy> parseUploadPolicy(std::string base64) {
  std::erase_if(base64, [](char c) { return c == '\r' || c == '\n'; });
  const auto document = parseJsonObject(fromBase64(base64).value_or(""));
  if (!document)
    return refuse(kInvalidUploadPolicy,
                  "the field policy must be JSON in base64: " + document.error().message);
  const auto expires = parseIsoDate(stringIn(*document, "expiration"));
  const Json& conditions = memberOf(*document, "conditions");
  if (!expires || !conditions.is_array())
    return refuse(
        kInvalidUploadPolicy,
        "the policy needs an expiration such as 2026-01-02T15:04:05Z, and a list of conditions");
  UploadPolicy policy{*expires};
  for (const Json& condition : conditions)
    if (!addUploadCondition(policy, condition))
      return refuse(kInvalidUploadPolicy,
                    "the condition " + condition.dump() + " is not valid; see cairn-s3-access(7)");
  return policy;
}

bool meets(const FieldRule& rule, std::string_view value) {
  if (!rule.prefix) return value == rule.value;
  if (rule.field != "content-type") return value.starts_with(rule.value);
  // A browser would treat "image/png, text/html" as a web page.
  return std::ranges::all_of(split(value, ','), [&rule](const std::string& type) {
    return gateway::withoutBlanks(type).starts_with(rule.value);
  });
}

Outcome<SizeRange> enforceUploadPolicy(const HttpFields& fields, const std::string& fileName,
                                       WallNs now) {
  auto policy = parseUploadPolicy(std::string(gateway::valueOf(fields, "policy")));
  TRY(policy);
  if (now / kMillisecondNs > policy->expiresMs)
    return refuse(kAccessDenied, "the form has expired; load it again");
  std::set<std::string> covered{"awsaccesskeyid", "policy", "signature", "x-amz-signature"};
  for (FieldRule& rule : policy->rules) {
    if (rule.field == "key") rule.value = replaced(rule.value, kFileNameVariable, fileName);
    if (!meets(rule, gateway::valueOf(fields, rule.field)))
      return refuse(kAccessDenied, "the form's " + rule.field +
                                       (rule.prefix ? " must begin with \"" : " must be \"") +
                                       rule.value + '"');
    covered.insert(rule.field);
  }
  for (const auto& [name, value] : fields)
    if (!covered.contains(name) && !name.starts_with("x-ignore-"))
      return refuse(kAccessDenied, "the form's policy has no condition for " + name + "; add one");
  return policy->sizes;
}

Outcome<HttpFields> headersOfForm(const HttpFields& fields) {
  HttpFields headers{{"transfer-encoding", "chunked"}};  // the file's size is not known
  for (auto [name, value] : fields) {
    if (name == "tagging") {
      auto tags = parseTagging(value, kMostObjectTags);
      TRY(tags);
      value = encodeTags(*tags);
    }
    if (name == "tagging" || name == "acl") name.insert(0, "x-amz-");
    if (!name.starts_with("x-amz-") && !name.starts_with("success_action_") &&
        name != "content-md5" && std::ranges::count(kStoredHeaders, name) == 0)
      continue;
    if (name != percentEncoded(name) || !gateway::fitsHttpField(value))
      return refuse(kInvalidArgument, "the field " + name + " is not a valid header");
    headers.push_back({std::move(name), std::move(value)});
  }
  return headers;
}

}  // namespace

bool isForm(const Request& request) {
  return request.method == "POST" && request.key.empty() && request.query.empty();
}

Outcome<Sender> acceptForm(Request& request, gateway::FormHead form, const Accounts& accounts,
                           WallNs now) {
  HttpFields& fields = form.fields;
  auto sender = authenticateForm(fields, accounts, now);
  TRY(sender);
  const auto key = std::ranges::find(fields, "key", &HttpField::name);
  if (key != fields.end()) {
    if (std::max(key->value.size(), form.fileName.size()) > kKiB)
      return refuse(kKeyTooLong, "a key has at most 1024 bytes");
    request.key = key->value = replaced(key->value, kFileNameVariable, form.fileName);
  }
  if (request.key.empty() || request.key.ends_with('/'))
    return refuse(kInvalidArgument,
                  "the form names no object; choose a file, and put the field key before it");
  TRY(checkKey(request.key));
  // The policy must be tested against the bucket that gets the file.
  std::erase_if(fields, [](const HttpField& field) { return field.name == "bucket"; });
  fields.push_back({"bucket", request.bucket});
  if (!sender->account.anonymous()) {
    auto sizes = enforceUploadPolicy(fields, form.fileName, now);
    TRY(sizes);
    sender->sizes = *sizes;
  }
  auto headers = headersOfForm(fields);
  TRY(headers);
  headers->push_back({"referer", std::string(request.header("referer"))});
  request.headers = std::move(*headers);
  request.fromForm = true;
  return sender;
}

}  // namespace cairn::s3
