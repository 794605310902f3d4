#include "tools/gateway/s3/history.h"

#include <algorithm>
#include <cstdio>

#include "tools/gateway/s3/protection.h"

namespace cairn::s3 {

namespace {

std::unexpected<Fault> hiddenBy(const Version& marker, bool named) {
  Fault fault = named ? Fault(kMethodNotAllowed, "this version is a delete marker")
                      : Fault(kNoSuchKey, "the latest version of this key is a delete marker");
  fault.marker = marker.id;
  return fail(std::move(fault));
}

// A full bucket must allow deletions. A marker that finds no room stays implied.
Outcome<void> unlessFull(Outcome<void> stored) {
  return !stored && noRoom(stored.error()) ? Outcome<void>{} : stored;
}

}  // namespace

Task<Outcome<History>> History::lock(Bucket& bucket, std::string key) {
  auto held = co_await bucket.lockKey(key);
  CO_TRY(held);
  History history(bucket, std::move(key), std::move(*held));
  auto versioning = co_await bucket.versioning();
  CO_TRY(versioning);
  history.versioning_ = std::move(*versioning);
  CO_TRY(co_await history.load());
  co_return history;
}

Task<Outcome<void>> History::load() {
  auto object = co_await bucket_.object(key_, false);
  if (!object && object.error().code != kNoSuchKey) co_return fail(object.error());
  std::optional<Version> current;
  current_.reset();
  if (object) {
    auto parent = co_await bucket_.directoryOf(key_);
    CO_TRY(parent);
    if (!*parent) co_return keepsChanging();
    parent_ = (*parent)->ino;
    current = Version{.id = versionIdOf(*object, versioning_), .ino = object->attr.ino};
    current_ = std::move(*object);
  }
  Outcome<InodeId> directory;
  if (!versioning_.off()) directory = co_await findHistory(store_, bucket_.attr().ino, key_);
  CO_TRY(directory);
  directory_ = *directory;
  Outcome<std::vector<Store::Entry>> entries;
  if (directory_) entries = co_await store_.entries(directory_);
  CO_TRY(entries);
  if (current && current->id == kNullVersion && hasOlderNull(current->ino, *entries))
    current->id = versionIdOfInode(current_->attr);
  Arranged arranged = arrange(std::move(current), *entries);
  versions_ = std::move(arranged.versions);
  leftovers_ = std::move(arranged.leftovers);
  stale_ = false;
  co_return Outcome<void>{};
}

std::optional<Version> History::find(std::string_view id) const {
  const auto found = std::ranges::find(versions_, id, &Version::id);
  return found == versions_.end() ? std::nullopt : std::optional(*found);
}

Task<Outcome<Object>> History::object(std::string id, bool open) {
  const auto version = find(id.empty() && !versions_.empty() ? versions_.front().id : id);
  if (version && version->marker) co_return hiddenBy(*version, !id.empty());
  Outcome<std::optional<Object>> found;
  if (version) found = co_await store_.object(version->ino, open);
  CO_TRY(found);
  if (version && !*found) co_return keepsChanging();
  if (!*found) co_return id.empty() ? noSuchKey() : noSuchVersion();
  (*found)->record.version = versioning_.off() ? "" : version->id;
  co_return std::move(**found);
}

// Each change begins here. Stores the result of load(), which the change could otherwise alter.
Task<Outcome<void>> History::repair() {
  if (stale_) CO_TRY(co_await load());
  CO_TRY(co_await bucket_.freeSpareName(held_));
  // The current file must not become "null" again when the older "null" is removed.
  if (current_ && versions_.front().id != versionIdOf(*current_, versioning_)) {
    current_->record.version = versions_.front().id;
    CO_TRY(co_await store_.rewriteRecord(*current_));
  }
  for (; !leftovers_.empty(); leftovers_.pop_back())
    CO_TRY(co_await store_.fs.unlink(directory_, leftovers_.back(), store_.caller, held_.fence()));
  for (Version& version : versions_) {
    if (version.entry.empty() || version.entry.contains(version.id)) continue;
    CO_TRY(co_await store_.fs.rename(directory_, version.entry, directory_, version.entryName(),
                                     RENAME_NOREPLACE, store_.caller, held_.fence()));
    version.entry = version.entryName();
  }
  co_return Outcome<void>{};
}

// Runs `change`, then removes the directories that are empty, also after a failure. They are only
// untidy, so a failure to remove them does not fail the change.
Task<Outcome<void>> History::finish(Task<Outcome<void>> change) {
  auto done = co_await std::move(change);
  stale_ = true;
  (void)co_await pruneDirectory();
  if (auto trail = co_await bucket_.follow(key_)) (void)co_await bucket_.prune(std::move(*trail));
  co_return done;
}

// Other keys share the directories above the history, and may prune them meanwhile.
Task<Outcome<void>> History::makeDirectory() {
  const auto steps = historyPath(key_);
  for (int attempt = 0; attempt < kMostAttempts && !directory_; ++attempt) {
    Result<Attr> at = bucket_.attr();
    for (size_t i = 0; at && i < steps.size(); ++i) {
      const Attr above = *at;
      at = co_await store_.fs.lookup(above.ino, steps[i]);
      if (!at && at.error().code == Errc::kNotFound)
        at = co_await store_.fs.mkdir(above.ino, steps[i], 0700, store_.makerIn(above));
    }
    if (!at && (at.error().code == Errc::kExists || vanished(at.error()))) continue;
    CO_TRY(at);
    directory_ = at->ino;
  }
  if (!directory_) co_return keepsChanging();
  co_return Outcome<void>{};
}

Task<Outcome<void>> History::pruneDirectory() {
  const auto steps = historyPath(key_);
  std::vector<InodeId> above{bucket_.attr().ino};  // above[i] holds steps[i]
  for (const std::string& step : steps) {
    auto next = co_await store_.findDirectory(above.back(), step);
    CO_TRY(next);
    if (!*next) break;
    above.push_back((*next)->ino);
  }
  for (size_t i = above.size() - 1; i > 1; --i) {  // the work directory stays
    auto now = co_await store_.fs.getattr(above[i]);
    CO_TRY(now);
    if (now->size != 0) break;
    CO_TRY(co_await store_.fs.rmdir(above[i - 1], steps[i - 1], store_.caller));
  }
  co_return Outcome<void>{};
}

// The entries keep their order even if the clock steps back.
WallNs History::nextTime() const {
  WallNs time = store_.fs.mdsTimeNs();
  for (const Version& version : versions_) time = std::max(time, version.sinceNs + 1);
  return time;
}

// While versioning is suspended, a new version or marker replaces the version "null".
bool History::keepsCurrent() const {
  return current_ && (versioning_.enabled() || versions_.front().id != kNullVersion);
}

Task<Outcome<void>> History::dropReplacedNull() {
  const auto old = find(kNullVersion);
  if (!versioning_.enabled() && old && !old->current()) CO_TRY(co_await unlink(*old));
  co_return Outcome<void>{};
}

Task<Outcome<void>> History::unlink(Version version) {
  if (version.current())
    CO_TRY(
        co_await store_.fs.unlink(parent_, name(), store_.caller, held_.fence(), &current_->attr));
  else if (!version.implied())
    CO_TRY(co_await store_.fs.unlink(directory_, version.entry, store_.caller, held_.fence()));
  co_return Outcome<void>{};
}

// Runs `removal`, which takes the current file from its key. If that file is kept, first links it
// as `retired`. rename() would not do: it moves whatever a mount has put at the key meanwhile.
Task<Outcome<void>> History::retire(Version retired, Task<Outcome<void>> removal) {
  if (!keepsCurrent()) co_return co_await std::move(removal);
  CO_TRY(co_await makeDirectory());
  CO_TRY(co_await store_.fs.link(current_->attr.ino, directory_, retired.entryName(), store_.caller,
                                 held_.fence()));
  const auto removed = co_await std::move(removal);
  // Otherwise the file would return as an older version after its removal on a mount.
  if (!removed && removed.error().code == kAccessDenied)
    (void)co_await store_.fs.unlink(directory_, retired.entryName(), store_.caller, held_.fence());
  co_return removed;
}

// Links a draft, because mknod() cannot be tied to the lock.
Task<Outcome<void>> History::storeMarker(Version marker) {
  CO_TRY(co_await makeDirectory());
  auto draft = co_await store_.draft(bucket_.attr());
  CO_TRY(draft);
  if (!*draft) co_return keepsChanging();
  CO_TRY(co_await store_.fs.link((*draft)->attr.ino, directory_, marker.entryName(), store_.caller,
                                 held_.fence()));
  co_return Outcome<void>{};
}

Task<Outcome<void>> History::storeImpliedMarker() {
  if (versions_.empty() || !versions_.front().implied()) co_return Outcome<void>{};
  CO_TRY(co_await storeMarker(versions_.front()));
  versions_.front().entry = versions_.front().entryName();
  co_return Outcome<void>{};
}

// Gives a file to a key that has none. Moves `entry` out of the history, or links the draft `ino`
// if `entry` is empty. Returns false if another file has appeared at the key.
Task<Outcome<bool>> History::fillPath(InodeId ino, std::string entry) {
  client::Filesystem& fs = store_.fs;
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    auto parent = co_await bucket_.makeDirectories(key_);
    CO_TRY(parent);
    if (!*parent) continue;
    const InodeId into = (*parent)->ino;
    auto taken = co_await store_.find(into, name());
    CO_TRY(taken);
    if (*taken && S_ISREG((*taken)->mode)) co_return false;
    if (*taken) co_return takenByOther(name(), "a regular file");
    Result<void> named;
    if (!entry.empty())
      named = co_await fs.rename(directory_, entry, into, name(), RENAME_NOREPLACE, store_.caller,
                                 held_.fence());
    else if (auto linked = co_await fs.link(ino, into, name(), store_.caller, held_.fence());
             !linked)
      named = fail(linked.error());
    if (!named && (named.error().code == Errc::kExists || vanished(named.error()))) continue;
    CO_TRY(named);
    co_return true;
  }
  co_return keepsChanging();
}

