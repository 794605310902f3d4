// Parses a bucket policy.
#include "tools/gateway/http_input.h"
#include "tools/gateway/s3/access/json_input.h"
#include "tools/gateway/s3/access/policy.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

constexpr size_t kMaxPolicyBytes = 20 * kKiB;

struct Operator {
  std::string_view name;
  Policy::Condition::Test test;
  bool negated = false;
};
constexpr Operator kOperators[] = {{"StringEquals", Policy::Condition::kEquals},
                                   {"StringNotEquals", Policy::Condition::kEquals, true},
                                   {"StringLike", Policy::Condition::kLike},
                                   {"StringNotLike", Policy::Condition::kLike, true},
                                   {"IpAddress", Policy::Condition::kInSubnet},
                                   {"NotIpAddress", Policy::Condition::kInSubnet, true},
                                   {"Bool", Policy::Condition::kEquals},
                                   {"Null", Policy::Condition::kIsAbsent}};

struct FactName {
  std::string_view name;
  Fact fact;
  std::string_view type = "String";  // the operators for this fact have that word in their names
};
constexpr FactName kFactNames[] = {
    {"aws:username", Fact::kUser},
    {"aws:sourceip", Fact::kSourceIp, "IpAddress"},
    {"aws:securetransport", Fact::kSecureTransport, "Bool"},
    {"aws:referer", Fact::kReferer},
    {"s3:prefix", Fact::kPrefix},
    {"s3:delimiter", Fact::kDelimiter},
    {"s3:signatureversion", Fact::kSignatureVersion},
    {"s3:x-amz-acl", Fact::kAcl},
    {"s3:x-amz-server-side-encryption", Fact::kEncryption},
    {"s3:x-amz-server-side-encryption-customer-algorithm", Fact::kCustomerAlgorithm},
    {"s3:x-amz-storage-class", Fact::kStorageClass}};

std::unexpected<Fault> badPolicy(const std::string& reason) {
  return refuse(kMalformedPolicy, reason + "; see cairn-s3-access(7)");
}

Outcome<void> checkMembers(const Json& object, std::initializer_list<std::string_view> known) {
  if (!object.is_object()) return badPolicy("expected an object in braces");
  for (const auto& member : object.items())
    if (std::ranges::count(known, member.key()) == 0)
      return badPolicy("the element " + member.key() + " is not supported here");
  return {};
}

Outcome<Policy::Patterns> patternsOf(const Json& value, const std::string& name, bool negated) {
  Policy::Patterns patterns{textsOf(value), negated};
  if (patterns.list.empty()) return badPolicy(name + " needs a string or a list of strings");
  for (const std::string& text : patterns.list)
    if (replaced(text, kUserVariable, "").contains("${"))
      return badPolicy(text + ": the only variable is " + std::string(kUserVariable));
  return patterns;
}

// Reads the element `name` or its opposite, for example Action or NotAction.
Outcome<Policy::Patterns> eitherOf(const Json& statement, const std::string& name) {
  const bool negated = statement.contains("Not" + name);
  if (negated == statement.contains(name))
    return badPolicy("give either " + name + " or Not" + name);
  const Json& value = memberOf(statement, negated ? "Not" + name : name);
  if (name != "Principal" || !value.is_object()) return patternsOf(value, name, negated);
  TRY(checkMembers(value, {"AWS"}));
  return patternsOf(memberOf(value, "AWS"), name, negated);
}

// These three check a value, and convert it to the form that Policy::Statement holds.
Outcome<void> convertPrincipal(std::string& text) {
  if (text == "*") return {};
  const auto name = accountOfArn(text);
  if (!name || name->find_first_of("*?$") != name->npos)
    return badPolicy("the principal \"" + text + "\" is not *, or the name of a key or a role");
  text = *name;
  return {};
}

Outcome<void> convertAction(std::string& text) {
  const std::string pattern = text == "*" ? "s3:*" : gateway::lowerCase(text);
  if (!pattern.starts_with("s3:") || std::ranges::none_of(kActions, [&](std::string_view action) {
        return matchesPattern(pattern.substr(3), gateway::lowerCase(action));
      }))
    return badPolicy("the action " + text + " is not supported");
  text = pattern.substr(3);
  return {};
}

Outcome<void> convertResource(std::string& text, const std::string& bucket) {
  const std::string prefix = "arn:aws:s3:::";
  if (text == "*") return {};
  if (!text.starts_with(prefix) || !matchesPattern(split(text, '/')[0], prefix + bucket))
    return badPolicy("the resource " + text + " is not " + prefix + bucket + ", or a path in it");
  text.erase(0, prefix.size());
  return {};
}

