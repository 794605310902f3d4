// The table of mount options. For each option it gives the effect on a mount and on a remount, and
// the text for mount.cairn(8). man/generate.cc copies that text into the man page. The settings of
// the configuration file's [client] section can be given as mount options too, but are declared in
// common/config/client_table.cc.
#pragma once

#include <sys/mount.h>

#include <cstdint>
#include <string_view>

namespace cairn::client {

struct MountOption {
  enum class Effect : uint8_t {
    kNone,
    kFlags,  // clears the mount(2) flags in `clear`, then sets those in `set`
    kFuse,   // passed to libfuse
    kLabel,  // an SELinux label; passed to libfuse only if SELinux is on
    kEcho,   // no effect; valid only at a remount, where mount(8) adds it from the mount table
    kConfig,
    kBackground,
    kForeground,
    kRetry,
    kSyncClose,
    kBatch,
    kParallel,
    kRelock,
    kNoRelock,
    kOpenLocks,
    kStrictLocks,
    kRestart,
    kNoViews,
    kNoMkSnap,
    kNoCase,
    kLocalUser,
    kRootSquash,
  };
  // The option's names, separated by blanks. A name that ends with "=" or "-" may be followed by
  // any text.
  std::string_view names;
  Effect effect = Effect::kNone;
  unsigned long set = 0, clear = 0;
  // The text for the man page. A row without text is listed together with the next row that has
  // text. For example, "nosuid" shares the text of "symfollow".
  std::string_view text = {};
};

inline constexpr unsigned long kAccessFlags = MS_NOATIME | MS_RELATIME | MS_STRICTATIME;

namespace option_table {
using enum MountOption::Effect;
inline constexpr MountOption kRows[] = {
    {"config=", kConfig, 0, 0,
     "Read the section [client] from this file instead of /etc/cairn/client.conf."},
    {"bg", kBackground},
    {"fg", kForeground, 0, 0,
     "With bg, mount even if no metadata server answers within two seconds, and keep trying. "
     "Programs that use the mount wait for the cluster, and can be killed; none writes into the "
     "directory below it. With fg, the default, the command fails after 10 seconds."},
    {"retry=", kRetry, 0, 0,
     "Minutes to wait for the first answer of a metadata server. Then the command fails or, with "
     "bg, the mount ends. Without this option a mount with bg waits for ever."},
    {"syncclose", kSyncClose, 0, 0,
     "close(2) always waits until the data is durable, and so do chmod(2), chown(2) and "
     "utimensat(2). See cairn-posix(7)."},
    {"batch", kBatch, 0, 0,
     "Create, rename and remove files without waiting for the metadata server. Other mounts still "
     "see each change at once, but a crash can undo the last ones, as on a local disk. See "
     "cairn-batch(7)."},
    {"parallel", kParallel, 0, 0,
     "Write a file at the same time as other mounts, instead of taking turns. For programs that "
     "write separate parts of one file, as with MPI-IO. See cairn-parallel(7)."},
    {"relock", kRelock, 0, 0,
     "After this mount was cut off for long, take lost file locks again if the file is unchanged. "
     "Virtual machines with direct I/O then continue without an error. See cairn-posix(7)."},
    {"norelock", kNoRelock, 0, 0, "Cancel an earlier relock."},
    {"openlocks", kOpenLocks, 0, 0,
     "Lock a file for each program that opens it for writing or with O_DIRECT. For disk images "
     "whose programs take no locks, as in Proxmox VE. See cairn-posix(7)."},
    {"strictlocks", kStrictLocks, 0, 0,
     "After a program has lost a file lock, refuse all changes on this mount until it has closed "
     "the file. For databases whose lock file guards a directory. See cairn-posix(7)."},
    {"restart", kRestart, 0, 0,
     "If the mount's process crashes or is killed, start a new one for the same mount. Programs "
     "and "
     "containers keep their directories and open files. Implies syncclose. See cairn-restart(7)."},
    {"noviews", kNoViews, 0, 0, "Show the data of views as it is stored, for backup and rescue."},
    {"nomksnap", kNoMkSnap, 0, 0,
     "Refuse mkdir(2) in .snap, even for root. Snapshots do not count for quotas, so use this "
     "option for users that you do not trust. The commands of cairn(1) go to the servers, so they "
     "can still make snapshots."},
    {"nocase", kNoCase, 0, 0,
     "Ignore the case of names, as Windows and macOS do: README.TXT opens ReadMe.txt. Names keep "
     "the spelling with which they were made. See cairn-posix(7)."},
    {"local_user=", kLocalUser, 0, 0,
     "With a user key: show the files of the key's user as those of this local account. Give a "
     "name, or UID:GID. The default is the account that mounts. See cairn-user-keys(7)."},
    {"root_squash root_squash=", kRootSquash, 0, 0,
     "Root changes files only with the permissions of this account: a name, or UID:GID. The "
     "default "
     "is 65534:65534. Root can still read all files. See KEEPING ROOT FROM CHANGES above."},
    {"ro", kFlags, MS_RDONLY},
    {"rw", kFlags, 0, MS_RDONLY,
     "With ro, programs cannot change files. A view that is read still does its upkeep, such as "
     "deleting expired data; add noviews to prevent that. The commands of cairn(1) go to the "
     "servers, so they can still make and remove snapshots."},
    {"nosuid", kFlags, MS_NOSUID},
    {"suid", kFlags, 0, MS_NOSUID},
    {"nodev", kFlags, MS_NODEV},
    {"dev", kFlags, 0, MS_NODEV},
    {"noexec", kFlags, MS_NOEXEC},
    {"exec", kFlags, 0, MS_NOEXEC},
    {"sync", kFlags, MS_SYNCHRONOUS},
    {"async", kFlags, 0, MS_SYNCHRONOUS},
    {"dirsync", kFlags, MS_DIRSYNC},
    {"nosymfollow", kFlags, MS_NOSYMFOLLOW},
    {"symfollow", kFlags, 0, MS_NOSYMFOLLOW,
     "As mount(8) describes them. Only root may give nosymfollow."},
    {"noatime", kFlags, MS_NOATIME, kAccessFlags},
    {"strictatime", kFlags, MS_STRICTATIME, kAccessFlags},
    {"relatime atime norelatime nostrictatime", kFlags, MS_RELATIME, kAccessFlags},
    {"nodiratime", kFlags, MS_NODIRATIME},
    {"diratime", kFlags, 0, MS_NODIRATIME,
     "As mount(8) describes them. The default is relatime; atime, norelatime and nostrictatime "
     "return to it. cairn-posix(7) says which reads count. With ro none is recorded. Options of "
     "bind mounts have no effect."},
    {"remount", kFlags, MS_REMOUNT, 0,
     "Change the options of the two groups above on a mounted filesystem. All others stay until "
     "the next mount."},
    {"user_id= group_id= max_read=", kEcho, 0, 0, "Accepted with remount, without effect."},
    {"allow_other allow_root", kFuse, 0, 0,
     "As fuse(8) describes them. A mount by root has allow_other by default."},
    {"context= fscontext= defcontext= rootcontext=", kLabel, 0, 0,
     "Labels of SELinux, as mount(8) describes them. Without effect where SELinux is off."},
    {"auto noauto nofail _netdev defaults user user= nouser users group nogroup owner noowner "
     "silent loud comment= x- X-",
     kNone, 0, 0, "Accepted, and left to mount(8) and the service manager."},
    {"acl user_xattr iversion noiversion lazytime nolazytime mand nomand default_permissions",
     kNone, 0, 0, "Accepted: Cairn behaves so in any case, or has no use for them."},
};
}  // namespace option_table

// Calls `f(name, takesText)` for each name of the row. `takesText`: text may follow the name.
template <class F>
void forEachName(const MountOption& row, F f) {
  for (std::string_view rest = row.names; !rest.empty();) {
    const std::string_view name = rest.substr(0, rest.find(' '));
    rest.remove_prefix(name.size() < rest.size() ? name.size() + 1 : name.size());
    f(name, name.ends_with('=') || name.ends_with('-'));
  }
}

}  // namespace cairn::client
