#include "tools/gateway/s3/signature_v2.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <map>

#include "tools/gateway/s3/access/temporary_key.h"
#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

bool isV2Header(std::string_view name) {
  return name == "content-md5" || name == "content-type" || name.starts_with("x-amz-");
}

bool isV2Parameter(std::string_view name) {
  return name == "partNumber" || name == "uploadId" || name == "uploads" || name == "versionId" ||
         (name.starts_with("response-") && name == percentEncoded(name));
}

// Values are signed without escapes. So the holder of a URL could drop "&versionId=1" by making it
// a part of the previous value.
bool hidesParameter(std::string_view value) {
  const auto pieces = split(value, '&');
  return std::any_of(pieces.begin() + 1, pieces.end(),
                     [](const std::string& piece) { return isV2Parameter(split(piece, '=')[0]); });
}

std::unexpected<Fault> needsV4(const std::string& what) {
  return refuse(kAccessDenied, "a URL with signature version 2 cannot have " + what +
                                   "; set the client's signature version to s3v4");
}

struct SignedFields {
  std::map<std::string, std::string> headers, parameters;
};

Outcome<SignedFields> signedFieldsOf(const Request& request) {
  SignedFields fields;
  HttpFields headers = request.headers;
  for (const auto& [name, value] : request.query) {
    if (name == "AWSAccessKeyId" || name == "Expires" || name == "Signature") continue;
    const std::string lower = gateway::lowerCase(name);
    if (isV2Header(lower) && name == percentEncoded(name) && gateway::fitsHttpField(value))
      headers.push_back({lower, std::string(gateway::withoutBlanks(value))});
    else if (!isV2Parameter(name) || hidesParameter(value) ||
             !fields.parameters.emplace(name, value).second)
      return needsV4("this parameter: " + name);
  }
  for (const auto& [name, value] : headers)
    if (isV2Header(name) && fields.headers.emplace(name, value).first->second != value)
      return refuse(kBadSignature, "the request has two different values for " + name);
  return fields;
}

std::string textToSign(const Request& request, SignedFields fields) {
  std::string text = request.method + '\n' + fields.headers["content-md5"] + '\n' +
                     fields.headers["content-type"] + '\n';
  text.append(request.parameter("Expires")) += '\n';
  for (const auto& [name, value] : fields.headers)
    if (name.starts_with("x-amz-")) text.append(name).append(":").append(value) += '\n';
  text += request.encodedPath;
  for (char separator = '?'; const auto& [name, value] : fields.parameters)
    text += std::exchange(separator, '&') + name + (value.empty() ? "" : '=' + value);
  return text;
}

Outcome<Sender> verifiedSender(Outcome<Account> account, std::string_view text,
                               std::string_view given) {
  TRY(account);
  const std::string right = toBase64(hmacSha1(account->secret, text));
  if (given.size() != right.size() || CRYPTO_memcmp(given.data(), right.data(), right.size()) != 0)
    return refuse(kBadSignature,
                  "the signature is wrong; check the secret key, send only the Content-Type "
                  "that was signed, or set the client's signature version to s3v4");
  return Sender{std::move(*account)};
}

}  // namespace

Outcome<Sender> authenticateUrlV2(Request& request, const Accounts& accounts, WallNs now) {
  // The prefix of a listing is not signed, so the holder of the URL could remove it.
  if (request.key.empty()) return needsV4("a path that names no object");
  const auto expires = gateway::wholeNumber(request.parameter("Expires"));
  if (!expires) return refuse(kAccessDenied, "Expires must be a number of seconds since 1970");
  if (std::cmp_greater(now / kSecondNs, *expires))
    return refuse(kAccessDenied, "the presigned URL has expired");
  auto fields = signedFieldsOf(request);
  TRY(fields);
  std::erase_if(request.headers, [](const HttpField& f) { return isV2Header(f.name); });
  for (const auto& [name, value] : fields->headers) request.headers.push_back({name, value});
  const std::string id(request.parameter("AWSAccessKeyId"));
  auto sender =
      verifiedSender(findAccount(accounts, id, request.header("x-amz-security-token"), now),
                     textToSign(request, *fields), request.parameter("Signature"));
  TRY(sender);
  std::erase_if(request.query, [](const HttpField& f) { return !isV2Parameter(f.name); });
  if (const auto hash = request.header("x-amz-content-sha256"); !hash.empty())
    sender->payloadHash = hash;
  return sender;
}

Outcome<Sender> authenticateFormV2(const HttpFields& fields, const Accounts& accounts, WallNs now) {
  const auto get = [&fields](const char* name) { return gateway::valueOf(fields, name); };
  return verifiedSender(
      findAccount(accounts, std::string(get("awsaccesskeyid")), get("x-amz-security-token"), now),
      get("policy"), get("signature"));
}

}  // namespace cairn::s3
