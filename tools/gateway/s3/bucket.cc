#include "tools/gateway/s3/bucket.h"

#include <algorithm>

#include "client/core/own_snapshots.h"
#include "common/base/text.h"
#include "tools/gateway/s3/text.h"
#include "tools/gateway/s3/upload.h"
#include "tools/gateway/s3/version.h"

namespace cairn::s3 {

namespace {

constexpr size_t kMaxKeyBytes = 1024;
// Marks a directory that the gateway made for a longer key. See also Conditions::onceEmpty.
constexpr const char* kImpliedXattr = "trusted.cairn.s3.implied";

// "c" for the key "a/b/c"; "b/" for "a/b/".
std::string lastName(std::string_view key) {
  const size_t slash = key.substr(0, key.size() - 1).rfind('/');
  return std::string(slash == key.npos ? key : key.substr(slash + 1));
}

std::string withoutLastName(std::string_view key) {
  return std::string(key.substr(0, key.size() - lastName(key).size()));
}

Task<Result<void>> checkUnprotected(client::Filesystem& fs, InodeId directory) {
  auto attr = co_await fs.getattr(directory);
  CO_TRY(attr);
  auto space = co_await fs.statfs(directory);
  CO_TRY(space);
  if (space->readOnly) attr->protection.flags |= Protection::kReadOnly;
  co_return attr->protection.allowsChanging();
}

// Making or removing a directory in .snap would create or delete a snapshot.
Outcome<void> checkNotReserved(std::string_view key) {
  for (const std::string& name : split(key, '/'))
    if (name == ".snap" || name == kWorkDirectory)
      return refuse(kAccessDenied, "the name " + name + " is reserved; keys cannot change it");
  return {};
}

// For a bucket that had no work directory when it was checked: removes a file of that name. A
// directory of that name was made after the check, and may hold versions.
Task<Outcome<void>> removeFalseWorkDirectory(Store& store, InodeId bucket) {
  auto found = co_await store.find(bucket, kWorkDirectory);
  CO_TRY(found);
  if (!*found) co_return Outcome<void>{};
  if (S_ISDIR((*found)->mode))
    co_return refuse(kBucketNotEmpty, "the bucket was changed during its removal");
  auto removed = co_await store.fs.unlink(bucket, kWorkDirectory, store.caller);
  if (!removed && !vanished(removed.error())) co_return fail(removed.error());
  co_return Outcome<void>{};
}

}  // namespace

std::unexpected<Fault> noSuchBucket(std::string_view name) {
  return refuse(kNoSuchBucket, "there is no bucket " + quotedName(name));
}

std::unexpected<Fault> noSuchKey() {
  return refuse(kNoSuchKey, "there is no object with this key");
}

std::unexpected<Fault> noSuchVersion() {
  return refuse(kNoSuchVersion, "the key has no version with this id");
}

std::unexpected<Fault> takenByOther(std::string_view name, const char* wanted) {
  return refuse(kPathConflict, quotedName(name) + " exists and is not " + wanted +
                                   "; a bucket cannot hold both the keys NAME and NAME/...");
}

Outcome<void> checkKey(std::string_view key) {
  if (key.size() > kMaxKeyBytes) return refuse(kKeyTooLong, "a key has at most 1024 bytes");
  return checkPath(key);
}

Outcome<void> checkPath(std::string_view key) {
  if (key.ends_with('/')) key.remove_suffix(1);
  for (const std::string& name : split(key, '/')) {
    if (name.size() > kMaxNameBytes)
      return refuse(kKeyTooLong, "a key is a path: it has at most 255 bytes between two slashes");
    if (name.empty() || name == "." || name == ".." || name.contains('\0'))
      return refuse(kInvalidArgument,
                    "a key is a path: it must not begin with a slash, or contain two slashes in a "
                    "row, a zero byte, or . or .. as a name");
  }
  return checkNotReserved(key);
}

Outcome<void> Conditions::testClient() const {
  if (!clientGone || !clientGone()) return {};
  return refuse(kUnavailable, "the client has closed the connection; keep it open for the reply");
}

Outcome<void> Conditions::test(const std::optional<Object>& old) const {
  TRY(testClient());
  if (!old && !ifMatch.empty()) return noSuchKey();
  if (!old) return {};
  const std::string& etag = old->record.etag;
  const auto unmet = [](const char* header) {
    Fault fault(kPreconditionFailed, "the key has an object that does not meet the condition");
    fault.condition = header;
    return fail(std::move(fault));
  };
  if (!ifMatch.empty() && !listsEtag(ifMatch, etag)) return unmet("If-Match");
  if (listsEtag(ifNoneMatch, etag)) return unmet("If-None-Match");
  if (only && !only(*old)) return unmet(nullptr);
  return {};
}

Task<Outcome<Bucket>> Bucket::find(Store& store, InodeId root, std::string name) {
  if (!name.starts_with('.')) {
    auto found = co_await store.findDirectory(root, name);
    CO_TRY(found);
    if (*found) co_return Bucket(store, **found);
  }
  co_return noSuchBucket(name);
}

// For the key "a/b/c", looks up the directories a and a/b.
Task<Outcome<Bucket::Trail>> Bucket::follow(std::string key) {
  Trail trail{split(key, '/'), {attr_}};
  trail.names.pop_back();
  for (const std::string& name : trail.names) {
    if (name == kWorkDirectory) break;
    auto next = co_await store_.find(trail.found.back().ino, name);
    CO_TRY(next);
    trail.blocked = *next && !plainDirectory(**next);
    if (!*next || trail.blocked) break;
    trail.found.push_back(**next);
  }
  co_return trail;
}

Task<Outcome<std::optional<Attr>>> Bucket::directoryOf(std::string path) {
  auto trail = co_await follow(std::move(path));
  CO_TRY(trail);
  if (!trail->complete()) co_return std::nullopt;
  co_return trail->found.back();
}

Task<Outcome<Object>> Bucket::object(std::string key, bool open) {
  auto directory = co_await directoryOf(withoutLastName(key));
  CO_TRY(directory);
  if (!*directory) co_return noSuchKey();
  auto found = co_await store_.object((*directory)->ino, lastName(key), open);
  CO_TRY(found);
  if (!*found) co_return noSuchKey();
  co_return std::move(**found);
}

Task<Outcome<File>> Bucket::draft(std::string key) {
  CO_TRY(checkKey(key));
  if (key.ends_with('/'))
    co_return refuse(kInvalidArgument, "a key that ends in a slash is a directory: PUT it empty");
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    auto trail = co_await follow(key);
    CO_TRY(trail);
    if (trail->blocked)
      co_return takenByOther(trail->names[trail->found.size() - 1], "a directory");
    auto made = co_await store_.draft(trail->found.back());
    if (!made || *made) co_return made;
  }
  co_return keepsChanging();
}

