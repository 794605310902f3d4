#include "tools/gateway/s3/sweep.h"

#include <algorithm>

#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "tools/gateway/s3/events/notifier.h"
#include "tools/gateway/s3/lifecycle.h"
#include "tools/gateway/s3/listing.h"
#include "tools/gateway/s3/objects.h"
#include "tools/gateway/s3/standby.h"
#include "tools/gateway/s3/transitions.h"
#include "tools/gateway/s3/upload.h"

namespace cairn::s3 {

namespace {

constexpr size_t kSweptAtOnce = 16;
// More, because the moves of one page into a cloud pool share a recovery point.
constexpr size_t kMovedAtOnce = 128;

// `cp -a` gives a new file an old mtime. Such a file must not expire on the day of its arrival.
VersionFacts factsOf(const Object& object) {
  return {.createdMs = std::max(object.attr.mtimeNs, object.attr.btimeNs) / kMillisecondNs,
          .size = object.size(),
          .tags = object.record.tags};
}

// A restore of the metadata may bring back a rule that was withdrawn, or lift a legal hold. The
// pause lets an administrator check that, also after a weekend.
bool removalsPaused(const Store& store) {
  constexpr Duration kPauseAfterRestore = 72h;
  const auto restoredNs = static_cast<WallNs>(store.fs.timeline());
  return restoredNs != 0 &&
         std::chrono::abs(Duration(store.fs.mdsTimeNs() - restoredNs)) < kPauseAfterRestore;
}

class BucketSweep {
 public:
  BucketSweep(Bucket& bucket, InodeId root, std::string name, Notifier& notifier, SweepProbe& probe,
              Transitions* transitions)
      : bucket_(bucket),
        store_(bucket.store()),
        root_(root),
        name_(std::move(name)),
        notifier_(notifier),
        probe_(probe),
        transitions_(transitions) {}

  Task<void> run() {
    note("", co_await sweep());
    if (changes_ != 0)
      store_.env.log.info(
          "applied lifecycle rules",
          {{"bucket", name_}, {transitions_ ? "transitions" : "removals", changes_}});
    if (tiered_ != 0)
      store_.env.log.info("transitions skip objects that have a tiering rule, a pin or hard links",
                          {{"bucket", name_}, {"objects", tiered_}});
  }

 private:
  // Logs only the bucket's first failure, because all its keys may fail for the same reason.
  void note(const std::string& key, const Outcome<void>& done) {
    if (done || store_.stopping()) return;
    ++probe_.errors;
    if (!std::exchange(failed_, true))
      store_.env.log.warning("a lifecycle rule failed; the next sweep tries again",
                             {{"bucket", name_}, {"key", key}, {"reason", done.error().message}});
  }

  // Reads the settings again, so that a long sweep follows a change. Returns false if it must end.
  Task<Outcome<bool>> refresh() {
    if (eventLost_) co_return false;
    auto still = co_await store_.findDirectory(root_, name_);
    CO_TRY(still);
    if (store_.stopping() || !*still || (*still)->ino != bucket_.attr().ino) co_return false;
    auto document = co_await store_.attribute(bucket_.attr().ino, kLifecycleXattr);
    CO_TRY(document);
    if (document->empty()) co_return false;
    auto standby = co_await inMirrorTarget(store_, bucket_.attr().ino);
    CO_TRY(standby);
    if (*standby) co_return false;
    if (!transitions_ && removalsPaused(store_)) {
      store_.env.log.warning("lifecycle rules remove nothing for 3 days after a metadata restore",
                             {{"bucket", name_}});
      co_return false;
    }
    if (*document != document_) {
      auto rules = Lifecycle::parse(*document);
      CO_TRY(rules);
      rules_ = std::move(*rules);
      document_ = std::move(*document);
    }
    auto versioning = co_await bucket_.versioning();
    CO_TRY(versioning);
    versioning_ = std::move(*versioning);
    auto notification = co_await store_.attribute(bucket_.attr().ino, kNotificationXattr);
    CO_TRY(notification);
    auto events = EventRules::ofStored(*notification);
    CO_TRY(events);
    events_ = std::move(*events);
    co_return true;
  }

  Task<Outcome<void>> sweep() {
    auto active = co_await refresh();
    CO_TRY(active);
    if (!*active) co_return Outcome<void>{};
    const auto prefixes =
        rules_.prefixes(transitions_ ? &LifecycleRule::moves : &LifecycleRule::expires);
    if (!transitions_) CO_TRY(co_await sweepUploads());
    if (transitions_ && !prefixes.empty()) CO_TRY(transitions_->checkRole());
    for (const std::string& prefix : prefixes) note(prefix, co_await sweepPrefix(prefix));
    co_return Outcome<void>{};
  }

  Task<Outcome<void>> sweepUploads() {
    auto uploads = co_await allUploads(store_, bucket_.attr().ino);
    CO_TRY(uploads);
    for (const Upload& upload : *uploads)
      if (due(upload)) note(upload.record.key, co_await abort(upload));
    co_return Outcome<void>{};
  }