Outcome<Policy::Condition> conditionOf(std::string name, const std::string& key,
                                       const Json& given) {
  constexpr std::string_view kIfExists = "IfExists";
  const bool optional = name.ends_with(kIfExists);
  if (optional) name.resize(name.size() - kIfExists.size());
  const Operator* op = std::ranges::find(kOperators, name, &Operator::name);
  if (op == std::end(kOperators)) return badPolicy("the operator " + name + " is not supported");
  const FactName* fact = std::ranges::find(kFactNames, gateway::lowerCase(key), &FactName::name);
  if (fact == std::end(kFactNames))
    return badPolicy("the condition key " + key + " is not supported");
  if (name != "Null" && !name.contains(fact->type))
    return badPolicy(key + " needs an operator of the type " + std::string(fact->type));
  auto values = patternsOf(given, key, op->negated);
  TRY(values);
  for (std::string& value : values->list) {
    if (op->test == Policy::Condition::kInSubnet && !Subnet::parse(value))
      return badPolicy(value + " is not an address, or a subnet such as 10.0.0.0/8");
    if (name != "Bool" && name != "Null") continue;
    value = gateway::lowerCase(value);
    if (value != "true" && value != "false") return badPolicy(key + " must be true or false");
  }
  return Policy::Condition{op->test, fact->fact, std::move(*values), optional || op->negated};
}

Outcome<std::vector<Policy::Condition>> conditionsOf(const Json& block) {
  const auto wrongForm = badPolicy("Condition must have the form {OPERATOR: {KEY: VALUES}}");
  if (!block.is_null() && !block.is_object()) return wrongForm;
  std::vector<Policy::Condition> conditions;
  for (const auto& op : block.items()) {
    if (!op.value().is_object() || op.value().empty()) return wrongForm;
    for (const auto& test : op.value().items()) {
      auto condition = conditionOf(op.key(), test.key(), test.value());
      TRY(condition);
      conditions.push_back(std::move(*condition));
    }
  }
  return conditions;
}

// Catches a common slip: a statement about objects that names BUCKET instead of BUCKET/*, or the
// reverse. Such a denial would protect nothing.
Outcome<void> checkCanApply(const Policy::Statement& statement) {
  if (statement.actions.negated || statement.resources.negated) return {};
  for (const std::string_view action : kActions) {
    const bool onObject =
        !action.contains("Bucket") && (action.contains("Object") || action.contains("Upload"));
    const auto names = [&](auto& one) { return matchesPattern(one, gateway::lowerCase(action)); };
    const auto fits = [&](auto& one) {
      return one.contains('/') ? onObject : !onObject || one.contains('*');
    };
    if (std::ranges::any_of(statement.actions.list, names) &&
        std::ranges::any_of(statement.resources.list, fits))
      return {};
  }
  return badPolicy(
      "no action fits a resource: actions on objects need BUCKET/*, the others BUCKET");
}

Outcome<Policy::Statement> statementOf(const Json& json, const std::string& bucket) {
  TRY(checkMembers(json, {"Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction",
                          "Resource", "NotResource", "Condition"}));
  const std::string effect = stringIn(json, "Effect");
  if (effect != "Allow" && effect != "Deny") return badPolicy("Effect must be Allow or Deny");
  auto accounts = eitherOf(json, "Principal");
  TRY(accounts);
  if (accounts->negated && effect == "Allow")
    return badPolicy("Allow with NotPrincipal would admit unsigned requests; use Principal");
  for (std::string& text : accounts->list) TRY(convertPrincipal(text));
  auto actions = eitherOf(json, "Action");
  TRY(actions);
  for (std::string& text : actions->list) TRY(convertAction(text));
  auto resources = eitherOf(json, "Resource");
  TRY(resources);
  for (std::string& text : resources->list) TRY(convertResource(text, bucket));
  auto conditions = conditionsOf(memberOf(json, "Condition"));
  TRY(conditions);
  Policy::Statement statement{effect == "Allow", *accounts, *actions, *resources, *conditions};
  TRY(checkCanApply(statement));
  return statement;
}

}  // namespace

Outcome<Policy> Policy::parse(std::string_view json, const std::string& bucket) {
  if (json.size() > kMaxPolicyBytes) return badPolicy("a policy may have at most 20 KiB");
  const auto document = parseJsonObject(json);
  if (!document) return badPolicy(document.error().message);
  TRY(checkMembers(*document, {"Version", "Id", "ID", "Statement"}));
  const Json& version = memberOf(*document, "Version");
  if (!version.is_null() && version != "2012-10-17" && version != "2008-10-17")
    return badPolicy("Version must be 2012-10-17");
  const Json& given = memberOf(*document, "Statement");
  if (given.empty()) return badPolicy("the policy has no Statement");
  Policy policy;
  for (const Json& one : given.is_array() ? given : Json::array({given})) {
    auto statement = statementOf(one, bucket);
    if (!statement)
      return refuse(kMalformedPolicy, "statement " + std::to_string(policy.statements.size() + 1) +
                                          ": " + statement.error().message);
    policy.statements.push_back(std::move(*statement));
  }
  return policy;
}

}  // namespace cairn::s3
