#include "tools/cairn/utab.h"

#include <libmount.h>
#include <unistd.h>

#include <memory>

#include "client/fuse/mount_table.h"

namespace cairn::tools {

namespace {

// Adds `mount`, or removes the entry of `unmounted`. One of the two is null.
bool updateUtab(libmnt_fs* mount, const char* unmounted) {
  const std::unique_ptr<libmnt_update, void (*)(libmnt_update*)> update(mnt_new_update(),
                                                                        mnt_free_update);
  return update && mnt_update_set_fs(update.get(), 0, unmounted, mount) == 0 &&
         mnt_update_table(update.get(), nullptr) == 0;
}

}  // namespace

Result<void> UtabEntry::add() {
  if (::geteuid() != 0) return {};
  // The source differs from the mount's, or mount(8) would omit its own entry, and lose options
  // such as _netdev.
  const std::unique_ptr<libmnt_fs, void (*)(libmnt_fs*)> mount(mnt_new_fs(), mnt_unref_fs);
  added_ = mount && mnt_fs_set_source(mount.get(), "cairn") == 0 &&
           mnt_fs_set_target(mount.get(), directory_.c_str()) == 0 &&
           mnt_fs_set_fstype(mount.get(), "fuse.cairn") == 0 &&
           mnt_fs_set_options(mount.get(), "x-cairn") == 0 && updateUtab(mount.get(), nullptr);
  if (!added_) return fail(Errc::kIo, "/run/mount/utab cannot be written");
  return {};
}

void UtabEntry::inherit() {
  added_ = ::geteuid() == 0;
}

UtabEntry::~UtabEntry() {
  if (added_ && client::deviceOf(directory_).empty()) updateUtab(nullptr, directory_.c_str());
}

}  // namespace cairn::tools
