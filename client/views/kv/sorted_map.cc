#include "client/views/kv/sorted_map.h"

#include "client/views/kv/layered_cursor.h"
#include "client/views/storage/coding.h"

namespace cairn::client::views::kv {

namespace {
constexpr uint32_t kChangesRecord = 1;
constexpr uint64_t kMaxLogs = 8;  // then writers wait for the compaction
constexpr size_t kTableCacheBytes = 32 * kMiB;
}  // namespace

SortedMap::SortedMap(storage::Files& files, LogSizes sizes)
    : files_(files),
      sealBytes_(sizes.sealBytes),
      manifestFile_(files),
      log_(files, manifestFile_, {.logBytes = sizes.maxBytes, .maxLogs = kMaxLogs}),
      tables_(files, kTableCacheBytes),
      compactionWait_(std::make_shared<LockWait>(files.env.reactor)) {}

Result<void> SortedMap::onManifest(const storage::ManifestPtr& manifest) {
  storage::Decoder body(manifest->body);
  const uint64_t compacted = manifest->generation == 0 ? 0 : body.varint();
  std::vector<uint64_t> sizes(manifest->tables.size());
  for (uint64_t& size : sizes) size = body.varint();
  if (!body.good()) return fail(Errc::kCorrupt, ".cairn/manifest belongs to another kind of view");
  sequence_ = std::max(sequence_, compacted);
  tableBytes_ = std::move(sizes);
  manifest_ = manifest;
  logs_.erase(logs_.begin(), logs_.lower_bound(manifest->firstLog));
  return {};
}

bool SortedMap::onRecord(storage::LogPosition at, const storage::Record& record) {
  damaged_ = damaged_ || record.kind != kChangesRecord || record.tag != sequence_ + 1;
  if (damaged_) return false;
  std::shared_ptr<Log>& log = logs_[at.log];
  if (!log) log = std::make_shared<Log>();
  storage::Decoder body(record.body);
  while (!body.atEnd()) {
    std::string key(body.string());
    log->entries.insert_or_assign(std::move(key), body.string());
  }
  log->bytes += record.body.size();
  log->lastSequence = ++sequence_;
  recordsEnd_ = {at.log, at.offset + storage::kRecordHeadBytes + record.body.size()};
  damaged_ = !body.good();
  return body.good();
}

Task<Result<void>> SortedMap::refresh() {
  CO_TRY(co_await log_.follow(*this));
  // A damaged last record leaves no gap in the sequence, but bytes behind the last good record.
  if (log_.position().offset != 0 && log_.position() != recordsEnd_) damaged_ = true;
  if (!damaged_) co_return {};
  co_return fail(Errc::kCorrupt, "record " + std::to_string(sequence_ + 1) +
                                     " in the log of the view is damaged or missing; restore "
                                     ".cairn from a backup, in a mount with -o noviews");
}

Task<Result<void>> SortedMap::mayRepeat(Error error, storage::ManifestPtr used) {
  if (error.code != Errc::kStale) co_return fail(std::move(error));
  CO_TRY(co_await refresh());
  if (manifest_ == used) co_return fail(Errc::kCorrupt, std::move(error.message));
  co_return {};
}

Task<Result<std::string>> SortedMap::get(std::string key) {
  while (true) {
    for (auto log = logs_.rbegin(); log != logs_.rend(); ++log) {
      const Entries& entries = log->second->entries;
      if (const auto found = entries.find(key); found != entries.end()) co_return found->second;
    }
    const storage::ManifestPtr used = manifest_;
    Result<std::optional<std::string>> found;
    for (size_t i = used->tables.size(); i > 0 && found && !*found; --i)
      found = co_await tables_.get(used->tables[i - 1], key);
    if (found) co_return std::move(*found).value_or("");
    CO_TRY(co_await mayRepeat(found.error(), used));
  }
}

Task<Result<Entries>> SortedMap::scan(std::string from, std::string to, size_t limit,
                                      std::vector<const Entries*> overlays) {
  while (true) {
    const storage::ManifestPtr used = manifest_;
    const auto logs = logs_;  // a new manifest must not free them during the scan
    std::vector<const Entries*> layers;
    for (const auto& [number, log] : logs) layers.push_back(&log->entries);
    layers.insert(layers.end(), overlays.begin(), overlays.end());
    auto found = co_await scanOnce(from, to, limit, std::move(layers));
    if (found) co_return found;
    CO_TRY(co_await mayRepeat(found.error(), used));
  }
}

Task<Result<Entries>> SortedMap::scanOnce(std::string from, std::string to, size_t limit,
                                          std::vector<const Entries*> layers) {
  LayeredCursor cursor(tables_, manifest_->tables, layers);
  CO_TRY(co_await cursor.seek(std::move(from)));
  Entries found;
  while (cursor.valid() && cursor.key() < to) {
    if (!cursor.value().empty()) found.emplace_hint(found.end(), cursor.key(), cursor.value());
    if (found.size() == limit) break;
    CO_TRY(co_await cursor.next());
  }
  co_return found;
}

Task<Result<void>> SortedMap::append(const Entries& changes, std::shared_ptr<Handle> lock) {
  std::string body, record;
  for (const auto& [key, value] : changes) {
    storage::putString(body, key);
    storage::putString(body, value);
  }
  if (body.size() > kMaxAppendBytes) co_return fail(Errc::kTooBig, "too many changes at once");
  storage::putRecord(record, {kChangesRecord, sequence_ + 1, body});
  if (log_.position().offset >= sealBytes_) CO_TRY(co_await log_.seal(log_.position().log));
  while (true) {
    auto appended = co_await log_.appendFollowed(record, lock, *this);
    if (appended || appended.error().code != Errc::kBusyTryLater) co_return appended;
    CO_TRY(co_await compact(compactionWait_));
  }
}

}  // namespace cairn::client::views::kv
