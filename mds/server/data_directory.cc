#include "mds/server/data_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <optional>
#include <utility>

#include "common/kv/database_files.h"
#include "common/reactor/clock.h"

namespace cairn::mds {
namespace {

namespace fs = std::filesystem;

constexpr const char* kOurs[] = {"version", "cluster", "meta",       "log",
                                 "audit",   "member",  "MANIFEST-0", "making"};

Error whatFailed(int err, const std::string& what) {
  Error e = errnoError(err, what);
  if (err == EROFS || err == EACCES || err == EPERM)
    e.message += "; make it writable for this user or set mds.data to another directory";
  if (err == ENOSPC) e.message += "; free some space there or set mds.data to another directory";
  return e;
}

std::optional<std::string> readText(const std::string& path) {
  std::ifstream in(path);
  std::string text;
  if (!in || !std::getline(in, text)) return std::nullopt;
  return text;
}

Result<void> syncPath(const std::string& path, int flags) {
  const int fd = ::open(path.c_str(), flags | O_CLOEXEC);
  if (fd < 0) return fail(whatFailed(errno, path));
  const bool ok = ::fsync(fd) == 0;
  const int err = errno;
  ::close(fd);
  if (!ok) return fail(whatFailed(err, path));
  return {};
}

// Durably moves `path` into `directory`, under the same name.
Result<void> moveInto(const std::string& directory, const fs::path& path) {
  std::error_code ec;
  fs::rename(path, directory / path.filename(), ec);
  if (ec) return fail(whatFailed(ec.value(), path));
  TRY(syncPath(directory, O_RDONLY | O_DIRECTORY));
  return syncPath(path.parent_path(), O_RDONLY | O_DIRECTORY);
}

Result<void> writeText(const std::string& path, const std::string& text) {
  {
    std::ofstream out(path, std::ios::trunc);
    out << text << "\n";
    out.flush();
    if (!out) return fail(whatFailed(errno != 0 ? errno : EIO, path));
  }
  return syncPath(path, O_RDONLY);
}

std::optional<Uuid> parseUuid(const std::string& text) {
  uint64_t a = 0, b = 0, c = 0, d = 0, e = 0;
  if (std::sscanf(text.c_str(), "%8" SCNx64 "-%4" SCNx64 "-%4" SCNx64 "-%4" SCNx64 "-%12" SCNx64,
                  &a, &b, &c, &d, &e) != 5)
    return std::nullopt;
  const Uuid uuid{a << 32 | b << 16 | c, d << 48 | e};
  if (uuid.text() != text) return std::nullopt;
  return uuid;
}

// Version 4, variant 1 of RFC 4122.
Uuid randomUuid() {
  return {(systemRandom64() & ~0xf000ull) | 0x4000ull,
          (systemRandom64() & ~(3ull << 62)) | (2ull << 62)};
}

}  // namespace

DataDirectory::DataDirectory(DataDirectory&& o) noexcept
    : path_(std::move(o.path_)),
      cluster_(o.cluster_),
      fresh_(o.fresh_),
      madeDirectory_(o.madeDirectory_),
      prepared_(o.prepared_),
      format_(o.format_),
      lockFd_(std::exchange(o.lockFd_, -1)) {}

DataDirectory::~DataDirectory() {
  if (lockFd_ >= 0) ::close(lockFd_);
}

Result<DataDirectory> DataDirectory::open(const std::string& path) {
  DataDirectory d(path);
  std::error_code ec;
  const auto status = fs::status(path, ec);
  if (status.type() == fs::file_type::not_found) return d;
  if (ec) return fail(whatFailed(ec.value(), path));
  if (status.type() != fs::file_type::directory)
    return fail(Errc::kInvalid, path + ": is not a directory; set mds.data to one");
  if (fs::exists(d.at("restoring"), ec) && !fs::exists(d.at("log"), ec) &&
      !fs::exists(d.at("member"), ec))
    return fail(Errc::kNotFound, path +
                                     ": a restore has not finished; if it was interrupted, run it "
                                     "again: cairn mds restore SOURCE");
  const bool ours = fs::exists(d.at("version"), ec) || fs::exists(d.at("making"), ec);
  if (!ours && fs::exists(d.at("cluster"), ec) && fs::exists(d.at("meta"), ec))
    return fail(Errc::kCorrupt, d.at("version") +
                                    ": is missing; put the file back: it holds the format of the "
                                    "directory. For this cairn-mds, its only line is " +
                                    std::to_string(kDirectoryFormat));
  if (!ours) {
    // Do not touch an unrelated directory, not even to create the lock file.
    TRY(d.checkEmpty());
    return d;
  }
  TRY(d.lock());
  TRY(d.readFormat());
  return d;
}

Result<void> DataDirectory::lock() {
  const int fd = ::open(at("lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644);
  if (fd < 0) return fail(whatFailed(errno, at("lock")));
  if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
    const int err = errno;
    ::close(fd);
    if (err != EWOULDBLOCK) return fail(whatFailed(err, at("lock")));
    const auto pid = readText(at("lock"));
    return fail(Errc::kBusy, path_ + ": in use by another cairn-mds" +
                                 (pid ? ", process " + *pid : "") +
                                 "; stop that one first or set mds.data to another directory");
  }
  lockFd_ = fd;
  const std::string pid = std::to_string(::getpid()) + "\n";
  if (::ftruncate(fd, 0) != 0 || ::pwrite(fd, pid.data(), pid.size(), 0) < 0)
    return fail(whatFailed(errno, at("lock")));
  return {};
}

Result<void> DataDirectory::checkEmpty() const {
  std::error_code ec;
  for (const auto& entry : fs::directory_iterator(path_, ec))
    if (fs::exists(at("backup"), ec))
      return fail(Errc::kNotFound, path_ +
                                       ": the metadata is missing, only dumps of it are left; put "
                                       "it back, or restore it: cairn mds restore " +
                                       at("backup") +
                                       ". To start a new cluster, move the directory backup "
                                       "away");
    else if (entry.path().filename() != "lock" && entry.path().filename() != "lost+found")
      return fail(Errc::kInvalid, path_ + ": holds something else (" +
                                      entry.path().filename().string() +
                                      "), no Cairn metadata; set mds.data to an empty or a new "
                                      "directory");
  if (ec) return fail(whatFailed(ec.value(), path_));
  return {};
}

Result<void> DataDirectory::readFormat() {
  std::error_code ec;
  if (fs::exists(at("making"), ec)) return {};  // it never served a request
  const auto version = readText(at("version"));
  if (!version) return fail(Errc::kCorrupt, at("version") + ": cannot be read; put the file back");
  format_ = version->size() == 1 ? version->front() - '0' : 0;
  if (format_ < kDirectoryFormat || format_ > kEncryptedFormat)
    return fail(Errc::kVersion, path_ + ": has format " + version->substr(0, 20) +
                                    ", this cairn-mds knows format " +
                                    std::to_string(kDirectoryFormat) + " to " +
                                    std::to_string(kEncryptedFormat) +
                                    "; run the release that wrote it, or a newer one");
  const auto text = readText(at("cluster"));
  const auto uuid = text ? parseUuid(*text) : std::nullopt;
  if (!uuid)
    return fail(Errc::kCorrupt, at("cluster") +
                                    ": does not name a cluster; put the file back, it holds the "
                                    "UUID that the OSDs of this cluster log at their start");
  cluster_ = *uuid;
  fresh_ = false;
  return {};
}

Result<bool> DataDirectory::completeFiles(const DiskKeys* keys) const {
  std::error_code ec;
  if (!fs::exists(at("log"), ec))
    return fail(Errc::kNotFound,
                at("log") +
                    ": the command log is missing; put the file back: it holds the latest "
                    "changes");
  return completeDatabaseFiles(at("meta"), keys);
}

void DataDirectory::clear() {
  std::error_code ec;
  for (const char* name : kOurs) fs::remove_all(at(name), ec);
}

Result<void> DataDirectory::prepare(Uuid cluster) {
  std::error_code ec;
  madeDirectory_ = fs::create_directories(path_, ec);
  if (ec) return fail(whatFailed(ec.value(), "cannot make the directory " + path_));
  if (lockFd_ < 0) TRY(lock());
  if (!prepared_ && fs::exists(at("version"), ec) && !fs::exists(at("making"), ec)) {
    ::close(std::exchange(lockFd_, -1));
    return fail(
        Errc::kBusy,
        path_ + ": another cairn-mds has just created its data directory there; start again");
  }
  prepared_ = fresh_ = true;
  // Write the marker first, so that the next start clears the remains if this one is interrupted.
  TRY(writeText(at("making"), "this directory is being made"));
  for (const char* name : kOurs)
    if (std::string_view(name) != "making") fs::remove_all(at(name), ec);
  TRY(syncPath(path_, O_RDONLY | O_DIRECTORY));
  cluster_ = cluster ? cluster : randomUuid();
  return {};
}

Result<void> DataDirectory::commit(int format) {
  TRY(writeText(at("cluster"), cluster_.text()));
  format_ = std::max(format_, format);
  TRY(writeText(at("version"), std::to_string(format_)));
  TRY(syncPath(path_, O_RDONLY | O_DIRECTORY));
  std::error_code ec;
  fs::remove(at("making"), ec);
  if (ec) return fail(whatFailed(ec.value(), at("making")));
  TRY(syncPath(path_, O_RDONLY | O_DIRECTORY));
  fresh_ = false;
  return {};
}

// While `log` exists, the directory is that of a single server, and `member` is ignored.
bool DataDirectory::isMember() const {
  std::error_code ec;
  return !fresh_ && fs::exists(at("member"), ec) && !fs::exists(at("log"), ec);
}

Result<void> DataDirectory::raiseFormat(int format) {
  if (format <= format_) return {};
  format_ = format;
  if (fresh_) return {};
  TRY(writeText(at("version.new"), std::to_string(format)));
  if (::rename(at("version.new").c_str(), at("version").c_str()) != 0)
    return fail(whatFailed(errno, at("version")));
  return syncPath(path_, O_RDONLY | O_DIRECTORY);
}

Result<void> DataDirectory::markEncrypted() {
  return raiseFormat(kEncryptedFormat);
}

Result<void> DataDirectory::commitMember() {
  if (fresh_) return commit(kMemberFormat);
  TRY(raiseFormat(kMemberFormat));
  if (::unlink(at("log").c_str()) != 0) return fail(whatFailed(errno, at("log")));
  return syncPath(path_, O_RDONLY | O_DIRECTORY);
}

Result<DataDirectory> DataDirectory::openToRestore(const std::string& path, Uuid cluster) {
  DataDirectory d(path);
  std::error_code ec;
  fs::create_directories(path, ec);
  if (ec) return fail(whatFailed(ec.value(), "cannot make the directory " + path));
  bool ours = false;
  for (const char* name : kOurs) ours = ours || fs::exists(d.at(name), ec);
  ours = ours || fs::exists(d.at("backup"), ec) || fs::exists(d.at("audit"), ec) ||
         fs::exists(d.at("restoring"), ec);
  if (!ours) TRY(d.checkEmpty());
  TRY(d.lock());
  const auto stored = readText(d.at("cluster"));
  const auto there = stored ? parseUuid(*stored) : std::nullopt;
  if (there && *there != cluster)
    return fail(Errc::kWrongCluster, path + ": holds the metadata of cluster " + there->text() +
                                         ", and the dump is of cluster " + cluster.text() +
                                         "; use a dump of this cluster, or another directory");
  d.cluster_ = cluster;
  return d;
}

Result<std::string> DataDirectory::prepareRestore() {
  std::error_code ec;
  fs::remove_all(at("restoring"), ec);
  fs::create_directory(at("restoring"), ec);
  if (ec) return fail(whatFailed(ec.value(), at("restoring")));
  return at("restoring");
}

// The old log leaves first and the new log arrives last. Wherever a crash interrupts this, the
// daemon finds no log and refuses to start, rather than replay one log on the other database.
Result<std::string> DataDirectory::replaceMetadata(WallNs now) {
  std::string old;
  std::error_code ec;
  for (const char* name : {"member", "log", "commands", "meta", "meta-b"}) {
    if (!fs::exists(at(name), ec)) continue;
    // An earlier restore may have taken this second's name.
    for (WallNs second = now / 1'000'000'000; old.empty(); ++second) {
      const std::string unused = at("replaced-") + std::to_string(second);
      if (fs::create_directory(unused, ec)) old = unused;
      if (ec) return fail(whatFailed(ec.value(), unused));
    }
    TRY(moveInto(old, at(name)));
  }
  TRY(commit());
  for (const char* name : {"meta", "log"}) TRY(moveInto(path_, at("restoring") + "/" + name));
  fs::remove(at("restoring"), ec);
  return old;
}

void DataDirectory::discard() {
  std::error_code ec;
  if (prepared_) {  // otherwise the contents are not ours
    clear();
    fs::remove(at("lock"), ec);
  }
  if (madeDirectory_) fs::remove(path_, ec);
}

}  // namespace cairn::mds
