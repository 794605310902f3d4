// Multipart uploads. An upload is a directory in the bucket's work directory, and each part is a
// file in it, named by its number. So any gateway can continue any upload.
#include <algorithm>

#include "common/base/text.h"
#include "common/logging/log.h"
#include "tools/gateway/s3/assembly.h"
#include "tools/gateway/s3/call.h"
#include "tools/gateway/s3/checksum.h"
#include "tools/gateway/s3/slots.h"
#include "tools/gateway/s3/upload.h"
#include "tools/gateway/s3/xml_body.h"

namespace cairn::s3 {

namespace {

Task<Outcome<Upload>> uploadOf(Call& call) {
  auto work = co_await call.store.findDirectory(call.bucket->attr().ino, kWorkDirectory);
  CO_TRY(work);
  if (!*work) co_return noSuchUpload();
  auto upload = co_await findUpload(call.store, (*work)->ino,
                                    std::string(call.request.parameter("uploadId")));
  CO_TRY(upload);
  if (!*upload || (*upload)->record.key != call.request.key) co_return noSuchUpload();
  co_return std::move(**upload);
}

// Also returns the lock, which keeps other requests from completing or aborting the upload.
Task<Outcome<std::pair<Upload, File>>> lockedUploadOf(Call& call) {
  auto upload = co_await uploadOf(call);
  CO_TRY(upload);
  auto lock = co_await call.bucket->lockUpload(upload->id);
  CO_TRY(lock);
  upload = co_await uploadOf(call);  // the previous holder of the lock may have ended it
  CO_TRY(upload);
  co_return std::pair{std::move(*upload), std::move(*lock)};
}

// Checks that the request has the upload's customer key, or that neither has one.
Task<Outcome<void>> continueEncryption(Call& call, const Upload& upload) {
  const auto& envelope = upload.record.envelope;
  if (envelope && !(call.customerKey && envelope->accepts(*call.customerKey)))
    co_return refuse(kInvalidRequest,
                     "the upload began with a key from the client (SSE-C); send the same key");
  if (!envelope && call.customerKey)
    co_return refuse(kInvalidRequest,
                     "the upload began without a key from the client (SSE-C); send no key");
  co_return co_await call.requireEncryption(upload.record.encrypted);
}

struct PartDraft {
  Upload upload;
  uint64_t number;
  // placePart() sets the rest. The part's bytes go to `file` at `offset`.
  File file = {};
  uint64_t offset = 0;
  std::optional<SlotClaim> claim = {};
};

Task<Outcome<PartDraft>> beginPart(Call& call) {
  auto number = call.request.partNumber();
  CO_TRY(number);
  auto upload = co_await uploadOf(call);
  CO_TRY(upload);
  CO_TRY(co_await continueEncryption(call, *upload));
  co_return PartDraft{std::move(*upload), *number};
}

// `length` is 0 if it is unknown.
Task<Outcome<void>> placePart(Call& call, PartDraft& part, uint64_t length) {
  auto claim = co_await claimSlot(call, part.upload, part.number, length);
  CO_TRY(claim);
  part.claim = std::move(*claim);
  if (part.claim) {
    part.file = part.claim->file;
    part.offset = part.claim->slot.offset;
    co_return Outcome<void>{};
  }
  auto file = co_await call.store.draft(part.upload.directory);
  CO_TRY(file);
  if (!*file) co_return noSuchUpload();
  part.file = std::move(*file);
  co_return Outcome<void>{};
}

Writer writerOf(Call& call, const PartDraft& part) {
  Writer writer(call.store, part.file, part.offset);
  if (call.customerKey)
    writer.encrypt(*call.customerKey, *part.upload.record.envelope, part.number);
  return writer;
}

// Returns the attributes of the file that has the part's name.
Task<Outcome<Attr>> publishPart(Call& call, PartDraft part, Record record) {
  const InodeId upload = part.upload.directory.ino;
  if (part.claim) {
    CO_TRY(co_await publishSlot(call.store, upload, part.number, *part.claim, std::move(record)));
    co_return part.claim->placeholder;
  }
  auto sealed = co_await call.store.seal(part.file, std::move(record));
  CO_TRY(sealed);
  auto published =
      co_await call.bucket->publishIn(part.file, upload, std::to_string(part.number), {});
  CO_TRY(published);
  if (!*published) co_return noSuchUpload();
  co_return sealed->attr;
}

Task<Outcome<std::string>> copyIntoPart(Call& call) {
  auto part = co_await beginPart(call);
  CO_TRY(part);
  auto source = co_await call.copySource();
  CO_TRY(source);
  ByteRange range{0, source->size()};
  if (const auto header = call.request.header("x-amz-copy-source-range"); !header.empty()) {
    auto asked = parseRange(header, source->size());
    CO_TRY(asked);
    if (*asked) range = **asked;
    if (!*asked || header != "bytes=" + std::to_string(range.offset) + "-" +
                                 std::to_string(range.offset + range.length - 1))
      co_return refuse(kInvalidArgument,
                       "x-amz-copy-source-range must be bytes=FIRST-LAST, inside the source");
  }
  CO_TRY(co_await placePart(call, *part, range.length));
  auto record = co_await call.rewrite(*source, range, writerOf(call, *part), {});
  CO_TRY(record);
  auto published = co_await publishPart(call, std::move(*part), *record);
  CO_TRY(published);
  co_return Xml("CopyPartResult")
      .add("LastModified", xmlDate(published->mtimeNs))
      .add("ETag", inQuotes(record->etag))
      .finish();
}

// The MD5 of the parts' MD5s, then their number.
std::string etagOfParts(const std::vector<ChosenPart>& parts) {
  std::string hashes;
  for (const ChosenPart& part : parts) hashes += fromHex(part.etag).value_or("");
  return toHex(Digest::of(Digest::Kind::kMd5, hashes)) + "-" + std::to_string(parts.size());
}

// `version` is the id from Call::announceVersion().
Task<Outcome<Record>> joinParts(Call& call, Upload upload, std::vector<ChosenPart> parts,
                                std::string version) {
  Store& store = call.store;
  // Many clients complete an upload without its key.
  if (call.customerKey || !upload.record.envelope)
    CO_TRY(co_await continueEncryption(call, upload));
  Record record{.etag = etagOfParts(parts),
                .upload = upload.id,
                .headers = upload.record.headers,
                .tags = upload.record.tags,
                .encrypted = call.encrypted};
  record.version = std::move(version);
  auto protection = co_await protectionOf(store, upload.directory.ino);
  CO_TRY(protection);
  const bool announced = std::erase_if(record.headers, [](const HttpField& f) {
                           return f.name == kChecksumType;
                         }) != 0;
  auto checksum = checksumHeader(call.request.headers);
  const bool ofBytes = announced || call.request.header(kChecksumType) == kFullObject ||
                       (checksum && Digest::ofHeader(checksum->name) == Digest::Kind::kCrc64Nvme);
  if (checksum && ofBytes && upload.record.envelope && !call.customerKey)
    co_return refuse(
        kInvalidRequest,
        checksum->name + " can only be verified with the upload's key (SSE-C); send it");
  auto draft = co_await assemble(call, std::move(upload), std::move(parts), {checksum, ofBytes});
  CO_TRY(draft);
  record.plainSize = draft->plainSize;
  if (draft->checksum && !record.plainSize) record.headers.push_back(*draft->checksum);
  CO_TRY(co_await store.setAttribute(draft->file->attr.ino, kPartTableXattr,
                                     draft->parts.encode(record.etag)));
  CO_TRY(co_await call.storeAnnounced(kUploadCompleted, draft->file, record, *protection));
  co_return record;
}

// The first attempt may have failed between storing the object and queuing its event.
Task<Outcome<void>> repeatCompletionEvent(Call& call, Object object) {
  auto notice = co_await call.prepareEvents(kUploadCompleted, call.request.key);
  CO_TRY(notice);
  if (notice->empty()) co_return Outcome<void>{};
  auto still = co_await call.bucket->object(call.request.key, false);
  if (!still && still.error().code != kNoSuchKey) co_return fail(still.error());
  if (!still || still->attr.ino != object.attr.ino) co_return keepsChanging();
  co_return co_await notice->queue(kUploadCompleted,
                                   {object.record.version, object.record.etag, object.size()});
}

Task<Outcome<std::string>> complete(Call& call) {
  const Request& request = call.request;
  auto parts = parseChosenParts(call.body);
  CO_TRY(parts);
  const std::string etag = etagOfParts(*parts);
  Record announced;  // the reply may begin during the wait for the lock
  CO_TRY(co_await call.announceVersion(announced));
  auto locked = co_await lockedUploadOf(call);
  if (!locked && locked.error().code != kNoSuchUpload) co_return fail(locked.error());
  // A client repeats this request if the reply is lost or late, so the object may exist already.
  auto object = co_await call.bucket->object(request.key, false);
  if (!object && object.error().code != kNoSuchKey) co_return fail(object.error());
  const bool completed = object && object->record.upload == request.parameter("uploadId");
  if (completed && object->record.etag != etag) co_return noSuchUpload();
  Outcome<Record> record;
  if (!completed) {
    CO_TRY(locked);
    record = co_await joinParts(call, locked->first, std::move(*parts), announced.version);
    CO_TRY(record);
  } else {
    record = object->record;
    if (call.http.replying() && record->version != announced.version)
      co_return refuse(kUnavailable,
                       "another request has completed the upload; repeat this one to get the "
                       "version id");
    call.xmlFields = versionFields(record->version);
    CO_TRY(co_await repeatCompletionEvent(call, *object));
    // The object exists, so an error only omits the header.
    if (object->record.encrypted) (void)co_await call.requireEncryption(true);
  }
  if (locked) {
    auto removed = co_await removeUpload(call.store, locked->first.work, locked->first.id);
    if (!removed)
      call.store.env.log.warning("the parts of a completed upload remain; abort the upload",
                                 {{"key", request.path}, {"reason", removed.error().message}});
  }
  Xml xml("CompleteMultipartUploadResult");
  if (const auto sum = checksumHeader(record->headers))
    addChecksum(xml, *sum).add("ChecksumType", checksumType(*sum));
  co_return xml.add("Location", percentEncoded(request.path, "/"))
      .add("Bucket", request.bucket)
      .add("Key", request.key)
      .add("ETag", inQuotes(etag))
      .finish();
}

}  // namespace

Task<Outcome<void>> createUpload(Call& call) {
  Store& store = call.store;
  auto record = co_await call.newRecord();
  CO_TRY(record);
  auto protection = co_await call.protection();
  CO_TRY(protection);
  record->key = call.request.key;
  if (call.customerKey) record->envelope = ssec::Envelope::fresh(*call.customerKey);
  record->storageClass = call.askedClass();
  if (call.request.header(kChecksumType) == kFullObject)
    record->headers.push_back({kChecksumType, kFullObject});
  // Refuses a bad key or a removed pool before the parts are sent.
  CO_TRY(co_await call.draftIn(record->storageClass));
  auto work = co_await call.bucket->workDirectory();
  CO_TRY(work);
  const std::string id =
      newUploadId(store.fs.mdsTimeNs(), call.slots, call.customerKey.has_value());
  // Makes the lock file while there is room: a full bucket must be able to abort its uploads.
  CO_TRY(co_await call.bucket->lockUpload(id));
  auto made = co_await store.fs.mkdir(work->ino, id, 0700, store.makerIn(*work));
  CO_TRY(made);
  CO_TRY(co_await call.classes.assign(store, *made, record->storageClass));
  CO_TRY(co_await protect(store, made->ino, {}, *protection));
  if (call.slots) CO_TRY(co_await store.setAttribute(made->ino, kSlotsXattr, "1"));
  CO_TRY(co_await store.fs.setxattr(made->ino, kRecordXattr, record->encode(), 0, false,
                                    store.caller));
  for (const char* name : {"x-amz-checksum-algorithm", kChecksumType})
    if (const std::string value(call.request.header(name)); !value.empty())
      call.xmlFields.push_back({name, value});
  co_return co_await call.replyXml(Xml("InitiateMultipartUploadResult")
                                       .add("Bucket", call.request.bucket)
                                       .add("Key", record->key)
                                       .add("UploadId", id)
                                       .finish());
}

Task<Outcome<void>> putPart(Call& call) {
  auto part = co_await beginPart(call);
  CO_TRY(part);
  CO_TRY(co_await placePart(call, *part, call.payload.length().value_or(0)));
  auto record = co_await call.receive(writerOf(call, *part), {});
  CO_TRY(record);
  CO_TRY(co_await publishPart(call, std::move(*part), *record));
  co_return co_await call.reply(200, call.receipt(*record));
}

Task<Outcome<void>> copyPart(Call& call) {
  return call.replyWhenDone(copyIntoPart(call));
}

Task<Outcome<void>> completeUpload(Call& call) {
  return call.replyWhenDone(complete(call));
}

Task<Outcome<void>> abortUpload(Call& call) {
  auto locked = co_await lockedUploadOf(call);
  CO_TRY(locked);
  CO_TRY(co_await removeUpload(call.store, locked->first.work, locked->first.id));
  co_return co_await call.reply(204);
}

Task<Outcome<void>> listParts(Call& call) {
  const Request& request = call.request;
  auto most = request.limit("max-parts", 1000);
  CO_TRY(most);
  const uint64_t after = gateway::wholeNumber(request.parameter("part-number-marker")).value_or(0);
  auto upload = co_await uploadOf(call);
  CO_TRY(upload);
  // An interrupted completion leaves some of the parts, and a client must not resume from those.
  auto object = co_await call.bucket->object(request.key, false);
  if (!object && object.error().code != kNoSuchKey) co_return fail(object.error());
  if (object && object->record.upload == upload->id) co_return noSuchUpload();
  auto entries = co_await call.store.entries(upload->directory.ino);
  CO_TRY(entries);
  std::vector<uint64_t> numbers;
  for (const Store::Entry& entry : *entries)
    if (const auto number = gateway::wholeNumber(entry.name); number > after)
      numbers.push_back(*number);
  std::ranges::sort(numbers);
  auto storageClass = co_await call.classes.classOf(upload->directory);
  CO_TRY(storageClass);
  auto slotFile = co_await call.store.find(upload->directory.ino, kSlotFile);
  CO_TRY(slotFile);

  Xml xml("ListPartsResult");
  xml.add("Bucket", request.bucket).add("Key", request.key).add("UploadId", upload->id);
  xml.add("PartNumberMarker", after).add("MaxParts", *most).add("StorageClass", *storageClass);
  xml.add("IsTruncated", numbers.size() > *most && *most != 0 ? "true" : "false");
  numbers.resize(std::min(numbers.size(), *most));
  if (!numbers.empty()) xml.add("NextPartNumberMarker", numbers.back());
  for (const uint64_t number : numbers) {
    auto part = co_await call.store.object(upload->directory.ino, std::to_string(number), false);
    CO_TRY(part);
    if (!*part) continue;
    // A client that resumes the upload must send a part again if its slot file is gone.
    const auto& slot = (*part)->record.slot;
    if (slot && (!*slotFile || (*slotFile)->ino != slot->file)) continue;
    xml.open("Part").add("PartNumber", number).add("LastModified", xmlDate((*part)->attr.mtimeNs));
    if (const auto sum = checksumHeader((*part)->record.headers)) addChecksum(xml, *sum);
    xml.add("ETag", inQuotes((*part)->record.etag))
        .add("Size", slot ? slot->length : (*part)->size())
        .close();
  }
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> listUploads(Call& call) {
  const Request& request = call.request;
  const std::string_view prefix = request.parameter("prefix"),
                         cutAt = request.parameter("delimiter");
  auto most = request.limit("max-uploads", 1000);
  CO_TRY(most);
  auto uploads = co_await allUploads(call.store, call.bucket->attr().ino);
  CO_TRY(uploads);
  const bool encoded = request.parameter("encoding-type") == "url";
  const auto shown = [encoded](std::string_view key) {
    return encoded ? percentEncoded(key, "/") : std::string(key);
  };
  Xml xml("ListMultipartUploadsResult");
  xml.add("Bucket", request.bucket).add("Prefix", shown(prefix)).add("MaxUploads", *most);
  if (encoded) xml.add("EncodingType", "url");
  std::string lastKey(request.parameter("key-marker")),
      lastId(request.parameter("upload-id-marker"));
  uint64_t count = 0;
  bool truncated = false;
  for (const Upload& upload : *uploads) {
    std::string key = upload.record.key, id = upload.id;
    if (!key.starts_with(prefix)) continue;
    if (const size_t cut = key.find(cutAt, prefix.size()); !cutAt.empty() && cut != key.npos) {
      key.resize(cut + cutAt.size());
      id.clear();  // a common prefix
    }
    if (key < lastKey || (key == lastKey && (lastId.empty() || id <= lastId))) continue;
    truncated = count++ == *most;
    if (truncated) break;
    if (id.empty()) {
      xml.open("CommonPrefixes").add("Prefix", shown(key));
    } else {
      auto storageClass = co_await call.classes.classOf(upload.directory);
      CO_TRY(storageClass);
      xml.open("Upload").add("Key", shown(key)).add("UploadId", id);
      xml.add("StorageClass", *storageClass).add("Initiated", xmlDate(upload.startedNs()));
      addOwner(xml, "Initiator");
      addOwner(xml);
    }
    xml.close();
    lastKey = key;
    lastId = id;
  }
  xml.add("IsTruncated", truncated && *most != 0 ? "true" : "false");
  if (truncated) xml.add("NextKeyMarker", shown(lastKey)).add("NextUploadIdMarker", lastId);
  co_return co_await call.replyXml(xml.finish());
}

}  // namespace cairn::s3
