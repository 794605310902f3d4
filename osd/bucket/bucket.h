// Accesses the objects of one OSD's store in an object service, such as S3. Names the objects,
// counts the requests, and judges the service's health. One reactor thread.
//
// The store has a *marker* object, which never changes. If the marker is missing, the URL is wrong
// or the service has a fault. All requests then fail with kUnavailable, so no data counts as lost.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "common/base/env.h"
#include "common/base/uuid.h"
#include "common/metrics/metrics.h"
#include "osd/bucket/object_store.h"
#include "osd/bucket/segment.h"

namespace cairn::osd {

class Bucket {
 public:
  // `env` and `objects` must outlive the Bucket.
  Bucket(Env& env, ObjectStore& objects, Uuid store);

  // Checks that the service allows every kind of request, and stores the marker.
  Task<Result<void>> prepare();
  // Reads the marker. Errors: kNotFound, and those of every ObjectStore request.
  Task<Result<void>> findMarker();

  // These three have the contracts of ObjectStore.
  Task<Result<size_t>> get(ObjectId id, uint64_t offset, Buffer into);
  Task<Result<void>> put(ObjectId id, Buffer data);
  Task<Result<void>> remove(ObjectId id);

  // The requests for recovery points. Names are relative to url(). A failure does not affect
  // health(), because the store can serve without points.
  Task<Result<std::string>> getWhole(std::string name, uint64_t bytes);
  Task<Result<void>> putWhole(std::string name, std::string bytes);
  Task<Result<void>> remove(std::string name);
  using Visit = std::function<Result<void>(const ListedObject&)>;
  Task<Result<void>> list(std::string prefix, Visit visit);
  using Sizes = std::map<std::string, uint64_t>;  // by name
  Task<Result<Sizes>> sizes(std::string prefix);
  // The size of a segment's object in a listing; 0 if the object is missing.
  Task<Result<uint64_t>> listedBytes(ObjectId id);
  // Returns nullopt unless `name` is that of a segment's object.
  [[nodiscard]] std::optional<ObjectId> idOf(const std::string& name) const;
  [[nodiscard]] bool canceled() const { return objects_.canceled(); }

  // kUnavailable if downloads or uploads have kept failing for a few seconds, and the last failure
  // was at `since` or later.
  [[nodiscard]] Result<void> health(TimePoint since = {}) const;
  // True while health() fails, and for a minute afterwards. Other work has then had no time yet to
  // succeed again.
  [[nodiscard]] bool inOutage() const;
  // kUnavailable if removals have kept failing for a minute.
  [[nodiscard]] Result<void> removals() const;
  // If the last download has failed, requests a byte of the same object again.
  Task<void> probe();
  [[nodiscard]] std::string url() const { return objects_.url() + "/" + prefix_; }

 private:
  // The requests of one HTTP method.
  struct Requests {
    Requests(MetricsRegistry& metrics, const char* name);
    const char* method;
    uint64_t &sent, &failed;
    std::optional<Error> failure;  // set if the last request has failed
    TimePoint firstFailure, lastFailure;
  };
  template <class T>
  Result<T> noted(Requests& requests, const std::string& name, Result<T> result);
  Task<Result<void>> requireMarker();
  [[nodiscard]] std::string nameOf(ObjectId id) const;

  Env& env_;
  ObjectStore& objects_;
  const std::string prefix_;
  bool markerFound_ = false;
  TimePoint outageUntil_{};
  ObjectId unread_;  // the object of the last failed download
  Requests gets_, puts_, deletes_, pointGets_, pointPuts_, lists_;
  uint64_t &downloadedBytes_, &uploadedBytes_;
};

}  // namespace cairn::osd
