// Verifies AWS Signature Version 4, in the Authorization header, in a presigned URL or in an HTML
// form. Passes URLs and forms of version 2 to signature_v2.h. Pure; any thread.
#pragma once

#include <string>

#include "tools/gateway/s3/credentials.h"
#include "tools/gateway/s3/request.h"

namespace cairn::s3 {

// Verifies the signatures of one request in order. The signature of the *head* (the request line
// and the headers) comes first. The signatures of the body's chunks and trailers follow. Each of
// these later signatures also covers the previous signature.
class Signatures {
 public:
  // `scope` is DATE/REGION/SERVICE/aws4_request.
  Signatures(std::string_view secret, std::string time, std::string scope);
  // Each returns true if `given` is the right signature.
  bool ofHead(std::string_view canonicalRequest, std::string_view given);
  bool ofChunk(std::string_view sha256, std::string_view given);
  bool ofTrailers(std::string_view lines, std::string_view given);
  bool ofText(std::string_view text, std::string_view given);

 private:
  bool next(std::string_view kind, const std::string& subject, std::string_view given);

  std::string key_, time_, scope_, previous_;
};

struct SizeRange {
  uint64_t least = 0, most = UINT64_MAX;
};

// The default values describe an unsigned request.
struct Sender {
  Account account = {};
  // The signed SHA-256 of the body in hexadecimal, or a word such as UNSIGNED-PAYLOAD.
  std::string payloadHash = "UNSIGNED-PAYLOAD";
  std::optional<Signatures> signatures = {};  // only with version 4
  SizeRange sizes = {};                       // the sizes of the body that the signature allows
};

// Finds the account that signed the head of the request. The body is not verified here: see
// payload.h. A presigned URL may carry x-amz-* headers as parameters; this function moves them to
// `request.headers`. A request without a signature succeeds, with an anonymous account.
Outcome<Sender> authenticate(Request& request, const Accounts& accounts, WallNs now,
                             const std::string& service = "s3");
// The access key id that the request presents, if `accounts` has it; otherwise empty. Verifies
// nothing. Call it before authenticate().
std::string knownKeyId(const Request& request, const Accounts& accounts);
// Finds the account that signed the field "policy" of a form. The other fields are not verified
// here: see access/form.h.
Outcome<Sender> authenticateForm(const HttpFields& fields, const Accounts& accounts, WallNs now);

}  // namespace cairn::s3
