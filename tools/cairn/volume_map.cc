#include "tools/cairn/volume_map.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "tools/cairn/loop_device.h"
#include "tools/cairn/volume.h"
#include "tools/nbd/owner.h"

namespace cairn::tools::volume {

namespace {

std::string fileOnMount(const std::string& mount, const std::string& name) {
  return mount + "/" + std::string(kDirectory) + "/" + name;
}

// The mounts that show the top of the cluster, or of a confined key's directory.
std::vector<client::MountLine> mountsOf(const std::vector<Endpoint>& mds) {
  std::vector<client::MountLine> found;
  for (const client::MountLine& m : client::mountTable()) {
    // A later mount hides the earlier one.
    std::erase_if(found, [&](const auto& earlier) { return earlier.directory == m.directory; });
    if (m.root == "/" && m.subdirectory.size() <= 1 && isMountOf(m, mds)) found.push_back(m);
  }
  return found;
}

// An open file description lock, which stays when this process closes the file. If the mount loses
// its session, all reads and writes through the description fail (common/schema/LOCKS.md).
Result<void> lockFor(int fd, bool readOnly, unsigned loopNumber) {
  const auto length = static_cast<off_t>(nbd::mappingEnd(loopNumber) + 1);
  struct flock lock{}, rest{};
  lock.l_type = readOnly ? F_RDLCK : F_WRLCK;
  lock.l_len = length;
  rest.l_type = F_UNLCK;  // of an earlier call for a higher number
  rest.l_start = length;
  if (::fcntl(fd, F_OFD_SETLK, &lock) == 0 && ::fcntl(fd, F_OFD_SETLK, &rest) == 0) return {};
  if (errno != EAGAIN) return fail(errnoError(errno, "cannot lock the volume"));
  return fail(Errc::kBusy, "was attached just now; cairn volume ls shows where");
}

Error cannotOpen(int err, const std::string& file) {
  Error error = errnoError(err, quotedName(file));
  if (err == EROFS) error.message += "; give --read-only, or mount the cluster for writing";
  if (err == EACCES) error.message += "; run this as root, with a mount that root has made";
  if (err == ENOTCONN) error.message += "; the mount's process has ended, so mount it again";
  return error;
}

// A device keeps its path when another host renames the volume. So the name decides only if an
// inode is unknown.
bool isMappingOf(const Mapping& m, const std::string& name, std::optional<uint64_t> ino) {
  const auto mapped = ino ? loopInode(m.device) : std::nullopt;
  return mapped ? mapped == ino : m.volume == name;
}

std::optional<uint64_t> inodeOnMount(const std::string& mount, const std::string& name) {
  struct stat st{};
  if (::lstat(fileOnMount(mount, name).c_str(), &st) != 0) return std::nullopt;
  return st.st_ino;
}

// True if the mount of `m` gives the mapped volume this name.
bool isNamed(const Mapping& m, const std::string& name) {
  return isMappingOf(m, name, inodeOnMount(m.mount, name));
}

Result<std::string> deviceNamed(const Target& target, const std::string& what,
                                std::optional<InodeId> ino) {
  if (what.contains('/')) {
    const std::string device = resolved(what);
    const auto all = mappings();
    if (std::ranges::count(all, device, &Mapping::device) != 0) return device;
    return fail(Errc::kNotFound,
                quotedName(what) +
                    ": not the device of a mapped volume; cairn volume ls shows the devices");
  }
  TRY(checkName(what));
  const auto mds = target.endpoints();
  if (mds)
    for (const Mapping& m : mappingsOf(*mds))
      if (ino ? loopInode(m.device) == ino->value : isNamed(m, what)) return m.device;
  for (const Mapping& m : mappings())
    if (m.volume == what)
      return fail(
          Errc::kNotFound,
          what + ": not mapped through a present mount of this cluster and key, but " + m.device +
              " maps a volume that has or had that name; to remove it: cairn volume unmap " +
              m.device);
  return fail(
      Errc::kNotFound,
      what + ": not mapped on this machine; cairn volume ls shows where volumes are attached");
}

}  // namespace

bool isMountOf(const client::MountLine& mount, const std::vector<Endpoint>& mds) {
  if (!mount.isCairn()) return false;
  const auto servers = parseEndpoints(mount.source);
  return servers && std::ranges::find_first_of(*servers, mds) != servers->end();
}

std::vector<Mapping> mappings() {
  std::vector<Mapping> found;
  for (const LoopDevice& loop : loopDevices()) {
    const std::filesystem::path file(loop.file), directory = file.parent_path();
    if (directory.filename() != kDirectory) continue;
    const std::string top = directory.parent_path();
    found.push_back({loop.device, file.filename(), top == "/" ? "" : top});
  }
  return found;
}

std::vector<Mapping> mappingsOf(const std::vector<Endpoint>& mds) {
  const auto mounts = mountsOf(mds);
  std::vector<Mapping> found;
  for (Mapping& m : mappings()) {
    const auto mount = std::ranges::find(mounts, m.mount, &client::MountLine::directory);
    if (mount == mounts.end()) continue;
    m.mayBeConfined = !mount->subdirectory.empty();
    found.push_back(std::move(m));
  }
  return found;
}

Result<void> checkNoneMapped(const std::string& directory) {
  std::string names;
  for (const Mapping& m : mappings())
    if (m.mount == directory)
      names += (names.empty() ? "" : ", ") + quotedName(m.volume) + " as " + m.device;
  if (names.empty()) return {};
  return fail(
      Errc::kBusy,
      quotedName(directory) + ": in use by mapped volumes (" + names +
          "); unmount their filesystems, run cairn volume unmap DEVICE, then run this again");
}

Result<std::unique_ptr<OwnedFd>> lockForMapping(const std::vector<Endpoint>& mds,
                                                const std::string& name, InodeId ino,
                                                bool readOnly) {
  for (const Mapping& m : mappingsOf(mds))
    if (isMappingOf(m, name, ino.value))
      return fail(Errc::kBusy,
                  "mapped as " + m.device +
                      " on this machine already; to map it anew, first run: cairn volume unmap " +
                      m.device);
  const std::string servers = endpointsText(mds);
  Error problem(Errc::kNotFound, "a mapping needs a mount of the whole cluster at " + servers +
                                     "; run: cairn mount " + servers + " DIR");
  for (const client::MountLine& mount : mountsOf(mds)) {
    const std::string path = fileOnMount(mount.directory, name);
    auto file = std::make_unique<OwnedFd>(
        ::open(path.c_str(), (readOnly ? O_RDONLY : O_RDWR) | O_DIRECT | O_NOFOLLOW | O_CLOEXEC));
    struct stat st{};
    if (file->fd < 0 || ::fstat(file->fd, &st) != 0) {
      if (errno != ENOENT) problem = cannotOpen(errno, path);
      continue;
    }
    if (st.st_ino != ino.value) continue;  // the mount's key is confined to another directory
    if (!S_ISREG(st.st_mode))
      return fail(Errc::kInvalid, quotedName(path) + ": not a regular file");
    const auto number = freeLoopNumber();
    TRY(number);
    TRY(lockFor(file->fd, readOnly, *number));
    if (inodeOnMount(mount.directory, name) != ino.value)  // a removal needs the lock
      return fail(Errc::kStale, quotedName(path) + ": removed or replaced meanwhile; try again");
    return file;
  }
  return fail(problem);
}

Result<std::string> startMapping(const OwnedFd& file, bool readOnly,
                                 std::optional<OwnedFd>* holder) {
  return attachLoop(file.fd, readOnly, std::bind_front(lockFor, file.fd, readOnly), holder);
}

Result<std::string> growMapping(const std::vector<Endpoint>& mds, const std::string& name,
                                InodeId ino) {
  for (const Mapping& m : mappingsOf(mds)) {
    if (!isMappingOf(m, name, ino.value)) continue;
    const std::string path = fileOnMount(m.mount, name);
    struct stat st{};  // makes the kernel fetch the new size
    const Result<void> grown =
        ::stat(path.c_str(), &st) == 0 ? resizeLoop(m.device) : fail(cannotOpen(errno, path));
    if (grown) return m.device;
    return fail(grown.error().code,
                "has its new size, but " + m.device + " has not: " + grown.error().message);
  }
  return "";
}

bool isAmbiguous(const Target& target, const std::string& name) {
  const auto mds = target.endpoints();
  if (!mds || !checkName(name)) return false;
  const bool confined = !!confinedKeyIn(target.keyFile());
  return std::ranges::any_of(mappingsOf(*mds), [&](const Mapping& m) {
    return (confined || m.mayBeConfined) && isNamed(m, name);
  });
}

Result<void> unmap(const Target& target, const std::string& what, std::optional<InodeId> ino) {
  const auto device = deviceNamed(target, what, ino);
  TRY(device);
  const auto flushed = detachLoop(*device);
  TRY(flushed);
  if (*flushed) return {};
  return fail(Errc::kIo, *device +
                             " is unmapped, but its last flush failed; recent writes may be " +
                             "lost, so check the volume's data before you use it");
}

}  // namespace cairn::tools::volume
