// Decodes requests of Prometheus remote write 1.0. The body of a request is the protobuf message
// WriteRequest, compressed in Snappy's block format.
// https://prometheus.io/docs/specs/remote_write_spec/
#pragma once

#include <string_view>

#include "client/views/timeseries/batch.h"

namespace cairn::gateway {

namespace timeseries = client::views::timeseries;

// The reason for refusing a request of another version.
inline constexpr const char* kOnlyRemoteWrite1 =
    "only remote write 1.0 is supported: set 'protobuf_message: prometheus.WriteRequest' under "
    "remote_write in prometheus.yml";

// True if the value of a Content-Type header names a protobuf message other than WriteRequest.
bool namesOtherMessage(std::string_view contentType);

// Replaces the contents of `to` with the samples of a request. The result describes the samples
// that were refused. This call does not check labels; Batch::name() checks them later.
// Errors: kInvalid if the body is not a WriteRequest, or if its uncompressed size is too large.
// After an error, `to` is unchanged.
Result<timeseries::Refusals> readWriteRequest(std::string_view body, timeseries::Batch& to);

}  // namespace cairn::gateway