Task<Outcome<void>> History::publish(File draft, Conditions conditions) {
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    CO_TRY(co_await repair());
    CO_TRY(conditions.test(current_));
    if (current_) {
      const Version retired{.id = versions_.front().id, .sinceNs = nextTime()};
      CO_TRY(co_await retire(retired, bucket_.replace(draft, parent_, name(), held_)));
    } else {
      CO_TRY(co_await storeImpliedMarker());
      auto filled = co_await fillPath(draft->attr.ino, "");
      CO_TRY(filled);
      stale_ = !*filled;
      if (stale_) continue;
    }
    co_return co_await dropReplacedNull();
  }
  co_return keepsChanging();
}

Task<Outcome<void>> History::push(File draft, Conditions conditions) {
  return finish(publish(std::move(draft), std::move(conditions)));
}

// `retired` is the coming entry of the current file, if that file is kept.
Task<Outcome<void>> History::hide(Version marker, Version retired) {
  if (current_)
    CO_TRY(co_await retire(retired, unlink(versions_.front())));
  else
    CO_TRY(co_await storeImpliedMarker());
  auto stored = co_await storeMarker(std::move(marker));
  CO_TRY(current_ ? unlessFull(stored) : stored);
  co_return co_await dropReplacedNull();
}

Task<Outcome<std::string>> History::pushMarker(Conditions conditions) {
  CO_TRY(co_await repair());
  if (current_) CO_TRY(conditions.test(current_));
  const Version retired{.id = current_ ? versions_.front().id : "", .sinceNs = nextTime()};
  // The marker is implied as soon as the file has moved. It keeps that id when it is stored.
  Version marker = retired.impliedMarker();
  if (!versioning_.enabled()) marker.id = kNullVersion;
  CO_TRY(co_await finish(hide(marker, retired)));
  // In a full bucket the marker stays implied, and an implied marker's id is never "null". The
  // deletion is durable, so a failed load() must not fail it.
  if (versioning_.enabled()) co_return marker.id;
  const auto loaded = co_await load();
  if (loaded && !versions_.empty() && versions_.front().implied()) co_return versions_.front().id;
  co_return marker.id;
}

