// Presents a directory as a bucket: the key "a/b/c" is the file a/b/c below the directory. Each
// change of a key is atomic, and durable when it completes, even if several gateways serve the
// bucket. README.md says how.
//
// One reactor thread. The store must outlive the bucket.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tools/gateway/s3/store.h"
#include "tools/gateway/s3/versioning.h"

namespace cairn::s3 {

// The conditions of a change.
struct Conditions {
  std::string ifMatch = {}, ifNoneMatch = {};  // header values; empty means no condition
  // If true, Bucket replaces or removes a file only while versioning is off. If versioning has been
  // turned on, the change fails with kVersioningBegan. The caller must then use History
  // (history.h).
  bool unversioned = false;
  std::function<bool(const Object&)> only = {};  // if set, an existing object must pass this test
  // For the removal of a directory that still has entries. If true, the directory becomes implied
  // (README.md), and so is removed with its last object.
  bool onceEmpty = false;
  std::function<bool()> clientGone = {};  // if it returns true, the change is not made

  // Errors: kUnavailable.
  [[nodiscard]] Outcome<void> testClient() const;
  // Errors: those of testClient(); kPreconditionFailed; kNoSuchKey if `ifMatch` is set and there is
  // no object.
  [[nodiscard]] Outcome<void> test(const std::optional<Object>& old) const;
};

// Fails with the reason if no object can be stored under `key`.
Outcome<void> checkKey(std::string_view key);
// Like checkKey(), but without the limit of 1024 bytes. A file that was made through a mount can
// have a longer path.
Outcome<void> checkPath(std::string_view key);

std::unexpected<Fault> noSuchBucket(std::string_view name);
std::unexpected<Fault> noSuchKey();
std::unexpected<Fault> noSuchVersion();
std::unexpected<Fault> takenByOther(std::string_view name, const char* wanted);

class Bucket {
 public:
  Bucket(Store& store, Attr directory) : store_(store), attr_(directory) {}
  // Finds the bucket `name` in the directory `root`. Errors: kNoSuchBucket.
  static Task<Outcome<Bucket>> find(Store& store, InodeId root, std::string name);

  [[nodiscard]] const Attr& attr() const { return attr_; }
  [[nodiscard]] Store& store() const { return store_; }
  // Reads the bucket's versioning settings. Needs no request to the MDS if the bucket's directory
  // has no extended attributes.
  Task<Outcome<Versioning>> versioning();
  // Finds the directory for the key prefix `path`. For example, "a/b/" gives the directory a/b,
  // which holds the key "a/b/c".
  Task<Outcome<std::optional<Attr>>> directoryOf(std::string path);
  // Errors: kNoSuchKey.
  Task<Outcome<Object>> object(std::string key, bool open);

  // Creates a *draft*: a file without a name (Store::draft). The draft gets the pool, the quota and
  // the default ACL that apply at the path `key`. Errors: those of checkKey(); kPathConflict.
  Task<Outcome<File>> draft(std::string key);
  // Gives a sealed draft (Store::seal) the name `key`, and makes the missing directories. Errors:
  // kPathConflict, kPreconditionFailed; kNoSuchKey if `conditions.ifMatch` is set and there is no
  // object.
  Task<Outcome<void>> publish(File draft, std::string key, Conditions conditions);
  // Like publish(), for a name in an existing directory. Returns false, and leaves the draft as it
  // was, if the directory no longer exists.
  Task<Outcome<bool>> publishIn(File draft, InodeId directory, std::string name,
                                Conditions conditions);
  // Stores the empty object for a key that ends in '/': a directory with a Record (record.h).
  Task<Outcome<void>> markDirectory(std::string key, Record record, Conditions conditions);
  // Succeeds even if there is no such object. Errors: kPreconditionFailed.
  Task<Outcome<void>> remove(std::string key, Conditions conditions);

  // Locks the multipart upload `id`. Waits while another request is completing or aborting the
  // upload. The returned file holds the lock.
  Task<Outcome<File>> lockUpload(std::string id);
  // Takes the key's *event lock* (events/notifier.h). The returned file holds the lock.
  Task<Outcome<File>> lockEvents(std::string key);
  // Takes all *name locks* of the bucket. A request needs such a lock to replace or remove a name.
  // The locks last until the returned file is closed.
  Task<Outcome<File>> lockAllNames();
  // Opens the lock file, and makes it if necessary.
  Task<Outcome<File>> openLocks();
  // Returns the bucket's kWorkDirectory, and makes it if necessary.
  Task<Outcome<Attr>> workDirectory();
  // Removes everything below the bucket's directory. First checks that the bucket holds only plain
  // directories. If the check finds a snapshot, an object, a version or any other entry (such as a
  // view), the call changes nothing and fails with kBucketNotEmpty.
  Task<Outcome<void>> clear();

 private:
  friend class History;  // uses the private functions below to change versioned keys

  // The directories on the way to a key, as far as they exist.
  struct Trail {
    std::vector<std::string> names;  // of all the directories
    std::vector<Attr> found;  // found[0] is the bucket; found[i + 1] is the directory names[i]
    bool blocked = false;     // the next name exists, but is not a plain directory
    [[nodiscard]] bool complete() const { return found.size() > names.size(); }
  };
  struct NameLock {
    File file;  // holds the lock until it is closed
    InodeId work;
    std::string spareName;  // a name in `work` that only the holder of this lock uses
    [[nodiscard]] std::shared_ptr<client::Handle> fence() const;
  };
  Task<Outcome<Trail>> follow(std::string key);
  Task<Outcome<std::optional<Attr>>> makeDirectories(std::string key);
  Task<Outcome<void>> pruneIfFailed(std::string key, Task<Outcome<void>> change);
  Task<Outcome<void>> makeAndMark(std::string key, Record record, Conditions conditions);
  Task<Outcome<void>> publishWithDirectories(File draft, std::string key, Conditions conditions);
  Task<Outcome<void>> freeSpareName(NameLock held);
  Task<Outcome<NameLock>> lockByte(uint64_t byte);
  Task<Outcome<NameLock>> lockKey(std::string key);
  Task<Outcome<File>> lockAllKeys();
  Task<Outcome<File>> lockAll(uint64_t first);
  Task<Outcome<bool>> isLockFile(File file);
  Task<Outcome<NameLock>> lock(InodeId directory, std::string name);
  Task<Outcome<NameLock>> lockToRemove(InodeId directory, std::string name);
  Task<Outcome<void>> check(InodeId directory, std::string name, Conditions conditions);
  Task<Outcome<void>> replace(File draft, InodeId directory, std::string name, NameLock lock);
  Task<Outcome<void>> removeName(InodeId directory, std::string name, Conditions conditions);
  Task<Outcome<void>> prune(Trail trail);

  Store& store_;
  Attr attr_;
};

// Removes the entry `name` of `parent`, with all files and directories below it.
Task<Outcome<void>> removeTree(Store& store, InodeId parent, std::string name);

}  // namespace cairn::s3
