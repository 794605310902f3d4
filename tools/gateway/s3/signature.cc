#include "tools/gateway/s3/signature.h"

#include <openssl/crypto.h>

#include <algorithm>

#include "common/base/text.h"
#include "tools/gateway/s3/access/temporary_key.h"
#include "tools/gateway/s3/digest.h"
#include "tools/gateway/s3/signature_v2.h"
#include "tools/gateway/s3/text.h"

namespace cairn::s3 {

namespace {

constexpr std::string_view kAlgorithm = "AWS4-HMAC-SHA256";
constexpr int64_t kMaxSkewSeconds = 15 * 60, kMaxLifeSeconds = 7 * 24 * 3600;

std::string sha256Hex(std::string_view bytes) {
  return toHex(Digest::of(Digest::Kind::kSha256, bytes));
}

// The statements of a request about its own signature.
struct Claim {
  std::string credential, signedHeaders, signature, time, payloadHash;
  std::optional<uint64_t> lifeSeconds;  // only of a presigned URL
  std::string sessionToken;
};

Outcome<Claim> claimOfHeader(const Request& request) {
  Claim claim;
  for (const std::string& piece :
       split(request.header("authorization").substr(kAlgorithm.size()), ',')) {
    const auto pair = split(gateway::withoutBlanks(piece), '=');
    if (pair[0] == "Credential") claim.credential = pair.back();
    if (pair[0] == "SignedHeaders") claim.signedHeaders = pair.back();
    if (pair[0] == "Signature") claim.signature = pair.back();
  }
  claim.sessionToken = request.header("x-amz-security-token");
  claim.time = request.header("x-amz-date");
  claim.payloadHash = request.header("x-amz-content-sha256");
  if (claim.payloadHash.empty())
    return refuse(kInvalidRequest,
                  "the header x-amz-content-sha256 is missing; send the SHA-256 of the body, or "
                  "UNSIGNED-PAYLOAD");
  return claim;
}

Outcome<Claim> claimOfUrl(const Request& request) {
  const auto get = [&request](const char* name) { return std::string(request.parameter(name)); };
  Claim claim{get("X-Amz-Credential"),     get("X-Amz-SignedHeaders"),
              get("X-Amz-Signature"),      get("X-Amz-Date"),
              get("X-Amz-Content-Sha256"), gateway::wholeNumber(get("X-Amz-Expires")),
              get("X-Amz-Security-Token")};
  if (claim.payloadHash.empty()) claim.payloadHash = request.header("x-amz-content-sha256");
  if (claim.payloadHash.empty()) claim.payloadHash = "UNSIGNED-PAYLOAD";
  if (!claim.lifeSeconds || *claim.lifeSeconds > kMaxLifeSeconds)
    return refuse(kAccessDenied, "X-Amz-Expires must be a number of seconds, at most 604800");
  return claim;
}

std::unexpected<Fault> otherAlgorithm() {
  return refuse(kInvalidRequest,
                "this request needs AWS4-HMAC-SHA256; set the client's signature version to s3v4");
}

bool lacksClaim(const Request& request) {
  return request.header("authorization").empty() && !request.has("X-Amz-Algorithm");
}

Outcome<Claim> claimOf(const Request& request) {
  if (request.parameter("X-Amz-Algorithm") == kAlgorithm) return claimOfUrl(request);
  if (request.header("authorization").starts_with(kAlgorithm)) return claimOfHeader(request);
  return otherAlgorithm();
}

// The caller must still verify the signature.
Outcome<Sender> claimedSender(const Claim& claim, const Accounts& accounts, WallNs now,
                              const std::string& service) {
  const auto parts = split(claim.credential, '/');
  if (parts.size() != 5 || parts[1] != claim.time.substr(0, 8) || parts[3] != service ||
      parts[4] != "aws4_request")
    return refuse(kBadAuthorization,
                  "the credential must be ID/DATE/REGION/" + service + "/aws4_request");
  auto account = findAccount(accounts, parts[0], claim.sessionToken, now);
  TRY(account);
  return Sender{
      *account, claim.payloadHash,
      Signatures(account->secret, claim.time, claim.credential.substr(parts[0].size() + 1))};
}

Outcome<void> checkTime(const Claim& claim, WallNs now) {
  const auto signedAt = parseSigningDate(claim.time);
  if (!signedAt) return refuse(kAccessDenied, "x-amz-date must have the form 20260102T150405Z");
  const int64_t age = now / kSecondNs - *signedAt;
  if (age < -kMaxSkewSeconds || (!claim.lifeSeconds && age > kMaxSkewSeconds))
    return refuse(kTimeSkewed, "the request was signed at " + claim.time +
                                   ", but the gateway's time is " + xmlDate(now) +
                                   "; set both clocks");
  if (claim.lifeSeconds && age > static_cast<int64_t>(*claim.lifeSeconds))
    return refuse(kAccessDenied, "the presigned URL has expired");
  return {};
}

// An unsigned x-amz-copy-source, for example, would turn a presigned upload into a copy.
Outcome<void> checkCoverage(const Request& request, const std::vector<std::string>& covered) {
  for (const auto& [name, value] : request.headers)
    if ((name == "host" || (name.starts_with("x-amz-") && name != "x-amz-content-sha256")) &&
        std::ranges::count(covered, name) == 0)
      return refuse(kAccessDenied, "the header " + name + " is not signed");
  return {};
}

std::string canonicalQuery(const Request& request) {
  std::vector<std::pair<std::string, std::string>> sorted;
  for (const auto& [name, value] : request.query)
    if (name != "X-Amz-Signature") sorted.emplace_back(percentEncoded(name), percentEncoded(value));
  std::ranges::sort(sorted);
  std::string out;
  for (const auto& [name, value] : sorted) out += (out.empty() ? "" : "&") + name + "=" + value;
  return out;
}

// Joins the values of a repeated header, and turns each run of blanks into one space.
std::string canonicalValue(const Request& request, const std::string& name) {
  std::string out;
  for (const HttpField& field : request.headers) {
    if (field.name != name) continue;
    out += ',';
    for (const char c : field.value) {
      const bool blank = c == ' ' || c == '\t';
      if (!blank || !out.ends_with(' ')) out += blank ? ' ' : c;
    }
  }
  return out.erase(0, 1);
}

Outcome<void> moveParametersToHeaders(Request& request) {
  for (auto& [given, value] : std::exchange(request.query, {})) {
    const std::string name = gateway::lowerCase(given);
    if (!name.starts_with("x-amz-")) {
      request.query.push_back({std::move(given), std::move(value)});
      continue;
    }
    if (name != percentEncoded(name) || !gateway::fitsHttpField(value))
      return refuse(kInvalidArgument, "the parameter " + name + " is not a valid header");
    // The checksum of an empty body is dropped: some SDKs put it into each URL that they presign.
    const auto kind = Digest::ofHeader(name);
    if (!kind || fromBase64(value) != Digest::of(*kind, ""))
      request.headers.push_back({name, std::move(value)});
  }
  return {};
}

}  // namespace

Signatures::Signatures(std::string_view secret, std::string time, std::string scope)
    : key_("AWS4" + std::string(secret)), time_(std::move(time)), scope_(std::move(scope)) {
  for (const std::string& part : split(scope_, '/')) key_ = hmacSha256(key_, part);
}

bool Signatures::next(std::string_view kind, const std::string& subject, std::string_view given) {
  return ofText(
      std::string(kAlgorithm).append(kind) + "\n" + time_ + "\n" + scope_ + "\n" + subject, given);
}

bool Signatures::ofText(std::string_view text, std::string_view given) {
  previous_ = toHex(hmacSha256(key_, text));
  return given.size() == previous_.size() &&
         CRYPTO_memcmp(given.data(), previous_.data(), given.size()) == 0;
}

bool Signatures::ofHead(std::string_view canonicalRequest, std::string_view given) {
  return next("", sha256Hex(canonicalRequest), given);
}

bool Signatures::ofChunk(std::string_view sha256, std::string_view given) {
  return next("-PAYLOAD", previous_ + "\n" + sha256Hex("") + "\n" + toHex(sha256), given);
}

bool Signatures::ofTrailers(std::string_view lines, std::string_view given) {
  return next("-TRAILER", previous_ + "\n" + sha256Hex(lines), given);
}

Outcome<Sender> authenticate(Request& request, const Accounts& accounts, WallNs now,
                             const std::string& service) {
  if (lacksClaim(request)) {
    if (request.has("Signature")) return authenticateUrlV2(request, accounts, now);
    // A link could otherwise make a browser run any public object as a web page.
    for (const auto& [name, value] : request.query)
      if (name.starts_with("response-"))
        return refuse(kAccessDenied, "the parameter " + name + " needs a signed request");
    const std::string hash(request.header("x-amz-content-sha256"));
    return hash.empty() ? Sender{} : Sender{.payloadHash = hash};
  }
  auto claim = claimOf(request);
  TRY(claim);
  TRY(checkTime(*claim, now));
  auto sender = claimedSender(*claim, accounts, now, service);
  TRY(sender);
  const auto covered = split(claim->signedHeaders, ';');
  // A header that is named many times would make the canonical request huge.
  if (std::ranges::adjacent_find(covered, std::greater_equal()) != covered.end())
    return refuse(kBadAuthorization, "the signed headers must be sorted, and each named once");
  TRY(checkCoverage(request, covered));

  std::string canonical = request.method + "\n" + percentEncoded(request.path, "/") + "\n" +
                          canonicalQuery(request) + "\n";
  for (const std::string& name : covered)
    canonical += name + ":" + canonicalValue(request, name) + "\n";
  canonical += "\n" + claim->signedHeaders + "\n" + claim->payloadHash;
  if (!sender->signatures->ofHead(canonical, claim->signature))
    return refuse(kBadSignature,
                  "the signature is wrong; check the secret key, and that no proxy changes the "
                  "Host header");
  TRY(moveParametersToHeaders(request));
  return sender;
}

std::string knownKeyId(const Request& request, const Accounts& accounts) {
  const auto claim = claimOf(request);
  const std::string id = claim ? claim->credential.substr(0, claim->credential.find('/'))
                               : std::string(request.parameter("AWSAccessKeyId"));
  return accounts.keys.contains(id) ? id : "";
}

Outcome<Sender> authenticateForm(const HttpFields& fields, const Accounts& accounts, WallNs now) {
  const auto get = [&fields](const char* name) { return gateway::valueOf(fields, name); };
  if (get("policy").empty() && get("x-amz-signature").empty()) return Sender{};
  if (get("x-amz-algorithm").empty() && !get("signature").empty())
    return authenticateFormV2(fields, accounts, now);
  if (get("x-amz-algorithm") != kAlgorithm) return otherAlgorithm();
  Claim claim;
  claim.credential = get("x-amz-credential");
  claim.time = get("x-amz-date");
  claim.payloadHash = "UNSIGNED-PAYLOAD";
  claim.sessionToken = get("x-amz-security-token");
  auto sender = claimedSender(claim, accounts, now, "s3");
  if (sender && !sender->signatures->ofText(get("policy"), get("x-amz-signature")))
    return refuse(kBadSignature,
                  "the signature of the form's policy is wrong; check the secret key");
  return sender;
}

}  // namespace cairn::s3