// For the key "a/b/c", makes a and a/b if they are missing, and returns a/b. Returns nothing if
// another client has changed the path meanwhile.
Task<Outcome<std::optional<Attr>>> Bucket::makeDirectories(std::string key) {
  Attr at = attr_;
  auto names = split(key, '/');
  names.pop_back();
  for (const std::string& name : names) {
    auto next = co_await store_.find(at.ino, name);
    CO_TRY(next);
    if (!*next) {
      auto made = co_await store_.fs.mkdir(at.ino, name, at.mode & 01777, store_.makerIn(at));
      if (!made && (made.error().code == Errc::kExists || vanished(made.error())))
        co_return std::nullopt;
      CO_TRY(made);
      auto marked =
          co_await store_.fs.setxattr(made->ino, kImpliedXattr, "", 0, false, store_.caller);
      if (!marked && vanished(marked.error())) co_return std::nullopt;
      CO_TRY(marked);
      *next = *made;
    }
    if (!plainDirectory(**next)) co_return takenByOther(name, "a directory");
    at = **next;
  }
  co_return at;
}

Task<Outcome<Versioning>> Bucket::versioning() {
  auto text = co_await store_.attribute(attr_.ino, kVersioningXattr);
  CO_TRY(text);
  if (!yieldsToObjectLock(*text)) co_return Versioning::decode(*text);
  auto locked = co_await store_.attribute(attr_.ino, kObjectLockXattr);
  CO_TRY(locked);
  co_return Versioning::decode(locked->empty() ? *text : *locked);
}

Task<Outcome<void>> Bucket::check(InodeId directory, std::string name, Conditions conditions) {
  if (conditions.unversioned) {
    auto now = co_await versioning();
    CO_TRY(now);
    if (!now->off()) co_return refuse(kVersioningBegan, "versioning was turned on meanwhile");
  }
  if (conditions.ifMatch.empty() && conditions.ifNoneMatch.empty() && !conditions.only)
    co_return conditions.testClient();
  auto old = co_await store_.object(directory, std::move(name), false);
  CO_TRY(old);
  co_return conditions.test(*old);
}

