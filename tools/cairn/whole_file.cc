#include "tools/cairn/whole_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "common/base/text.h"

namespace cairn::tools {

WholeFile::~WholeFile() {
  if (fd_ < 0) return;
  ::close(fd_);
  ::unlink(fresh_.c_str());
}

Result<void> WholeFile::open(IfExists ifExists) {
  const bool replace = ifExists == IfExists::kReplace;
  for (const std::string& name : {fresh_, path_}) {
    struct stat st{};
    if (::lstat(name.c_str(), &st) != 0) continue;
    if (!replace)
      return fail(Errc::kExists, quotedName(name) + " exists already; choose another name");
    // The rename would replace a device node, a FIFO or a link such as /dev/stdout.
    if (!S_ISREG(st.st_mode))
      return fail(Errc::kInvalid,
                  quotedName(name) +
                      ": not a regular file; write to a new file, then copy or send that file");
  }
  fd_ = ::open(fresh_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | (replace ? O_TRUNC : O_EXCL), 0600);
  if (fd_ < 0) return fail(errnoError(errno, fresh_));
  return {};
}

Result<void> WholeFile::append(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t n = ::write(fd_, bytes.data(), bytes.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return fail(errnoError(errno, fresh_));
    bytes.remove_prefix(static_cast<size_t>(n));
  }
  return {};
}

Result<void> WholeFile::overwriteStart(std::string_view bytes) {
  if (::lseek(fd_, 0, SEEK_SET) != 0) return fail(errnoError(errno, fresh_));
  return append(bytes);
}

Result<void> WholeFile::finish(Name name) {
  if (::fsync(fd_) != 0) return fail(errnoError(errno, fresh_));
  if (::rename(fresh_.c_str(), path_.c_str()) != 0)
    return fail(errnoError(errno, quotedName(path_)));
  // Makes the new name durable, also in a directory that this user may not read. syncfs(2) does not
  // reach a Cairn mount, but there fsync(2) covers all names.
  if (name == Name::kDurable && (::syncfs(fd_) != 0 || ::fsync(fd_) != 0))
    return fail(errnoError(errno, quotedName(path_)));
  ::close(std::exchange(fd_, -1));
  return {};
}

}  // namespace cairn::tools
