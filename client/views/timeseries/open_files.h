// The open files of a time series view. The database must outlive the files.
#pragma once

#include "client/views/timeseries/database.h"
#include "client/views/timeseries/tree.h"

namespace cairn::client::views::timeseries {

// Opens input.prom. Lines written to this file become samples.
std::shared_ptr<OpenItem> openInput(Database& database);
// Opens the file `.compact`. A write to this file compacts the database.
std::shared_ptr<OpenItem> openCompact(Database& database);
// Opens one of the read-only files of a series: the file `latest`, a file with one day's samples,
// or a file with one year's roll-ups. A roll-up is the minimum, maximum, sum and count of one
// hour's samples.
std::shared_ptr<OpenItem> openLines(Database& database, TreePath path);

}  // namespace cairn::client::views::timeseries
