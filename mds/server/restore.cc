#include "mds/server/restore.h"

#include "common/kv/rekey.h"
#include "mds/log/command_log.h"
#include "mds/server/data_directory.h"
#include "mds/server/rekey.h"
#include "mds/tiering/journal.h"

namespace cairn::mds {

Task<Result<Restored>> restoreMetadata(Env& env, RestoreOptions options) {
  CO_TRY(checkFileKey(env.kv.files(), options.dump, env.diskKeys));
  leveldb::Env& files = env.kv.secretFiles();
  auto info = readDumpInfo(files, options.dump);
  CO_TRY(info);
  auto directory = DataDirectory::openToRestore(options.directory, info->cluster);
  CO_TRY(directory);
  if (auto opens = checkDirectoryKeys(env, options.directory); !opens)
    co_return fail(opens.error().code, opens.error().message + ". If that key is lost, move " +
                                           options.directory + " away");
  if (env.diskKeys != nullptr) CO_TRY(directory->markEncrypted());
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
