// Verifies AWS Signature Version 2, in a presigned URL or in an HTML form. Callers use signature.h,
// which chooses the version. Pure; any thread.
#pragma once

#include "tools/gateway/s3/signature.h"

namespace cairn::s3 {

// Version 2 signs only certain query parameters. So this function refuses a URL that has other
// parameters, or that names no object. It removes the signature from `request.query`. If the query
// carries headers as parameters, the function moves them to `request.headers`.
Outcome<Sender> authenticateUrlV2(Request& request, const Accounts& accounts, WallNs now);
Outcome<Sender> authenticateFormV2(const HttpFields& fields, const Accounts& accounts, WallNs now);

}  // namespace cairn::s3
