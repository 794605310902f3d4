// ListObjects, ListObjectsV2 and ListObjectVersions. In a bucket without versioning, they differ
// only in the names of parameters and elements: each object has one version, whose id is "null".
#include "common/base/text.h"
#include "common/crypto/secret_file.h"
#include "tools/gateway/s3/call.h"
#include "tools/gateway/s3/version_listing.h"

namespace cairn::s3 {

namespace {

// A continuation token is the id of a paused listing, then the short form of the last key, all in
// base64. The key lets any gateway continue.
constexpr size_t kListingIdDigits = 16;

// Clients change a marker that is not UTF-8 before they send it back, and would then skip or repeat
// keys. So such a marker is sent as this prefix, with which no key begins, and the key in hex.
constexpr std::string_view kHexMarker = "//";

std::string markerOf(const std::string& key) {
  return closestUtf8(key) == key ? key : std::string(kHexMarker) + toHex(key);
}

std::string keyOfMarker(std::string_view marker) {
  const auto key =
      marker.starts_with(kHexMarker) ? fromHex(marker.substr(kHexMarker.size())) : std::nullopt;
  return key && markerOf(*key) == marker ? *key : std::string(marker);
}

enum class ListForm : uint8_t { kV1, kV2, kVersions };

class ListReply {
 public:
  ListReply(const Request& request, ListForm form)
      : xml(form == ListForm::kVersions ? "ListVersionsResult" : "ListBucketResult"),
        form_(form),
        encoded_(request.parameter("encoding-type") == "url"),
        owners_(form != ListForm::kV2 || request.parameter("fetch-owner") == "true") {}

  void addKey(std::string_view element, std::string_view key) {
    xml.add(element, encoded_ ? percentEncoded(key, "/") : key);
  }

  void addItems(const std::vector<Listing::Item>& items) {
    for (const Listing::Item& item : items)
      if (item.object) addObject(item.key, *item.object, kNullVersion, true);
    for (const Listing::Item& item : items)
      if (item.commonPrefix) addPrefix(item.key);
  }

  void addPage(const VersionPage& page) {
    xml.add("IsTruncated", page.nextMarker.empty() ? "false" : "true");
    if (!page.nextMarker.empty()) {
      addKey("NextKeyMarker", markerOf(page.rows.back().key));
      xml.add("NextVersionIdMarker", page.nextMarker);
    }
    for (const auto& [key, version, latest, object] : page.rows) {
      if (object) addObject(key, *object, version->id, latest);
      if (!version || !version->marker) continue;
      begin("DeleteMarker", key, version->id, latest);
      addOwner(xml.add("LastModified", xmlDate(version->sinceNs)));
      xml.close();
    }
    for (const VersionPage::Row& row : page.rows)
      if (!row.version) addPrefix(row.key);
  }

  Xml xml;

 private:
  void begin(std::string_view element, std::string_view key, std::string_view id, bool latest) {
    xml.open(element);
    addKey("Key", key);
    if (form_ == ListForm::kVersions)
      xml.add("VersionId", id).add("IsLatest", latest ? "true" : "false");
  }

  void addObject(std::string_view key, const Object& object, std::string_view id, bool latest) {
    begin(form_ == ListForm::kVersions ? "Version" : "Contents", key, id, latest);
    xml.add("LastModified", xmlDate(object.attr.mtimeNs));
    xml.add("ETag", inQuotes(object.record.etag)).add("Size", object.size());
    if (owners_) addOwner(xml);
    xml.add("StorageClass", object.storageClass).close();
  }

  void addPrefix(std::string_view key) {
    xml.open("CommonPrefixes");
    addKey("Prefix", key);
    xml.close();
  }

