#include "tools/gateway/s3/objects.h"

namespace cairn::s3 {

namespace {

// Returns the version id, which the record holds only while versioning is enabled.
Task<Outcome<std::string>> sealVersion(Store& store, File draft, Record record,
                                       Versioning versioning) {
  if (record.version.empty() || !versioning.enabled()) record.version = versioning.newId();
  CO_TRY(co_await store.seal(std::move(draft), record));
  co_return record.version;
}

Task<Outcome<bool>> keyHasOlderNull(Bucket& bucket, std::string key, InodeId current) {
  auto directory = co_await findHistory(bucket.store(), bucket.attr().ino, std::move(key));
  CO_TRY(directory);
  if (!*directory) co_return false;
  auto entries = co_await bucket.store().entries(*directory);
  CO_TRY(entries);
  co_return hasOlderNull(current, *entries);
}

}  // namespace

Task<Outcome<Object>> findObject(Bucket& bucket, Versioning versioning, std::string key,
                                 std::string id, bool open) {
  auto current = co_await bucket.object(key, open);
  if (!current && current.error().code != kNoSuchKey) co_return current;
  if (current) {
    const std::string its = versionIdOf(*current, versioning);
    current->record.version = versioning.off() ? "" : its;
    Outcome<bool> taken = false;
    if (its == kNullVersion && !versioning.off())
      taken = co_await keyHasOlderNull(bucket, key, current->attr.ino);
    CO_TRY(taken);
    if (!*taken && (id.empty() || id == its)) co_return current;
  }
  if (versioning.off()) co_return current ? noSuchVersion() : noSuchKey();
  if (id.empty() && !current) {
    auto directory = co_await findHistory(bucket.store(), bucket.attr().ino, key);
    CO_TRY(directory);
    if (!*directory) co_return noSuchKey();
  }
  // Without the lock, a version could move between the history and the key during the search.
  auto history = co_await History::lock(bucket, std::move(key));
  CO_TRY(history);
  co_return co_await history->object(std::move(id), open);
}

Task<Outcome<std::vector<Version>>> versionsOf(Bucket& bucket, Versioning versioning,
                                               std::string key) {
  Store& store = bucket.store();
  // Most keys have one version. They need no lock if their file stays the same meanwhile.
  auto current = co_await bucket.object(key, false);
  if (!current && current.error().code != kNoSuchKey) co_return fail(current.error());
  std::vector<Version> only;
  if (current) only.push_back({.id = versionIdOf(*current, versioning), .ino = current->attr.ino});
  if (versioning.off() || key.ends_with('/')) co_return only;
  auto directory = co_await findHistory(store, bucket.attr().ino, key);
  CO_TRY(directory);
  if (current && !*directory) {
    auto now = co_await store.fs.getattr(current->attr.ino);
    if (now && now->ctimeNs == current->attr.ctimeNs) co_return only;
  }
  auto history = co_await History::lock(bucket, std::move(key));
  CO_TRY(history);
  co_return history->versions();
}

Task<Outcome<std::string>> storeObject(Bucket& bucket, std::string key, File draft, Record record,
                                       Protection protection, Conditions conditions) {
  Store& store = bucket.store();
  auto expected = co_await bucket.versioning();
  CO_TRY(expected);
  // Sealing waits for the data, so it comes before the lock.
  auto id = co_await sealVersion(store, draft, record, *expected);
  CO_TRY(id);
  if (expected->off()) {
    conditions.unversioned = true;
    auto published = co_await bucket.publish(draft, key, conditions);
    if (published) co_return id;
    if (published.error().code != kVersioningBegan) co_return fail(published.error());
  }
  auto history = co_await History::lock(bucket, std::move(key));
  CO_TRY(history);
  const Versioning& actual = history->versioning();
  if (actual.enabled() != expected->enabled())
    id = co_await sealVersion(store, draft, record, actual);
  CO_TRY(id);
  CO_TRY(
      co_await protect(store, draft->attr.ino, {}, protection.withDefault(actual, store.nowMs())));
  CO_TRY(co_await history->push(std::move(draft), std::move(conditions)));
  co_return id;
}

Task<Outcome<Version>> removeObject(Bucket& bucket, std::string key, std::string id,
                                    Conditions conditions, bool bypassGovernance) {
  if (!id.empty()) CO_TRY(checkVersionId(id));
  auto versioning = co_await bucket.versioning();
  CO_TRY(versioning);
  if (versioning->off() || key.ends_with('/')) {
    if (!id.empty() && id != kNullVersion)
      co_return refuse(kInvalidArgument, "this key has no versions; leave the version id out");
    conditions.unversioned = !key.ends_with('/');
    auto removed = co_await bucket.remove(key, conditions);
    if (removed) co_return Version{id};
    if (removed.error().code != kVersioningBegan) co_return fail(removed.error());
  }
  CO_TRY(checkPath(key));
  auto history = co_await History::lock(bucket, key);
  CO_TRY(history);
  CO_TRY(conditions.testClient());
  if (id.empty()) {
    if (history->versions().empty()) CO_TRY(checkKey(key));  // only a mount makes longer keys
    auto marker = co_await history->pushMarker(std::move(conditions));
    CO_TRY(marker);
    co_return Version{std::move(*marker), true};
  }
  const auto version = history->find(id);
  if (!version) co_return Version{id};
  if (!version->marker) {
    auto object = co_await history->object(id, false);
    CO_TRY(object);
    CO_TRY(conditions.test(*object));
  }
  CO_TRY(co_await history->remove(id, bypassGovernance));
  co_return *version;
}

}  // namespace cairn::s3
