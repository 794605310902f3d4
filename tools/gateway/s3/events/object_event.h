// One change of an object, as an S3 event notification reports it. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace cairn::s3 {

// A message omits the fields that are empty.
struct ChangedObject {
  std::string version = {}, etag = {};
  std::optional<uint64_t> sizeBytes = {};
};

struct ObjectEvent {
  std::string name = {};                     // such as "ObjectCreated:Put"
  std::string rule = {};                     // the Id of the configuration that asked for the event
  std::string principal = {}, address = {};  // of the sender of the request
  std::string bucket = {}, key = {};
  ChangedObject object = {};
};

}  // namespace cairn::s3
