#include "tools/gateway/s3/access/policy.h"

#include <doctest/doctest.h>
#include <fnmatch.h>

#include "tools/gateway/s3/text.h"

using namespace cairn;

namespace {

const std::string kPublic =
    "{'Statement': {'Effect': 'Allow', 'Principal': '*', 'Action': 's3:GetObject', "
    "'Resource': 'arn:aws:s3:::b/*', 'Condition': {}}}";

s3::Outcome<s3::Policy> changedPolicy(const std::string& old, const std::string& by) {
  return s3::Policy::parse(s3::replaced(s3::replaced(kPublic, old, by), "'", "\""), "b");
}

}  // namespace

TEST_CASE("s3: patterns agree with fnmatch(3)") {
  const auto word = [](size_t n, std::string_view letters) {
    std::string out;
    for (; n-- != 0; n /= letters.size()) out += letters[n % letters.size()];
    return out;
  };
  for (size_t p = 0; p < 1365; ++p)
    for (size_t t = 0; t < 63; ++t) {
      const std::string pattern = word(p, "a/*?"), text = word(t, "a/");
      REQUIRE(s3::matchesPattern(pattern, text) ==
              (::fnmatch(pattern.c_str(), text.c_str(), 0) == 0));
    }
  CHECK(s3::matchesPattern("?", "é"));
  CHECK_FALSE(s3::matchesPattern("*??", "é"));
}

TEST_CASE("s3: a policy is refused unless all of it can be enforced") {
  CHECK(changedPolicy("'*'", "{'AWS': ['k', 'arn:aws:iam::1:role/r']}"));
  const char* const cases[][3] = {
      {"Condition", "Conditions", "Conditions"},
      {"Allow", "allow", "Effect"},
      {"GetObject", "GetObjects", "GetObjects"},
      {"GetObject", "ListBucket", "BUCKET/*"},
      {"b/*", "b", "BUCKET/*"},
      {"b/*", "c/*", ":::c/*"},
      {"b/*", "b/${jwt:sub}", "variable"},
      {"Principal", "NotPrincipal", "unsigned"},
      {"'*'", "''", "principal"},
      {"'*'", "'arn:aws:iam::1:root'", "principal"},
      {"'*'", "'arn:aws:iam::1:user/*'", "principal"},
      {"'*'", "{'Service': '*'}", "Service"},
      {"{}", "[]", "form"},
      {"{}", "{'DateLessThan': {'aws:CurrentTime': '1'}}", "DateLessThan"},
      {"{}", "{'StringLike': {'aws:SourceVpc': '1'}}", "SourceVpc"},
      {"{}", "{'StringLike': {'aws:SourceIp': '10.0.0.0/8'}}", "IpAddress"},
      {"{}", "{'IpAddress': {'aws:SourceIp': '10.0.0.0/33'}}", "subnet"},
      {"{}", "{'Null': {'s3:prefix': true}, 'Null': {'aws:username': true}}", "twice"},
      {"{}", "{},", "line 1"}};
  for (const auto& [old, by, reason] : cases) {
    const auto policy = changedPolicy(old, by);
    REQUIRE_FALSE(policy);
    CHECK_MESSAGE(policy.error().message.contains(reason), policy.error().message);
  }
}

TEST_CASE("s3: the conditions of a policy") {
  using enum s3::Fact;
  const s3::Question question{
      "",
      "GetObject",
      "b/k",
      {{kSourceIp, "10.1.130.3"}, {kSecureTransport, "true"}, {kPrefix, "a/"}}};
  const std::pair<std::string, bool> cases[] = {
      {"'IpAddress': {'aws:SourceIp': ['::1', '10.1.128.0/17']}", true},
      {"'IpAddress': {'aws:SourceIp': ['::/0', '10.1.0.0/17']}", false},
      {"'NotIpAddress': {'aws:SourceIp': ['10.1.130.3', '::1']}", false},
      {"'Bool': {'aws:SecureTransport': true}", true},
      {"'StringEquals': {'s3:prefix': 'a*'}", false},
      {"'StringLike': {'s3:prefix': 'a*'}", true},
      {"'StringLike': {'s3:prefix': 'a*', 'aws:Referer': '*'}", false},
      {"'StringLike': {'s3:prefix': '${aws:username}*'}", false},
      {"'StringLikeIfExists': {'aws:Referer': 'x'}", true},
      {"'StringNotLike': {'aws:Referer': '*'}", true},
      {"'Null': {'aws:username': 'false'}", false}};
  for (const auto& [condition, allowed] : cases) {
    const auto verdict = changedPolicy("{}", '{' + condition + '}').value().judge(question);
    CHECK_MESSAGE((verdict == s3::Policy::kAllow) == allowed, condition);
  }
}

TEST_CASE("s3: a policy is public unless it keeps strangers out") {
  CHECK_FALSE(changedPolicy("'*'", "'k'").value().isPublic());
  CHECK_FALSE(changedPolicy("Allow", "Deny").value().isPublic());
  for (const std::string condition :
       {"{}", "{'StringEquals': {'aws:Referer': 'a'}}",
        "{'NotIpAddress': {'aws:SourceIp': '10.0.0.1'}}",
        "{'IpAddress': {'aws:SourceIp': ['10.0.0.0/8', '0.0.0.0/1']}}",
        "{'IpAddress': {'aws:SourceIp': '2001::/16'}}",
        "{'StringEqualsIfExists': {'aws:username': 'u'}}",
        "{'StringNotEquals': {'aws:username': 'u'}}"})
    CHECK_MESSAGE(changedPolicy("{}", condition).value().isPublic(), condition);
  for (const std::string condition :
       {"{'IpAddress': {'aws:SourceIp': ['10.0.0.0/8', '::1']}}",
        "{'StringLike': {'aws:username': '*'}}", "{'Null': {'aws:username': 'false'}}"})
    CHECK_FALSE_MESSAGE(changedPolicy("{}", condition).value().isPublic(), condition);
}
