#include "mds/backup/rebuild.h"

#include <algorithm>

#include "common/base/units.h"
#include "common/kv/rekey.h"
#include "common/logging/log.h"
#include "leveldb/env.h"
#include "mds/backup/backups.h"
#include "mds/backup/change_file.h"
#include "mds/server/proposer.h"

namespace cairn::mds {
namespace {

constexpr size_t kReplayCacheBytes = 256 * kMiB;
// A dump that is further in the future was made under a wrong clock, and may be of any age.
constexpr Duration kClockDifference = 10min;

std::string withWarnings(std::string message, const std::vector<std::string>& warnings) {
  for (const std::string& warning : warnings) message += " (" + warning + ")";
  return message;
}

}  // namespace

Result<Rebuild> Rebuild::plan(Env& env, RebuildOptions options) {
  Rebuild rebuild(env, std::move(options));
  const RebuildOptions& o = rebuild.options_;
  std::vector<std::string> names;
  rebuild.fromDirectory_ = env.kv.files().GetChildren(o.source, &names).ok() && !names.empty();
  TRY(rebuild.fromDirectory_ ? rebuild.findDumps(names) : rebuild.addDump(o.source));
  if (!rebuild.fromDirectory_ && o.until != INT64_MAX)
    return fail(Errc::kInvalid, o.source + ": is one dump; with --until, name its directory");
  return rebuild;
}

Result<void> Rebuild::addDump(const std::string& path) {
  TRY(checkFileKey(env_.kv.files(), path, env_.diskKeys));
  const auto info = readDumpInfo(env_.kv.secretFiles(), path);
  TRY(info);
  dumps_.push_back({path, *info});
  return {};
}

Result<void> Rebuild::findDumps(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (!name.ends_with(".dump")) continue;
    const auto added = addDump(options_.source + "/" + name);
    if (added) continue;
    result_.warnings.push_back("skipped " + added.error().message);
    if (isBackupName(name) &&
        name <=
            backupName(std::min(options_.until, env_.reactor.wallNow() + kClockDifference.count())))
      unreadable_ = std::max(unreadable_, name);
  }
  std::erase_if(dumps_, [this](const Dump& dump) {
    const bool future = Duration(dump.info.time - env_.reactor.wallNow()) > kClockDifference;
    if (future) result_.warnings.push_back("skipped " + dump.path + ": is dated in the future");
    return future || dump.info.time > options_.until;
  });
  if (dumps_.empty()) {
    result_.warnings.resize(std::min<size_t>(result_.warnings.size(), 1));
    return fail(Errc::kNotFound,
                withWarnings(
                    options_.source + ": holds no usable dump" +
                        (options_.until != INT64_MAX ? " from before that time; choose a later time"
                                                     : "; name the directory mds.backup, or one "
                                                       "that `cairn mds backup` has written"),
                    result_.warnings));
  }
  std::ranges::sort(dumps_, std::greater(), [](const Dump& dump) { return dump.info.time; });
  for (const Dump& dump : dumps_)
    if (dump.info.cluster != cluster())
      return fail(Errc::kWrongCluster,
                  dump.path + " and " + dumps_.front().path +
                      " belong to different clusters; move the other cluster's dumps away");
  return {};
}

Task<Result<Rebuilt>> Rebuild::run(std::string path) {
  const auto dump = loadNewestIntact(path);
  CO_TRY(dump);
  result_.time = dump->time;
  if (fromDirectory_) CO_TRY(co_await replay(path, *dump));
  auto kv = env_.kv.open(env_.reactor, path, {.createIfMissing = false});
  CO_TRY(kv);
  CO_TRY(markRestored(**kv, result_.time, env_.reactor.wallNow()));
  co_return result_;
}

Result<DumpInfo> Rebuild::loadNewestIntact(const std::string& path) {
  for (auto dump = dumps_.begin();; ++dump) {
    auto kv = env_.kv.open(env_.reactor, path, {.errorIfExists = true});
    TRY(kv);
    result_.dump = dump->path;
    auto info = readDump(env_.kv.secretFiles(), dump->path, **kv);
    if (info || info.error().code != Errc::kCorrupt || dump + 1 == dumps_.end()) return info;
    result_.warnings.push_back("skipped " + info.error().message);
    kv->reset();
    TRY(env_.kv.destroy(path));
  }
}

Task<Result<void>> Rebuild::replay(std::string path, DumpInfo dump) {
  auto state = StateMachine::open(env_, path, kReplayCacheBytes, false);
  CO_TRY(state);
  ChangeChain chain(dump, options_.until, [&](LogIndex index, Bytes command) {
    return applyCommands(env_, **state, index, {&command, 1});
  });
  CO_TRY(chain.followFiles(env_.kv.secretFiles(), options_.source));
  for (const std::string& log : options_.oldLogs) {
    CommandMark before;
    const auto read = co_await CommandLog::readSingle(
        env_, log, dump.cluster, [&](LogIndex index, Bytes command) {
          return chain.offer(std::exchange(before, markOfCommand(index, command)), command);
        });
    if (!read && read.error().code != Errc::kNotFound)
      result_.warnings.push_back(log + " was not read to its end: " + read.error().message);
  }
  CO_TRY(co_await (*state)->sync());  // also fails if a command of the old log could not be applied
  result_.commands = chain.end().index.value - dump.last.index.value;
  result_.time = chain.time();
  for (const std::string& name : chain.damaged())
    result_.warnings.push_back(name + " is damaged, or ends in an interrupted write");

  std::string loss;
  if (!chain.unreadable().empty())
    loss = "changes cannot be read: " + chain.unreadable().front();
  else if (chain.latestSeen() > chain.time())
    loss =
        "there are changes of " + formatUtc(chain.latestSeen()) + ", but earlier ones are missing";
  else if (const Dump& newest = dumps_.front(); newest.info.last.index > chain.end().index)
    loss = "the changes end before the damaged dump " + newest.path;
  else if (unreadable_ > backupName(chain.time()))
    loss = "the changes end before the unreadable dump " + unreadable_;
  if (loss.empty()) co_return {};
  if (!options_.loseData)
    co_return fail(Errc::kCorrupt, withWarnings(options_.source + ": " + loss, result_.warnings) +
                                       ". Add the files of another copy, or accept the state of " +
                                       formatUtc(chain.time()) + " with --lose-data");
  result_.warnings.push_back(loss);
  co_return {};
}

}  // namespace cairn::mds
