#include "common/kv/database_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <set>
#include <vector>

#include "common/kv/host_env.h"
#include "common/kv/log_order_env.h"
#include "common/kv/manifest.h"
#include "common/kv/rekey.h"

namespace cairn {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kManifest = "MANIFEST-";

std::optional<std::string> readFile(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  if (!in) return std::nullopt;
  std::string bytes{std::istreambuf_iterator<char>(in), {}};
  if (in.bad()) return std::nullopt;
  return bytes;
}

std::optional<std::string> decryptManifest(const std::string& path, const DiskKeys& keys) {
  EncryptedEnv encrypted(nullptr, keys);
  LogOrderEnv withoutTornTail(nullptr, &encrypted);
  std::string bytes;
  if (!leveldb::ReadFileToString(&withoutTornTail, path, &bytes).ok()) return std::nullopt;
  return bytes;
}

std::string numbered(uint64_t number, const char* suffix) {
  char name[40];
  std::snprintf(name, sizeof name, "%06llu.%s", static_cast<unsigned long long>(number), suffix);
  return name;
}

Error missing(const std::string& path) {
  return Error(Errc::kNotFound, path + ": is missing; put the file back");
}

// Checks that all files listed in the MANIFEST exist.
Result<void> checkListed(const std::string& path, const std::string& name, const DiskKeys* keys) {
  const std::string file = path + "/" + name;
  std::error_code ec;
  if (!fs::exists(file, ec)) return fail(missing(file));
  TRY(checkFileKey(hostEnv(), file, keys));
  const auto bytes = keys != nullptr ? decryptManifest(file, *keys) : readFile(file);
  const auto manifest = bytes ? readManifest(*bytes) : std::nullopt;
  if (!manifest) return fail(Errc::kCorrupt, file + ": cannot be read; restore it from a copy");
  for (uint64_t table : manifest->tables)
    if (!fs::exists(path + "/" + numbered(table, "ldb"), ec) &&
        !fs::exists(path + "/" + numbered(table, "sst"), ec))
      return fail(missing(path + "/" + numbered(table, "ldb")));
  if (manifest->log != 0 && !fs::exists(path + "/" + numbered(manifest->log, "log"), ec))
    return fail(missing(path + "/" + numbered(manifest->log, "log")));
  return {};
}

Result<void> writeCurrent(const std::string& path, const std::string& manifest) {
  const std::string file = path + "/CURRENT", fresh = path + "/CURRENT.dbtmp";
  const std::string text = manifest + "\n";
  const int fd = ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
  if (fd < 0) return fail(errnoError(errno, fresh));
  const bool written = ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
                       ::fsync(fd) == 0;
  const int err = errno;
  ::close(fd);
  if (!written) return fail(errnoError(err, fresh));
  if (::rename(fresh.c_str(), file.c_str()) != 0) return fail(errnoError(errno, file));
  const int dir = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir < 0) return fail(errnoError(errno, path));
  const bool durable = ::fsync(dir) == 0;
  const int dirErr = errno;
  ::close(dir);
  if (!durable) return fail(errnoError(dirErr, path));
  return {};
}

// A MANIFEST that has lost its end looks whole. But it then lists files that LevelDB has deleted,
// and a repair needs the unlisted tables that replaced them.
//
// Tables that were listed earlier stay, because the change that deleted them may not be durable.
bool removeUnlistedUnderLock(leveldb::Env& files, const std::string& path) {
  std::string current, bytes;
  if (!leveldb::ReadFileToString(&files, path + "/CURRENT", &current).ok()) return false;
  if (current.ends_with('\n')) current.pop_back();
  if (!leveldb::ReadFileToString(&files, path + "/" + current, &bytes).ok()) return false;
  const auto manifest = readManifest(bytes);
  std::vector<std::string> names;
  if (!manifest || !files.GetChildren(path, &names).ok()) return false;
  std::set<std::string> left(names.begin(), names.end());
  if (!left.contains(numbered(manifest->log, "log"))) return false;
  for (uint64_t table : manifest->tables)
    if (!left.contains(numbered(table, "ldb"))) return false;
  for (uint64_t table : manifest->everListed) left.erase(numbered(table, "ldb"));
  bool any = false;
  for (const std::string& name : left)
    if (name == numbered(std::strtoull(name.c_str(), nullptr, 10), "ldb"))
      any = files.RemoveFile(path + "/" + name).ok() || any;
  return any;
}

}  // namespace

bool removeUnlistedTables(leveldb::Env& files, const std::string& path) {
  leveldb::FileLock* lock = nullptr;
  if (!files.LockFile(path + "/LOCK", &lock).ok()) return false;
  const bool any = removeUnlistedUnderLock(files, path);
  static_cast<void>(files.UnlockFile(lock));
  return any;
}

Result<bool> completeDatabaseFiles(const std::string& path, const DiskKeys* keys) {
  std::error_code ec;
  if (!fs::is_directory(path, ec))
    return fail(Errc::kNotFound, path + ": is missing; put the directory back");
  const std::string current = path + "/CURRENT";
  if (fs::exists(current, ec)) {
    std::string name = readFile(current).value_or("");
    if (name.ends_with('\n')) name.pop_back();
    if (!name.starts_with(kManifest) || name.find('/') != name.npos)
      return fail(Errc::kCorrupt,
                  current +
                      ": names no MANIFEST; restore it from a copy, or remove it if the "
                      "directory holds exactly one MANIFEST");
    TRY(checkListed(path, name, keys));
    return false;
  }
  std::vector<std::string> manifests;
  for (const auto& entry : fs::directory_iterator(path, ec))
    if (entry.path().filename().string().starts_with(kManifest))
      manifests.push_back(entry.path().filename().string());
  if (ec) return fail(errnoError(ec.value(), path));
  if (manifests.size() != 1)
    return fail(Errc::kNotFound,
                current + ": is missing, and " + std::to_string(manifests.size()) +
                    " MANIFEST-* files exist instead of exactly one; put the file back");
  TRY(checkListed(path, manifests.front(), keys));
  TRY(writeCurrent(path, manifests.front()));
  return true;
}

}  // namespace cairn
