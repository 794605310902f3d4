#include "tools/cairn/backup_directory.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <ctime>
#include <map>

#include "common/base/text.h"
#include "tools/cairn/whole_file.h"

namespace cairn::tools {
namespace {
constexpr const char* kOwnerFile = "cluster";
constexpr int kDumpsBeforeDeletion = 3;
}  // namespace

bool isBackupFileName(std::string_view name) {
  const size_t end = name.find_first_not_of("0123456789abcdef-T");
  const std::string_view suffix = name.substr(std::min(end, name.size()));
  return suffix == "Z.dump" || suffix == ".moves" || suffix == ".changes";
}

std::unexpected<Error> BackupDirectory::failure(const std::string& name) const {
  const int code = errno;
  return fail(errnoError(code, quotedName(name.empty() ? path_ : at(name))));
}

Result<std::set<std::string>> BackupDirectory::names() const {
  DIR* directory = ::opendir(path_.c_str());
  if (directory == nullptr) return failure("");
  std::set<std::string> all;
  for (errno = 0; const dirent* entry = ::readdir(directory); errno = 0) all.insert(entry->d_name);
  const int error = errno;
  ::closedir(directory);
  if (error != 0) return fail(errnoError(error, quotedName(path_)));
  return all;
}

Result<void> BackupDirectory::open() {
  if (::mkdir(path_.c_str(), 0700) != 0 && errno != EEXIST) return failure("");
  opened_.emplace(::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (opened_->fd < 0) return failure("");
  if (::flock(opened_->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return fail(
        Errc::kBusy,
        quotedName(path_) +
            ": another `cairn mds backup` writes there; stop it, or choose another directory");
  auto found = names();
  TRY(found);
  for (const char* name : {".", "..", "lost+found", "cluster.new"}) found->erase(name);
  if (found->empty() || found->contains(kOwnerFile)) return {};
  return fail(Errc::kNotEmpty,
              quotedName(path_) +
                  ": holds files that this command did not write; choose a new or empty directory");
}

Result<void> BackupDirectory::claim(const std::string& cluster) {
  if (holds(kOwnerFile, 0, cluster)) return {};
  const auto owner = sizeOf(kOwnerFile);
  TRY(owner);
  if (*owner)
    return fail(Errc::kWrongCluster, quotedName(path_) +
                                         ": holds the backup of another cluster than " + cluster +
                                         "; if the server has lost its metadata, restore it from "
                                         "there, and otherwise choose another directory");
  WholeFile file(at(kOwnerFile));
  TRY(file.open(WholeFile::IfExists::kReplace));
  TRY(file.append(cluster + "\n"));
  return file.finish();
}

Result<std::optional<uint64_t>> BackupDirectory::sizeOf(const std::string& name) const {
  struct stat st{};
  if (::stat(at(name).c_str(), &st) == 0) return st.st_size;
  if (errno != ENOENT) return failure(name);
  return std::nullopt;
}

bool BackupDirectory::holds(const std::string& name, uint64_t offset,
                            std::string_view bytes) const {
  const OwnedFd file(::open(at(name).c_str(), O_RDONLY | O_CLOEXEC));
  if (file.fd < 0) return bytes.empty();
  std::string found(bytes.size(), '\0');
  const ssize_t got = ::pread(file.fd, found.data(), found.size(), static_cast<off_t>(offset));
  return got == std::ssize(bytes) && found == bytes;
}

Result<void> BackupDirectory::append(const std::string& name, std::string_view bytes) {
  const OwnedFd file(
      ::open(at(name).c_str(), O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (file.fd < 0) return failure(name);
  const off_t before = ::lseek(file.fd, 0, SEEK_END);
  Result<void> done;
  while (done && !bytes.empty()) {
    const ssize_t written = ::write(file.fd, bytes.data(), bytes.size());
    if (written >= 0)
      bytes.remove_prefix(static_cast<size_t>(written));
    else if (errno != EINTR)
      done = failure(name);
  }
  if (done && ::fdatasync(file.fd) != 0) done = failure(name);
  // Otherwise the next round would count these bytes as copied, although they are not durable.
  if (!done && ::ftruncate(file.fd, before) != 0) return failure(name);
  return done;
}

Result<void> BackupDirectory::finish(const std::string& name) {
  if (name.ends_with(".moves")) {
    const std::string aside = name + ".replaced-" + std::to_string(std::time(nullptr));
    if (::rename(at(name).c_str(), at(aside).c_str()) != 0 && errno != ENOENT)
      return failure(aside);
  }
  if (::rename(at(name + kUnfinished).c_str(), at(name).c_str()) != 0 || ::fsync(opened_->fd) != 0)
    return failure(name);
  return {};
}

Result<void> BackupDirectory::remove(const std::string& name) {
  if (::unlink(at(name).c_str()) != 0 || ::fsync(opened_->fd) != 0) return failure(name);
  return {};
}

Result<void> BackupDirectory::prune(const std::set<std::string>& listed,
                                    const std::string& arriving) {
  const auto found = names();
  TRY(found);
  std::multimap<std::pair<time_t, long>, std::string, std::greater<>> newestFirst;
  for (const std::string& name : *found) {
    const std::string whole = name.substr(0, name.rfind('.'));
    if (name.ends_with(kUnfinished) && isBackupFileName(whole)) {
      if (arriving.empty() || (whole.ends_with(".dump") && whole != arriving)) TRY(remove(name));
    } else if (struct stat st{}; isBackupFileName(name) && ::stat(at(name).c_str(), &st) == 0) {
      newestFirst.emplace(std::pair(st.st_mtim.tv_sec, st.st_mtim.tv_nsec), name);
    }
  }
  int newerDumps = 0;
  for (const auto& [time, name] : newestFirst) {
    if (newerDumps >= kDumpsBeforeDeletion && !listed.contains(name)) TRY(remove(name));
    if (name.ends_with(".dump")) ++newerDumps;
  }
  return {};
}

}  // namespace cairn::tools
