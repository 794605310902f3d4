// Reads and changes the versions of one key; version.h defines the terms. A History holds the key's
// lock until the History is destroyed.
//
// Invariants (README.md lists the steps of each change):
//   - A version has a name at every moment: the key's path, an entry of the history, or both.
//   - Each link, rename and unlink fails if the lock has been lost.
//
// A change is durable when it completes. After a failed change, destroy the History. One reactor
// thread. The bucket must outlive the History.
#pragma once

#include <string>
#include <vector>

#include "tools/gateway/s3/bucket.h"
#include "tools/gateway/s3/version.h"

namespace cairn::s3 {

class History {
 public:
  // Waits for the lock, and reads the versions. Changes nothing. If versioning is off, or the key
  // ends in '/', uploads and deletions do not take this lock. A request that changes only the
  // object's tags always takes it.
  static Task<Outcome<History>> lock(Bucket& bucket, std::string key);

  [[nodiscard]] const Versioning& versioning() const { return versioning_; }
  // versions(), find() and object() are valid only until the first change through this History.
  // versions() is sorted from newest to oldest. Its first element is the current file or a delete
  // marker.
  [[nodiscard]] const std::vector<Version>& versions() const { return versions_; }
  [[nodiscard]] std::optional<Version> find(std::string_view id) const;
  // The number of names that interrupted changes have left in the history for this file.
  [[nodiscard]] size_t spareLinksTo(InodeId file) const {
    return current_ && current_->attr.ino == file ? leftovers_.size() : 0;
  }
  // An empty `id` means the latest version. Errors: kNoSuchKey, kNoSuchVersion; kMethodNotAllowed
  // if `id` names a marker.
  Task<Outcome<Object>> object(std::string id, bool open);

  // push(), pushMarker() and remove() require: versioning is not off, and the key does not end in
  // '/'.

  // Publishes `draft`, a finished file without a name (Store::seal), as the current version.
  // Errors: those of Bucket::publish().
  Task<Outcome<void>> push(File draft, Conditions conditions);
  // Hides the key behind a new marker, and returns the marker's id.
  Task<Outcome<std::string>> pushMarker(Conditions conditions);
  // Removes a version permanently. If it was the latest, the next older version takes its place.
  // Errors: kNoSuchVersion; kAccessDenied if the version `id` is protected; kPathConflict if the
  // older version must return to the key's path, but that path is blocked, for example by a
  // directory.
  Task<Outcome<void>> remove(std::string id, bool bypassGovernance);
  // Reads the versions again. Mounts do not take the lock, so the current version may have changed.
  Task<Outcome<void>> load();

 private:
  History(Bucket& bucket, std::string key, Bucket::NameLock held)
      : bucket_(bucket), store_(bucket.store()), key_(std::move(key)), held_(std::move(held)) {}

  Task<Outcome<void>> repair();
  Task<Outcome<void>> finish(Task<Outcome<void>> change);
  Task<Outcome<void>> makeDirectory();
  Task<Outcome<void>> pruneDirectory();
  Task<Outcome<void>> retire(Version retired, Task<Outcome<void>> removal);
  Task<Outcome<void>> storeMarker(Version marker);
  Task<Outcome<void>> storeImpliedMarker();
  Task<Outcome<void>> unlink(Version version);
  Task<Outcome<void>> dropReplacedNull();
  Task<Outcome<bool>> fillPath(InodeId ino, std::string entry);
  Task<Outcome<void>> publish(File draft, Conditions conditions);
  Task<Outcome<void>> hide(Version marker, Version retired);
  Task<Outcome<void>> removeLatest();
  [[nodiscard]] bool keepsCurrent() const;
  [[nodiscard]] WallNs nextTime() const;
  [[nodiscard]] std::string name() const { return key_.substr(key_.rfind('/') + 1); }

  Bucket& bucket_;
  Store& store_;
  std::string key_;
  Bucket::NameLock held_;
  Versioning versioning_;

  bool stale_ = false;  // if true, a change has outdated the fields below
  InodeId directory_;   // the key's history directory, if there is one
  InodeId parent_;      // the directory of the current file, if that file exists
  std::optional<Object> current_;
  std::vector<Version> versions_;
  std::vector<std::string> leftovers_;
};

}  // namespace cairn::s3
