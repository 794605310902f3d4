#!/usr/bin/env python3
"""The option root_squash. The kernel is the model: root must get the same results as the squashed user itself."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import ctypes
import errno
import os
import stat
import subprocess
from collections.abc import Callable

from harness import CAIRN, Cluster, check, need, say, sh
from view_tools import another_mount, equal, fails, load, read, save

USER, OTHER = 4001, 4002
AT_FDCWD, RENAME_EXCHANGE = -100, 2
LIBC = ctypes.CDLL(None, use_errno=True)
# The owner, the group, the modes of a directory and of its entries, and their ACL.
PLACES = ((OTHER, OTHER, 0o755, 0o755, ""), (0, 0, 0o775, 0o775, ""), (OTHER, OTHER, 0o777, 0o755, ""), (OTHER, OTHER, 0o1777, 0o777, ""),
          (OTHER, USER, 0o775, 0o775, ""), (USER, OTHER, 0o1755, 0o555, ""), (OTHER, OTHER, 0o755, 0o755, f"u:{USER}:rwx"),
          (OTHER, OTHER, 0o777, 0o777, f"g:{USER}:rx"))


def exchange(one: str, other: str) -> None:
    if LIBC.renameat2(AT_FDCWD, one.encode(), AT_FDCWD, other.encode(), RENAME_EXCHANGE) != 0:
        raise OSError(ctypes.get_errno(), "renameat2")


CHANGES: dict[str, Callable[[], object]] = {
    "create": lambda: save("new", b"new"),
    "append": lambda: save("file", b"more", "ab"),
    "empty": lambda: os.close(os.open("file", os.O_RDONLY | os.O_TRUNC)),
    "tmpfile": lambda: os.close(os.open(".", os.O_WRONLY | os.O_TMPFILE)),
    "truncate": lambda: os.truncate("file", 2),
    "mkdir": lambda: os.mkdir("made"),
    "symlink": lambda: os.symlink("file", "symlink"),
    "fifo": lambda: os.mkfifo("fifo"),
    "device": lambda: os.mknod("device", stat.S_IFCHR, os.makedev(1, 3)),
    "link": lambda: os.link("../mine", "link"),
    "touch": lambda: os.utime("file"),
    "date": lambda: os.utime("file", (1, 1)),
    "xattr": lambda: os.setxattr("file", "user.a", b"1"),
    "xattr of directory": lambda: os.setxattr(".", "user.a", b"1"),
    "remove xattr": lambda: os.removexattr("file", "user.a"),
    "trusted": lambda: os.setxattr("file", "trusted.a", b"1"),
    "remove ACL": lambda: os.removexattr("file", "system.posix_acl_access"),
    "chmod": lambda: os.chmod("file", 0o644),
    "chown": lambda: os.chown("file", 0, -1),
    "chgrp": lambda: os.chown("file", -1, USER),
    "foreign group": lambda: os.chown("file", -1, 77),
    "rename": lambda: os.rename("one", "renamed"),
    "replace": lambda: os.rename("../spare", "two"),
    "exchange": lambda: exchange("../mine", "swapped"),
    "move directory": lambda: os.rename("moved", "../moved"),
    "unlink": lambda: os.unlink("FILE"),
    "rmdir": lambda: os.rmdir("removed"),
}


def prepare(top: str, place: tuple[int, int, int, int, str]) -> None:
    owner, group, mode, entry_mode, acl = place
    os.makedirs(f"{top}/d")
    os.chmod(top, 0o777)
    for name in ("mine", "spare"):
        os.mknod(f"{top}/{name}")
        os.chown(f"{top}/{name}", USER, USER)
    for name in ("file", "one", "two"):
        os.mknod(f"{top}/d/{name}")
    for name in ("swapped", "moved", "removed"):
        os.mkdir(f"{top}/d/{name}")
    for name in (*os.listdir(f"{top}/d"), ""):
        os.chown(f"{top}/d/{name}", owner, group)
        os.chmod(f"{top}/d/{name}", entry_mode if name else mode)
    if acl:
        sh(["setfacl", "-R", "-m", acl, f"{top}/d"])


def outcomes(top: str, uid: int) -> dict[str, object]:
    found: dict[str, object] = {}
    os.chdir(f"{top}/d")
    os.setegid(uid)
    os.seteuid(uid)
    for name, change in CHANGES.items():
        try:
            found[name] = change()
        except OSError as error:
            found[name] = errno.errorcode[error.errno]
    os.seteuid(0)
    os.setegid(0)
    found |= {f"./{e.name}": ((s := os.lstat(e)).st_uid, s.st_gid, s.st_mode, s.st_size) for e in os.scandir()}
    os.chdir("/")
    return found


def refused(says: str, *command: str) -> None:
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    check(run.returncode != 0 and says in run.stderr, f"should say {says!r}: {run}")


need("setfacl", "chattr")
os.setgroups([])
with Cluster("root-squash", osds=1, replicas=1, osd_size="512MiB") as c, another_mount(c, "a", "-o", f"nocase,root_squash={USER}:{USER}") as a:
    b = c.mount
    say("root and the user get the same results")
    for number, each in enumerate(PLACES):
        for side in ("root", "user"):
            prepare(f"{b}/{side}{number}", each)
        equal((each, outcomes(f"{a}/root{number}", 0).items() ^ outcomes(f"{a}/user{number}", USER).items()), (each, set()))

    say("root reads, and manages its mount")
    os.mkdir(f"{b}/home", 0o700)
    save(f"{b}/home/thesis", b"years of work")
    c.cairn("snapshot", "create", f"{b}/home", "kept")
    c.cairn("reload", a)
    refused("Permission denied", "rm", "-rf", f"{a}/home")
    refused("not permitted", "chattr", "+i", f"{a}/home/thesis")
    fails("EPERM", os.link, f"{a}/home/thesis", f"{a}/root0/taken")
    fails("EACCES", os.rmdir, f"{a}/home/.snap/kept")
    equal(read(f"{a}/home/thesis"), b"years of work")

    say("the trash")
    c.cairn("trash", "set", b, "--keep", "1d")
    save(f"{a}/root0/own", b"removed")
    os.unlink(f"{a}/root0/own")
    os.unlink(f"{b}/home/thesis")
    c.cairn("trash", "restore", f"{a}/root0/own")
    equal(read(f"{b}/root0/own"), b"removed")
    refused("not permitted", CAIRN, "trash", "purge", f"{a}/home/thesis")
    refused("root_squash", CAIRN, "trash", "restore", f"{a}/home/thesis")
    c.cairn("trash", "restore", f"{b}/home/thesis")

    say("views")
    c.cairn("view", "create", "documents", f"{b}/docs")
    fails("EACCES", save, f"{a}/docs/one.json", [1])
    os.chmod(f"{b}/docs", 0o777)
    for value in ([1], [2]):
        save(f"{a}/docs/one.json", value)
    equal((load(f"{b}/docs/one.json"), os.stat(f"{b}/docs/one.json").st_uid), ([2], USER))

    refused("other than root", CAIRN, "mount", "-o", "root_squash=root", "localhost:1", c.root)
    refused("root_squash=no such: this machine has no user", CAIRN, "mount", "-o", "root_squash=no such", "localhost:1", c.root)