  [[nodiscard]] bool due(const Upload& upload) const {
    return !store_.stopping() &&
           rules_.aborts(upload.record.key, upload.startedNs() / kMillisecondNs, store_.nowMs());
  }

  Task<Outcome<void>> abort(Upload upload) {
    auto lock = co_await bucket_.lockUpload(upload.id);
    CO_TRY(lock);
    auto active = co_await refresh();
    CO_TRY(active);
    auto still = co_await findUpload(store_, upload.work, upload.id);
    CO_TRY(still);
    if (!*active || !*still || !due(upload)) co_return Outcome<void>{};
    CO_TRY(co_await removeUpload(store_, upload.work, upload.id));
    ++probe_.aborted;
    ++changes_;
    co_return Outcome<void>{};
  }

  Task<Outcome<void>> sweepPrefix(std::string prefix) {
    // A listing can enter .snap, but snapshots do not expire.
    if (("/" + prefix).contains("/.snap/")) co_return Outcome<void>{};
    auto listing =
        co_await Listing::start(store_, bucket_, {bucket_.attr().ino, prefix, "", "", true});
    CO_TRY(listing);
    while (listing->truncated()) {
      auto items = co_await listing->next(store_, transitions_ ? kMovedAtOnce : kSweptAtOnce);
      CO_TRY(items);
      auto active = co_await refresh();
      CO_TRY(active);
      if (!*active) break;
      std::vector<Task<Outcome<void>>> running;
      for (const Listing::Item& item : *items)
        running.push_back(transitions_ ? planMoves(item.key) : sweepKey(item.key));
      const auto results = co_await whenAll(store_.env.reactor, std::move(running));
      for (size_t i = 0; i < results.size(); ++i) note((*items)[i].key, results[i]);
      if (transitions_) co_await makeMoves();
    }
    co_return Outcome<void>{};
  }

  // Each list has one element for each version. A marker has an empty Attr.
  struct Described {
    std::vector<VersionFacts> facts;
    std::vector<Attr> files;
  };

  // Returns empty lists if a version has just been removed. `versions` must outlive the call.
  Task<Outcome<Described>> describe(const std::vector<Version>& versions) {
    std::vector<VersionFacts> facts;
    std::vector<Attr> files(versions.size());
    for (const Version& version : versions) {
      const int64_t sinceMs = version.sinceNs / kMillisecondNs;
      if (version.marker) {
        facts.push_back(
            {true, sinceMs, std::max(sinceMs, facts.empty() ? 0 : facts.back().createdMs)});
        continue;
      }
      auto object = co_await store_.object(version.ino, false);
      CO_TRY(object);
      if (!*object) co_return Described{};
      files[facts.size()] = (*object)->attr;
      facts.push_back(factsOf(**object));
      facts.back().noncurrentMs = sinceMs;
    }
    co_return Described{std::move(facts), std::move(files)};
  }

  Task<Outcome<void>> planMoves(std::string key) {
    if (key.ends_with('/')) co_return Outcome<void>{};
    auto versions = co_await versionsOf(bucket_, versioning_, key);
    CO_TRY(versions);
    auto described = co_await describe(*versions);
    CO_TRY(described);
    const auto classes = rules_.dueClasses(key, described->facts, store_.nowMs());
    for (size_t i = 0; i < classes.size(); ++i) {
      if (classes[i].empty()) continue;
      // Older versions lie in the version tree, which inherits the tiering rule of the bucket.
      const size_t pathBytes = (*versions)[i].current() ? key.rfind('/') + 1 : 0;
      auto directory = co_await bucket_.directoryOf(key.substr(0, pathBytes));
      CO_TRY(directory);
      if (!*directory) continue;
      auto allowed =
          co_await transitions_->plan(key, described->files[i], (*directory)->ino, classes[i]);
      CO_TRY(allowed);
      if (!*allowed) ++tiered_;
    }
    co_return Outcome<void>{};
  }

  Task<void> makeMoves() {
    const Transitions::Report report = co_await transitions_->run();
    probe_.transitioned += report.moved;
    changes_ += report.moved;
    for (const auto& [key, fault] : report.failures) note(key, fail(fault));
  }

  // Returns the expired versions, oldest first; or none if a version has just been removed.
  Task<Outcome<std::vector<Version>>> expiredOf(std::string key, std::vector<Version> versions) {
    auto described = co_await describe(versions);
    CO_TRY(described);
    std::vector<Version> expired;
    for (const size_t i : rules_.expired(key, described->facts, store_.nowMs()))
      expired.push_back(versions[i]);
    co_return expired;
  }

