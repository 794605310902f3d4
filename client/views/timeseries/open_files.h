// The open files of a time series view. The database must outlive the files.
#pragma once

#include "client/views/timeseries/database.h"
#include "client/views/timeseries/tree.h"

namespace cairn::client::views::timeseries {

// Opens input.prom. Lines written to this file become samples.
std::shared_ptr<OpenItem> openInput(Database& database);
// Opens .compact. A write to this file compacts the database.
std::shared_ptr<OpenItem> openCompact(Database& database);
// Opens a read-only file of a series: `latest`, a day of samples, or a year of roll-ups. A roll-up
// is the minimum, maximum, sum and count of one hour's samples.
std::shared_ptr<OpenItem> openLines(Database& database, TreePath path);

}  // namespace cairn::client::views::timeseries
