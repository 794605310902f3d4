// Reads, stores and deletes objects, with or without versioning. If a bucket's versioning is off,
// these functions use Bucket directly. Otherwise they use History. One reactor thread. The bucket
// must outlive each call.
#pragma once

#include <string>
#include <vector>

#include "tools/gateway/s3/history.h"
#include "tools/gateway/s3/protection.h"

namespace cairn::s3 {

// An empty `id` means the latest version. The result's `record.version` is its version id, or empty
// if versioning is off. Errors: those of History::object().
Task<Outcome<Object>> findObject(Bucket& bucket, Versioning versioning, std::string key,
                                 std::string id, bool open);

// The versions of the key at one moment, newest first.
Task<Outcome<std::vector<Version>>> versionsOf(Bucket& bucket, Versioning versioning,
                                               std::string key);

// Seals `draft`, a file without a name (Store::seal), and makes it the current version. Returns the
// version id; it is empty unless versioning is enabled. The caller may propose an id in
// `record.version`. Errors: those of Bucket::publish().
Task<Outcome<std::string>> storeObject(Bucket& bucket, std::string key, File draft, Record record,
                                       Protection protection, Conditions conditions);

// Removes the version `id`. If `id` is empty, deletes the key. Succeeds even if the version or the
// key does not exist. Returns the version that was removed, or the delete marker that was added. In
// all other cases, for example if versioning is off, the result contains only `id`.
// If versioning is off or the key ends in '/', `id` must be empty or "null". Any other id then
// fails with kInvalidArgument.
Task<Outcome<Version>> removeObject(Bucket& bucket, std::string key, std::string id,
                                    Conditions conditions, bool bypassGovernance);

}  // namespace cairn::s3
