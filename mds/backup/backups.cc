#include "mds/backup/backups.h"

#include <algorithm>
#include <ctime>
#include <memory>
#include <set>
#include <span>
#include <utility>

#include "common/audit/files.h"
#include "common/disk/disk.h"
#include "common/kv/rekey.h"
#include "common/logging/log.h"
#include "leveldb/env.h"
#include "mds/tiering/journal.h"

namespace cairn::mds {
namespace {

constexpr std::string_view kSuffix = ".dump";
constexpr size_t kNewest = 24, kDays = 7;
constexpr size_t kReadBytes = kMiB / 2;  // a message has at most 1 MiB
constexpr Duration kLookInterval = 1min;
constexpr Duration kFlushPatience = 10s;
// A younger unfinished dump may belong to another server that shares the directory.
constexpr Duration kLongestDump = 6h;
// A dump is due after this many commands, to bound their space and the time of their replay. A
// database with more records allows as many commands as it has records.
constexpr uint64_t kCommandsPerDump = 1u << 24;
constexpr WallNs kNsPerSecond = 1'000'000'000;

std::string_view dayOf(const Backup& backup) {
  return std::string_view(backup.name).substr(0, 10);
}

bool isPartOfBackup(std::string_view name, Uuid cluster) {
  return isBackupName(name) || endOfChangeFile(name, cluster) ||
         (name.ends_with(kJournalSuffix) &&
          name.find_first_not_of("0123456789-") == name.rfind('.'));
}

// Removes the files that were begun before `before`, and whose writer was killed.
void removeUnfinishedDumps(leveldb::Env& files, const std::string& directory, WallNs before) {
  std::vector<std::string> names;
  static_cast<void>(files.GetChildren(directory, &names));  // the next dump tries again
  for (const std::string& name : names)
    if (name.ends_with(".new") && isBackupName(name.substr(0, name.rfind('.'))) &&
        name < backupName(before))
      static_cast<void>(files.RemoveFile(directory + "/" + name));
}

// Stores nothing, and counts the bytes of the file that is written to it.
class CountingFiles final : public leveldb::EnvWrapper {
 public:
  using EnvWrapper::EnvWrapper;
  leveldb::Status NewWritableFile(const std::string&, leveldb::WritableFile** file) override {
    *file = new Sink(bytes);
    return {};
  }
  leveldb::Status RenameFile(const std::string&, const std::string&) override { return {}; }
  leveldb::Status RemoveFile(const std::string&) override { return {}; }

  uint64_t bytes = 0;

