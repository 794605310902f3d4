// Lists the keys of a bucket in byte order. One reactor thread.
//
// The MDS returns a directory's entries in the order of their hashes, so a listing must read and
// sort each directory before it can return the first key from it.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/gateway/s3/bucket.h"

namespace cairn::s3 {

class Listing {
 public:
  struct Query {
    InodeId bucket;
    std::string prefix, delimiter;
    std::string after;  // the listing returns only keys that sort after this one
    // If true, the listing includes keys that have only old versions or delete markers.
    // Item::object is then set only for keys that end in '/'.
    bool histories = false;
    bool operator==(const Query&) const = default;
  };
  struct Item {
    std::string key;
    std::optional<Object> object = {};
    bool commonPrefix = false;
  };
  static Task<Outcome<Listing>> start(Store& store, Bucket& bucket, Query query);

  // A path that was made through a mount can be too long for a request. The *short form* of a key
  // of more than 1,024 bytes is its first 1,024 bytes, a zero byte, and its SHA-256. Any other key
  // is its own short form.
  static std::string shortForm(const std::string& key);
  // Finds the key whose short form is `query.after`. If that key is gone, returns the short form.
  // It sorts before all keys with the same beginning, so a listing after it misses none of them.
  static Task<Outcome<std::string>> wholeKey(Store& store, Bucket& bucket, Query query);

  // Returns the next `count` items, or fewer at the end.
  Task<Outcome<std::vector<Item>>> next(Store& store, size_t count);
  // True if next() has missed an entry because its directory was replaced by another. Keys of that
  // other directory may then be missing.
  Task<Outcome<bool>> sawReplacedDirectory(Bucket& bucket);
  // True if next() has stopped before the end. The rest may turn out to be empty.
  [[nodiscard]] bool truncated() const { return ahead_.has_value(); }
  // The query that gives the rest of the listing.
  [[nodiscard]] const Query& rest() const { return query_; }
  [[nodiscard]] size_t namesInMemory() const;

 private:
  struct Level {
    InodeId directory;         // unset if the path exists only in the version tree (version.h)
    std::string path;          // ends in '/', or is empty for the bucket itself
    SortedNames::Names names;  // a directory's name ends in '/'
    size_t next = 0;           // the index of the first name that is not listed yet
  };
  // A directory entry that may become an Item.
  struct Candidate {
    InodeId directory;
    // `name` is empty for a common prefix that may stand for several entries. Such a prefix is
    // listed without checking that any of these entries still exists.
    std::string name, key;
    bool commonPrefix = false;
  };
  Task<Outcome<SortedNames::Names>> namesIn(Store& store, Attr directory, std::string path) const;
  Task<Outcome<void>> enter(Store& store, Attr directory, std::string path);
  Task<Outcome<void>> advance(Store& store);
  // Fills in `item`, which must outlive the call. Its key stays empty if the entry is not listed.
  Task<Outcome<void>> describe(Store& store, Candidate candidate, Item& item);
  void noteMissing(const Candidate& candidate);

  Query query_;
  std::vector<Level> levels_;  // from the outermost directory to the current one
  std::optional<Candidate> ahead_;
  std::string passed_;                      // the key of the last candidate
  std::map<std::string, InodeId> lacking_;  // the directories in which an entry was missing
};

// Keeps truncated listings, so that the next page does not read the same directories again. A
// listing is usable for a minute. The oldest listings are dropped if they take too much memory.
class PausedListings {
 public:
  void keep(std::string id, Listing listing, TimePoint now);
  // Returns the listing `id` only if its Listing::rest() equals `query`. `query.after` is a short
  // form (Listing::shortForm).
  std::optional<Listing> take(std::string_view id, const Listing::Query& query, TimePoint now);

 private:
  struct Paused {
    std::string id;
    Listing listing;
    TimePoint since;
  };
  std::list<Paused> paused_;  // oldest first
};

}  // namespace cairn::s3
