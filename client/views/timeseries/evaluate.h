// Computes the text of a file in `.query/`.
#pragma once

#include "client/views/timeseries/query.h"
#include "client/views/timeseries/reader.h"

namespace cairn::client::views::timeseries {

// Returns sorted lines: one for each series or, if the query combines series, one for each group of
// combined series. Errors: kTooBig if the query needs more than `mostBytes` of memory.
Task<Result<std::string>> evaluate(Reader& reader, Query query, int64_t nowMs, size_t mostBytes);

}  // namespace cairn::client::views::timeseries
