#include "mds/backup/restore.h"

#include <filesystem>

#include "leveldb/env.h"
#include "mds/log/command_log.h"
#include "mds/server/data_directory.h"
#include "mds/server/rekey.h"
#include "mds/tiering/journal.h"

namespace cairn::mds {
namespace {

Task<Result<Rebuilt>> buildMetadata(Env& env, const RestoreOptions& options, Rebuild& rebuild,
                                    std::string fresh) {
  auto rebuilt = co_await rebuild.run(fresh + "/meta");
  CO_TRY(rebuilt);
  SingleLogOptions log;
  log.path = fresh + "/log";
  log.bytes = options.logBytes;
  log.identity = rebuild.cluster();
  CO_TRY(co_await CommandLog::makeSingle(env, std::move(log)));
  // The restored metadata needs the journal to find chunks that moved after the dump.
  CO_TRY(adoptJournal(env, rebuilt->dump, options.backups));
  if (options.beforeReplacing) CO_TRY(co_await options.beforeReplacing(rebuild.cluster()));
  co_return rebuilt;
}

// If there is no old metadata, the empty subdirectory stays. It keeps the daemon from starting.
void abandonRestore(DataDirectory& directory) {
  const auto emptied = directory.prepareRestore();
  std::error_code ec;
  if (emptied && (std::filesystem::exists(directory.path() + "/member", ec) ||
                  std::filesystem::exists(directory.path() + "/log", ec)))
    std::filesystem::remove(*emptied, ec);
}

}  // namespace

Task<Result<Restored>> restoreMetadata(Env& env, RestoreOptions options) {
  options.from.oldLogs = {options.directory + "/log"};
  // An earlier restore, perhaps an interrupted one, has moved its log aside.
  std::vector<std::string> names;
  static_cast<void>(env.kv.files().GetChildren(options.directory, &names));  // it may be missing
  for (const std::string& name : names)
    if (name.starts_with("replaced-"))
      options.from.oldLogs.push_back(options.directory + "/" + name + "/log");
  auto rebuild = Rebuild::plan(env, options.from);
  CO_TRY(rebuild);
  auto directory = DataDirectory::openToRestore(options.directory, rebuild->cluster());
  CO_TRY(directory);
  if (auto opens = checkDirectoryKeys(env, options.directory); !opens)
    co_return fail(opens.error().code, opens.error().message + ". If that key is lost, move " +
                                           options.directory + " away");
  if (env.diskKeys != nullptr) CO_TRY(directory->markEncrypted());
  auto fresh = directory->prepareRestore();
  CO_TRY(fresh);
  auto rebuilt = co_await buildMetadata(env, options, *rebuild, *fresh);
  if (!rebuilt) abandonRestore(*directory);
  CO_TRY(rebuilt);
  auto replaced = directory->replaceMetadata(env.reactor.wallNow());
  CO_TRY(replaced);
  co_return Restored{*rebuilt, *replaced};
}

}  // namespace cairn::mds