 private:
  struct Sink final : leveldb::WritableFile {
    explicit Sink(uint64_t& counter) : bytes(counter) {}
    leveldb::Status Append(const leveldb::Slice& data) override {
      bytes += data.size();
      return {};
    }
    leveldb::Status Close() override { return {}; }
    leveldb::Status Flush() override { return {}; }
    leveldb::Status Sync() override { return {}; }
    uint64_t& bytes;
  };
};

}  // namespace

std::string backupName(WallNs now) {
  char text[64];
  const time_t seconds = now / kNsPerSecond;
  std::tm tm{};
  ::gmtime_r(&seconds, &tm);
  std::strftime(text, sizeof text, "%Y-%m-%dT%H-%M-%SZ", &tm);
  return std::string(text) + std::string(kSuffix);
}

bool isBackupName(std::string_view name) {
  return std::ranges::equal(name, backupName(0), [](char c, char model) {
    return model >= '0' && model <= '9' ? c >= '0' && c <= '9' : c == model;
  });
}

std::vector<Backup> outdated(std::vector<Backup> all, uint64_t bytes) {
  std::vector<Backup> gone;
  std::ranges::reverse(all);  // the newest first
  std::set<std::string_view> days;
  uint64_t kept = 0;
  bool full = false;
  for (size_t i = 0; i < all.size(); ++i) {
    const bool daily = i >= kNewest && days.size() < kDays && !days.contains(dayOf(all[i]));
    full = full || (i != 0 && (i < kNewest || daily) && kept + all[i].bytes > bytes);
    if (i != 0 && (full || !(i < kNewest || daily))) {
      gone.push_back(all[i]);
      continue;
    }
    kept += all[i].bytes;
    if (daily) days.insert(dayOf(all[i]));
  }
  return gone;
}

bool holdsDumps(leveldb::Env& files, const std::string& directory) {
  std::vector<std::string> names;
  static_cast<void>(files.GetChildren(directory, &names));  // fails if it is missing
  return std::ranges::any_of(names, [&](const std::string& name) {
    if (!name.ends_with(kSuffix)) return false;
    const std::string path = directory + "/" + name;
    const bool encrypted = !checkFileKey(files, path, nullptr);
    return isBackupName(name) || encrypted || readDumpInfo(files, path);
  });
}

Result<void> checkNoDumps(leveldb::Env& files, const std::string& dumps,
                          const std::string& metadata) {
  if (!holdsDumps(files, dumps)) return {};
  return fail(Errc::kNotFound,
              metadata + ": the metadata is missing, but " + dumps +
                  " holds dumps; put it back, or restore it: cairn mds restore " + dumps +
                  " --config FILE. To start a new cluster, move the dumps away or set "
                  "mds.backup to another directory");
}

Backups::Backups(Env& env, StateMachine& state, BackupOptions options, ChangeWriter* changes)
    : env_(env),
      state_(state),
      options_(std::move(options)),
      changes_(changes),
      turn_(env.reactor),
      serving_(env.reactor),
      stopped_(env.reactor) {}

void Backups::stop() {
  stop_ = true;
  stopped_.set();
  checked_.set();
}

Task<void> Backups::run() {
  if (!options_.automatic()) co_return;
  do {
    due_ = co_await isDue();
    if (due_ && !(options_.mayBeOld && options_.mayBeOld())) (void)co_await make();
    checked_.set();
  } while (!co_await stopped_.waitFor(std::min(kLookInterval, options_.interval)));
}

Task<bool> Backups::isDue() {
  auto guard = co_await turn_.lock();
  const auto found = co_await list(1);
  if (found.empty()) co_return true;
  const Backup& dump = found.back();
  if (std::exchange(newest_, dump.name) != dump.name) gapsCovered_.reset();
  const bool old = dump.name <= backupName(env_.reactor.wallNow() - options_.interval.count());
  if (changes_ == nullptr) co_return old;
  co_await changes_->findDeletedFiles(dump.info.last.index);
  const CommandMark now = state_.mark();
  if (const uint64_t gaps = changes_->gaps(); gaps != gapsCovered_) {
    // While the changes cannot be written, a dump would not close the gap for long.
    if (!co_await changes_->flush(kFlushPatience)) co_return old;
    if (!co_await changesLead(dump.info, now)) co_return true;
    gapsCovered_ = gaps;
  }
  co_return old ||
      now.index.value > dump.info.last.index.value + std::max(kCommandsPerDump, dump.info.records);
}

Task<bool> Backups::changesLead(DumpInfo dump, CommandMark now) {
  ChangeChain chain(dump, INT64_MAX, [&](LogIndex index, Bytes) -> Result<void> {
    if (stop_ || index > now.index) return fail(Errc::kCanceled);
    return {};
  });
  co_await offloaded(env_.reactor, [&] {
    static_cast<void>(chain.followFiles(env_.kv.secretFiles(), options_.directory));
  });
  co_return chain.end() == now;
}

Task<Result<Backup>> Backups::make() {
  if (options_.directory.empty())
    co_return fail(Errc::kNotSupported, "this metadata server keeps no dumps; set mds.backup");
  auto guard = co_await turn_.lock();
  auto made = co_await makeAlone();
  note(made);
  if (made) co_await prune();
  co_return made;
}

void Backups::note(const Result<Backup>& made) {
  if (made) {
    if (!damage_.empty()) env_.log.info("the metadata can be read again");
    damage_.clear();
    problem_.clear();
    due_ = false;
    dumped_ = true;
    env_.log.info("metadata dumped", {{"file", at(made->name)}, {"bytes", made->bytes}});
    return;
  }
  const Error& error = made.error();
  if (error.code == Errc::kCanceled) return;
  const bool damaged = error.code == Errc::kCorrupt || error.code == Errc::kVersion;
  const std::string remedy =
      !options_.remedy.empty()
          ? options_.remedy
          : "stop the metadata server and restore its backup: cairn mds restore " +
                options_.directory;
  (damaged ? damage_ : problem_) = damaged
                                       ? "the metadata is damaged: " + error.message + "; " + remedy
                                       : std::string(kDumpFailed) + error.message;
  env_.log.error("metadata dump failed", {{"reason", error.message}});
}

Task<Result<Backup>> Backups::makeAlone() {
  if (stop_) co_return fail(Errc::kCanceled);
  leveldb::Env& files = env_.kv.secretFiles();
  const WallNs cutoff = env_.reactor.wallNow() - kLongestDump.count();
  co_await offloaded(env_.reactor, [&] {
    static_cast<void>(files.CreateDir(options_.directory));  // the dump reports any failure
    removeUnfinishedDumps(files, options_.directory, cutoff);
  });
  const WallNs now = env_.reactor.wallNow();
  Backup backup{backupName(now), 0};
  const std::string path = at(backup.name);
  const uint64_t gaps = changes_ != nullptr ? changes_->gaps() : 0;
  auto records = state_.records();
  CO_TRY(records);
  Result<DumpInfo> info = fail(Errc::kCanceled);
  while (true) {
    auto free = co_await env_.disk.freeBytes(options_.directory);
    CO_TRY(free);
    const uint64_t room = *free - std::min(*free, options_.reserve);
    co_await offloaded(env_.reactor, [&] {
      info = writeDump(files, path, **records, now, {&stop_, room});
      if (info) static_cast<void>(files.GetFileSize(path, &backup.bytes));
    });
    if (info || info.error().code != Errc::kNoSpace) break;
    // The last dump says little about this one's size, and old dumps must not go in vain.
    CountingFiles counted(&files);
    co_await offloaded(env_.reactor,
                       [&] { info = writeDump(counted, path, **records, now, {&stop_}); });
    CO_TRY(info);
    if (!co_await makeRoom(*free, std::max(counted.bytes, room + 1)))
      co_return fail(Errc::kNoSpace, options_.directory + ": " + std::to_string(room / kMiB) +
                                         " MiB is not enough for a dump; free space there, or set "
                                         "mds.backup to another directory");
  }
  CO_TRY(info);
  backup.info = *info;
  newest_ = backup.name;
  gapsCovered_ = gaps;
  co_return backup;
}

Task<std::vector<Backup>> Backups::list(size_t most) {
  leveldb::Env& files = env_.kv.secretFiles();
  const std::string now = backupName(env_.reactor.wallNow());
  const Uuid cluster = state_.map().cluster;
  std::vector<Backup> all;
  co_await offloaded(env_.reactor, [&] {
    std::vector<std::string> names;
    static_cast<void>(files.GetChildren(options_.directory, &names));  // fails if it is missing
    std::ranges::sort(names, std::greater());
    for (std::string& name : names) {
      if (all.size() == most) break;
      if (!isBackupName(name) || name > now) continue;
      const auto info = readDumpInfo(files, at(name));
      const auto bytes = audit::sizeOfFile(files, at(name));
      if (info && bytes && info->cluster == cluster)
        all.push_back({std::move(name), *bytes, *info});
    }
  });
  std::ranges::reverse(all);
  co_return all;
}

// Keeps the changes since the last two dumps, so that a restore can do without the newest dump.
Task<void> Backups::prune() {
  const auto all = co_await list(SIZE_MAX);
  if (all.empty()) co_return;
  const std::vector<Backup> gone = outdated(all, options_.bytes);
  const DumpInfo &newest = all.back().info,
                 &before = all[all.size() - std::min<size_t>(all.size(), 2)].info;
  const LogIndex needed = std::min(newest.last.index, before.last.index);
  co_await offloaded(env_.reactor, [&] {
    leveldb::Env& files = env_.kv.files();
    for (const Backup& b : gone) static_cast<void>(files.RemoveFile(at(b.name)));
    std::vector<std::string> names;
    static_cast<void>(files.GetChildren(options_.directory, &names));  // the next dump tries again
    for (const std::string& name : names)
      if (const auto end = endOfChangeFile(name, newest.cluster); end && *end <= needed)
        static_cast<void>(files.RemoveFile(at(name)));
  });
}

Task<bool> Backups::makeRoom(uint64_t free, uint64_t dumpBytes) {
  const auto all = co_await list(SIZE_MAX);
  if (all.size() <= 2) co_return false;
  const auto older = std::span(all).first(all.size() - 2);
  const uint64_t needed = options_.reserve + dumpBytes;
  uint64_t mostFree = free;
  for (const Backup& b : older) mostFree += b.bytes;
  const std::vector<Backup> gone = outdated(all, options_.bytes);
  bool any = false;
  for (const Backup& b : older) {
    const bool helps = free < needed && mostFree >= needed;
    if (!helps && !std::ranges::contains(gone, b.name, &Backup::name)) continue;
    bool removed = false;
    co_await offloaded(env_.reactor,
                       [&] { removed = env_.kv.files().RemoveFile(at(b.name)).ok(); });
    if (!removed) continue;
    env_.log.warning("a dump was deleted to make room", {{"file", at(b.name)}});
    free += b.bytes;
    any = true;
  }
  co_return any;
}

Task<void> Backups::serve(std::function<void()> work) {
  const auto turn = co_await serving_.lock();
  co_await offloaded(env_.reactor, std::move(work), Blocks::kElsewhere);
}

Task<Result<Backups::Listing>> Backups::listFiles() {
  if (!options_.automatic())
    co_return fail(Errc::kNotSupported,
                   "the metadata server makes no backups; set mds.backup_interval to more than 0");
  // Both waits together must end before the request times out.
  const TimePoint deadline = env_.reactor.now() + kFlushPatience;
  if (!co_await changes_->flush(kFlushPatience) && changes_->problem().empty())
    co_return fail(Errc::kIo, options_.directory + ": the metadata server's disk does not answer");
  // The server answers requests before it has checked the files of its last run.
  if (!gapsCovered_)
    static_cast<void>(
        co_await checked_.waitFor(std::max<Duration>(deadline - env_.reactor.now(), 0s)));
  Listing listing{{}, changes_->problem()};
  if (listing.problem.empty() && !gapsCovered_ && !checked_.isSet())
    listing.problem = "the metadata server is still checking its backup after a start; try again";
  const bool covered = gapsCovered_ == changes_->gaps();
  const std::string newest = newest_;
  const Uuid cluster = state_.map().cluster;
  co_await serve([&] {
    std::vector<std::string> names;
    static_cast<void>(env_.kv.files().GetChildren(options_.directory, &names));  // no dump then
    std::ranges::sort(names, {}, [&](const std::string& name) {
      return std::pair<bool, std::string_view>(name == newest, name);
    });
    for (const std::string& name : names)
      if (isPartOfBackup(name, cluster) && !(isBackupName(name) && name > newest))
        if (const auto bytes = audit::sizeOfFile(env_.kv.files(), at(name)))
          listing.files.push_back({name, *bytes});
  });
  if (listing.problem.empty() &&
      (!covered || listing.files.empty() || listing.files.back().name != newest))
    listing.problem =
        "the metadata server has no dump yet that its latest changes continue; if this lasts, see "
        "cairn status";
  co_return listing;
}

Task<Result<std::string>> Backups::read(std::string name, uint64_t offset) {
  if (!isBackupName(name)) co_return fail(Errc::kInvalid, name + ": is not the name of a dump");
  co_return co_await readFrom(env_.kv.secretFiles(), std::move(name), offset);
}

Task<Result<std::string>> Backups::readStored(std::string name, uint64_t offset) {
  if (options_.directory.empty() || !isPartOfBackup(name, state_.map().cluster))
    co_return fail(Errc::kInvalid, name + ": is not a file of the backup");
  co_return co_await readFrom(env_.kv.files(), std::move(name), offset);
}

Task<Result<std::string>> Backups::readFrom(leveldb::Env& files, std::string name,
                                            uint64_t offset) {
  Result<std::string> data;
  co_await serve([&] {
    const auto size = audit::sizeOfFile(files, at(name));
    if (!size)
      data = fail(Errc::kNotFound, at(name) + ": is gone; run this again");
    else if (offset < *size)
      data =
          audit::readPart(files, at(name), offset, std::min<uint64_t>(kReadBytes, *size - offset));
  });
  co_return data;
}

}  // namespace cairn::mds
