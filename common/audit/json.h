// Records as text. The fields are listed in cairn-audit(7). Any thread.
#pragma once

#include "common/audit/record.h"

namespace cairn::audit {

// Formats microseconds since the Unix epoch as in 2026-01-31T23:59:59.123456Z
std::string timestamp(int64_t us);
// Returns Record::detail, or Seal::name() if the record is a seal.
std::string detailText(const Record& record);

// Returns one JSON object, without a line feed. The field names follow the Elastic Common Schema.
std::string ecsJson(const Record& record);
// Returns one JSON object, without a line feed and without nested objects.
std::string flatJson(const Record& record, std::string_view userName);

}  // namespace cairn::audit
