// An LRU cache of encoded inodes and dentries. A hit in the database's own cache takes 7 us; a hit
// in a PointCache is ten times as fast. A PointCache is never stale, because all writes pass
// through its owner, Txn. Txn updates the PointCache whenever it writes a batch to the database.
// One thread.
#pragma once

#include <list>
#include <string>
#include <string_view>
#include <unordered_map>

namespace cairn::mds {

class PointCache {
 public:
  explicit PointCache(size_t limitBytes) : limitBytes_(limitBytes) {}

  // Returns the value, which is valid until the next put() or erase(). Returns nullptr if the key
  // is not cached; the database may still have it.
  const std::string* find(std::string_view key) {
    auto it = index_.find(key);
    if (it == index_.end()) return nullptr;
    entries_.splice(entries_.begin(), entries_, it->second);
    return &it->second->value;
  }
  void put(std::string key, std::string value) {
    erase(key);
    bytes_ += cost(key, value);
    entries_.push_front({std::move(key), std::move(value)});
    index_.emplace(entries_.front().key, entries_.begin());
    while (bytes_ > limitBytes_) drop(std::prev(entries_.end()));
  }
  void erase(std::string_view key) {
    auto it = index_.find(key);
    if (it != index_.end()) drop(it->second);
  }
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  struct Entry {
    std::string key, value;
  };
  using Entries = std::list<Entry>;

  // Approximate size of the strings, the list node and the hash node.
  static size_t cost(const std::string& key, const std::string& value) {
    return key.size() + value.size() + 160;
  }
  void drop(Entries::iterator entry) {
    bytes_ -= cost(entry->key, entry->value);
    index_.erase(entry->key);
    entries_.erase(entry);
  }

  size_t limitBytes_, bytes_ = 0;
  Entries entries_;                                                // most recent first
  std::unordered_map<std::string_view, Entries::iterator> index_;  // views into entries_
};

}  // namespace cairn::mds
