// Prometheus remote read: a Snappy block with a protobuf message ReadRequest, answered with
// samples. https://prometheus.io/docs/prometheus/latest/querying/remote_read_api/
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/views/timeseries/database.h"

namespace cairn::gateway {

namespace timeseries = client::views::timeseries;

// Which samples are asked for.
struct ReadQuery {
  timeseries::Selector selector;
  timeseries::TimeRange range{0, 0};
};

// kInvalid: no such message, or a regular expression that RE2 does not take.
Result<std::vector<ReadQuery>> readReadRequest(std::string_view body);

// The answer to the queries, in their order. Series are sorted by their labels, which Prometheus
// requires.
std::string writeReadResponse(std::vector<std::vector<timeseries::Selected>> results);

}  // namespace cairn::gateway
