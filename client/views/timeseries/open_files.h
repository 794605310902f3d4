// The open files of a time series view. The database outlives them.
#pragma once

#include "client/views/timeseries/database.h"
#include "client/views/timeseries/tree.h"

namespace cairn::client::views::timeseries {

// input.prom
std::shared_ptr<OpenItem> openInput(Database& database);
// .compact
std::shared_ptr<OpenItem> openCompact(Database& database);
// `latest`, a day, or a year of roll-ups.
std::shared_ptr<OpenItem> openLines(Database& database, TreePath path);

}  // namespace cairn::client::views::timeseries
