// Formats a line of the access log. cairn-gateway(8) lists the fields. One reactor thread.
#pragma once

#include "tools/gateway/http_connection.h"

namespace cairn::gateway {

// Describes the request that has just ended. Returns a JSON object in ASCII, and a newline.
std::string accessLine(std::string_view protocol, const HttpConnection& http, Clock& clock);
std::string accessLine(std::string_view protocol, const RequestOrigin& origin,
                       const RequestRecord& record, Clock& clock);

}  // namespace cairn::gateway
