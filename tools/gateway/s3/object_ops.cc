// The operations on whole objects.
#include <algorithm>
#include <set>

#include "tools/gateway/s3/call.h"
#include "tools/gateway/s3/checksum.h"
#include "tools/gateway/s3/part_table.h"
#include "tools/gateway/s3/ssec/reading.h"
#include "tools/gateway/s3/xml_body.h"

namespace cairn::s3 {

namespace {

// Requires: the object is open, so that its inode stays if another request replaces the key.
Task<Outcome<PartTable>> partTableOf(Store& store, const Object& object) {
  if (!object.file || !object.record.etag.contains('-')) co_return PartTable{};
  auto stored = co_await store.attribute(object.attr.ino, kPartTableXattr);
  CO_TRY(stored);
  auto parts = PartTable::decode(*stored, object.record.etag, object.size());
  // If part 1 is empty, the AWS CRT reports an empty object and reads no other part.
  if (parts.count() > 1 && parts.range(1).length == 0) co_return PartTable{};
  co_return parts;
}

// The bytes that a GET or a HEAD asks for.
struct Excerpt {
  std::optional<ByteRange> range;  // not set for the whole object
  std::optional<HttpField> checksum;
  uint64_t partsCount = 0;  // 0 unless the bytes are a part from the part table
};

Outcome<Excerpt> excerptByRange(const Request& request, const Object& object) {
  if (gateway::rangeApplies(request.headers, object.record.etag, object.attr.mtimeNs)) {
    auto range = parseRange(request.header("range"), object.size());
    TRY(range);
    if (*range) return Excerpt{*range, std::nullopt};
  }
  return Excerpt{std::nullopt, checksumHeader(object.record.headers)};
}

// An object without a part table is one part.
Task<Outcome<Excerpt>> excerptByPart(Call& call, const Object& object) {
  auto number = call.request.partNumber();
  CO_TRY(number);
  if (!call.request.header("range").empty())
    co_return refuse(kInvalidRequest, "send either partNumber or a Range header");
  auto parts = co_await partTableOf(call.store, object);
  CO_TRY(parts);
  const uint64_t last = std::max<uint64_t>(parts->count(), 1);
  if (*number > last)
    co_return refuse(kInvalidPartNumber, "the object ends with part " + std::to_string(last));
  Excerpt part{ByteRange{0, object.size()}, std::nullopt};
  if (parts->count() != 0) part = {parts->range(*number), parts->checksum(*number), last};
  // A client verifies the checksum of a part, and cannot do that with a composite one.
  if (const auto sum = checksumHeader(object.record.headers);
      last == 1 && sum && !isComposite(*sum))
    part.checksum = sum;
  co_return part;
}

// The stored headers, with the changes that response-* parameters ask for.
Outcome<HttpFields> headersOf(const Request& request, const Object& object,
                              const Excerpt& excerpt) {
  HttpFields fields = object.record.headers;
  const auto ofObject = checksumHeader(fields);
  std::erase_if(fields, [](const HttpField& f) { return Digest::ofHeader(f.name).has_value(); });
  if (excerpt.checksum && request.header("x-amz-checksum-mode") == "ENABLED") {
    fields.push_back(*excerpt.checksum);
    if (ofObject) fields.push_back({kChecksumType, checksumType(*ofObject)});
  }
  if (excerpt.partsCount != 0)
    fields.push_back({"x-amz-mp-parts-count", std::to_string(excerpt.partsCount)});
  for (const std::string_view name : kStoredHeaders) {
    const std::string_view value = request.parameter("response-" + std::string(name));
    if (value.empty()) continue;
    if (!gateway::fitsHttpField(value))
      return refuse(kInvalidArgument, "response-" + std::string(name) + " has a control character");
    std::erase_if(fields, [name](const HttpField& f) { return f.name == name; });
    fields.push_back({std::string(name), std::string(value)});
  }
  if (gateway::valueOf(fields, "content-type").empty())
    fields.push_back({"content-type", "application/octet-stream"});
  if (!object.record.tags.empty())
    fields.push_back({"x-amz-tagging-count", std::to_string(object.record.tags.size())});
  fields.push_back({"Accept-Ranges", "bytes"});
  return fields;
}

// Adds one page of the table.
Outcome<void> addObjectParts(Xml& xml, const Request& request, const PartTable& parts) {
  constexpr uint64_t kPartsInPage = 1000;
  const auto numberIn = [&request](std::string_view name, uint64_t absent) {
    return request.header(name).empty() ? absent : gateway::wholeNumber(request.header(name));
  };
  const auto asked = numberIn("x-amz-max-parts", kPartsInPage),
             marker = numberIn("x-amz-part-number-marker", 0);
  if (!asked || !marker)
    return refuse(kInvalidArgument,
                  "x-amz-max-parts and x-amz-part-number-marker must be numbers, 0 or more");
  if (parts.count() == 0) return {};
  const uint64_t most = std::min(*asked, kPartsInPage), after = std::min(*marker, parts.count()),
                 last = std::min(after + most, parts.count());
  xml.open("ObjectParts").add("PartsCount", parts.count()).add("MaxParts", most);
  xml.add("PartNumberMarker", *marker).add("NextPartNumberMarker", last);
  xml.add("IsTruncated", last < parts.count() && most != 0 ? "true" : "false");
  for (uint64_t number = after + 1; number <= last; ++number) {
    xml.open("Part").add("PartNumber", number).add("Size", parts.range(number).length);
    if (const auto sum = parts.checksum(number)) addChecksum(xml, *sum);
    xml.close();
  }
  xml.close();
  return {};
}

Outcome<std::set<std::string>> askedAttributes(const Request& request) {
  const std::set<std::string> known{"Checksum", "ETag", "ObjectParts", "ObjectSize",
                                    "StorageClass"};
  std::set<std::string> asked;
  for (const auto& [name, value] : request.headers)
    if (name == "x-amz-object-attributes")
      for (const std::string& one : split(value, ',')) asked.emplace(gateway::withoutBlanks(one));
  if (asked.empty() || !std::ranges::includes(known, asked))
    return refuse(kInvalidArgument,
                  "x-amz-object-attributes must list some of Checksum, ETag, ObjectParts, "
                  "ObjectSize and StorageClass");
  return asked;
}

Task<Outcome<std::string>> copyWhole(Call& call) {
  const std::string& key = call.request.key;
  constexpr const char *kMetadata = "x-amz-metadata-directive",
                       *kTagging = "x-amz-tagging-directive";
  for (const char* name : {kMetadata, kTagging}) {
    const std::string_view directive = call.request.header(name);
    if (!directive.empty() && directive != "COPY" && directive != "REPLACE")
      co_return refuse(kInvalidArgument, std::string(name) + " must be COPY or REPLACE");
  }
  auto protection = co_await call.protection();
  CO_TRY(protection);
  const bool withTags = call.request.header(kTagging) != "REPLACE";
  auto source = co_await call.copySource(withTags);
  CO_TRY(source);
  auto record = co_await call.newRecord();
  CO_TRY(record);
  if (call.request.header(kMetadata) != "REPLACE") {
    // As at Amazon, a redirect always comes from the request.
    std::erase_if(record->headers, [](const HttpField& f) { return f.name != kRedirectHeader; });
    for (const HttpField& field : source->record.headers)
      if (field.name != kRedirectHeader) record->headers.push_back(field);
  }
  if (withTags) record->tags = source->record.tags;
  record->etag = source->record.etag;
  if (key.ends_with('/') && source->size() == 0) {
    if (source->record.plainSize) record->etag = toHex(Digest::of(Digest::Kind::kMd5, ""));
    CO_TRY(co_await call.storeDirectory(kObjectCopied, *record));
  } else {
    CO_TRY(co_await call.announceVersion(*record));
    auto draft = co_await call.draftIn(call.askedClass());
    CO_TRY(draft);
    if (call.customerKey || source->record.plainSize) {
      record =
          co_await call.rewrite(*source, {0, source->size()},
                                Writer::ofObject(call.store, *draft, call.customerKey), *record);
      CO_TRY(record);
    } else {
      CO_TRY(co_await call.copy(*source, *draft, 0));
      // The copy has the ETag of its source, so it needs the same parts.
      auto parts = co_await partTableOf(call.store, *source);
      CO_TRY(parts);
      if (parts->count() != 0)
        CO_TRY(co_await call.store.setAttribute((*draft)->attr.ino, kPartTableXattr,
                                                parts->encode(record->etag)));
    }
    CO_TRY(co_await call.storeAnnounced(kObjectCopied, *draft, *record, *protection));
  }
  co_return Xml("CopyObjectResult")
      .add("LastModified", xmlDate(call.store.fs.mdsTimeNs()))
      .add("ETag", inQuotes(record->etag))
      .finish();
}

Task<Outcome<Record>> storePayload(Call& call, EventKind kind) {
  const std::string& key = call.request.key;
  auto record = co_await call.newRecord();
  CO_TRY(record);
  auto protection = co_await call.protection();
  CO_TRY(protection);
  if (key.ends_with('/')) {
    auto piece = co_await call.payload.next();
    CO_TRY(piece);
    if (!piece->empty())
      co_return refuse(kInvalidArgument, "a key that ends in a slash is a directory: PUT it empty");
    record->etag = toHex(call.payload.md5());
    CO_TRY(co_await call.storeDirectory(kind, *record));
    co_return record;
  }
  auto draft = co_await call.draftIn(call.askedClass());
  CO_TRY(draft);
  record = co_await call.receive(Writer::ofObject(call.store, *draft, call.customerKey),
                                 std::move(*record));
  CO_TRY(record);
  auto id = co_await call.storeFile(kind, *draft, *record, *protection);
  CO_TRY(id);
  record->version = std::move(*id);
  co_return record;
}

// An absent key has an event too: the request may repeat one that failed just before its event.
Task<Outcome<Version>> removeAndNotify(Call& call, std::string key, std::string id,
                                       Conditions conditions) {
  auto notice =
      co_await call.prepareEvents(kObjectDeleted | (id.empty() ? kDeletedByMarker : 0), key);
  CO_TRY(notice);
  auto version = co_await removeObject(*call.bucket, key, id, std::move(conditions),
                                       call.bypassesGovernance());
  CO_TRY(version);
  const EventKind kind = id.empty() && version->marker ? kDeletedByMarker : kObjectDeleted;
  CO_TRY(co_await notice->queue(kind, {version->id}));
  co_return version;
}

// PyArrow deletes a tree by naming its files and directories in any order. Hadoop names only
// directories, the parents of each file that it has written; these must stay.
bool namesFileBelow(const Deletions& asked, std::string_view key) {
  return key.ends_with('/') && std::ranges::any_of(asked.entries, [key](const auto& other) {
           return other.key.starts_with(key) && !other.key.ends_with('/');
         });
}

Task<Outcome<Version>> removeListed(Call& call, const Deletions::Entry& entry, bool onceEmpty) {
  CO_TRY(call.rights.check(call.named, "DeleteObject", entry.key, !entry.version.empty()));
  if (!entry.etag.empty() && entry.etag != "*")
    CO_TRY(call.rights.check(call.named, "GetObject", entry.key, !entry.version.empty()));
  Conditions conditions{
      .ifMatch = entry.etag, .onceEmpty = onceEmpty, .clientGone = call.conditions().clientGone};
  co_return co_await removeAndNotify(call, entry.key, entry.version, std::move(conditions));
}

}  // namespace

Task<Outcome<void>> getObject(Call& call) {
  const bool byPart = call.request.has("partNumber");
  const bool open = call.request.method == "GET" || call.customerKey || byPart;
  auto versioning = Versioning::decode(call.named.versioning);
  CO_TRY(versioning);
  auto object =
      co_await findObject(*call.bucket, *versioning, call.request.key, call.versionId(), open);
  CO_TRY(object);
  CO_TRY(co_await ssec::unlock(call.store, *object, call.customerKey));
  HttpFields version = versionFields(object->record.version);
  if (call.customerKey) call.customerKey->addTo(version);
  version.push_back({"ETag", inQuotes(object->record.etag)});
  version.push_back({"Last-Modified", httpDate(object->attr.mtimeNs)});
  if (!call.request.has("response-content-type"))
    guessType(object->record, call.request.key, object->attr);
  const auto may = [&call](Action action) {
    return call.rights.check(call.named, action, call.request.key, call.request.has("versionId"));
  };
  if (!object->record.tags.empty() && !may("GetObjectTagging")) object->record.tags.clear();
  if (versioning->locked()) {
    auto protection = co_await protectionOf(call.store, object->attr.ino);
    CO_TRY(protection);
    if (!may("GetObjectRetention")) protection->retention = {};
    if (!may("GetObjectLegalHold")) protection->legalHold = false;
    protection->addTo(version);
  }
  auto modified = wanted(call.request, "", *object);
  CO_TRY(modified);
  if (!*modified) co_return co_await call.reply(304, version);

  Outcome<Excerpt> excerpt;
  if (byPart)
    excerpt = co_await excerptByPart(call, *object);
  else
    excerpt = excerptByRange(call.request, *object);
  CO_TRY(excerpt);
  auto fields = headersOf(call.request, *object, *excerpt);
  CO_TRY(fields);
  auto storageClass = co_await call.classes.classOf(object->attr);
  CO_TRY(storageClass);
  if (*storageClass != kStandardClass) fields->push_back({kClassHeader, *storageClass});
  // The record is no proof: a mirror may have copied it to a cluster that does not encrypt.
  if (object->record.encrypted && co_await call.encryption.confirm())
    fields->push_back({kEncryptionHeader, kAes256});
  fields->insert(fields->end(), version.begin(), version.end());
  // Content-Range cannot describe an empty part.
  if (excerpt->range && excerpt->range->length == 0)
    co_return co_await call.reply(200, std::move(*fields));
  co_return co_await replyObject(call.store, call.http, excerpt->range ? 206 : 200,
                                 std::move(*fields), *object, excerpt->range);
}

Task<Outcome<void>> getAttributes(Call& call) {
  const Request& request = call.request;
  CO_TRY(
      call.rights.check(call.named, "GetObjectAttributes", request.key, request.has("versionId")));
  auto asked = askedAttributes(request);
  CO_TRY(asked);
  auto object = co_await call.object(asked->contains("ObjectParts"));
  CO_TRY(object);
  CO_TRY(co_await ssec::unlock(call.store, *object, call.customerKey));
  call.xmlFields = versionFields(object->record.version);
  call.xmlFields.push_back({"Last-Modified", httpDate(object->attr.mtimeNs)});
  auto modified = wanted(request, "", *object);
  CO_TRY(modified);
  if (!*modified) co_return co_await call.reply(304, call.xmlFields);
  Xml xml("GetObjectAttributesResponse");
  if (asked->contains("ETag")) xml.add("ETag", object->record.etag);
  if (const auto sum = checksumHeader(object->record.headers); sum && asked->contains("Checksum"))
    addChecksum(xml.open("Checksum"), *sum).add("ChecksumType", checksumType(*sum)).close();
  if (asked->contains("ObjectParts")) {
    auto parts = co_await partTableOf(call.store, *object);
    CO_TRY(parts);
    CO_TRY(addObjectParts(xml, request, *parts));
  }
  if (asked->contains("StorageClass")) {
    auto storageClass = co_await call.classes.classOf(object->attr);
    CO_TRY(storageClass);
    xml.add("StorageClass", *storageClass);
  }
  if (asked->contains("ObjectSize")) xml.add("ObjectSize", object->size());
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> putObject(Call& call) {
  auto record = co_await storePayload(call, kObjectPut);
  CO_TRY(record);
  co_return co_await call.reply(200, call.receipt(*record));
}

Task<Outcome<void>> postObject(Call& call) {
  auto record = co_await storePayload(call, kObjectPosted);
  CO_TRY(record);
  const Request& request = call.request;
  const std::string etag = inQuotes(record->etag);
  HttpFields fields = call.receipt(*record);
  if (std::string next(request.header("success_action_redirect")); !next.empty()) {
    const size_t end = std::min(next.find('#'), next.size());
    next.insert(end, (next.find('?') < end ? "&bucket=" : "?bucket=") +
                         percentEncoded(request.bucket) + "&key=" + percentEncoded(request.key) +
                         "&etag=" + percentEncoded(etag));
    fields.push_back({"Location", next});
    co_return co_await call.reply(303, fields);
  }
  const std::string path = request.path + (request.path.ends_with('/') ? "" : "/") + request.key;
  const std::string url = (call.rights.tls ? "https://" : "http://") +
                          std::string(call.http.head().field("host")) + percentEncoded(path, "/");
  fields.push_back({"Location", url});
  const std::string_view status = request.header("success_action_status");
  if (status != "201") co_return co_await call.reply(status == "200" ? 200 : 204, fields);
  call.xmlFields = std::move(fields);
  Xml xml("PostResponse", "");
  xml.add("Location", url).add("Bucket", request.bucket).add("Key", request.key).add("ETag", etag);
  co_return co_await call.replyXml(xml.finish(), 201);
}

Task<Outcome<void>> copyObject(Call& call) {
  return call.replyWhenDone(copyWhole(call));
}

Task<Outcome<void>> deleteObject(Call& call) {
  auto version =
      co_await removeAndNotify(call, call.request.key, call.versionId(), call.conditions());
  CO_TRY(version);
  co_return co_await call.reply(204, versionFields(version->id, version->marker));
}

Task<Outcome<void>> deleteObjects(Call& call) {
  constexpr size_t kAtOnce = 32;  // concurrent changes share the flushes of the MDS's log
  auto asked = parseDeletions(call.body);
  CO_TRY(asked);
  Xml xml("DeleteResult");
  for (std::span rest = asked->entries; !rest.empty();) {
    const auto batch = rest.first(std::min(rest.size(), kAtOnce));
    rest = rest.subspan(batch.size());
    std::vector<Task<Outcome<Version>>> running;
    for (const Deletions::Entry& entry : batch)
      running.push_back(removeListed(call, entry, namesFileBelow(*asked, entry.key)));
    const auto results = co_await whenAll(call.store.env.reactor, std::move(running));
    for (size_t i = 0; i < batch.size(); ++i) {
      if (results[i] && asked->quiet) continue;
      xml.open(results[i] ? "Deleted" : "Error").add("Key", batch[i].key);
      if (!batch[i].version.empty()) xml.add("VersionId", batch[i].version);
      if (results[i] && results[i]->marker)
        xml.add("DeleteMarker", "true").add("DeleteMarkerVersionId", results[i]->id);
      if (!results[i])
        xml.add("Code", results[i].error().code.name).add("Message", results[i].error().message);
      xml.close();
    }
  }
  co_return co_await call.replyXml(xml.finish());
}

}  // namespace cairn::s3
