// Decodes requests and encodes replies of the Prometheus "remote read" protocol. A request is the
// protobuf message ReadRequest, compressed in Snappy's block format. The reply holds samples.
// https://prometheus.io/docs/prometheus/latest/querying/remote_read_api/
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/views/timeseries/database.h"

namespace cairn::gateway {

namespace timeseries = client::views::timeseries;

// One query of a ReadRequest: the series and the time range to read.
struct ReadQuery {
  timeseries::Selector selector;
  timeseries::TimeRange range{0, 0};
};

// Errors: kInvalid if the body is not a ReadRequest, or if RE2 rejects a regular expression.
Result<std::vector<ReadQuery>> readReadRequest(std::string_view body);

// Encodes the results in the order of the queries. Sorts series by their labels, as Prometheus
// requires.
std::string writeReadResponse(std::vector<std::vector<timeseries::Selected>> results);

}  // namespace cairn::gateway
