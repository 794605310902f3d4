#include "common/kv/rekey.h"

#include <algorithm>

#include "common/kv/level_iterator.h"
#include "common/kv/log_order_env.h"
#include "common/logging/log.h"

namespace cairn {
namespace {

Result<void> rekeyLockedDatabase(EncryptedEnv& files, const std::string& path, Log* log) {
  auto all = listForRekey(files, path);
  TRY(all);
  std::erase_if(*all, [&](const std::string& file) {
    return !file.starts_with(path + "/MANIFEST-") && !file.ends_with(".log") &&
           !file.ends_with(".ldb") && !file.ends_with(".sst");
  });
  // The MANIFEST comes first: it tells a daemon without keys that the database is encrypted.
  std::ranges::sort(*all, std::greater());
  for (const std::string& file : *all) TRY(checkFileKey(*files.target(), file, &files.keys()));
  // This reader drops the torn tail of a log. In the copy, such a tail would look like damage.
  LogOrderEnv reader(files.target(), &files);
  for (const std::string& file : *all) {
    auto done = rekeyFile(files, file, reader);
    if (done) continue;
    if (done.error().code != Errc::kIo || !file.ends_with(".ldb")) return done;
    if (log != nullptr)
      log->warning("a file is not under the current disk key", {{"reason", done.error().message}});
  }
  return {};
}

}  // namespace

Result<void> checkFileKey(leveldb::Env& stored, const std::string& path, const DiskKeys* keys) {
  std::string head;
  if (!readFileHead(stored, path, head).ok()) return {};
  if (const auto header = KeyHeader::decode(head)) TRY(DiskKeys::unwrap(keys, *header, path));
  return {};
}

Result<std::vector<std::string>> listForRekey(leveldb::Env& files, const std::string& directory) {
  std::vector<std::string> names, paths;
  if (auto status = files.GetChildren(directory, &names); !status.IsNotFound())
    TRY(resultOf(status, directory));
  for (const std::string& name : names) {
    if (name.ends_with(EncryptedEnv::kUnfinished))
      static_cast<void>(files.RemoveFile(directory + "/" + name));
    else if (!name.starts_with('.'))
      paths.push_back(directory + "/" + name);
  }
  return paths;
}

Result<bool> needsRekey(EncryptedEnv& files, const std::string& path) {
  std::string head;
  TRY(resultOf(readFileHead(*files.target(), path, head), path));
  const auto header = KeyHeader::decode(head);
  return header ? !files.keys().isCurrent(*header)
                : header.error().code == Errc::kNotFound && !head.empty();
}

Result<void> rekeyFile(EncryptedEnv& files, const std::string& path, leveldb::Env& reader) {
  const auto needed = needsRekey(files, path);
  TRY(needed);
  if (!*needed) return {};
  auto done = resultOf(files.rewrite(path, reader), "cannot encrypt " + path + " with the new key");
  if (!done && done.error().code == Errc::kNoSpace)
    done.error().message += "; free space for one copy of this file, and start again";
  return done;
}

Result<void> rekeyDatabase(EncryptedEnv& files, const std::string& path, Log* log) {
  leveldb::FileLock* lock = nullptr;
  // The open that follows reports a database that is missing or in use.
  if (!files.FileExists(path + "/CURRENT") || !files.LockFile(path + "/LOCK", &lock).ok())
    return {};
  auto done = rekeyLockedDatabase(files, path, log);
  static_cast<void>(files.UnlockFile(lock));
  return done;
}

}  // namespace cairn
