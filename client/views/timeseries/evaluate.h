// Runs a query. The result is the text of a file in the view's directory `.query/`.
#pragma once

#include "client/views/timeseries/query.h"
#include "client/views/timeseries/reader.h"

namespace cairn::client::views::timeseries {

// Returns sorted lines, one for each series. If the query combines series (Query::overSeries),
// there is one line for each group of series instead.
// Errors: kTooBig if the query needs more than `mostBytes` of memory.
Task<Result<std::string>> evaluate(Reader& reader, Query query, int64_t nowMs, size_t mostBytes);

}  // namespace cairn::client::views::timeseries
