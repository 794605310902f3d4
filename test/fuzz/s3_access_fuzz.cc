// Arbitrary bytes as the settings of a bucket, a token, a set of keys, a form and its policy.
#include "common/base/assert.h"
#include "test/unit/tools/gateway/read_form.h"
#include "tools/gateway/s3/access/cors.h"
#include "tools/gateway/s3/access/form.h"
#include "tools/gateway/s3/access/identity_token.h"
#include "tools/gateway/s3/access/policy.h"
#include "tools/gateway/s3/access/public_block.h"
#include "tools/gateway/s3/access/temporary_key.h"
#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/website/website.h"

using namespace cairn;

namespace {

void fuzzRules(std::string_view text) {
  using enum s3::Fact;
  if (const auto policy = s3::Policy::parse(text, "b"))
    (void)policy->judge({"k", "GetObject", "b/u/x", {{kUser, "u"}, {kSourceIp, "::1"}}});
  if (const auto cors = s3::Cors::parse(text))
    CAIRN_ASSERT(s3::Cors::parse(cors->document()).has_value(), "stored rules can be read back");
  (void)s3::PublicBlock::parse(text);
}

void fuzzWebsites(const std::string& text) {
  const s3::PageUrl url{"http", "h", text, text};
  const std::string path = s3::Website::Rule{}.location(url);
  CAIRN_ASSERT(path.starts_with('/') && !path.starts_with("//") &&
                   path.find_first_of("\\\t\r\n") == path.npos,
               "a visitor cannot choose the host");
  const auto website = s3::Website::parse(text);
  if (!website) return;
  CAIRN_ASSERT(s3::Website::parse(website->document()).has_value(), "a website can be read back");
  for (const auto& rule : website->rules)
    CAIRN_ASSERT(gateway::fitsHttpField(rule.location({"http", "h", rule.prefix + text, text})),
                 "a redirect is one header");
}

void fuzzTokens(const std::string& text) {
  s3::Role role;
  role.audience = "a";
  role.claims["k.io.n"] = {"*x?"};
  CAIRN_ASSERT(!s3::findAccount({{}, {{"r", role}}}, s3::issueKey(role, "u", 1).id, text, 0),
               "a key cannot be guessed");
  (void)s3::IdentityToken::parse(text);
  const std::string part = s3::replaced(toBase64(text), "=", "");
  if (const auto token = s3::IdentityToken::parse(part + '.' + part + ".AAAA")) {
    (void)token->userFor(role, 0);
    (void)token->signedByOneOf(s3::memberOf(s3::parseJsonObject(text).value(), "keys"));
  }
}

void fuzzForms(const std::string& text) {
  s3::Request request;
  request.bucket = "b";
  const auto whole = test::readForm(text, SIZE_MAX), cut = test::readForm(text, 3);
  CAIRN_ASSERT(whole.has_value() == cut.has_value() && (!whole || whole->file == cut->file),
               "a form does not depend on the pieces in which it arrives");
  if (whole) (void)s3::acceptForm(request, whole->head, {}, 0);

  const std::string policy = toBase64(text);
  std::string signature = "AWS4";
  for (const char* step : {"", "", "s3", "aws4_request", policy.c_str()})
    signature = s3::hmacSha256(signature, step);
  const s3::HttpFields fields{{"key", "${filename}"},
                              {"policy", policy},
                              {"x-amz-algorithm", "AWS4-HMAC-SHA256"},
                              {"x-amz-credential", "K///s3/aws4_request"},
                              {"x-amz-signature", toHex(signature)}};
  const auto sender = s3::acceptForm(request, {fields, "f"}, {{{"K", {.name = "k"}}}, {}}, 0);
  CAIRN_ASSERT(sender || sender.error().code != s3::kBadSignature, "the policy is reached");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  fuzzRules(text);
  fuzzWebsites(text);
  fuzzTokens(text);
  fuzzForms(text);
  return 0;
}
