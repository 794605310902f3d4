// One version of a key, and the places where a bucket stores the versions that are not current.
// README.md has the layout. One reactor thread.
//
//   - The *current file* is the file at the key's path.
//   - The key's *history* is a directory with one *entry* for each other version or delete marker.
//   - The *version tree* holds the histories. Its directories are *mirrors* (unrelated to
//     `cairn mirror`): each stands for the bucket's directory with the same path.
//   - An *implied* delete marker is visible to clients, but is not stored. A key has such a marker
//     if its current file is missing and its newest entry is a version with data.
#pragma once

#include <string>
#include <vector>

#include "tools/gateway/s3/store.h"
#include "tools/gateway/s3/versioning.h"

namespace cairn::s3 {

// The root of the version tree, in the bucket's kWorkDirectory.
inline constexpr const char* kVersionTree = "versions";

struct Version {
  std::string id;
  bool marker = false;  // a delete marker
  InodeId ino = {};
  // The time at which the version entered the history. 0 for the current file.
  WallNs sinceNs = 0;
  // The name in the key's history. Empty for the current file, and for an implied marker.
  std::string entry = {};

  [[nodiscard]] bool current() const { return !marker && entry.empty(); }
  [[nodiscard]] bool implied() const { return marker && entry.empty(); }
  // The name that the version should have in the history.
  [[nodiscard]] std::string entryName() const;
  // Returns the key's implied marker. Use it if this version is the newest entry of the history,
  // and the key has no current file.
  [[nodiscard]] Version impliedMarker() const;
};

// The version id of a key's current file, or of a key that ends in '/'. If the result is "null"
// and hasOlderNull() is true, the file has the id versionIdOfInode() instead.
std::string versionIdOf(const Object& current, const Versioning& bucket);
// An id that depends only on the file's inode number, size and mtime.
std::string versionIdOfInode(const Attr& file);
// True if one of a history's `entries` is a version or delete marker with the id "null". Hard links
// to the file `current` do not count.
bool hasOlderNull(InodeId current, const std::vector<Store::Entry>& entries);

struct Arranged {
  std::vector<Version> versions;       // newest first; no two have the same id
  std::vector<std::string> leftovers;  // entries that are only hard links to the current file
};
// Interprets the entries of a history. Accepts every state that can result from a crash, or from
// changes through a mount.
Arranged arrange(std::optional<Version> current, const std::vector<Store::Entry>& entries);

// The names that lead from the bucket to the history of `key`.
std::vector<std::string> historyPath(std::string_view key);
// Finds the mirror of the bucket's directory `path`. Returns an unset id if there is no such
// mirror. Requires: `path` is empty or ends in '/'.
Task<Outcome<InodeId>> findMirror(Store& store, InodeId bucket, std::string path);
// The history of `key`. Returns an unset id if the key has no history.
Task<Outcome<InodeId>> findHistory(Store& store, InodeId bucket, std::string key);
// Lists a mirror as if it were a directory of the bucket. A key that has a history appears as
// DT_REG. The mirror of a subdirectory appears as DT_DIR.
Task<Outcome<std::vector<Store::Entry>>> mirrorEntries(Store& store, InodeId mirror,
                                                       std::string prefix);

}  // namespace cairn::s3
