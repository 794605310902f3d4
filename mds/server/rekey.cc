#include "mds/server/rekey.h"

#include "common/audit/files.h"
#include "common/kv/rekey.h"
#include "common/logging/log.h"
#include "mds/backup/backups.h"
#include "mds/log/log_file.h"

namespace cairn::mds {
namespace {

Result<void> rekeyBackup(EncryptedEnv& files, const std::string& path, Uuid cluster) {
  const std::string name = path.substr(path.rfind('/') + 1);
  if (name.ends_with(".new") && isBackupName(name.substr(0, name.rfind('.'))))
    static_cast<void>(files.RemoveFile(path));  // its writer was killed
  if (endOfChangeFile(name, cluster)) return rekeyFile(files, path, files);
  if (!name.ends_with(".dump") || needsRekey(files, path) == false) return {};
  TRY(checkFileKey(*files.target(), path, &files.keys()));
  const auto info = readDumpInfo(files, path);
  TRY(info);
  if (info->cluster != cluster) return {};
  if (!isBackupName(name)) return fail(Errc::kInvalid, path + ": was named by hand");
  return rekeyFile(files, path, files);
}

template <class Rekey>
void rekeyEach(Env& env, const std::string& directory, Rekey rekey) {
  const auto note = [&](const auto& done) {
    if (!done)
      env.log.warning("a file is not under the current disk key",
                      {{"reason", done.error().message}});
  };
  const auto paths = listForRekey(env.kv.files(), directory);
  note(paths);
  if (!paths || paths->empty()) return;
  for (const std::string& path : *paths) note(rekey(path));
  note(audit::syncDirectory(env.kv.files(), directory));
}

}  // namespace

Result<void> checkDirectoryKeys(Env& env, const std::string& directory) {
  for (const std::string part : {"/meta/", "/meta-b/", "/audit/"}) {
    std::vector<std::string> names;
    static_cast<void>(env.kv.files().GetChildren(directory + part, &names));  // it may be missing
    for (const std::string& name : names)
      if (part == "/audit/" || name.starts_with("MANIFEST-"))
        TRY(checkFileKey(env.kv.files(), directory + part + name, env.diskKeys));
  }
  return {};
}

Task<Result<void>> rekeyDirectory(Env& env, DataDirectory& directory, std::string dumps) {
  if (!directory.fresh()) CO_TRY(checkDirectoryKeys(env, directory.path()));
  if (env.diskKeys != nullptr) CO_TRY(directory.markEncrypted());
  if (directory.fresh()) co_return {};
  // The log comes first: if it cannot be copied, the server still starts without the key.
  CO_TRY(co_await encryptLogFile(env,
                                 directory.path() + (directory.isMember() ? "/commands" : "/log")));
  if (env.diskKeys == nullptr) co_return {};
  EncryptedEnv files(&env.kv.files(), *env.diskKeys);
  rekeyEach(env, directory.path() + "/audit",
            [&](const std::string& path) { return rekeyFile(files, path, files); });
  rekeyEach(env, dumps,
            [&](const std::string& path) { return rekeyBackup(files, path, directory.cluster()); });
  co_return {};
}

}  // namespace cairn::mds
