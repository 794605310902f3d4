#include "mds/server/restore.h"

#include "mds/log/command_log.h"
#include "mds/server/data_directory.h"
#include "mds/tiering/journal.h"

namespace cairn::mds {

Task<Result<Restored>> restoreMetadata(Env& env, RestoreOptions options) {
  leveldb::Env& files = env.kv.files();
  auto info = readDumpInfo(files, options.dump);
  CO_TRY(info);
  auto directory = DataDirectory::openToRestore(options.directory, info->cluster);
  CO_TRY(directory);
  auto fresh = directory->prepareRestore();
  CO_TRY(fresh);
  {
    KvOptions kvOptions;
    kvOptions.errorIfExists = true;
    auto kv = env.kv.open(env.reactor, *fresh + "/meta", kvOptions);
    CO_TRY(kv);
    const WallNs now = env.reactor.wallNow();
    co_await offloaded(env.reactor, [&] { info = readDump(files, options.dump, **kv, now); });
    CO_TRY(info);
  }
  SingleLogOptions log;
  log.path = *fresh + "/log";
  log.bytes = options.logBytes;
  log.identity = info->cluster;
  CO_TRY(co_await CommandLog::makeSingle(env, std::move(log)));
  // The restored metadata needs the journal to find chunks that moved after the dump.
  CO_TRY(adoptJournal(env, options.dump, options.backups));
  if (options.beforeReplacing) CO_TRY(co_await options.beforeReplacing(info->cluster));
  auto replaced = directory->replaceMetadata(env.reactor.wallNow());
  CO_TRY(replaced);
  co_return Restored{*info, *replaced};
}

}  // namespace cairn::mds