  const ListForm form_;
  const bool encoded_, owners_;
};

std::vector<Object*> objectsIn(auto& rows) {
  std::vector<Object*> objects;
  for (auto& row : rows)
    if (row.object) objects.push_back(&*row.object);
  return objects;
}

// A client that synchronizes would take an early end for the removal of the remaining keys.
Task<Outcome<void>> checkSnapshotRemains(Bucket& bucket, std::string prefix) {
  constexpr std::string_view kSnapshots = ".snap/";
  const size_t start = ("/" + prefix).find("/" + std::string(kSnapshots));
  if (start == std::string::npos) co_return Outcome<void>{};
  const size_t end = prefix.find('/', start + kSnapshots.size());
  if (end == std::string::npos) co_return Outcome<void>{};
  auto top = co_await bucket.directoryOf(prefix.substr(0, end + 1));
  CO_TRY(top);
  if (!*top) co_return refuse(kNoSuchKey, "there is no such snapshot; it may have been removed");
  co_return Outcome<void>{};
}

// Continues `listing`, or starts it if it is empty. Starts anew if a directory was replaced.
Task<Outcome<std::vector<Listing::Item>>> readPage(Call& call, Listing::Query query,
                                                   std::optional<Listing>& listing, size_t most) {
  // An implied directory is replaced whenever it has been empty, so a busy bucket never settles.
  constexpr int kMostRestarts = 2;
  for (int restarts = 0;; ++restarts) {
    if (!listing) {
      auto started = co_await Listing::start(call.store, *call.bucket, query);
      CO_TRY(started);
      listing = std::move(*started);
    }
    auto items = co_await listing->next(call.store, most);
    CO_TRY(items);
    CO_TRY(co_await checkSnapshotRemains(*call.bucket, query.prefix));
    auto replaced = co_await listing->sawReplacedDirectory(*call.bucket);
    CO_TRY(replaced);
    if (!*replaced || restarts == kMostRestarts) co_return items;
    listing.reset();
  }
}

}  // namespace

Task<Outcome<void>> listObjects(Call& call) {
  const Request& request = call.request;
  const ListForm form = request.has("versions")                 ? ListForm::kVersions
                        : request.parameter("list-type") == "2" ? ListForm::kV2
                                                                : ListForm::kV1;
  const auto [markerParameter, markerElement] =
      form == ListForm::kV1   ? std::pair{"marker", "Marker"}
      : form == ListForm::kV2 ? std::pair{"start-after", "StartAfter"}
                              : std::pair{"key-marker", "KeyMarker"};
  auto most = request.limit("max-keys", 1000);
  CO_TRY(most);
  Listing::Query query{call.bucket->attr().ino, std::string(request.parameter("prefix")),
                       std::string(request.parameter("delimiter")),
                       keyOfMarker(request.parameter(markerParameter))};

  ListReply reply(request, form);
  Xml& xml = reply.xml;
  xml.add("Name", request.bucket).add("MaxKeys", *most);
  reply.addKey("Prefix", query.prefix);
  if (form != ListForm::kV2 || !query.after.empty())
    reply.addKey(markerElement, request.parameter(markerParameter));
  if (!query.delimiter.empty()) reply.addKey("Delimiter", query.delimiter);
  if (request.parameter("encoding-type") == "url") xml.add("EncodingType", "url");

  Outcome<Versioning> versioning;
  if (form == ListForm::kVersions) versioning = co_await call.bucket->versioning();
  CO_TRY(versioning);
  if (!versioning->off()) {
    const std::string marker(request.parameter("version-id-marker"));
    xml.add("VersionIdMarker", marker);
    auto page = co_await listVersions(*call.bucket, *versioning, query, marker, *most);
    CO_TRY(page);
    CO_TRY(co_await checkSnapshotRemains(*call.bucket, query.prefix));
    CO_TRY(co_await call.classes.label(objectsIn(page->rows)));
    reply.addPage(*page);
    co_return co_await call.replyXml(xml.finish());
  }

  Reactor& reactor = call.store.env.reactor;
  std::optional<Listing> listing;
  const std::string_view token = request.parameter("continuation-token");
  if (request.has("continuation-token")) xml.add("ContinuationToken", token);
  if (!token.empty()) {
    const std::string decoded = fromBase64(token).value_or("");
    if (decoded.size() <= kListingIdDigits)
      co_return refuse(kInvalidArgument, "the continuation token is not from this service");
    query.after = decoded.substr(kListingIdDigits);
    listing = call.listings.take(decoded.substr(0, kListingIdDigits), query, reactor.now());
    Outcome<std::string> key = listing ? listing->rest().after : "";
    if (!listing) key = co_await Listing::wholeKey(call.store, *call.bucket, query);
    CO_TRY(key);
    query.after = std::move(*key);
  }
  auto items = co_await readPage(call, query, listing, *most);
  CO_TRY(items);
  CO_TRY(co_await call.classes.label(objectsIn(*items)));

  const bool truncated = listing->truncated() && !items->empty();
  xml.add("IsTruncated", truncated ? "true" : "false");
  if (form == ListForm::kV2) xml.add("KeyCount", items->size());
  if (truncated && form == ListForm::kV2) {
    const std::string id = randomHex(kListingIdDigits);
    xml.add("NextContinuationToken", toBase64(id + Listing::shortForm(items->back().key)));
    call.listings.keep(id, std::move(*listing), reactor.now());
  } else if (truncated) {
    reply.addKey(form == ListForm::kV1 ? "NextMarker" : "NextKeyMarker",
                 markerOf(items->back().key));
    if (form == ListForm::kVersions) xml.add("NextVersionIdMarker", "null");
  }
  reply.addItems(*items);
  co_return co_await call.replyXml(xml.finish());
}

}  // namespace cairn::s3
