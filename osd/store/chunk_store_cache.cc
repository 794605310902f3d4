// Ties the index of the SSD cache to one state of the store. See "Restarts" in osd/cache/README.md.
#include "common/logging/log.h"
#include "osd/store/chunk_store.h"

namespace cairn::osd {

namespace {
constexpr char kCacheNote[] = "cache";
}  // namespace

Task<void> ChunkStore::saveCache() {
  SsdLines* ssd = files_.cache ? files_.cache->ssd() : nullptr;
  if (ssd == nullptr) co_return;
  const SsdLines::Index index = co_await ssd->save();
  Encoder fields;
  for (const uint64_t field : {applied_, index.entries, index.digest}) fields.put(field);
  (void)co_await keepNote(kCacheNote, fields.out());
}

Task<void> ChunkStore::restoreCache() {
  SsdLines* ssd = files_.cache ? files_.cache->ssd() : nullptr;
  if (ssd == nullptr) co_return;
  const std::string saved = note(kCacheNote).value_or("");
  Decoder fields(saved);
  const auto savedAt = fields.get<Lsn>();
  const SsdLines::Index index{.entries = fields.get<uint64_t>(), .digest = fields.get<uint64_t>()};
  Result<void> restored = fail(Errc::kStale, "nothing was saved after the store's last change");
  if (fields.finished() && savedAt == applied_ && index.entries != 0)
    restored = co_await ssd->restore(index);
  if (restored)
    env_.log.info("the SSD cache is restored", {{"bytes", index.entries * kLineBytes}});
  else
    env_.log.info("the SSD cache starts empty", {{"reason", restored.error().message}});
}

}  // namespace cairn::osd
