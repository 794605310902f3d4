// The JSON of an S3 event notification, for the gateway and for `cairn watch`. Pure; any thread.
#pragma once

#include <cinttypes>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "common/base/text.h"
#include "tools/gateway/s3/events/object_event.h"

namespace cairn::s3 {

// Returns one line of ASCII. `time` has the form 2006-01-02T15:04:05.123Z.
// See "Event message structure" in the Amazon S3 User Guide. MinIO adds EventName and Key.
inline std::string eventMessage(const ObjectEvent& event, const std::string& time,
                                uint64_t sequence) {
  char sequencer[17];
  std::snprintf(sequencer, sizeof sequencer, "%016" PRIX64, sequence);
  nlohmann::json message = {{"EventName", "s3:" + event.name},
                            {"Key", event.bucket + '/' + event.key}};
  nlohmann::json& record = message["Records"][0];
  record = {{"eventVersion", "2.1"},
            {"eventSource", "aws:s3"},
            {"awsRegion", "us-east-1"},
            {"eventTime", time},
            {"eventName", event.name}};
  record["userIdentity"]["principalId"] = event.principal;
  record["requestParameters"]["sourceIPAddress"] = event.address;
  // Cairn has no request ids, but typed parsers require these fields.
  record["responseElements"] = {{"x-amz-request-id", ""}, {"x-amz-id-2", ""}};
  record["s3"] = {{"s3SchemaVersion", "1.0"}, {"configurationId", event.rule}};
  record["s3"]["bucket"] = {{"name", event.bucket}, {"arn", "arn:aws:s3:::" + event.bucket}};
  record["s3"]["bucket"]["ownerIdentity"]["principalId"] = "cairn";
  nlohmann::json& object = record["s3"]["object"];
  object = {{"key", percentEncoded(event.key, "/")}, {"sequencer", sequencer}};
  if (event.object.sizeBytes) object["size"] = *event.object.sizeBytes;
  if (!event.object.etag.empty()) object["eTag"] = event.object.etag;
  if (!event.object.version.empty()) object["versionId"] = event.object.version;
  return message.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace);
}

}  // namespace cairn::s3
