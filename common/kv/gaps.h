// Lets iterators jump over deleted keys. A *gap* is a range of keys that is known to hold no live
// key. README.md, "Gaps", explains the purpose. Private to common/kv. Use it on the thread that
// owns the store.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/kv/kv.h"

namespace leveldb {
class Comparator;
class WriteBatch;
}  // namespace leveldb

namespace cairn {

// A comparator with the same order and the same name as LevelDB's default comparator. It also
// counts its calls. LevelDB does not tell how many deleted keys an iterator has passed, so the
// number of comparisons serves as an estimate.
const leveldb::Comparator& countingComparator();
// The calls that this thread has made to countingComparator().
uint64_t keyComparisons();

// Invariant: the store's newest state has no key in any gap. Forgetting a gap is always safe.
class KeyGaps {
 public:
  // The first key after a gap. nullopt: the gap has no end.
  using End = std::optional<std::string>;
  static constexpr size_t kMaxGaps = 16384;

  // Requires: the store has no key in [from, to).
  void add(std::string from, End to);
  // Null if `key` is in no gap. Valid until the next change.
  const End* endOf(std::string_view key);
  // The start of the first gap after `key`; nullopt if there is none.
  [[nodiscard]] End startAfter(std::string_view key) const;
  // Call for each batch that the store has applied.
  void written(const leveldb::WriteBatch& batch);
  [[nodiscard]] uint64_t writes() const { return writes_; }
  [[nodiscard]] size_t size() const { return gaps_.size(); }

 private:
  struct Gap {
    End to;
    bool used = false;  // an iterator has met the gap since the last trim
    [[nodiscard]] bool reaches(std::string_view key) const { return !to || *to >= key; }
  };
  using Map = std::map<std::string, Gap, std::less<>>;  // by start; gaps do not touch

  Map::iterator containing(std::string_view key);
  void merge(std::string from, Gap gap);
  void keyPut(std::string_view key);
  void keyDeleted(std::string_view key);
  void trim();

  Map gaps_;
  uint64_t writes_ = 0;
};

// Returns an iterator over the same keys as `inner`. That iterator skips the known gaps, and adds
// the gaps that it finds to `gaps`. After the next write to the store, or on another thread, the
// iterator still works, but ignores `gaps`. Requires: `inner` shows the store's newest state, and
// `gaps` outlives the result.
std::unique_ptr<KvIterator> skippingGaps(std::unique_ptr<KvIterator> inner, KeyGaps& gaps);

}  // namespace cairn
