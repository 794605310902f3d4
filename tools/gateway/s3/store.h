// The file operations with which the gateway serves S3 requests. A Store belongs to one request,
// and runs on the reactor's thread. It follows no symbolic link and enters no view.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "common/base/reserved_names.h"
#include "tools/gateway/open_file.h"
#include "tools/gateway/s3/record.h"
#include "tools/gateway/s3/sorted_names.h"

namespace cairn::s3 {

using client::Attr;
using gateway::File;
using gateway::plainDirectory;
using gateway::vanished;

// Each bucket may have a directory of this name for the gateway's own files. S3 clients cannot use
// that directory in a key.
inline constexpr const char* kWorkDirectory = kBucketWorkName;

struct Object {
  Attr attr;                      // the size is 0 for a directory
  Record record;                  // always has an ETag
  File file;                      // null for a directory, and if the object was not opened
  std::string storageClass = {};  // empty until StorageClasses::label() sets it
  std::shared_ptr<const ssec::Contents> contents = {};  // null until ssec::unlock() sets it
  Result<void> examined = {};  // an error if the file could not be read, so `record` is a guess

  // The size that clients see.
  [[nodiscard]] uint64_t size() const { return record.plainSize.value_or(attr.size); }
};

// An operation starts again if another client changes the path on which the operation works. This
// constant limits the attempts.
inline constexpr int kMostAttempts = 32;
std::unexpected<Fault> keepsChanging();

// State that is shared by all Store objects.
struct Pending {
  explicit Pending(Reactor& reactor) : closes(reactor) {}
  TaskScope closes;  // the tasks that close files
  std::list<std::shared_ptr<client::LockWait>> lockWaits;
  SortedNames sortedNames;
  bool stopping = false;  // if true, no request waits for a lock
};

class Store {
 public:
  // The arguments must outlive the store.
  Store(Env& e, client::Filesystem& f, Pending& pending) : env(e), fs(f), pending_(pending) {}

  // Each of these returns nothing if the name or the inode does not exist.
  Task<Outcome<std::optional<Attr>>> find(InodeId parent, std::string name);
  Task<Outcome<std::optional<Attr>>> findDirectory(InodeId parent, std::string name);
  Task<Outcome<std::optional<Record>>> recordOf(InodeId ino);
  // If `name` ends in '/', finds only a directory that has a record (record.h). For any other name,
  // finds only a regular file.
  Task<Outcome<std::optional<Object>>> object(InodeId parent, std::string name, bool open);
  Task<Outcome<std::optional<Object>>> object(InodeId ino, bool open);
  // Like object(), but fills in `into`, which avoids moving the large Object as a return value.
  // `into` must be new, and outlive the call.
  // Returns false if there is no such object.
  Task<Outcome<bool>> load(InodeId parent, std::string name, bool open, Object& into);
  // The names in a directory that begin with `prefix`, in no order.
  struct Entry {
    std::string name;
    uint8_t type = 0;  // DT_*
    InodeId ino = {};
  };
  Task<Outcome<std::vector<Entry>>> entries(InodeId directory, std::string prefix = "");

  // These two get and set an extended attribute. An empty value stands for an absent attribute.
  Task<Outcome<std::string>> attribute(InodeId ino, std::string name);
  Task<Outcome<void>> setAttribute(InodeId ino, std::string name, std::string value);
  // Stores the record of an existing object. The record gets the stamp of `object.attr` (record.h).
  // So the record is invalid if the file has changed since `object` was read.
  Task<Outcome<void>> rewriteRecord(Object object);

  // A new inode gets the owner and the group of its directory.
  [[nodiscard]] client::Maker makerIn(const Attr& directory) const;
  // Creates a *draft*: a file without a name. It gets the directory's permissions, except the
  // execute bits. Returns null if the directory no longer exists.
  Task<Outcome<File>> draft(Attr directory);
  // Makes the draft durable, and stores `record` with it. If `record` has no ETag, the object gets
  // one from etagWithoutMd5().
  Task<Outcome<Object>> seal(File draft, Record record);
  // Reads the next piece of the range, at most 1 MiB, and removes it from `range`. Reading the last
  // piece fails with kUnavailable if the file has changed since it was opened.
  // An encrypted object needs ssec::unlock() first.
  Task<Outcome<std::vector<Buffer>>> read(const Object& object, ByteRange& range);
  // Fails with kUnavailable if the file has changed since it was opened.
  Task<Outcome<void>> checkUnchanged(const Object& object);
  File own(client::Filesystem::Opened opened);
  // Waits for a write lock on `count` bytes. The lock lasts until the file is closed.
  Task<Outcome<void>> lock(File file, uint64_t byte, uint64_t count = 1);

  // The current time by the clock of the MDS, so that all gateways agree.
  [[nodiscard]] int64_t nowMs() const { return fs.mdsTimeNs() / kMillisecondNs; }
  [[nodiscard]] bool stopping() const { return pending_.stopping; }
  [[nodiscard]] SortedNames& sortedNames() const { return pending_.sortedNames; }

  Env& env;
  client::Filesystem& fs;
  client::Caller caller;  // for the audit trail

 private:
  Task<Outcome<bool>> describe(Object& object, bool open);

  Pending& pending_;
};

}  // namespace cairn::s3
