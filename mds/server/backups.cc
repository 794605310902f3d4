#include "mds/server/backups.h"

#include <algorithm>
#include <ctime>
#include <memory>
#include <set>

#include "common/disk/disk.h"
#include "common/kv/rekey.h"
#include "common/logging/log.h"
#include "leveldb/env.h"

namespace cairn::mds {
namespace {

constexpr std::string_view kSuffix = ".dump";
constexpr size_t kNewest = 24, kDays = 7;
constexpr size_t kReadBytes = kMiB / 2;  // a message has at most 1 MiB
constexpr Duration kLookInterval = 1min;
constexpr WallNs kNsPerSecond = 1'000'000'000;

// 2026-01-31T23-59-59Z.dump: the time at which it was begun.
std::string backupName(WallNs now) {
  char text[64];
  const time_t seconds = now / kNsPerSecond;
  std::tm tm{};
  ::gmtime_r(&seconds, &tm);
  std::strftime(text, sizeof text, "%Y-%m-%dT%H-%M-%SZ", &tm);
  return std::string(text) + std::string(kSuffix);
}

std::string_view dayOf(const Backup& backup) {
  return std::string_view(backup.name).substr(0, 10);
}

}  // namespace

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
                  " holds dumps; put it back, or restore the newest dump: cairn mds restore "
                  "FILE --config FILE. To start a new cluster, move the dumps away or set "
                  "mds.backup to another directory");
}

Backups::Backups(Env& env, StateMachine& state, BackupOptions options)
    : env_(env),
      state_(state),
      options_(std::move(options)),
      turn_(env.reactor),
      stopped_(env.reactor) {}

void Backups::stop() {
  stop_ = true;
  stopped_.set();
}

Task<void> Backups::run() {
  if (options_.directory.empty() || options_.interval == Duration::zero()) co_return;
  do {
    const std::string due =
        backupName(env_.reactor.wallNow() - std::chrono::nanoseconds(options_.interval).count());
    auto recent = co_await list(due);
    due_ = !recent || recent->empty();
    if (!due_) continue;
    if (options_.mayBeOld && options_.mayBeOld()) continue;
    (void)co_await make();
  } while (!co_await stopped_.waitFor(std::min(kLookInterval, options_.interval)));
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
    env_.log.info("metadata dumped", {{"file", at(made->name)}, {"bytes", made->bytes}});
    return;
  }
  const Error& error = made.error();
  if (error.code == Errc::kCanceled) return;
  const bool damaged = error.code == Errc::kCorrupt || error.code == Errc::kVersion;
  const std::string remedy = !options_.remedy.empty()
                                 ? options_.remedy
                                 : "stop the metadata server and restore the newest dump in " +
                                       options_.directory + ": cairn mds restore FILE";
  (damaged ? damage_ : problem_) = damaged
                                       ? "the metadata is damaged: " + error.message + "; " + remedy
                                       : "the metadata could not be dumped: " + error.message;
  env_.log.error("metadata dump failed", {{"reason", error.message}});
}

Task<Result<Backup>> Backups::makeAlone() {
  if (stop_) co_return fail(Errc::kCanceled);
  leveldb::Env& files = env_.kv.secretFiles();
  static_cast<void>(files.CreateDir(options_.directory));  // the dump reports any failure
  auto free = co_await env_.disk.freeBytes(options_.directory);
  CO_TRY(free);
  const uint64_t room = *free - std::min(*free, options_.reserve);
  const WallNs now = env_.reactor.wallNow();
  Backup backup{backupName(now), 0};
  const std::string path = at(backup.name);
  auto records = state_.records();
  CO_TRY(records);
  Result<DumpInfo> info = fail(Errc::kCanceled);
  co_await offloaded(env_.reactor, [&] {
    info = writeDump(files, path, **records, now, {&stop_, room});
    if (info) static_cast<void>(files.GetFileSize(path, &backup.bytes));
  });
  if (!info && info.error().code == Errc::kNoSpace)
    co_return fail(Errc::kNoSpace, options_.directory + ": " + std::to_string(room / kMiB) +
                                       " MiB is not enough for a dump; free space there, or set "
                                       "mds.backup to another directory");
  CO_TRY(info);
  co_return backup;
}

Task<Result<std::vector<Backup>>> Backups::list(std::string after) {
  leveldb::Env& files = env_.kv.secretFiles();
  const std::string now = backupName(env_.reactor.wallNow());
  const Uuid cluster = state_.map().cluster;
  std::vector<Backup> all;
  co_await offloaded(env_.reactor, [&] {
    std::vector<std::string> names;
    static_cast<void>(files.GetChildren(options_.directory, &names));  // fails if it is missing
    for (std::string& name : names) {
      if (!isBackupName(name) || name <= after || name > now) continue;
      if (auto info = readDumpInfo(files, at(name)); !info || info->cluster != cluster) continue;
      uint64_t bytes = 0;
      if (files.GetFileSize(at(name), &bytes).ok()) all.push_back({std::move(name), bytes});
    }
  });
  std::ranges::sort(all, {}, &Backup::name);
  co_return all;
}

Task<void> Backups::prune() {
  auto all = co_await list("");
  if (!all) co_return;
  const std::vector<Backup> gone = outdated(std::move(*all), options_.bytes);
  co_await offloaded(env_.reactor, [&] {
    for (const Backup& b : gone) static_cast<void>(env_.kv.secretFiles().RemoveFile(at(b.name)));
  });
}

Task<Result<std::string>> Backups::read(std::string name, uint64_t offset) {
  if (!isBackupName(name)) co_return fail(Errc::kInvalid, name + ": is not the name of a dump");
  Result<std::string> data;
  co_await offloaded(env_.reactor, [&] {
    leveldb::RandomAccessFile* raw = nullptr;
    if (!env_.kv.secretFiles().NewRandomAccessFile(at(name), &raw).ok()) {
      data = fail(Errc::kNotFound, at(name) + ": there is no such dump any more; make a new one");
      return;
    }
    std::unique_ptr<leveldb::RandomAccessFile> file(raw);
    uint64_t size = 0;
    auto status = env_.kv.secretFiles().GetFileSize(at(name), &size);
    // LevelDB's files refuse to read beyond their end.
    std::string buffer(std::min<uint64_t>(kReadBytes, size - std::min(size, offset)), '\0');
    leveldb::Slice got;
    if (status.ok() && !buffer.empty())
      status = file->Read(offset, buffer.size(), &got, buffer.data());
    if (status.ok())
      data = std::string(got.data(), got.size());
    else
      data = fail(Errc::kIo, at(name) + ": " + status.ToString());
  });
  co_return data;
}

}  // namespace cairn::mds