  Task<Outcome<void>> sweepKey(std::string key) {
    auto versions = co_await versionsOf(bucket_, versioning_, key);
    CO_TRY(versions);
    auto expired = co_await expiredOf(key, std::move(*versions));
    CO_TRY(expired);
    if (expired->empty()) co_return Outcome<void>{};

    const ObjectEvent event{.principal = store_.caller.process, .bucket = name_, .key = key};
    auto notice =
        co_await notifier_.prepare(bucket_, events_, kObjectExpired | kExpiredByMarker, event);
    CO_TRY(notice);
    auto history = co_await History::lock(bucket_, key);
    CO_TRY(history);
    // After a stall, these versions can be younger than the end of the rules.
    auto document = co_await store_.attribute(bucket_.attr().ino, kLifecycleXattr);
    CO_TRY(document);
    if (*document != document_) co_return Outcome<void>{};
    expired = co_await expiredOf(key, history->versions());
    CO_TRY(expired);
    for (const Version& version : *expired) {
      if (store_.stopping() || eventLost_) break;
      if (!version.current() && !version.marker && history->versioning().locked()) {
        auto protection = co_await protectionOf(store_, version.ino);
        CO_TRY(protection);
        if (!protection->allowsRemoval(store_.nowMs(), false)) continue;
      }
      auto done = version.current() ? co_await expireCurrent(*history, key, version.ino, *notice)
                                    : co_await expireOlder(*history, version.id, *notice);
      if (!done && done.error().code == kPreconditionFailed) break;
      CO_TRY(done);
      ++probe_.expired;
      ++changes_;
    }
    co_return Outcome<void>{};
  }

  // An expiration is never repeated. So a failure ends the sweep, which would lose more events.
  Task<Outcome<void>> announce(Notice& notice, EventKind kind, ChangedObject object) {
    auto queued = co_await notice.queue(kind, std::move(object));
    if (!queued) eventLost_ = true;
    co_return queued;
  }

  Task<Outcome<void>> expireOlder(History& history, std::string id, Notice& notice) {
    CO_TRY(co_await history.remove(id, false));
    co_return co_await announce(notice, kObjectExpired, {id});
  }

  // Without versioning, uploads do not take the key's lock. So the condition tests the file and
  // the rules once more, under the name lock.
  Task<Outcome<void>> expireCurrent(History& history, std::string key, InodeId file,
                                    Notice& notice) {
    Conditions conditions{.unversioned = history.versioning().off()};
    conditions.only = [this, key, file](const Object& object) {
      const VersionFacts facts[] = {factsOf(object)};
      return object.attr.ino == file && !rules_.expired(key, facts, store_.nowMs()).empty();
    };
    if (conditions.unversioned || key.ends_with('/')) {
      CO_TRY(co_await bucket_.remove(key, std::move(conditions)));
      co_return co_await announce(notice, kObjectExpired, {});
    }
    CO_TRY(co_await history.load());  // removing the older versions may have taken long
    auto marker = co_await history.pushMarker(std::move(conditions));
    CO_TRY(marker);
    co_return co_await announce(notice, kExpiredByMarker, {*marker});
  }

  Bucket& bucket_;
  Store& store_;
  const InodeId root_;
  const std::string name_;
  Notifier& notifier_;
  SweepProbe& probe_;
  Transitions* const transitions_;  // see sweepBuckets()
  std::string document_;            // the source of `rules_`
  Lifecycle rules_;
  EventRules events_;
  Versioning versioning_;
  uint64_t changes_ = 0;
  uint64_t tiered_ = 0;  // due versions that are left to tiering
  bool failed_ = false;
  bool eventLost_ = false;
};

}  // namespace

SweepProbe::SweepProbe(Env& env)
    : sweeps(env.metrics.counter("s3_lifecycle_sweeps", "Passes over all lifecycle rules")),
      expired(env.metrics.counter("s3_lifecycle_expired", "Objects and versions that expired")),
      aborted(env.metrics.counter("s3_lifecycle_aborted", "Uploads that a rule aborted")),
      errors(env.metrics.counter("s3_lifecycle_errors", "Failures to apply a lifecycle rule")),
      transitionSweeps(
          env.metrics.counter("s3_lifecycle_transition_sweeps", "Passes over all transitions")),
      transitioned(env.metrics.counter("s3_lifecycle_transitioned",
                                       "Objects and versions that a rule moved")) {}

Task<Outcome<void>> sweepBuckets(Store& store, InodeId root, Notifier& notifier, SweepProbe& probe,
                                 Transitions* transitions) {
  auto entries = co_await store.entries(root);
  CO_TRY(entries);
  for (const Store::Entry& entry : *entries) {
    if (store.stopping()) break;
    auto bucket = co_await Bucket::find(store, root, entry.name);
    if (!bucket && bucket.error().code == kNoSuchBucket) continue;
    CO_TRY(bucket);
    BucketSweep one(*bucket, root, entry.name, notifier, probe, transitions);
    co_await one.run();
  }
  ++(transitions ? probe.transitionSweeps : probe.sweeps);
  co_return Outcome<void>{};
}

}  // namespace cairn::s3
