#include "tools/gateway/s3/call.h"

#include "common/base/text.h"
#include "tools/gateway/s3/ssec/reading.h"

namespace cairn::s3 {

namespace {

constexpr Duration kBlankEvery = 5s;
constexpr const char* kVersionHeader = "x-amz-version-id";

HttpFields documentFields(Env& env, HttpFields more) {
  more.push_back({"Content-Type", "application/xml"});
  return replyFields(env, std::move(more));
}

Task<void> sendBlanks(Env& env, gateway::HttpConnection& http, const HttpFields& fields,
                      Event& done) {
  std::string text(kXmlDeclaration);
  while (!co_await done.waitFor(kBlankEvery)) {
    if (!http.replying()) http.beginReply(200, documentFields(env, fields), std::nullopt);
    if (!co_await http.send({{text.data(), text.size()}})) co_return;
    text = " ";
  }
}

Task<void> sendDocument(Env& env, gateway::HttpConnection& http, int status, HttpFields fields,
                        std::string document) {
  if (!http.replying())
    co_await http.reply(status, documentFields(env, fields),
                        std::string(kXmlDeclaration) + document);
  else if (co_await http.send({{document.data(), document.size()}}))
    co_await http.endReply();
}

}  // namespace

std::unexpected<Fault> gatewayStops() {
  return refuse(kUnavailable, "the gateway is stopping");
}

void recordSender(gateway::HttpConnection& http, const Account& sender) {
  http.record().account = sender.name;
  http.record().roleUser = sender.user;
}

HttpFields replyFields(Env& env, HttpFields more) {
  more.push_back({"Date", httpDate(env.reactor.wallNow())});
  more.push_back({"Server", "Cairn"});
  return more;
}

Task<void> replyFault(Env& env, gateway::HttpConnection& http, Fault fault) {
  http.record().error = fault.code.name;
  // A fault in the middle of an object's data ends the connection, so the client sees a short body.
  if (http.replying() && http.head().method == "GET") co_return;
  Xml xml("Error", "");
  xml.add("Code", fault.code.name).add("Message", printable(fault.message));
  xml.add("Resource", http.head().path);
  if (fault.objectSize) xml.add("ActualObjectSize", *fault.objectSize);
  if (fault.condition != nullptr) xml.add("Condition", fault.condition);
  co_await sendDocument(env, http, fault.code.status, versionFields(fault.marker, true),
                        xml.finish());
}

Task<Outcome<void>> replyObject(Store& store, gateway::HttpConnection& http, int status,
                                HttpFields fields, const Object& object,
                                std::optional<ByteRange> part) {
  ByteRange range = part.value_or(ByteRange{0, object.size()});
  const uint64_t length = range.length;
  if (part) fields.push_back(gateway::contentRange(range, object.size()));
  if (http.head().method == "HEAD") range.length = 0;
  // The first piece is read before the reply begins, so that its failure gets a status.
  do {
    Outcome<std::vector<Buffer>> pieces;
    if (range.length != 0) pieces = co_await store.read(object, range);
    CO_TRY(pieces);
    if (!http.replying())
      http.beginReply(status, replyFields(store.env, std::move(fields)), length);
    std::vector<iovec> data;
    for (const Buffer& piece : *pieces) data.push_back(piece.iov());
    if (!co_await http.send(std::move(data))) break;  // a client may leave at any time
  } while (range.length != 0 && !http.stopped());
  co_return Outcome<void>{};
}

Task<void> replyPreflight(Env& env, gateway::HttpConnection& http, const Cors& cors,
                          const Request& request) {
  auto fields = cors.preflight(request);
  return fields ? http.reply(200, replyFields(env, *fields))
                : replyFault(env, http, fields.error());
}

HttpFields versionFields(const std::string& id, bool marker) {
  HttpFields fields;
  if (!id.empty()) fields.push_back({kVersionHeader, id});
  if (!id.empty() && marker) fields.push_back({"x-amz-delete-marker", "true"});
  return fields;
}

std::string inQuotes(std::string_view etag) {
  return '"' + std::string(etag) + '"';
}

void addOwner(Xml& xml, std::string_view name) {
  xml.open(name).add("ID", "cairn").add("DisplayName", "cairn").close();
}

Outcome<bool> wanted(const Request& request, const std::string& prefix, const Object& object) {
  const auto verdict =
      gateway::testConditions(request.headers, object.record.etag, object.attr.mtimeNs, prefix);
  if (verdict == gateway::Verdict::kFailed)
    return refuse(kPreconditionFailed, "the object has the ETag " + object.record.etag +
                                           ", and was modified at " + xmlDate(object.attr.mtimeNs));
  return verdict == gateway::Verdict::kMet;
}

Outcome<void> Call::readCustomerKey() {
  auto key = CustomerKey::ofRequest(request, kKeyHeaders);
  TRY(key);
  customerKey = std::move(*key);
  return {};
}

Task<Outcome<void>> Call::reply(int status, HttpFields fields) {
  co_await http.reply(status, replyFields(store.env, std::move(fields)));
  co_return Outcome<void>{};
}

Task<Outcome<void>> Call::replyXml(std::string document, int status) {
  co_await sendDocument(store.env, http, status, xmlFields, std::move(document));
  co_return Outcome<void>{};
}

Task<Outcome<void>> Call::replyWhenDone(Task<Outcome<std::string>> work) {
  Event done(store.env.reactor);
  TaskScope blanks(store.env.reactor);
  blanks.spawn(sendBlanks(store.env, http, xmlFields, done));
  auto document = co_await std::move(work);
  done.set();
  co_await blanks.join();
  CO_TRY(document);
  co_return co_await replyXml(std::move(*document));
}

Conditions Call::conditions() const {
  return {.ifMatch = std::string(request.header("if-match")),
          .ifNoneMatch = std::string(request.header("if-none-match")),
          .clientGone = [this] { return http.clientGone(); }};
}

Task<Outcome<File>> Call::draftIn(std::string storageClass) {
  auto draft = co_await bucket->draft(request.key);
  if (draft) CO_TRY(co_await classes.assign(store, (*draft)->attr, std::move(storageClass)));
  co_return draft;
}

Task<Outcome<void>> Call::requireEncryption(bool askedEarlier) {
  if (customerKey) {
    customerKey->addTo(xmlFields);
    co_return Outcome<void>{};
  }
  const bool byDefault = !named.rules->stored.encryption.empty();
  if (!askedEarlier && !byDefault && request.header(kEncryptionHeader).empty())
    co_return Outcome<void>{};
  auto confirmed = co_await encryption.confirm();
  if (!confirmed && byDefault)
    confirmed.error().message.insert(0, "the bucket asks for encryption by default: ");
  CO_TRY(confirmed);
  encrypted = true;
  xmlFields.push_back({kEncryptionHeader, kAes256});
  co_return Outcome<void>{};
}

Task<Outcome<Record>> Call::newRecord() {
  auto record = Record::ofRequest(request);
  CO_TRY(record);
  CO_TRY(co_await requireEncryption());
  record->encrypted = encrypted;
  co_return record;
}

bool Call::bypassesGovernance() const {
  return rights.account.bypassGovernance &&
         gateway::lowerCase(request.header("x-amz-bypass-governance-retention")) == "true";
}

Task<Outcome<Object>> Call::object(bool open) {
  auto versioning = co_await bucket->versioning();
  CO_TRY(versioning);
  co_return co_await findObject(*bucket, *versioning, request.key, versionId(),
                                open || customerKey);
}

Task<Outcome<void>> Call::checkProtectable() {
  auto versioning = co_await bucket->versioning();
  CO_TRY(versioning);
  if (!versioning->locked())
    co_return refuse(kInvalidRequest,
                     "the bucket has no object lock; PutObjectLockConfiguration turns it on");
  if (request.key.ends_with('/'))
    co_return refuse(kInvalidRequest,
                     "a key that ends in a slash is a directory, and cannot be locked");
  co_return Outcome<void>{};
}

Task<Outcome<Protection>> Call::protection() {
  auto asked = Protection::ofRequest(request, store.nowMs());
  if (asked && *asked != Protection{}) CO_TRY(co_await checkProtectable());
  co_return asked;
}

Task<Outcome<void>> Call::announceVersion(Record& record) {
  auto versioning = co_await bucket->versioning();
  CO_TRY(versioning);
  record.version = versioning->newId();
  if (!record.version.empty()) xmlFields.push_back({kVersionHeader, record.version});
  co_return Outcome<void>{};
}

Task<Outcome<Notice>> Call::prepareEvents(EventKinds kinds, std::string key) {
  const Outcome<EventRules>& rules = named.rules->events;
  if (!rules) co_return fail(rules.error());
  if (rules->list.empty()) co_return Notice{};
  const Account& sender = rights.account;
  ObjectEvent event{.principal = sender.name + (sender.user.empty() ? "" : '/' + sender.user),
                    .address = rights.address,
                    .bucket = named.name,
                    .key = std::move(key)};
  co_return co_await notifier.prepare(*bucket, *rules, kinds, std::move(event));
}

Task<Outcome<std::string>> Call::storeFile(EventKind kind, File draft, Record record,
                                           Protection protection) {
  auto notice = co_await prepareEvents(kind, request.key);
  CO_TRY(notice);
  Conditions asked = conditions();
  // A completion can outlast each timeout of its client. A later attempt then finds the object.
  if (kind == kUploadCompleted) asked.clientGone = nullptr;
  auto id = co_await storeObject(*bucket, request.key, draft, record, std::move(protection),
                                 std::move(asked));
  CO_TRY(id);
  const ChangedObject stored{*id, record.etag,
                             record.plainSize.value_or(client::lastKnownAttr(*draft->handle).size)};
  CO_TRY(co_await notice->queue(kind, stored));
  co_return id;
}

Task<Outcome<void>> Call::storeDirectory(EventKind kind, Record record) {
  auto notice = co_await prepareEvents(kind, request.key);
  CO_TRY(notice);
  CO_TRY(co_await bucket->markDirectory(request.key, record, conditions()));
  co_return co_await notice->queue(kind, {"", record.etag, 0});
}

Task<Outcome<void>> Call::storeAnnounced(EventKind kind, File draft, Record record,
                                         Protection protection) {
  auto id = co_await storeFile(kind, std::move(draft), record, std::move(protection));
  CO_TRY(id);
  if (http.replying() && id->empty() && !record.version.empty())
    co_return refuse(kUnavailable,
                     "versioning was suspended meanwhile, so the object has the version id null");
  std::erase_if(xmlFields, [](const HttpField& f) { return f.name == kVersionHeader; });
  if (!id->empty()) xmlFields.push_back({kVersionHeader, *id});
  co_return Outcome<void>{};
}

Task<Outcome<Record>> Call::receive(Writer writer, Record record) {
  while (true) {
    auto piece = co_await payload.next();
    CO_TRY(piece);
    if (piece->empty()) break;
    CO_TRY(co_await writer.write(*piece));
  }
  record.etag = toHex(payload.md5());
  if (payload.checksum()) record.headers.push_back(*payload.checksum());
  co_return co_await writer.finish(std::move(record));
}

HttpFields Call::receipt(const Record& record) const {
  HttpFields fields = versionFields(record.version);
  fields.push_back({"ETag", inQuotes(record.etag)});
  if (encrypted) fields.push_back({kEncryptionHeader, kAes256});
  if (customerKey) customerKey->addTo(fields);
  if (payload.checksum()) fields.push_back(*payload.checksum());
  return fields;
}

Task<Outcome<Object>> Call::copySource(bool withTags) {
  // Amazon reads a '+' in this header as a space, and s5cmd relies on that.
  const std::string spaced = replaced(request.header("x-amz-copy-source"), "+", "%20");
  const std::string_view header = spaced;
  const size_t mark = std::min(header.find('?'), header.size());
  auto source =
      parseTarget(header.substr(0, mark), header.substr(std::min(mark + 1, header.size())));
  CO_TRY(source);
  const std::string id(gateway::valueOf(source->query, "versionId"));
  if (source->key.empty() ||
      (mark != header.size() && (source->query.size() != 1 || !checkVersionId(id))))
    co_return refuse(kInvalidArgument,
                     "x-amz-copy-source must be BUCKET/KEY or BUCKET/KEY?versionId=ID");
  http.record().source = source->bucket + '/' + source->key;
  auto found = co_await ruleCache.find(store, root.ino, source->bucket);
  CO_TRY(found);
  if (auto may = rights.check(*found, "GetObject", source->key, !id.empty()); !may)
    co_return refuse(kAccessDenied, "the source: " + may.error().message);
  Outcome<Bucket>& from = found->bucket;
  CO_TRY(from);
  auto versioning = co_await from->versioning();
  CO_TRY(versioning);
  auto object = co_await findObject(*from, *versioning, source->key, id, true);
  if (!object && object.error().code == kMethodNotAllowed)
    co_return refuse(kInvalidRequest, "the source is a delete marker; name another version");
  CO_TRY(object);
  auto key = CustomerKey::ofRequest(request, kSourceKeyHeaders);
  CO_TRY(key);
  if (auto unlocked = co_await ssec::unlock(store, *object, *key); !unlocked)
    co_return refuse(unlocked.error().code, "the source: " + unlocked.error().message);
  guessType(object->record, source->key, object->attr);
  if (withTags && !object->record.tags.empty()) {
    auto may = rights.check(*found, "GetObjectTagging", source->key, !id.empty());
    if (may) may = rights.check(named, "PutObjectTagging", request.key);
    if (!may)
      co_return refuse(kAccessDenied,
                       may.error().message +
                           "; to copy without the tags, send x-amz-tagging-directive: REPLACE");
  }
  if (!versioning->off())
    xmlFields.push_back({"x-amz-copy-source-version-id", object->record.version});
  auto modified = wanted(request, "x-amz-copy-source-", *object);
  CO_TRY(modified);
  if (!*modified) co_return refuse(kPreconditionFailed, "the source is not modified");
  co_return object;
}

Task<Outcome<void>> Call::copy(const Object& source, File draft, uint64_t offset) {
  if (!source.file) co_return Outcome<void>{};
  CO_TRY(co_await copyRange(source.file, {0, source.attr.size}, std::move(draft), offset));
  co_return co_await store.checkUnchanged(source);
}

Task<Outcome<void>> Call::copyRange(File source, ByteRange range, File draft, uint64_t offset) {
  for (uint64_t done = 0; done < range.length;) {
    if (http.stopped()) co_return gatewayStops();
    auto copied = co_await store.fs.copyRange(source->handle, range.offset + done, draft->handle,
                                              offset + done, range.length - done);
    CO_TRY(copied);
    if (*copied == 0) co_return refuse(kUnavailable, "the source was truncated during the copy");
    done += *copied;
  }
  co_return Outcome<void>{};
}

Task<Outcome<Record>> Call::rewrite(const Object& source, ByteRange range, Writer writer,
                                    Record record) {
  Digest md5(Digest::Kind::kMd5);
  while (range.length != 0) {
    if (http.stopped()) co_return gatewayStops();
    auto parts = co_await store.read(source, range);
    CO_TRY(parts);
    for (const Buffer& part : *parts) {
      if (!customerKey) co_await addToAll(store.env.reactor, {&md5}, part);
      CO_TRY(co_await writer.write(part));
    }
  }
  record.etag = toHex(md5.finish());
  co_return co_await writer.finish(std::move(record));
}

}  // namespace cairn::s3