Task<Outcome<void>> Bucket::freeSpareName(NameLock held) {
  auto left = co_await store_.find(held.work, held.spareName);
  CO_TRY(left);
  if (*left)
    CO_TRY(co_await store_.fs.unlink(held.work, held.spareName, store_.caller, held.fence()));
  co_return Outcome<void>{};
}

// link() cannot replace a name, so the draft gets a spare name first.
Task<Outcome<void>> Bucket::replace(File draft, InodeId directory, std::string name,
                                    NameLock held) {
  client::Filesystem& fs = store_.fs;
  const client::Caller& caller = store_.caller;
  CO_TRY(co_await freeSpareName(held));
  CO_TRY(co_await fs.link(draft->attr.ino, held.work, held.spareName, caller, held.fence()));
  auto renamed =
      co_await fs.rename(held.work, held.spareName, directory, name, 0, caller, held.fence());
  if (!renamed) (void)co_await freeSpareName(held);
  CO_TRY(renamed);
  co_return Outcome<void>{};
}

Task<Outcome<bool>> Bucket::publishIn(File draft, InodeId directory, std::string name,
                                      Conditions conditions) {
  std::optional<NameLock> held;
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    auto old = co_await store_.find(directory, name);
    CO_TRY(old);
    if (!*old) {
      CO_TRY(conditions.test(std::nullopt));
      auto linked = co_await store_.fs.link(draft->attr.ino, directory, name, store_.caller);
      if (!linked && linked.error().code == Errc::kExists) continue;
      if (!linked && vanished(linked.error())) {  // either the directory or the draft
        auto still = co_await store_.fs.getattr(directory);
        if (still ? still->nlink == 0 : vanished(still.error())) co_return false;
      }
      CO_TRY(linked);
      co_return true;
    }
    if (!S_ISREG((*old)->mode)) co_return takenByOther(name, "a regular file");
    if (held) {
      CO_TRY(co_await check(directory, name, conditions));
      CO_TRY(co_await replace(draft, directory, name, std::move(*held)));
      co_return true;
    }
    // The name may change during the wait for the lock, so look again afterwards.
    auto locked = co_await lock(directory, name);
    CO_TRY(locked);
    held = std::move(*locked);
  }
  co_return keepsChanging();
}

Task<Outcome<void>> Bucket::publish(File draft, std::string key, Conditions conditions) {
  return pruneIfFailed(key, publishWithDirectories(std::move(draft), key, std::move(conditions)));
}

// Runs `change`, which makes the directories of `key`.
Task<Outcome<void>> Bucket::pruneIfFailed(std::string key, Task<Outcome<void>> change) {
  auto done = co_await std::move(change);
  if (done) co_return done;
  if (auto trail = co_await follow(key)) (void)co_await prune(std::move(*trail));
  co_return done;
}

Task<Outcome<void>> Bucket::publishWithDirectories(File draft, std::string key,
                                                   Conditions conditions) {
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    auto directory =
        conditions.ifMatch.empty() ? co_await makeDirectories(key) : co_await directoryOf(key);
    CO_TRY(directory);
    if (!*directory && !conditions.ifMatch.empty()) co_return noSuchKey();
    if (!*directory) continue;
    auto published = co_await publishIn(draft, (*directory)->ino, lastName(key), conditions);
    CO_TRY(published);
    if (*published) co_return Outcome<void>{};
  }
  co_return keepsChanging();
}

Task<Outcome<void>> Bucket::markDirectory(std::string key, Record record, Conditions conditions) {
  CO_TRY(checkKey(key));
  if (!conditions.ifMatch.empty()) CO_TRY(co_await object(key, false));
  co_return co_await pruneIfFailed(key, makeAndMark(key, std::move(record), std::move(conditions)));
}

