// Turns the sealed logs of a SortedMap into a table. Each table is more than twice as large as the
// next newer one, so the number of tables and the rewrites of an entry grow logarithmically.
#include "client/views/kv/layered_cursor.h"
#include "client/views/storage/coding.h"
#include "client/views/storage/table_builder.h"

namespace cairn::client::views::kv {

namespace {

// Returns the bytes of keys and values. `oldest`: no older table exists, so erasures can go.
Task<Result<uint64_t>> writeTable(Reactor& reactor, LayeredCursor& cursor,
                                  storage::TableBuilder& table, const Entries& floors, bool oldest,
                                  const bool& stopped) {
  constexpr size_t kEntriesPerSlice = 512;
  auto belowFloor = [&floors](std::string_view key) {
    return std::ranges::any_of(floors, [key](const auto& floor) {
      return key.starts_with(floor.second.front()) && key < floor.second;
    });
  };
  uint64_t bytes = 0;
  CO_TRY(co_await cursor.seek(""));
  for (size_t seen = 1; cursor.valid(); ++seen) {
    if (!(oldest && cursor.value().empty()) && !belowFloor(cursor.key())) {
      table.add(cursor.key(), cursor.value());
      bytes += cursor.key().size() + cursor.value().size();
    }
    if (table.full()) CO_TRY(co_await table.drain());
    if (seen % kEntriesPerSlice == 0) co_await sleepFor(reactor, 1us);  // lets requests in
    if (stopped) co_return fail(Errc::kCanceled, "the view is closed");
    CO_TRY(co_await cursor.next());
  }
  CO_TRY(co_await table.finish());
  co_return bytes;
}

}  // namespace

bool SortedMap::needsCompaction() const {
  return manifest_ && manifest_->firstLog < log_.position().log;
}

void SortedMap::stop() {
  stopped_ = true;
  compactionWait_->interrupt();
}

Task<Result<void>> SortedMap::compact(std::shared_ptr<LockWait> wait) {
  auto lock = co_await files_.lock("compaction.lock", std::move(wait));
  CO_TRY(lock);
  CO_TRY(co_await refresh());
  if (!needsCompaction()) co_return {};
  auto merged = co_await mergeSealed((*lock)->handle);
  auto cleaned = co_await manifestFile_.removeLeftovers((*lock)->handle);
  CO_TRY(merged);
  CO_TRY(cleaned);
  co_return co_await refresh();
}

Task<Result<void>> SortedMap::mergeSealed(std::shared_ptr<Handle> lock) {
  auto floors = co_await scan({kFloorPrefix}, {kFloorPrefix + 1}, SIZE_MAX);
  CO_TRY(floors);
  storage::Manifest next = *manifest_;
  next.firstLog = log_.position().log;
  uint64_t sequence = storage::Decoder(next.body).varint(), bytes = 0;
  const decltype(logs_) sealed(logs_.begin(), logs_.lower_bound(next.firstLog));
  std::vector<const Entries*> layers;
  for (const auto& [number, log] : sealed) {
    layers.push_back(&log->entries);
    bytes += log->bytes;
    sequence = log->lastSequence;
  }
  std::vector<uint64_t> sizes = tableBytes_;
  for (; !sizes.empty() && sizes.back() <= 2 * bytes; sizes.pop_back()) bytes += sizes.back();

  storage::Tables uncached(files_, 0);
  LayeredCursor cursor(uncached, std::span(next.tables).subspan(sizes.size()), layers);
  storage::TableBuilder table(files_);
  auto written =
      co_await writeTable(files_.env.reactor, cursor, table, *floors, sizes.empty(), stopped_);
  CO_TRY(written);

  next.tables.resize(sizes.size());
  next.tables.push_back(table.id());
  sizes.push_back(*written);
  next.body.clear();
  storage::putVarint(next.body, sequence);
  for (const uint64_t size : sizes) storage::putVarint(next.body, size);
  co_return co_await manifestFile_.publish(std::move(next), std::move(lock));
}

}  // namespace cairn::client::views::kv
