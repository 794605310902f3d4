// Records as text. The fields are listed in cairn-audit(7). Any thread.
#pragma once

#include "common/audit/record.h"

namespace cairn::audit {

// 2026-01-31T23:59:59.123456Z
std::string timestamp(int64_t us);
// Record::detail; of a seal, its name.
std::string detailText(const Record& record);

// One JSON object without a line feed: with the names of the Elastic Common Schema, or flat.
std::string ecsJson(const Record& record);
std::string flatJson(const Record& record, std::string_view userName);

}  // namespace cairn::audit
