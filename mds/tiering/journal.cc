#include "mds/tiering/journal.h"

#include <algorithm>
#include <ctime>
#include <memory>
#include <set>

#include "common/audit/files.h"
#include "common/crc/crc32c.h"
#include "common/logging/log.h"
#include "leveldb/env.h"
#include "mds/state/codec.h"

namespace cairn::mds {
namespace {

constexpr size_t kEntryBytes = 42, kSummedBytes = 34, kEntriesPerRedo = 1024;
constexpr uint8_t kSwitchEntry = 1, kRemovalEntry = 2, kLossEntry = 3;

// 2026-01-31.moves
std::string journalName(WallNs now) {
  char text[32];
  const time_t seconds = now / 1'000'000'000;
  std::tm tm{};
  ::gmtime_r(&seconds, &tm);
  std::strftime(text, sizeof text, "%Y-%m-%d", &tm);
  return text + std::string(kJournalSuffix);
}

// Entries of another cluster do not match.
uint64_t entrySum(std::string_view entry, Uuid cluster) {
  return cluster.lo ^ crc32c({reinterpret_cast<const uint8_t*>(entry.data()), kSummedBytes});
}

std::optional<RestoreJournal::Entry> decodeJournalEntry(std::string_view bytes, Uuid cluster) {
  Decoder in(bytes);
  RestoreJournal::Entry entry;
  const uint8_t kind = in.u8();
  entry.to.written = in.u8() != 0;
  entry.ino = InodeId(in.fixed64());
  entry.from = ChunkId(in.fixed64());
  entry.to.id = ChunkId(in.fixed64());
  const uint64_t place = in.fixed64();
  entry.to.index = static_cast<uint32_t>(place);
  entry.to.pool = PoolId(static_cast<uint32_t>(place >> 32));
  const uint64_t sum = in.fixed64();
  if (!in.done() || kind != kSwitchEntry || sum != entrySum(bytes, cluster)) return std::nullopt;
  return entry;
}

// Returns false if `bytes` is not an intact entry about snapshots.
bool addDropped(RestoreJournal::DroppedSnapshots& all, std::string_view bytes, Uuid cluster) {
  if (bytes.size() != kEntryBytes ||
      (bytes.front() != kRemovalEntry && bytes.front() != kLossEntry) ||
      Decoder(bytes.substr(kSummedBytes)).fixed64() != entrySum(bytes, cluster))
    return false;
  Decoder in(bytes.substr(2));
  const uint64_t first = in.fixed64();
  const auto second = static_cast<int64_t>(in.fixed64());
  if (bytes.front() == kRemovalEntry)
    all.removals.insert({first, second});
  else
    all.losses.push_back({static_cast<int64_t>(first), second});
  return true;
}

Result<void> journalOutcome(const leveldb::Status& status) {
  if (status.ok()) return {};
  return fail(Errc::kIo, "the journal of moves: " + status.ToString() + "; check mds.backup");
}

// Sorted. A missing directory has no files.
Result<std::vector<std::string>> namesEndingIn(Env& env, const std::string& directory,
                                               std::string_view suffix) {
  std::vector<std::string> all;
  if (auto status = env.kv.files().GetChildren(directory, &all);
      !status.ok() && !status.IsNotFound())
    return fail(Errc::kIo, "cannot look for the journal of moves: " + status.ToString() +
                               "; make that directory readable");
  std::erase_if(all, [suffix](const std::string& name) { return !name.ends_with(suffix); });
  std::ranges::sort(all);
  return all;
}

// The journal file to which the entries of the file `name` belong. Empty for other files.
std::string journalOf(const std::string& name) {
  const size_t at = name.rfind(kJournalSuffix);
  if (at == std::string::npos) return {};
  const size_t end = at + kJournalSuffix.size();
  return end == name.size() || name.substr(end).contains(".replaced") ? name.substr(0, end) : "";
}

// The entries of both files, each once, ordered by their new chunks. A move's new chunk has a
// higher id than its old chunk, also across a restore, so the moves of one chunk keep their order.
std::string mergeJournals(std::string one, std::string other) {
  constexpr size_t kNewChunkAt = 18;
  std::set<std::pair<uint64_t, std::string_view>> entries;
  for (std::string* bytes : {&one, &other}) {
    bytes->resize(roundUp(bytes->size(), kEntryBytes));  // completes a torn entry
    for (size_t at = 0; at < bytes->size(); at += kEntryBytes) {
      const auto entry = std::string_view(*bytes).substr(at, kEntryBytes);
      entries.emplace(Decoder(entry.substr(kNewChunkAt)).fixed64(), entry);
    }
  }
  std::string merged;
  for (const auto& [chunk, entry] : entries) merged += entry;
  return merged;
}

Result<void> adoptJournalsIn(Env& env, const std::string& from, const std::string& directory) {
  leveldb::Env& files = env.kv.files();
  const auto names = namesEndingIn(env, from, "");
  TRY(names);
  for (const std::string& name : *names) {
    const std::string journal = journalOf(name);
    if (journal.empty() || (from == directory && journal == name)) continue;
    std::string bytes;
    TRY(journalOutcome(leveldb::ReadFileToString(&files, from + "/" + name, &bytes)));
    const std::string path = directory + "/" + journal;
    std::string present;
    if (files.FileExists(path))
      TRY(journalOutcome(leveldb::ReadFileToString(&files, path, &present)));
    else
      static_cast<void>(files.CreateDir(directory));  // opening the file reports what is wrong
    if (!present.starts_with(bytes))
      TRY(bytes.starts_with(present)
              ? audit::appendDurably(files, path, bytes.substr(present.size()))
              : audit::replaceFile(files, path, mergeJournals(present, bytes)));
    TRY(audit::syncDirectory(files, directory));
  }
  return {};
}

}  // namespace

Result<void> adoptJournal(Env& env, const std::string& dump, const std::string& directory) {
  TRY(adoptJournalsIn(env, directory, directory));
  return adoptJournalsIn(env, dump.substr(0, dump.rfind('/') + 1) + ".", directory);
}

bool RestoreJournal::DroppedSnapshots::contains(uint64_t number, int64_t takenNs) const {
  return removals.contains({number, takenNs}) ||
         std::ranges::any_of(losses, [takenNs](const Loss& loss) {
           return loss.afterNs < takenNs && takenNs < loss.beforeNs;
         });
}

void RestoreJournal::add(const Entry& entry) {
  Encoder out;
  out.u8(kSwitchEntry).u8(entry.to.written ? 1 : 0).fixed64(entry.ino.value);
  out.fixed64(entry.from.value).fixed64(entry.to.id.value);
  addWithSum(out.fixed64(uint64_t{entry.to.pool.value} << 32 | entry.to.index).take());
}

void RestoreJournal::add(const Removal& removal) {
  Encoder out;
  out.u8(kRemovalEntry).u8(0).fixed64(removal.number);
  addWithSum(out.fixed64(static_cast<uint64_t>(removal.takenNs)).fixed64(0).fixed64(0).take());
}

void RestoreJournal::add(const Loss& loss) {
  Encoder out;
  out.u8(kLossEntry).u8(0).fixed64(static_cast<uint64_t>(loss.afterNs));
  addWithSum(out.fixed64(static_cast<uint64_t>(loss.beforeNs)).fixed64(0).fixed64(0).take());
}

void RestoreJournal::addWithSum(const std::string& bytes) {
  if (directory_.empty()) return;
  pending_ += bytes + Encoder().fixed64(entrySum(bytes, state_.map().cluster)).take();
}

Task<Result<void>> RestoreJournal::flush() {
  auto guard = co_await turn_.lock();
  Result<void> done;
  if (pending_.empty()) co_return done;
  const std::string bytes = pending_, name = journalName(env_.reactor.wallNow());
  co_await offloaded(env_.reactor, [&] { done = append(name, bytes); });
  if (done) pending_.erase(0, bytes.size());
  failing_ = !done;
  co_return done;
}

Result<void> RestoreJournal::append(const std::string& name, std::string bytes) {
  leveldb::Env& files = env_.kv.files();
  const std::string path = directory_ + "/" + name;
  uint64_t size = 0;
  if (!files.GetFileSize(path, &size).ok()) {
    static_cast<void>(files.CreateDir(directory_));  // opening the file reports what is wrong
    prune();
  }
  bytes.insert(0, roundUp(size, kEntryBytes) - size, '\0');  // completes a torn entry
  TRY(audit::appendDurably(files, path, bytes));
  return size == 0 || failing_ ? audit::syncDirectory(files, directory_) : Result<void>{};
}

// Removes the days before that of the oldest dump. Both kinds of names begin with the date. A dump
// that was named by hand may be of any age, so it keeps all days.
void RestoreJournal::prune() {
  const auto dumps = namesEndingIn(env_, directory_, ".dump");
  constexpr size_t kDayEnd = std::string_view("2026-01-31").size();
  const auto dated = [](const std::string& name) {
    return name.find_first_not_of("0123456789-") == kDayEnd && name[kDayEnd] == 'T';
  };
  const auto names = namesEndingIn(env_, directory_, kJournalSuffix);
  if (!dumps || !names || dumps->empty() || !std::ranges::all_of(*dumps, dated)) return;
  for (const std::string& name : *names)
    if (name < dumps->front().substr(0, kDayEnd))
      static_cast<void>(env_.kv.files().RemoveFile(directory_ + "/" + name));
}

Task<Result<std::vector<std::string>>> RestoreJournal::days() {
  Result<std::vector<std::string>> names;
  if (!directory_.empty())
    co_await offloaded(env_.reactor,
                       [&] { names = namesEndingIn(env_, directory_, kJournalSuffix); });
  co_return names;
}

Task<Result<std::string>> RestoreJournal::read(std::string day) {
  std::string bytes;
  leveldb::Status status;
  co_await offloaded(env_.reactor, [&] {
    status = leveldb::ReadFileToString(&env_.kv.files(), directory_ + "/" + day, &bytes);
  });
  CO_TRY(journalOutcome(status));
  co_return bytes;
}

Task<Result<RestoreJournal::DroppedSnapshots>> RestoreJournal::droppedSnapshots() {
  DroppedSnapshots all;
  const auto names = co_await days();
  CO_TRY(names);
  for (const std::string& name : *names) {
    const auto bytes = co_await read(name);
    CO_TRY(bytes);
    for (size_t at = 0; at < bytes->size(); at += kEntryBytes)
      addDropped(all, std::string_view(*bytes).substr(at, kEntryBytes), state_.map().cluster);
  }
  co_return all;
}

Task<Result<void>> RestoreJournal::replay(Redo redo) {
  const auto names = co_await days();
  CO_TRY(names);
  if (names->empty() && state_.mapLost())
    env_.log.warning(
        "no journal of moves: if tiering has moved files since the dump, restore again with the "
        "*.moves files beside it",
        {{"directory", directory_}});
  for (const std::string& name : *names) {
    const auto bytes = co_await read(name);
    CO_TRY(bytes);
    std::vector<Entry> batch;
    uint64_t damaged = 0;
    for (size_t at = 0; at < bytes->size(); at += kEntryBytes) {
      const auto raw = std::string_view(*bytes).substr(at, kEntryBytes);
      if (auto entry = decodeJournalEntry(raw, state_.map().cluster))
        batch.push_back(*entry);
      else if (DroppedSnapshots unused; !addDropped(unused, raw, state_.map().cluster))
        ++damaged;
      if (batch.size() == kEntriesPerRedo) CO_TRY(co_await redo(std::exchange(batch, {})));
    }
    if (!batch.empty()) CO_TRY(co_await redo(std::move(batch)));
    if (damaged != 0)
      env_.log.warning("entries of the journal of moves are damaged; run cairn fsck",
                       {{"file", name}, {"entries", damaged}});
  }
  co_return Result<void>{};
}

}  // namespace cairn::mds
