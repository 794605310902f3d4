#include "client/views/timeseries/number_cache.h"

#include <xxhash.h>

namespace cairn::client::views::timeseries {

NumberCache::Hash NumberCache::hash(std::string_view key, bool encoded) const {
  const XXH128_hash_t wide =
      XXH3_128bits_withSeed(key.data(), key.size(), encoded ? ~seed_ : seed_);
  Hash hash;
  std::memcpy(hash.words, &wide, sizeof hash.words);
  __builtin_prefetch(&slots_[hash.words[0] & (slots_.size() - 1)]);
  return hash;
}

void NumberCache::insert(Hash hash, SeriesId series) {
  if (size_ >= slots_.size() / 4 * 3) rebuild(2 * slots_.size(), nullptr);
  Slot& slot = slots_[placeOf(hash)];
  if (slot.series == kUnknown) ++size_;
  slot = {hash, series};
}

void NumberCache::keepOnly(const SeriesSet& series) {
  rebuild(slots_.size(), &series);
}

void NumberCache::rebuild(size_t slots, const SeriesSet* keep) {
  size_ = 0;
  for (const Slot& slot : std::exchange(slots_, std::vector<Slot>(slots)))
    if (slot.series != kUnknown && (keep == nullptr || keep->contains(slot.series)))
      insert(slot.hash, slot.series);
}

}  // namespace cairn::client::views::timeseries
