#include "tools/cairn/trash_tree.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <functional>

#include "client/fuse/control.h"
#include "client/views/views.h"
#include "common/base/snapshot_inodes.h"
#include "tools/cairn/command.h"
#include "tools/cairn/long_paths.h"

namespace cairn::tools::trash {
namespace {

using Path = std::filesystem::path;

std::unexpected<Error> lastError(int error = errno) {
  if (error == ENOTTY || error == EOPNOTSUPP)
    return fail(Errc::kNotSupported,
                "there is no trash in a view, or with a mount or cairn-mds of an older release");
  if (error == ESTALE) return fail(Errc::kNotFound, "the directory was removed meanwhile");
  return fail(errnoError(error, "").code, std::generic_category().message(error));
}

// The last error of a change. The mount returns `ifSquashed` if the user lacks the right to it.
std::unexpected<Error> lastRefusal(int ifSquashed) {
  const int error = errno;
  auto refusal = lastError(error);
  if (error == ifSquashed && ::geteuid() == 0)
    refusal.error().message += " (if this mount has root_squash, use another one)";
  return refusal;
}

// A search skips a directory that is unreadable or gone. Any other error must end the search, or
// the user would take an incomplete result for the whole trash.
Result<void> skipOrFail(const Error& error) {
  if (error.code == Errc::kAccess || error.code == Errc::kNotFound ||
      error.code == Errc::kNotDirectory)
    return {};
  return fail(error);
}

Result<void> copyName(const std::string& name, client::TrashName& to) {
  if (name.size() >= to.size()) return fail(Errc::kNameTooLong, "a name has at most 255 bytes");
  name.copy(to.data(), name.size());
  return {};
}

Result<void> loadTree(const Directory& via, Entry& top) {
  if (!top.isDirectory()) return {};
  TRY(via.list(top));
  for (Entry& entry : top.inside) TRY(loadTree(via, entry));
  return {};
}

// Follows the names from `next` to `end` through the trash, starting below `place`.
Result<void> follow(const Directory& via, Removed place, Path::iterator next, Path::iterator end,
                    std::vector<Removed>& found) {
  Entry parent = place.parents.empty() ? Entry() : place.parents.back();
  TRY(via.list(parent, *next++));
  for (Entry& entry : parent.inside) {
    if (next == end) {
      TRY(loadTree(via, entry));
      found.push_back({place.directory, place.parents, std::move(entry)});
    } else if (entry.isDirectory()) {
      Removed deeper = place;
      deeper.parents.push_back(entry);
      TRY(follow(via, std::move(deeper), next, end, found));
    }
  }
  return {};
}

using Visit = std::function<Result<void>(const std::string&, const Directory&)>;

// Visits one directory, and adds the paths of its subdirectories to `next`.
Result<void> visitOne(const std::string& path, const Visit& visit, std::vector<std::string>& next) {
  const auto dir = Directory::open(path);
  TRY(dir);
  if (dir->hasNoTrash()) return {};
  TRY(visit(path, *dir));
  const auto names = dir->subdirectories();
  TRY(names);
  for (const std::string& name : *names) next.push_back(path + (path == "/" ? "" : "/") + name);
  return {};
}

// Visits `path` and the directories below it. Does nothing if `path` is not a directory.
Result<void> eachDirectory(const std::string& path, const Visit& visit) {
  struct stat st{};
  if (lstatLongPath(path, st) != 0) TRY(skipOrFail(lastError().error()));
  if (!S_ISDIR(st.st_mode)) return {};
  TRY(mountedPath(path));
  TRY(Directory::open(path));
  for (std::vector<std::string> next{resolvedLongPath(path)}; !next.empty();) {
    const std::string place = std::move(next.back());
    next.pop_back();
    if (const auto visited = visitOne(place, visit, next); !visited)
      TRY(skipOrFail(visited.error()));
  }
  return {};
}

// Like std::filesystem::weakly_canonical() for an absolute path of any length.
Result<Path> resolvedAsFarAsExists(const Path& path) {
  Path missing;
  for (Path head = path;; head = head.parent_path()) {
    if (const auto real = realLongPath(head)) return (*real / missing).lexically_normal();
    if ((errno != ENOENT && errno != ENOTDIR) || !head.has_relative_path()) return lastError();
    missing = head.filename() / missing;
  }
}

bool isExistingDirectory(const Path& path) {
  struct stat st{};
  return lstatLongPath(path / "", st) == 0;
}

std::vector<Removed> oldestFirst(std::vector<Removed> found) {
  std::ranges::sort(found, {}, [](const Removed& r) { return r.top.id; });
  return found;
}

}  // namespace

bool Entry::isDirectory() const {
  return S_ISDIR(mode);
}

std::string Removed::path() const {
  Path all = directory;
  for (const Entry& parent : parents) all /= parent.name;
  return all / top.name;
}

// ---- Directory ----

Result<Directory> Directory::open(const std::string& path) {
  const int fd = openLongPath(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
  if (fd < 0) return lastError();
  return Directory(fd);
}

Result<Directory> Directory::enter(const std::string& name) const {
  const int fd = ::openat(fd_, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return lastError();
  return Directory(fd);
}

Directory::~Directory() {
  if (fd_ >= 0) ::close(fd_);
}

bool Directory::hasNoTrash() const {
  struct stat st{};
  return (::fstat(fd_, &st) == 0 && inSnapshot(InodeId(st.st_ino))) ||
         ::fgetxattr(fd_, client::kViewMark.data(), nullptr, 0) > 0;
}

Result<std::vector<std::string>> Directory::subdirectories() const {
  std::vector<std::string> names;
  struct stat own{}, st{};
  if (::fstat(fd_, &own) != 0) return lastError();
  if (own.st_nlink == 2) return names;
  const std::string self = "/proc/self/fd/" + std::to_string(fd_);
  std::error_code error, gone;
  for (std::filesystem::directory_iterator at(self, error), end; !error && at != end;
       at.increment(error)) {
    if (at->is_symlink(gone) || !at->is_directory(gone)) continue;
    if (::lstat(at->path().c_str(), &st) != 0)
      TRY(skipOrFail(lastError().error()));
    else if (st.st_dev == own.st_dev)
      names.push_back(at->path().filename());
  }
  if (error) TRY(skipOrFail(lastError(error.value()).error()));
  return names;
}

Result<void> Directory::list(Entry& parent, const std::string& only) const {
  const auto page = std::make_unique<client::TrashPage>();
  page->dir = parent.ino;
  TRY(copyName(only, page->name));
  do {
    if (::ioctl(fd_, client::kListTrash, page.get()) != 0) {
      if (errno == ENOENT || errno == ESTALE) return {};  // purged or restored meanwhile
      return lastError();
    }
    parent.hidden += page->hidden;
    for (const auto& i : std::span(page->items).first(page->count))
      parent.inside.push_back({.name = i.name.data(),
                               .id = i.id,
                               .ino = i.ino,
                               .size = S_ISREG(i.mode) ? i.size : 0,
                               .mode = i.mode,
                               .owner = i.owner,
                               .remover = i.uid,
                               .timeNs = i.timeNs,
                               .process = {i.session, i.pid}});
  } while (page->after != 0);
  return {};
}

Result<void> Directory::purge(const Entry& parent, const std::vector<uint64_t>& ids) const {
  client::TrashPurge batch{.dir = parent.ino, .count = 0, .ids = {}};
  for (size_t at = 0; at < ids.size(); at += batch.count) {
    batch.count = std::min(ids.size() - at, batch.ids.size());
    std::copy_n(&ids[at], batch.count, batch.ids.begin());
    if (::fsetxattr(fd_, client::kPurgeFromTrash, &batch, sizeof batch, 0) != 0 && errno != ENOENT)
      return lastRefusal(EPERM);
  }
  return {};
}

Result<void> Directory::restore(uint64_t id, const std::string& name) const {
  client::TrashRestore request{.id = id, .name = {}};
  TRY(copyName(name, request.name));
  if (::fsetxattr(fd_, client::kRestoreFromTrash, &request, sizeof request, 0) == 0) return {};
  return errno == ENOENT ? fail(Errc::kNotFound, "it was restored or purged meanwhile")
                         : lastRefusal(EACCES);
}

Result<Loss> Directory::loss() const {
  client::TrashLoss loss{};
  // A mount of an older release cannot tell.
  if (::ioctl(fd_, client::kTrashLoss, &loss) != 0 && errno != ENOTTY) return lastError();
  return Loss{loss.timeNs, {loss.session, static_cast<uint32_t>(loss.pid)}};
}

// ---- Searches ----

// Any directory on the path may have been removed and created again, so each one is searched.
Result<std::vector<Removed>> removedAt(const std::string& path) {
  std::error_code error;
  Path whole = std::filesystem::absolute(path, error);
  if (error) return fail(Errc::kNotFound, "the working directory was removed; cd to one above it");
  if (!whole.has_filename()) whole = whole.parent_path();
  std::vector<Removed> found;
  if (!whole.has_filename() || whole.filename() == "." || whole.filename() == "..") return found;
  const auto parent = resolvedAsFarAsExists(whole.parent_path());
  if (!parent) return fail(parent.error());
  whole = *parent / whole.filename();

  Path existing = whole.parent_path();
  while (!isExistingDirectory(existing)) existing = existing.parent_path();
  auto mounted = mountedPath(existing);
  if (!mounted && mountedPath(whole)) return found;  // a mount point, or a link to one
  TRY(mounted);
  Path above;
  Result<Directory> dir = fail(Errc::kNotFound);
  for (auto next = whole.begin(); next != whole.end(); above /= *next++) {
    if (above.native().size() < mounted->mount.size()) continue;
    // A directory that cannot be read may still let a path through.
    dir = dir ? dir->enter(above.filename()) : Directory::open(above);
    TRY(dir ? follow(*dir, {above, {}, {}}, next, whole.end(), found) : skipOrFail(dir.error()));
  }
  return oldestFirst(std::move(found));
}

Result<std::vector<Removed>> removedBelow(const std::string& path) {
  std::vector<Removed> found;
  TRY(eachDirectory(path, [&](const std::string& place, const Directory& dir) -> Result<void> {
    Entry here;
    TRY(dir.list(here));
    for (Entry& entry : here.inside) TRY(loadTree(dir, entry));
    for (Entry& entry : here.inside) found.push_back({place, {}, std::move(entry)});
    return {};
  }));
  return oldestFirst(std::move(found));
}

Result<std::map<std::string, Loss>> lossesBelow(const std::string& path) {
  std::map<std::string, Loss> found;
  TRY(eachDirectory(path, [&](const std::string& place, const Directory& dir) -> Result<void> {
    auto loss = dir.loss();
    TRY(loss);
    if (loss->timeNs != 0) found[place] = *loss;
    return {};
  }));
  return found;
}

}  // namespace cairn::tools::trash
