// The mappings of this machine (`cairn volume map`): loop devices on the files of volumes in a
// mount. The kernel's list of loop devices is their only record. tools/nbd/owner.h describes their
// locks. All calls block.
#pragma once

#include <memory>

#include "client/core/filesystem.h"
#include "client/fuse/mount_table.h"
#include "common/base/owned_fd.h"
#include "tools/cairn/command.h"

namespace cairn::tools::volume {

struct Mapping {
  std::string device, volume;
  std::string mount;  // the mount point; empty if that mount was detached
  // Set by mappingsOf() if the source ends in ":/", as it does for all mounts with a confined key.
  bool mayBeConfined = false;
};

struct LockedVolume {
  std::string name;
  client::Attr attr;
  std::unique_ptr<OwnedFd> file;  // from lockForMapping()
  bool readOnly = false;
};

// True if `mount` names one of these metadata servers, in the same spelling.
bool isMountOf(const client::MountLine& mount, const std::vector<Endpoint>& mds);

// The next three functions send no request to a mount, so they work even if a mount hangs.
std::vector<Mapping> mappings();
// Only the mappings on mounts of the cluster with these metadata servers.
std::vector<Mapping> mappingsOf(const std::vector<Endpoint>& mds);
// Errors: kBusy, with advice, if mappings keep the mount at `directory` busy.
Result<void> checkNoneMapped(const std::string& directory);

// Opens and locks the volume through one of the cluster's mounts.
// Errors: kBusy if the volume is attached; kNotFound if no mount shows it.
Result<std::unique_ptr<OwnedFd>> lockForMapping(const std::vector<Endpoint>& mds,
                                                const std::string& name, InodeId ino,
                                                bool readOnly);
// Maps a file from lockForMapping(), and returns the device. The device keeps the lock.
// For `holder`, see attachLoop().
Result<std::string> startMapping(const OwnedFd& file, bool readOnly,
                                 std::optional<OwnedFd>* holder = nullptr);

// Gives the volume's mapping the size of the volume. Returns the device; empty if there is none.
Result<std::string> growMapping(const std::vector<Endpoint>& mds, const std::string& name,
                                InodeId ino);

// Each confined key has its own volumes. True if `name` may thus stand for another volume than that
// of `target`, so that unmap() needs the inode.
bool isAmbiguous(const Target& target, const std::string& name);
// `what` is a device, or the name of a volume of `target`. Errors: kBusy if the device is in use;
// kIo if the device is removed, but its last flush has failed.
Result<void> unmap(const Target& target, const std::string& what, std::optional<InodeId> ino);

}  // namespace cairn::tools::volume
