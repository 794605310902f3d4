// An ObjectStore that speaks S3. libcurl signs and sends the requests, on threads of the store's
// own. So a slow service does not occupy the reactor's thread pool.
#pragma once

#include <memory>

#include "osd/bucket/object_store.h"

namespace cairn {
class UringReactor;
}

namespace cairn::osd {

// Checks the URL and the credentials file, but sends no request. Each request reads the file again.
// Errors: kInvalid.
Result<std::unique_ptr<ObjectStore>> makeS3Store(UringReactor& reactor, const std::string& url,
                                                 const std::string& credentialsFile);

}  // namespace cairn::osd
