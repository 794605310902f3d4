// Formats audit records as text. The fields are listed in cairn-audit(7). Any thread.
#pragma once

#include "common/audit/record.h"

namespace cairn::audit {

// Formats a Unix time, given in microseconds. Example: 2026-01-31T23:59:59.123456Z
std::string timestamp(int64_t us);
// Returns Record::detail. If Record::op is kSealOp, the detail is an encoded Seal (seal.h); the
// function then returns Seal::name() instead.
std::string detailText(const Record& record);

// Returns one JSON object, without a line feed. The field names follow the Elastic Common Schema.
std::string ecsJson(const Record& record);
// Returns one JSON object, without a line feed and without nested objects.
std::string flatJson(const Record& record, std::string_view userName);

}  // namespace cairn::audit