Task<Outcome<void>> Bucket::makeAndMark(std::string key, Record record, Conditions conditions) {
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    auto made = co_await makeDirectories(key);
    CO_TRY(made);
    if (!*made) continue;
    auto held = co_await lock((*made)->parent, lastName(key));
    CO_TRY(held);
    CO_TRY(co_await check((*made)->parent, lastName(key), conditions));
    auto marked = co_await store_.fs.setxattr((*made)->ino, kRecordXattr, record.encode(), 0, false,
                                              store_.caller);
    if (!marked && vanished(marked.error())) continue;
    CO_TRY(marked);
    co_return Outcome<void>{};
  }
  co_return keepsChanging();
}

Task<Outcome<void>> Bucket::removeName(InodeId directory, std::string name, Conditions conditions) {
  client::Filesystem& fs = store_.fs;
  const bool isDirectory = name.ends_with('/');
  const std::string bare = name.substr(0, name.size() - isDirectory);
  auto held = co_await lockToRemove(directory, name);
  CO_TRY(held);
  CO_TRY(co_await freeSpareName(*held));
  auto old = co_await store_.find(directory, bare);
  CO_TRY(old);
  if (!*old || !(isDirectory ? plainDirectory(**old) : S_ISREG((*old)->mode)))
    co_return Outcome<void>{};
  // Mounts do not take the lock, so the MDS must confirm that the checked file is still there.
  const Attr* checked = conditions.only || !conditions.ifMatch.empty() ? &**old : nullptr;
  CO_TRY(co_await check(directory, name, conditions));
  auto removed = isDirectory
                     ? co_await fs.rmdir(directory, bare, store_.caller)
                     : co_await fs.unlink(directory, bare, store_.caller, held->fence(), checked);
  if (!removed && removed.error().code == Errc::kNotEmpty) {
    removed = Result<void>{};
    if (conditions.onceEmpty)
      removed = co_await fs.setxattr((*old)->ino, kImpliedXattr, "", 0, false, store_.caller);
    if (removed) removed = co_await fs.removexattr((*old)->ino, kRecordXattr, store_.caller);
  }
  if (!removed && removed.error().code != Errc::kNoAttribute && !vanished(removed.error()))
    co_return fail(removed.error());
  co_return Outcome<void>{};
}

// Removes the implied directories at the end of the trail that have become empty.
Task<Outcome<void>> Bucket::prune(Trail trail) {
  client::Filesystem& fs = store_.fs;
  for (size_t i = trail.found.size() - 1; i > 0; --i) {
    const InodeId parent = trail.found[i - 1].ino;
    const std::string& name = trail.names[i - 1];
    auto now = co_await store_.findDirectory(parent, name);
    CO_TRY(now);
    if (!*now || (*now)->size != 0) break;  // the size of a directory counts its entries
    auto held = co_await lockToRemove(parent, name + "/");
    CO_TRY(held);
    now = co_await store_.findDirectory(parent, name);  // it may have been replaced meanwhile
    CO_TRY(now);
    if (!*now) break;
    auto marks = co_await fs.listxattr((*now)->ino);
    if (!marks && vanished(marks.error())) break;
    CO_TRY(marks);
    if (std::ranges::count(*marks, kImpliedXattr) == 0 ||
        std::ranges::count(*marks, kRecordXattr) != 0)
      break;
    auto removed = co_await fs.rmdir(parent, name, store_.caller);
    if (!removed && (removed.error().code == Errc::kNotEmpty || vanished(removed.error()))) break;
    if (!removed && removed.error().code == Errc::kPermission) break;  // see cairn-protection(7)
    CO_TRY(removed);
  }
  co_return Outcome<void>{};
}

Task<Outcome<void>> Bucket::remove(std::string key, Conditions conditions) {
  CO_TRY(checkNotReserved(key));
  auto trail = co_await follow(withoutLastName(key));
  CO_TRY(trail);
  if (trail->complete())
    CO_TRY(co_await removeName(trail->found.back().ino, lastName(key), std::move(conditions)));
  (void)co_await prune(std::move(*trail));  // the object is gone, even if its directory stays
  co_return Outcome<void>{};
}

