// A service that stores whole objects under names. The real one speaks S3 (s3_store.h); tests
// provide their own. One reactor thread.
//
// Every request can fail with these errors:
//  - kUnavailable: the service does not answer, or refuses the request. A failed put() or remove()
//    may still take effect later.
//  - kCanceled: cancel() was called.
#pragma once

#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/reactor/task.h"

namespace cairn::osd {

struct ListedObject {
  std::string name;
  uint64_t bytes = 0;
};

struct ObjectPage {
  std::vector<ListedObject> objects;
  std::string next;  // the token of the next page; empty on the last page
};

class ObjectStore {
 public:
  virtual ~ObjectStore() = default;  // requires: no request is in flight

  // Returns the number of bytes read. It is less than into.size() only at the object's end.
  // Errors: kNotFound.
  virtual Task<Result<size_t>> get(std::string name, uint64_t offset, Buffer into) = 0;
  // The object is durable and readable when put() completes.
  virtual Task<Result<void>> put(std::string name, Buffer data) = 0;
  // Also succeeds if the object does not exist.
  virtual Task<Result<void>> remove(std::string name) = 0;
  // Lists the objects whose names begin with `prefix`. `token` is empty for the first page.
  virtual Task<Result<ObjectPage>> list(std::string prefix, std::string token) = 0;
  // Ends the running requests soon, and makes all later requests fail.
  virtual void cancel() = 0;
  [[nodiscard]] virtual bool canceled() const = 0;
  // The location of the objects, for messages.
  [[nodiscard]] virtual std::string url() const = 0;
};

}  // namespace cairn::osd
