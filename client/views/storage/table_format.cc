#include "client/views/storage/table_format.h"

#include <xxhash.h>
#include <zstd.h>

#include <algorithm>
#include <memory>

#include "common/base/assert.h"
#include "common/base/units.h"

namespace cairn::client::views::storage {

namespace {

constexpr size_t kMaxPlainPageBytes = 256 * kMiB;
constexpr int kZstdLevel = 1;
constexpr unsigned kFilterBitsPerKey = 10, kFilterProbes = 6;

// Double hashing: Kirsch and Mitzenmacher, "Less Hashing, Same Performance".
size_t filterBit(uint64_t hash, unsigned probe, size_t filterBytes) {
  return (hash + probe * std::rotl(hash, 32)) % (filterBytes * 8);
}

}  // namespace

PagePointer storePage(std::string_view plain, uint64_t offset, std::string& to) {
  CAIRN_ASSERT(plain.size() <= kMaxPlainPageBytes, "the page is too large");
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                                  ZSTD_freeCCtx);
  std::string packed(plain.size() * 9 / 10, '\0');
  const size_t size = ZSTD_compressCCtx(context.get(), packed.data(), packed.size(), plain.data(),
                                        plain.size(), kZstdLevel);
  const std::string_view stored =
      ZSTD_isError(size) ? plain : std::string_view(packed.data(), size);
  to.append(stored);
  return {.offset = offset,
          .storedBytes = static_cast<uint32_t>(stored.size()),
          .plainBytes = static_cast<uint32_t>(plain.size()),
          .crc = crc32c(bytesOf(stored))};
}

Result<std::string> loadPage(const PagePointer& pointer, std::string stored) {
  if (crc32c(bytesOf(stored)) != pointer.crc || pointer.plainBytes > kMaxPlainPageBytes)
    return fail(Errc::kCorrupt, "a page does not match its checksum");
  if (pointer.plainBytes == pointer.storedBytes) return stored;
  thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                                  ZSTD_freeDCtx);
  std::string plain(pointer.plainBytes, '\0');
  if (ZSTD_decompressDCtx(context.get(), plain.data(), plain.size(), stored.data(),
                          stored.size()) != plain.size())
    return fail(Errc::kCorrupt, "a page cannot be decompressed");
  return plain;
}

void PageBuilder::add(std::string_view key, std::string_view value) {
  const size_t shared = bytes_.empty() ? 0 : std::ranges::mismatch(key, lastKey_).in1 - key.begin();
  putVarint(bytes_, shared);
  putString(bytes_, key.substr(shared));
  putString(bytes_, value);
  lastKey_ = key;
}

Result<Page> Page::parse(std::string plain) {
  Page page;
  page.plain_ = std::move(plain);
  std::string key;
  for (Decoder in(page.plain_); !in.atEnd();) {
    key.resize(in.upTo(key.size()));
    key += in.string();
    const std::string_view value = in.string();
    if (!in.good() || page.keys_.size() > kMaxPlainPageBytes)
      return fail(Errc::kCorrupt, "a page is malformed");
    page.entries_.push_back({static_cast<uint32_t>(page.keys_.size()),
                             static_cast<uint32_t>(key.size()),
                             static_cast<uint32_t>(value.data() - page.plain_.data()),
                             static_cast<uint32_t>(value.size())});
    page.keys_ += key;
  }
  return page;
}

size_t Page::lowerBound(std::string_view key) const {
  return std::partition_point(entries_.begin(), entries_.end(),
                              [&](const Entry& entry) { return keyOf(entry) < key; }) -
         entries_.begin();
}

size_t Page::memoryBytes() const {
  return sizeof(Page) + plain_.capacity() + keys_.capacity() + entries_.capacity() * sizeof(Entry);
}

uint64_t filterHash(std::string_view key) {
  return XXH3_64bits(key.data(), key.size());
}

std::string makeFilter(std::span<const uint64_t> hashes) {
  std::string filter((hashes.size() * kFilterBitsPerKey + 7) / 8, '\0');
  for (const uint64_t hash : hashes)
    for (unsigned probe = 0; probe < kFilterProbes; ++probe) {
      const size_t bit = filterBit(hash, probe, filter.size());
      filter[bit / 8] = static_cast<char>(filter[bit / 8] | 1 << bit % 8);
    }
  return filter;
}

bool passesFilter(std::string_view filter, uint64_t hash) {
  for (unsigned probe = 0; probe < kFilterProbes && !filter.empty(); ++probe) {
    const size_t bit = filterBit(hash, probe, filter.size());
    if ((filter[bit / 8] & 1 << bit % 8) == 0) return false;
  }
  return true;
}

}  // namespace cairn::client::views::storage
