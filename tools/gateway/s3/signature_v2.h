// Verifies AWS Signature Version 2, in a presigned URL or in an HTML form. Callers use signature.h,
// which chooses the version. Pure; any thread.
#pragma once

#include "tools/gateway/s3/signature.h"

namespace cairn::s3 {

// Version 2 signs only some parameters, so this refuses a URL that has others, or names no object.
// Removes the signature from `request.query`, and moves the headers there to `request.headers`.
Outcome<Sender> authenticateUrlV2(Request& request, const Accounts& accounts, WallNs now);
Outcome<Sender> authenticateFormV2(const HttpFields& fields, const Accounts& accounts, WallNs now);

}  // namespace cairn::s3
