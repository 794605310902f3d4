// Uploads from HTML forms. An application signs an *upload policy*: a JSON document that limits the
// form's fields and the file's size. A browser then posts that policy, its signature and the file.
// Pure; any thread.
#pragma once

#include "tools/gateway/form_input.h"
#include "tools/gateway/s3/signature.h"

namespace cairn::s3 {

bool isForm(const Request& request);

// Does for a form what authenticate() does for other requests, and enforces the upload policy.
// Then rewrites `request` to describe the file: the form's fields become its key and its headers.
Outcome<Sender> acceptForm(Request& request, gateway::FormHead form, const Accounts& accounts,
                           WallNs now);

}  // namespace cairn::s3