Task<Outcome<void>> History::removeLatest() {
  if (versions_.size() == 1 || versions_[1].marker) co_return co_await unlink(versions_.front());
  const Version& next = versions_[1];
  auto file = co_await object(next.id, false);
  CO_TRY(file);
  // The file loses its entry, so its record must give the id.
  auto stored = co_await store_.recordOf(next.ino);
  CO_TRY(stored);
  if (!*stored || (*stored)->version != next.id || (*stored)->stamp != stampOf(file->attr))
    CO_TRY(co_await store_.rewriteRecord(*file));
  if (current_) {
    CO_TRY(co_await store_.fs.rename(directory_, next.entry, parent_, name(), 0, store_.caller,
                                     held_.fence(), &current_->attr));
    co_return Outcome<void>{};
  }
  // The marker goes last, so that a refusal changes nothing. If a mount has just made a file at the
  // key, that file is the latest version, and `next` rightly stays in the history.
  CO_TRY(co_await fillPath(next.ino, next.entry));
  co_return co_await unlink(versions_.front());
}

Task<Outcome<void>> History::remove(std::string id, bool bypassGovernance) {
  CO_TRY(co_await repair());
  const auto version = find(id);
  if (!version) co_return noSuchVersion();
  if (versioning_.locked() && !version->marker) {
    auto protection = co_await protectionOf(store_, version->ino);
    CO_TRY(protection);
    CO_TRY(protection->allowsRemoval(store_.nowMs(), bypassGovernance));
  }
  if (id == versions_.front().id) co_return co_await finish(removeLatest());
  CO_TRY(unlessFull(co_await storeImpliedMarker()));
  CO_TRY(co_await unlink(*version));
  // A marker that is still implied has its id from the newest entry. If that entry has just gone,
  // its inode may be the room for the marker. The removal is durable, so this must not fail it.
  if (versions_.size() > 2 && id == versions_[1].id) (void)co_await storeImpliedMarker();
  // A lifecycle rule may remove many versions in a row, so the history is not read again.
  std::erase_if(versions_, [&id](const Version& v) { return v.id == id; });
  stale_ = versions_.size() == 1 || versions_.front().implied();
  if (stale_) (void)co_await pruneDirectory();
  co_return Outcome<void>{};
}

}  // namespace cairn::s3
