// Sends single requests to an S3 service, and keeps the connection open between them. The calls
// block. One thread at a time may use an S3Connection.
#pragma once

#include <atomic>

#include "common/base/buffer.h"
#include "common/net/http_transfer.h"
#include "osd/bucket/s3_settings.h"

namespace cairn::osd {

struct S3Request {
  enum class Method : uint8_t { kGet, kPut, kDelete, kList };
  Method method;
  std::string url;
  MutBytes data = {};   // kGet, kList: receives the bytes; kPut: the whole object
  uint64_t offset = 0;  // kGet only
};

class S3Connection {
 public:
  // Returns the number of bytes that a GET has read. Setting `canceled` ends the call within a
  // second. Errors: those of ObjectStore; kBusyTryLater if another attempt may succeed at once.
  Result<size_t> send(const BucketUrl& bucket, const S3Credentials& credentials,
                      const S3Request& request, const std::atomic<bool>& canceled);

 private:
  HttpTransfer http_;
};

}  // namespace cairn::osd
