#include "tools/cairn/bulk/new_file.h"

#include <linux/fs.h>
#include <sys/ioctl.h>

#include "common/base/text.h"

namespace cairn::tools::bulk {

namespace {

// The same in each run, so that the next run removes what a killed run has left.
std::string temporaryNameOf(const Place& place) {
  return ".cairn-cp." + std::to_string(std::hash<std::string>()(place.name));
}

// A temporary name in such a directory could be neither renamed nor removed.
bool isAppendOnly(int directory) {
  // statx(2) does not show the flags of a FUSE filesystem.
  const OwnedFd opened(::openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  int flags = 0;
  return opened.fd >= 0 && ::ioctl(opened.fd, FS_IOC_GETFLAGS, &flags) == 0 &&
         (flags & FS_APPEND_FL) != 0;
}

int makeAnew(int directory, const std::string& name, const std::function<int(const char*)>& make) {
  const int made = make(name.c_str());
  if (made >= 0 || errno != EEXIST) return made;
  return ::unlinkat(directory, name.c_str(), 0) == 0 ? make(name.c_str()) : -1;
}

Result<void> renameTo(const Place& place, const std::string& temporary) {
  if (::renameat(place.directory, temporary.c_str(), place.directory, place.name.c_str()) == 0)
    return {};
  const auto failure = callFailed("cannot give the copy its name");
  ::unlinkat(place.directory, temporary.c_str(), 0);
  return failure;
}

}  // namespace

Result<void> checkReplaceable(const Place& place) {
  if (!place.taken || !isAppendOnly(place.directory)) return {};
  return fail(Errc::kPermission,
              "cannot replace the old copy, because its directory is append-only; lift that with "
              "chattr -a, or use --exclude");
}

Result<void> makeAt(const Place& place, const std::function<int(const char*)>& make) {
  TRY(checkReplaceable(place));
  const std::string temporary = temporaryNameOf(place);
  if ((place.taken ? makeAnew(place.directory, temporary, make) : make(place.name.c_str())) < 0)
    return callFailed("cannot create the copy");
  return place.taken ? renameTo(place, temporary) : Result<void>();
}

Result<void> linkAt(const Place& place, const Node& file) {
  const std::string path = file.path();
  return makeAt(place, [&](const char* name) {
    return ::linkat(AT_FDCWD, path.c_str(), place.directory, name, AT_SYMLINK_FOLLOW);
  });
}

Result<void> checkHasNames(const Node& directory, std::set<std::string> names) {
  if (names.empty()) return {};
  const OwnedFd opened(directory.reopen());
  if (opened.fd < 0) return callFailed("cannot list the copy");
  const int error = listNames(opened.fd, [&](const dirent64& found) {
    names.erase(found.d_name);
    return 0;
  });
  if (error != 0) return fail(errnoError(error, "cannot list the copy"));
  if (names.empty()) return {};
  const std::string more =
      names.size() == 1 ? "" : " and " + std::to_string(names.size() - 1) + " more";
  return fail(Errc::kNotSupported, "the copy lacks the name " + quotedName(*names.begin()) + more +
                                       "; if the target ignores case, rename them in the source");
}

NewFile::NewFile(Place place, mode_t mode) : place_(std::move(place)), node(create(mode)) {}

NewFile::~NewFile() {
  if (hasTemporaryName()) ::unlinkat(place_.directory, temporary_.c_str(), 0);
}

int NewFile::create(mode_t mode) {
  constexpr int kFlags = O_WRONLY | O_CLOEXEC;
  const int fd = ::openat(place_.directory, ".", kFlags | O_TMPFILE, (mode & 0777) | 0600);
  if (fd >= 0 || errno != EOPNOTSUPP) return fd;
  if (isAppendOnly(place_.directory)) {
    errno = EPERM;
    return -1;
  }
  temporary_ = temporaryNameOf(place_);
  return makeAnew(place_.directory, temporary_, [&](const char* name) {
    return ::openat(place_.directory, name, kFlags | O_CREAT | O_EXCL, 0600);
  });
}

// A second run at the same time takes the name for its own file.
bool NewFile::hasTemporaryName() const {
  return !temporary_.empty() && node.error == 0 &&
         Node(place_.directory, temporary_).id() == node.id();
}

Result<void> NewFile::publish() {
  if (!temporary_.empty() && !hasTemporaryName())
    return fail(Errc::kBusy, "another process has removed the unfinished copy; wait for its end");
  TRY(temporary_.empty() ? linkAt(place_, node) : renameTo(place_, std::exchange(temporary_, {})));
  // A sync of the filesystem does not repeat an error that close(2) has returned.
  const int error = node.close();
  if (error == 0) return {};
  if (!place_.taken) ::unlinkat(place_.directory, place_.name.c_str(), 0);
  return fail(errnoError(error, "cannot write the copy"));
}

}  // namespace cairn::tools::bulk
