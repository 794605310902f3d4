#include "tools/gateway/s3/access/policy.h"

#include <arpa/inet.h>

#include "tools/gateway/http_input.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

using enum Policy::Condition::Test;

bool matchesOne(Policy::Condition::Test test, std::string pattern, const std::string& value,
                const Question& question) {
  if (test == kInSubnet) return Subnet::parse(pattern)->contains(value);
  if (pattern.contains(kUserVariable)) {
    const auto user = question.facts.find(Fact::kUser);
    if (user == question.facts.end()) return false;
    pattern = replaced(pattern, kUserVariable, user->second);
  }
  return test == kLike ? matchesPattern(pattern, value) : pattern == value;
}

bool passes(Policy::Condition::Test test, const Policy::Patterns& patterns,
            const std::string& value, const Question& question) {
  return patterns.negated != std::ranges::any_of(patterns.list, [&](const std::string& pattern) {
           return matchesOne(test, pattern, value, question);
         });
}

bool holds(const Policy::Condition& condition, const Question& question) {
  const auto fact = question.facts.find(condition.fact);
  const bool absent = fact == question.facts.end();
  if (!absent && question.anyPath && condition.fact == Fact::kPrefix) return true;
  if (condition.test == kIsAbsent)
    return passes(kEquals, condition.values, absent || fact->second.empty() ? "true" : "false",
                  question);
  if (absent) return condition.passesIfAbsent;
  return passes(condition.test, condition.values, fact->second, question);
}

bool applies(const Policy::Statement& statement, const Question& question) {
  const auto met = [&](const Policy::Condition& one) {
    const bool testedAtStart = one.fact == Fact::kEncryption ||
                               one.fact == Fact::kCustomerAlgorithm ||
                               one.fact == Fact::kStorageClass || one.fact == Fact::kAcl;
    return question.continuesUpload && testedAtStart ? statement.allows : holds(one, question);
  };
  return passes(kLike, statement.accounts, question.account, question) &&
         passes(kLike, statement.actions, gateway::lowerCase(question.action.name), question) &&
         (question.anyPath || passes(kLike, statement.resources, question.resource, question)) &&
         std::ranges::all_of(statement.conditions, met);
}

// The limits for the size of a network are those of Amazon S3.
bool excludesStrangers(const Policy::Condition& condition) {
  if (condition.fact == Fact::kUser) return !holds(condition, {"", "GetObject", ""});
  return condition.test == kInSubnet && !condition.values.negated &&
         std::ranges::all_of(condition.values.list, [](const std::string& text) {
           const Subnet subnet = *Subnet::parse(text);
           return subnet.bits >= (subnet.v6 ? 32u : 8u);
         });
}

}  // namespace

std::optional<Subnet> Subnet::parse(const std::string& text) {
  const auto parts = split(text, '/');
  Subnet subnet{.v6 = text.contains(':')};
  const size_t allBits = subnet.v6 ? 128 : 32;
  subnet.bits = parts.size() == 1 ? allBits : gateway::wholeNumber(parts[1]).value_or(SIZE_MAX);
  if (parts.size() > 2 || subnet.bits > allBits ||
      ::inet_pton(subnet.v6 ? AF_INET6 : AF_INET, parts[0].c_str(), subnet.bytes.data()) != 1)
    return std::nullopt;
  return subnet;
}

bool Subnet::contains(const std::string& address) const {
  const auto other = parse(address);
  if (!other || other->v6 != v6) return false;
  for (size_t bit = 0; bit < bits; ++bit)
    if (((bytes[bit / 8] ^ other->bytes[bit / 8]) & (0x80 >> bit % 8)) != 0) return false;
  return true;
}

Policy::Verdict Policy::judge(const Question& question) const {
  Verdict verdict = kSilent;
  for (const Statement& statement : statements) {
    if (!applies(statement, question)) continue;
    if (!statement.allows) return kDeny;
    verdict = kAllow;
  }
  return verdict;
}

bool Policy::allowsSomewhere(Question question) const {
  question.anyPath = true;
  return std::ranges::any_of(statements,
                             [&](auto& one) { return one.allows && applies(one, question); });
}

bool Policy::tests(Fact fact) const {
  return std::ranges::any_of(statements, [fact](const Statement& one) {
    return std::ranges::count(one.conditions, fact, &Condition::fact) != 0;
  });
}

bool Policy::isPublic() const {
  return std::ranges::any_of(statements, [](const Statement& one) {
    return one.allows && std::ranges::count(one.accounts.list, "*") != 0 &&
           std::ranges::none_of(one.conditions, excludesStrangers);
  });
}

}  // namespace cairn::s3
