// Caches the SeriesId of each series that a writer has seen. The writer knows a series by a *key*,
// a string that identifies the series (see hash()). The cache stores only a 96-bit hash of the key,
// so a slot of the hash table takes 16 bytes. The hash's seed is secret and differs between
// processes. Not thread-safe.
#pragma once

#include "client/views/timeseries/series.h"

namespace cairn::client::views::timeseries {

class NumberCache {
 public:
  static constexpr SeriesId kUnknown = UINT32_MAX;
  struct Hash {
    uint32_t words[3] = {};
    bool operator==(const Hash&) const = default;
  };

  explicit NumberCache(uint64_t seed) : seed_(seed) {}

  // Hashes the key, and prefetches its slot into the CPU cache. For speed, hash many keys before
  // calling find() for them. `encoded` tells the form of the key (see Batch): true for a series'
  // labels in a protocol's wire format, false for a SeriesName.
  [[nodiscard]] Hash hash(std::string_view key, bool encoded) const;
  [[nodiscard]] SeriesId find(Hash hash) const { return slots_[placeOf(hash)].series; }
  void insert(Hash hash, SeriesId series);
  void keepOnly(const SeriesSet& series);
  [[nodiscard]] size_t size() const { return size_; }

 private:
  struct Slot {
    Hash hash;
    SeriesId series = kUnknown;
  };
  [[nodiscard]] size_t placeOf(Hash hash) const {
    const size_t mask = slots_.size() - 1;
    size_t place = hash.words[0] & mask;
    while (slots_[place].series != kUnknown && slots_[place].hash != hash)
      place = (place + 1) & mask;
    return place;
  }
  void rebuild(size_t slots, const SeriesSet* keep);

  const uint64_t seed_;
  std::vector<Slot> slots_{64};  // the number of slots is a power of two
  size_t size_ = 0;
};

}  // namespace cairn::client::views::timeseries
