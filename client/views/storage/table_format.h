// The pages of a sorted table. FORMAT.md describes the bytes.
#pragma once

#include <span>
#include <vector>

#include "client/views/storage/coding.h"
#include "common/base/result.h"

namespace cairn::client::views::storage {

// Where a page lies in its file.
struct PagePointer {
  uint64_t offset = 0;
  uint32_t storedBytes = 0;
  uint32_t plainBytes = 0;  // differs from storedBytes if the page is compressed
  uint32_t crc = 0;         // CRC-32C of the stored bytes
  uint32_t reserved = 0;
};
static_assert(sizeof(PagePointer) == 24);

struct TableFooter {
  static constexpr uint32_t kMagic = 0x31625443;  // "CTb1"
  PagePointer index, filter;
  uint32_t magic = kMagic;
  uint32_t crc = 0;

  [[nodiscard]] uint32_t checksum() const {
    return crc32c({reinterpret_cast<const uint8_t*>(this), offsetof(TableFooter, crc)});
  }
};
static_assert(sizeof(TableFooter) == 56);

// Appends the page `plain` to `to`. The page is compressed if compression saves at least a tenth of
// its size. `offset` is the page's position in the file.
PagePointer storePage(std::string_view plain, uint64_t offset, std::string& to);
// Errors: kCorrupt.
Result<std::string> loadPage(const PagePointer& pointer, std::string stored);

class PageBuilder {
 public:
  void add(std::string_view key, std::string_view value);
  [[nodiscard]] size_t size() const { return bytes_.size(); }
  [[nodiscard]] const std::string& lastKey() const { return lastKey_; }
  std::string take() { return std::exchange(bytes_, {}); }

 private:
  std::string bytes_, lastKey_;
};

// The entries of a page, in the order of their keys.
class Page {
 public:
  // Errors: kCorrupt.
  static Result<Page> parse(std::string plain);

  [[nodiscard]] size_t size() const { return entries_.size(); }
  [[nodiscard]] std::string_view key(size_t i) const { return keyOf(entries_[i]); }
  [[nodiscard]] std::string_view value(size_t i) const {
    return {plain_.data() + entries_[i].valueAt, entries_[i].valueSize};
  }
  // Returns the index of the first entry whose key is greater than or equal to `key`. Returns
  // size() if there is no such entry.
  [[nodiscard]] size_t lowerBound(std::string_view key) const;
  [[nodiscard]] size_t memoryBytes() const;

 private:
  struct Entry {
    uint32_t keyAt, keySize, valueAt, valueSize;
  };
  [[nodiscard]] std::string_view keyOf(const Entry& entry) const {
    return {keys_.data() + entry.keyAt, entry.keySize};
  }
  std::string plain_, keys_;
  std::vector<Entry> entries_;
};

// The hash of a key, for makeFilter() and passesFilter().
uint64_t filterHash(std::string_view key);
// Builds a Bloom filter with 10 bits per key. Its rate of false positives is 1 %.
std::string makeFilter(std::span<const uint64_t> hashes);
// False if the key is certainly absent. For an empty `filter`, the result is always true.
bool passesFilter(std::string_view filter, uint64_t hash);

}  // namespace cairn::client::views::storage
