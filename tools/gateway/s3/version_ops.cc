// The settings of one version of an object: tags, retention and legal hold.
#include <algorithm>

#include "tools/gateway/s3/call.h"

namespace cairn::s3 {

namespace {

struct LockedObject {
  History history;  // holds the lock
  Object object;
};

Task<Outcome<LockedObject>> lockObject(Call& call) {
  CO_TRY(checkPath(call.request.key));
  auto history = co_await History::lock(*call.bucket, call.request.key);
  CO_TRY(history);
  auto object = co_await history->object(call.versionId(), false);
  CO_TRY(object);
  co_return LockedObject{std::move(*history), std::move(*object)};
}

// Hard links share their tags and their protection. So a change that lets a lifecycle rule or a
// user remove one key would expose the others too.
Outcome<void> checkOneName(const LockedObject& locked) {
  const Attr& file = locked.object.attr;
  if (S_ISDIR(file.mode) || file.nlink <= 1 + locked.history.spareLinksTo(file.ino)) return {};
  return refuse(kInvalidRequest,
                "the object's file has other hard links, which would change too; remove them on "
                "a mount, or copy the object");
}

// Returns the headers of the reply. The lock ends before the reply, which may wait for the client.
Task<Outcome<HttpFields>> retag(Call& call, EventKind kind, Tags tags) {
  auto notice = co_await call.prepareEvents(kind, call.request.key);
  CO_TRY(notice);
  auto locked = co_await lockObject(call);
  CO_TRY(locked);
  const Tags& old = locked->object.record.tags;
  if (!std::ranges::all_of(tags, [&](const auto& tag) { return std::ranges::contains(old, tag); }))
    CO_TRY(checkOneName(*locked));
  locked->object.record.tags = std::move(tags);
  CO_TRY(co_await call.store.rewriteRecord(locked->object));
  const Record& record = locked->object.record;
  const ChangedObject tagged{record.version, record.etag};
  CO_TRY(co_await notice->queue(kind, tagged));
  co_return versionFields(record.version);
}

Task<Outcome<Protection>> storedProtection(Call& call) {
  CO_TRY(co_await call.checkProtectable());
  auto object = co_await call.object();
  CO_TRY(object);
  co_return co_await protectionOf(call.store, object->attr.ino);
}

// Leaves a part of the protection as it is if its argument is empty.
Task<Outcome<void>> changeProtection(Call& call, std::optional<Retention> retention,
                                     std::optional<bool> legalHold) {
  auto locked = co_await lockObject(call);
  CO_TRY(locked);
  const InodeId ino = locked->object.attr.ino;
  auto old = co_await protectionOf(call.store, ino);
  CO_TRY(old);
  const Protection next{retention.value_or(old->retention), legalHold.value_or(old->legalHold)};
  CO_TRY(old->retention.allows(next.retention, call.store.nowMs(), call.bypassesGovernance()));
  const bool weakens = (old->legalHold && !next.legalHold) ||
                       !old->retention.allows(next.retention, call.store.nowMs(), false);
  if (weakens) CO_TRY(checkOneName(*locked));
  co_return co_await protect(call.store, ino, *old, next);
}

}  // namespace

Task<Outcome<void>> getObjectTags(Call& call) {
  auto object = co_await call.object();
  CO_TRY(object);
  Xml xml("Tagging");
  addTags(xml.open("TagSet"), object->record.tags);
  call.xmlFields = versionFields(object->record.version);
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> putObjectTags(Call& call) {
  auto tags = parseTagging(call.body, kMostObjectTags);
  CO_TRY(tags);
  auto fields = co_await retag(call, kTagsPut, std::move(*tags));
  CO_TRY(fields);
  co_return co_await call.reply(200, std::move(*fields));
}

Task<Outcome<void>> deleteObjectTags(Call& call) {
  auto fields = co_await retag(call, kTagsDeleted, {});
  CO_TRY(fields);
  co_return co_await call.reply(204, std::move(*fields));
}

Task<Outcome<void>> getRetention(Call& call) {
  auto protection = co_await storedProtection(call);
  CO_TRY(protection);
  const Retention& retention = protection->retention;
  if (retention.mode.empty()) co_return refuse(kNoRetention, "the version has no retention");
  Xml xml("Retention");
  xml.add("Mode", retention.mode).add("RetainUntilDate", isoDate(retention.untilMs));
  co_return co_await call.replyXml(xml.finish());
}

Task<Outcome<void>> putRetention(Call& call) {
  CO_TRY(co_await call.checkProtectable());
  auto retention = Retention::parse(call.body, call.store.nowMs());
  CO_TRY(retention);
  CO_TRY(co_await changeProtection(call, *retention, std::nullopt));
  co_return co_await call.reply(200);
}

Task<Outcome<void>> getLegalHold(Call& call) {
  auto protection = co_await storedProtection(call);
  CO_TRY(protection);
  co_return co_await call.replyXml(
      Xml("LegalHold").add("Status", protection->legalHold ? "ON" : "OFF").finish());
}

Task<Outcome<void>> putLegalHold(Call& call) {
  CO_TRY(co_await call.checkProtectable());
  auto hold = parseLegalHold(call.body);
  CO_TRY(hold);
  CO_TRY(co_await changeProtection(call, std::nullopt, *hold));
  co_return co_await call.reply(200);
}

}  // namespace cairn::s3
