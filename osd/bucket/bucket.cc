#include "osd/bucket/bucket.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "common/logging/log.h"
#include "common/reactor/reactor.h"
#include "osd/store/layout.h"

namespace cairn::osd {

namespace {

constexpr Duration kBucketPatience = 2s, kRemovalPatience = 1min, kAfterOutage = 1min;
// More than any head or part has. Limits the memory that a wrong size can take.
constexpr uint64_t kLargestWhole = kGiB;
constexpr const char* kMarkerName = "README";
constexpr std::string_view kMarkerText =
    "These objects hold the data of a Cairn OSD. Do not change, archive or remove them.\n";

}  // namespace

Bucket::Requests::Requests(MetricsRegistry& metrics, const char* name)
    : method(name),
      sent(metrics.counter("osd_bucket_requests", "Requests to the bucket",
                           metricLabel("method", name))),
      failed(metrics.counter("osd_bucket_errors", "Requests that the bucket did not serve",
                             metricLabel("method", name))) {}

Bucket::Bucket(Env& env, ObjectStore& objects, Uuid store)
    : env_(env),
      objects_(objects),
      prefix_(store.text() + "/"),
      gets_(env.metrics, "GET"),
      puts_(env.metrics, "PUT"),
      deletes_(env.metrics, "DELETE"),
      pointGets_(env.metrics, "GET"),
      pointPuts_(env.metrics, "PUT"),
      lists_(env.metrics, "LIST"),
      downloadedBytes_(
          env.metrics.counter("osd_bucket_downloaded_bytes", "Bytes read from the bucket")),
      uploadedBytes_(
          env.metrics.counter("osd_bucket_uploaded_bytes", "Bytes written to the bucket")) {}

std::string Bucket::nameOf(ObjectId id) const {
  char name[40];
  std::snprintf(name, sizeof name, "%010" PRIx64 "-%016" PRIx64, id.segment, id.tag);
  return prefix_ + name;
}

std::optional<ObjectId> Bucket::idOf(const std::string& name) const {
  ObjectId id;
  std::sscanf(name.c_str(), "%10" SCNx64 "-%16" SCNx64, &id.segment, &id.tag);
  return id.tag != 0 && nameOf(id) == prefix_ + name ? std::optional(id) : std::nullopt;
}

template <class T>
Result<T> Bucket::noted(Requests& requests, const std::string& name, Result<T> result) {
  ++requests.sent;
  if (result && requests.failure && !health()) outageUntil_ = env_.reactor.now() + kAfterOutage;
  if (result && std::exchange(requests.failure, std::nullopt))
    env_.log.info("the bucket serves requests again", {{"method", requests.method}});
  if (result || result.error().code != Errc::kUnavailable) return result;
  ++requests.failed;
  result.error().message.insert(0, requests.method + (" " + objects_.url()) + "/" + name + ": ");
  requests.lastFailure = env_.reactor.now();
  if (!std::exchange(requests.failure, result.error())) {
    requests.firstFailure = requests.lastFailure;
    env_.log.warning("a request to the bucket failed", {{"reason", result.error().message}});
  }
  return result;
}

Result<void> Bucket::health(TimePoint since) const {
  for (const Requests* requests : {&gets_, &puts_})
    if (requests->failure && requests->lastFailure >= since &&
        requests->lastFailure - requests->firstFailure >= kBucketPatience)
      return fail(Errc::kUnavailable, "its bucket fails: " + requests->failure->message +
                                          "; check the network, the service and the credentials");
  return {};
}

bool Bucket::inOutage() const {
  return !health() || env_.reactor.now() < outageUntil_;
}

Result<void> Bucket::removals() const {
  if (!deletes_.failure || deletes_.lastFailure - deletes_.firstFailure < kRemovalPatience)
    return {};
  return fail(Errc::kUnavailable, "cannot remove objects, so deleted data keeps costing money: " +
                                      deletes_.failure->message);
}

Task<Result<void>> Bucket::prepare() {
  const auto refused = [&](const std::string& action, const Error& why) {
    return fail(why.code == Errc::kCanceled ? why.code : Errc::kInvalid,
                "cannot " + action + " in " + objects_.url() + ": " + why.message +
                    "; check the URL, the credentials and their rights (cairn-cloud(7))");
  };
  const std::string name = prefix_ + kMarkerName;
  const Buffer text = env_.buffers.copyOf(bytesOf(kMarkerText)), byte = env_.buffers.get(1);
  if (auto put = co_await objects_.put(name, text); !put)
    co_return refused("store an object", put.error());
  auto got = co_await objects_.get(name, 1, byte);
  if (auto removed = co_await objects_.remove(name); !removed)
    co_return refused("remove an object", removed.error());
  if (!got) co_return refused("read an object", got.error());
  // Without the right to list the bucket, AWS reports a missing object as forbidden.
  got = co_await objects_.get(name, 1, byte);
  if (!got && got.error().code != Errc::kNotFound)
    co_return refused("recognize a missing object", got.error());
  if (auto listed = co_await objects_.list(prefix_, ""); !listed)
    co_return refused("list the objects", listed.error());
  if (auto put = co_await objects_.put(name, text); !put)
    co_return refused("store an object", put.error());
  co_return {};
}

Task<Result<void>> Bucket::findMarker() {
  auto got = co_await objects_.get(prefix_ + kMarkerName, 0, env_.buffers.get(1));
  markerFound_ = got.has_value();
  const bool missing = !got && got.error().code == Errc::kNotFound;
  if (missing) got.error().message = "the object is missing";
  if (!got && got.error().code != Errc::kCanceled) got.error().code = Errc::kUnavailable;
  got = noted(gets_, prefix_ + kMarkerName, std::move(got));
  if (missing) got.error().code = Errc::kNotFound;
  CO_TRY(got);
  co_return {};
}

Task<Result<void>> Bucket::requireMarker() {
  auto found = co_await findMarker();
  if (!found && found.error().code == Errc::kNotFound) found.error().code = Errc::kUnavailable;
  co_return found;
}

Task<Result<size_t>> Bucket::get(ObjectId id, uint64_t offset, Buffer into) {
  if (!markerFound_) CO_TRY(co_await requireMarker());
  auto got = noted(gets_, nameOf(id), co_await objects_.get(nameOf(id), offset, into));
  if (!got && got.error().code == Errc::kNotFound) {
    // Ask again: the service may have recovered from a fault just before it found the marker.
    CO_TRY(co_await requireMarker());
    got = noted(gets_, nameOf(id), co_await objects_.get(nameOf(id), offset, into));
  }
  if (got) downloadedBytes_ += *got;
  if (!got) unread_ = id;
  if (!got && !got.error().retryable())
    got.error().message.insert(0, objects_.url() + "/" + nameOf(id) + ": ");
  co_return got;
}

// The marker alone would not do: a service can refuse single objects, for example archived ones.
Task<void> Bucket::probe() {
  if (!gets_.failure) co_return;
  if (markerFound_)
    (void)co_await get(unread_, 0, env_.buffers.get(1));
  else
    (void)co_await findMarker();
}

Task<Result<void>> Bucket::put(ObjectId id, Buffer data) {
  if (!markerFound_) CO_TRY(co_await requireMarker());
  CO_TRY(noted(puts_, nameOf(id), co_await objects_.put(nameOf(id), data)));
  uploadedBytes_ += data.size();
  co_return {};
}

Task<Result<void>> Bucket::remove(ObjectId id) {
  if (!markerFound_) CO_TRY(co_await requireMarker());
  co_return noted(deletes_, nameOf(id), co_await objects_.remove(nameOf(id)));
}

Task<Result<std::string>> Bucket::getWhole(std::string name, uint64_t bytes) {
  const Buffer into = env_.buffers.get(std::clamp<uint64_t>(bytes, 1, kLargestWhole));
  auto got = noted(pointGets_, prefix_ + name, co_await objects_.get(prefix_ + name, 0, into));
  CO_TRY(got);
  downloadedBytes_ += *got;
  co_return std::string(reinterpret_cast<const char*>(into.data()), *got);
}

Task<Result<void>> Bucket::putWhole(std::string name, std::string bytes) {
  if (!markerFound_) CO_TRY(co_await requireMarker());
  const Buffer data = env_.buffers.copyOf(bytesOf(bytes));
  CO_TRY(noted(pointPuts_, prefix_ + name, co_await objects_.put(prefix_ + name, data)));
  uploadedBytes_ += data.size();
  co_return {};
}

Task<Result<void>> Bucket::remove(std::string name) {
  co_return noted(deletes_, prefix_ + name, co_await objects_.remove(prefix_ + name));
}

Task<Result<void>> Bucket::list(std::string prefix, Visit visit) {
  prefix.insert(0, prefix_);
  std::string token;
  do {
    auto page = noted(lists_, prefix, co_await objects_.list(prefix, token));
    CO_TRY(page);
    for (const auto& [name, bytes] : page->objects)
      if (name.starts_with(prefix)) CO_TRY(visit(ListedObject(name.substr(prefix_.size()), bytes)));
    token = page->next;
  } while (!token.empty());
  co_return {};
}

Task<Result<Bucket::Sizes>> Bucket::sizes(std::string prefix) {
  Sizes all;
  auto listed = co_await list(std::move(prefix), [&](const ListedObject& object) {
    all[object.name] = object.bytes;
    return Result<void>();
  });
  CO_TRY(listed);
  co_return all;
}

Task<Result<uint64_t>> Bucket::listedBytes(ObjectId id) {
  const std::string name = nameOf(id).substr(prefix_.size());
  auto listed = co_await sizes(name);
  CO_TRY(listed);
  co_return (*listed)[name];
}

}  // namespace cairn::osd