Task<Outcome<void>> Bucket::clear() {
  struct Directory {
    InodeId parent, ino;
    std::string name, path;
  };
  const auto holds = [](const std::string& what) {
    if (what.starts_with(std::string(kWorkDirectory) + "/"))
      return refuse(kBucketNotEmpty, "the bucket holds versions or delete markers, such as " +
                                         quotedName(what) + "; delete them by their ids");
    return refuse(kBucketNotEmpty, "the bucket holds " + quotedName(what));
  };
  auto setting = co_await versioning();
  CO_TRY(setting);
  Outcome<File> lock;  // keeps new versions out until the lock file is removed
  if (!setting->off()) lock = co_await lockAllKeys();
  CO_TRY(lock);
  auto work = co_await store_.findDirectory(attr_.ino, kWorkDirectory);
  CO_TRY(work);
  auto tree = co_await findMirror(store_, attr_.ino, "");
  CO_TRY(tree);
  std::vector<Directory> all{{{}, attr_.ino, "", ""}};
  if (*work && *tree)
    all.push_back({(*work)->ino, *tree, kVersionTree,
                   std::string(kWorkDirectory) + "/" + kVersionTree + "/"});
  for (size_t i = 0; i < all.size(); ++i) {
    const Directory at = all[i];
    auto snapshots = co_await client::hasOwnSnapshots(store_.fs, at.ino);
    CO_TRY(snapshots);
    if (*snapshots) co_return holds(at.path + ".snap");
    auto entries = co_await store_.entries(at.ino);
    CO_TRY(entries);
    for (const Store::Entry& entry : *entries) {
      if (i == 0 && entry.name == kWorkDirectory) continue;
      auto directory = co_await store_.findDirectory(at.ino, entry.name);
      CO_TRY(directory);
      if (!*directory) co_return holds(at.path + entry.name);
      auto record = co_await store_.recordOf((*directory)->ino);
      CO_TRY(record);
      if (*record) co_return holds(at.path + entry.name + "/");
      all.push_back({at.ino, (*directory)->ino, entry.name, at.path + entry.name + "/"});
    }
  }
  for (const Directory& at : all) {
    auto allowed = co_await checkUnprotected(store_.fs, at.ino);
    if (!allowed) allowed.error().message.insert(0, quotedName("/" + at.path) + ": ");
    CO_TRY(allowed);
  }
  if (*work) {
    auto snapshots = co_await client::hasOwnSnapshots(store_.fs, (*work)->ino);
    CO_TRY(snapshots);
    if (*snapshots)
      co_return refuse(kBucketNotEmpty,
                       std::string(kWorkDirectory) + " has snapshots; remove them");
  }
  for (size_t i = all.size() - 1; i > 0; --i) {
    auto removed = co_await store_.fs.rmdir(all[i].parent, all[i].name, store_.caller);
    if (!removed && removed.error().code == Errc::kNotEmpty) co_return holds(all[i].path);
    CO_TRY(removed);
  }
  if (!*work) co_return co_await removeFalseWorkDirectory(store_, attr_.ino);
  auto uploads = co_await allUploads(store_, attr_.ino);
  CO_TRY(uploads);
  for (const Upload& upload : *uploads)
    CO_TRY(co_await removeUpload(store_, upload.work, upload.id));
  auto rest = co_await store_.entries((*work)->ino);
  CO_TRY(rest);
  for (const Store::Entry& entry : *rest)
    if (entry.name != kVersionTree) CO_TRY(co_await removeTree(store_, (*work)->ino, entry.name));
  auto removed = co_await store_.fs.rmdir(attr_.ino, kWorkDirectory, store_.caller);
  if (!removed && removed.error().code == Errc::kNotEmpty)
    co_return refuse(kBucketNotEmpty, "the bucket got a new upload during its removal");
  if (!removed && !vanished(removed.error())) co_return fail(removed.error());
  co_return Outcome<void>{};
}

Task<Outcome<void>> removeTree(Store& store, InodeId parent, std::string name) {
  for (int attempt = 0; attempt < kMostAttempts; ++attempt) {
    auto found = co_await store.find(parent, name);
    CO_TRY(found);
    if (!*found) co_return Outcome<void>{};
    const bool directory = S_ISDIR((*found)->mode);
    if (directory) {
      auto entries = co_await store.entries((*found)->ino);
      CO_TRY(entries);
      for (const Store::Entry& entry : *entries)
        CO_TRY(co_await removeTree(store, (*found)->ino, entry.name));
    }
    auto removed = directory ? co_await store.fs.rmdir(parent, name, store.caller)
                             : co_await store.fs.unlink(parent, name, store.caller);
    if (removed || vanished(removed.error())) co_return Outcome<void>{};
    if (removed.error().code != Errc::kNotEmpty) co_return fail(removed.error());
  }
  co_return keepsChanging();
}

}  // namespace cairn::s3
