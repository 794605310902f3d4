#!/usr/bin/env python3
"""chattr +i and +a on two mounts: what is forbidden fails everywhere, and no accepted write is lost."""
import errno
import fcntl
import json
import mmap
import os
import struct
import subprocess
import threading
from collections.abc import Callable

from harness import CAIRN, Cluster, check, eventually, need, say, sh, skip, write
from view_tools import another_mount, read

MIB = 1 << 20
FS_IOC_FSGETXATTR, FS_IOC_FSSETXATTR, FS_XFLAG_APPEND = 0x801C581F, 0x401C5820, 0x10


def flags(path: str) -> str:
    return str(sh(["lsattr", "-d", path])).split()[0].replace("-", "")


def refused(what: str, action: Callable[..., object], *arguments: object) -> None:
    try:
        action(*arguments)
    except OSError as error:
        check(error.errno == errno.EPERM, f"{what}: {error}")
    else:
        check(False, f"{what} was allowed")


def complaint(command: list[str], user: int = 0) -> str:
    run = subprocess.run(command, user=user, cwd=c.mount, capture_output=True, text=True, check=False)
    check(run.returncode != 0, f"{command} succeeded")
    return run.stderr


def forbidden_changes() -> None:
    data = os.urandom(MIB)
    write(f"{c.mount}/source", os.urandom(MIB))
    for flag in "ia":
        write(f"{c.mount}/{flag}", data)
        earlier = {mount: os.open(f"{mount}/{flag}", os.O_RDWR) for mount in mounts}
        ctime = os.stat(f"{c.mount}/{flag}").st_ctime_ns
        sh(["chattr", f"+{flag}", f"{c.mount}/{flag}"])
        for mount, fd in earlier.items():
            path = f"{mount}/{flag}"
            check(flags(path) == flag and os.stat(path).st_ctime_ns > ctime, f"{path} shows the change")
            for how in (os.O_WRONLY, os.O_RDWR, os.O_RDONLY | os.O_TRUNC, os.O_WRONLY | os.O_APPEND | os.O_TRUNC):
                refused(f"open {how:o}", os.open, path, how)
            refused("unlink", os.unlink, path)
            refused("rename over it", os.rename, f"{mount}/source", path)
            refused("chmod", os.chmod, path, 0o600)
            refused("utime", os.utime, path, (1, 1))
            refused("setxattr", os.setxattr, path, "user.a", b"")
            refused("truncate", os.truncate, path, 2 * MIB)
            for length in (3, 8192):
                refused("write through an earlier descriptor", os.pwrite, fd, b"x" * length, 0)
                check(os.pread(fd, MIB, 0) == data, "the page cache shows no refused write")
            with open(f"{mount}/source", "rb") as source:
                refused("copy", os.copy_file_range, source.fileno(), fd, MIB, 0, 0)
            with mmap.mmap(fd, 4096) as mapped:
                mapped[0:1] = bytes([data[0] ^ 1])
                try:
                    mapped.flush()
                    check(False, "msync reports the lost store")
                except OSError:
                    pass
                eventually(lambda m=mapped: m[0] == data[0], "the mapping shows the file again")
            os.close(fd)
        check(all(read(f"{mount}/{flag}") == data for mount in mounts), "the data is unchanged")
    refused("append", os.open, f"{other}/i", os.O_WRONLY | os.O_APPEND)
    for mount in mounts:
        sh(f"echo line >> {mount}/a && touch {mount}/a")
    check(read(f"{c.mount}/a") == data + b"line\n" * 2, "both mounts append")


def no_accepted_write_is_lost() -> None:
    def count_up(fd: int, accepted: list[bytes], errors: list[int | None]) -> None:
        try:
            while True:
                record = b"%7d\n" % len(accepted)
                os.write(fd, record)
                accepted.append(record)
        except OSError as error:
            errors.append(error.errno)

    for number, mount in enumerate(mounts * 3):
        accepted: list[bytes] = []
        errors: list[int | None] = []
        fd = os.open(f"{mount}/busy{number}", os.O_WRONLY | os.O_CREAT | (os.O_APPEND if number >= 4 else 0))
        writer = threading.Thread(target=count_up, args=(fd, accepted, errors), daemon=True)
        writer.start()
        eventually(lambda a=accepted: len(a) > 100, "the writer runs")
        sh(["chattr", "+i", f"{c.mount}/busy{number}"])
        protected = read(f"{c.mount}/busy{number}")
        writer.join()
        os.fsync(fd)
        os.close(fd)
        check(errors == [errno.EPERM] and protected == b"".join(accepted) == read(f"{other}/busy{number}"),
              f"{len(accepted)} records were accepted, {len(protected) // 8} were protected; {errors}")
    for number, mount in enumerate(mounts):
        write(f"{mount}/mapped{number}", bytes(4096))
        with open(f"{mount}/mapped{number}", "r+b") as f, mmap.mmap(f.fileno(), 4096) as mapped:
            mapped[:4] = b"kept"
            sh(["chattr", "+i", f"{c.mount}/mapped{number}"])
            mapped.flush()
        check(all(read(f"{m}/mapped{number}")[:4] == b"kept" for m in mounts), "an earlier store is kept")


def directories_and_restart() -> None:
    sh("mkdir -p tree/sub logs && touch tree/sub/f logs/old && chattr -R +i tree", cwd=c.mount)
    fd = os.open(f"{c.mount}/logs", os.O_RDONLY)
    fcntl.ioctl(fd, FS_IOC_FSSETXATTR, struct.pack("I24x", FS_XFLAG_APPEND))
    check(fcntl.ioctl(fd, FS_IOC_FSGETXATTR, bytes(28)) == struct.pack("I24x", FS_XFLAG_APPEND), "the second form")
    os.close(fd)
    c.kill("mds")
    c.up()
    check("not permitted" in complaint(["rm", "-rf", f"{other}/tree"]), "rm -rf fails")
    refused("create", os.mkdir, f"{other}/tree/sub/new")
    refused("unlink", os.unlink, f"{other}/logs/old")
    write(f"{other}/logs/new", b"")
    check([flags(f"{other}/logs/{name}") for name in (".", "new")] == ["a", ""], "a new file inherits no flag")
    sh(f"echo more >> {other}/a")  # the restarted MDS knows that this mount respects the flags
    sh("chattr -R -i tree && rm -r tree", cwd=other)
    records = c.admin("audit", "search", "--op", "chattr", "--path", "/logs", "--json").splitlines()
    check([json.loads(r)["detail"] for r in records] == ["unprotected -> append-only"], f"the audit trail: {records}")


def snapshots_views_and_rights() -> None:
    sh("mkdir s && echo 1 > s/fixed && echo 1 > s/log && echo 1 > s/plain && chattr +i s/fixed && chattr +a s/log",
       cwd=c.mount)
    c.cairn("snapshot", "create", f"{c.mount}/s", "one")
    check(flags(f"{other}/s/.snap/one/fixed") == "i", "a snapshot shows the flag")
    check("Read-only" in complaint(["chattr", "-i", "s/.snap/one/fixed"]), "and keeps it")
    sh("echo 2 >> s/log && echo 2 >> s/plain && touch s/added", cwd=c.mount)
    rollback = [CAIRN, "snapshot", "rollback", f"{c.mount}/s", "one"]
    said = complaint(rollback)
    check("log" in said and "chattr -a" in said and os.path.exists(f"{other}/s/added"), f"nothing is rolled back: {said}")
    sh(["chattr", "-a", f"{other}/s/log"])
    sh(rollback)
    check(read(f"{other}/s/log") == b"1\n" and flags(f"{other}/s/fixed") == "i", "an unchanged file is no obstacle")
    check("chattr -a" in complaint([CAIRN, "snapshot", "clone", f"{c.mount}/s@one", f"{c.mount}/logs/clone"])
          and sorted(os.listdir(f"{other}/logs")) == ["new", "old"], "a refused clone leaves nothing behind")

    sh(f"{CAIRN} snapshot send s@one | {CAIRN} snapshot receive copy", cwd=c.mount)
    sh(f"echo 3 >> s/log && rm s/plain && {CAIRN} snapshot create s two && chattr +a copy/plain", cwd=c.mount)
    receive = f"{CAIRN} snapshot send s@two --since one | {CAIRN} snapshot receive copy"
    check("chattr -a" in complaint(["sh", "-c", receive]) and os.path.exists(f"{other}/copy/plain"), "nothing is received")
    sh(f"chattr -a copy/plain && {receive} && touch s/plain", cwd=c.mount)

    c.admin("volume", "create", "golden", "1MiB")
    sh(["chattr", "+i", f"{c.mount}/.volumes/golden"])
    for words in (["rm", "golden"], ["resize", "golden", "2MiB"], ["export", "golden"]):
        said = complaint([CAIRN, "volume", *words, "--data", c.data])
        check("golden: it is immutable" in said, f"volume {words}: {said}")

    c.cairn("view", "create", "kv", f"{c.mount}/view")
    write(f"{c.mount}/view/key", b"1")
    for words in (["+i", "view"], ["+i", "view/key"], ["+d", "s/plain"]):
        check("not supported" in complaint(["chattr", *words]), f"chattr {words}")
    os.chown(f"{c.mount}/s/plain", 5001, 5001)
    check("not permitted" in complaint(["chattr", "+i", "s/plain"], user=5001), "the owner cannot set a flag")


def locked_snapshots() -> None:
    top, key = f"{c.mount}/books", f"{c.root}/admin.key"
    os.mkdir(top)
    write(f"{top}/ledger", b"1")
    c.admin("key", "create", "admin", key, "--role", "admin")
    c.cairn("snapshot", "create", top, "free")
    c.cairn("snapshot", "create", top, "year", "--lock", "10y", "--key", key)
    c.cairn("snapshot", "create", f"{top}/ledger", "one")
    c.cairn("snapshot", "lock", f"{top}/ledger", "one")
    again = [CAIRN, "snapshot", "create", top]
    check("not locked" not in complaint([*again, "year", "--lock", "1d"]), "a locked snapshot needs no advice")
    c.cairn("snapshot", "create", top, "cut")  # as an interrupted `create --lock` leaves it
    said = complaint([*again, "cut", "--lock", "10y"])
    check("not locked" in said, f"a repeat does not mention the missing lock: {said}")
    sh(f"{CAIRN} {said.partition('with: cairn ')[2]}")
    check("locked until 2" in complaint([CAIRN, "snapshot", "rm", top, "cut"]), "the advised command locks it")
    for says, *words in (("locked until 2", "rm", top, "free", "year"), ("locked forever", "rm", top, "one"),
                         ("cluster's key", "unlock", top, "year", "--key", key),
                         ("none was changed", "lock", top, "free", "absent"),
                         ("give a time", "lock", top, "free", "--for", "0"),
                         ("shorten --lock", "schedule", top, "--every", "1m", "--lock", "1y")):
        said = complaint([CAIRN, "snapshot", *words])
        check(says in said, f"{words}: {said}")
    ends = {s["name"]: s["locked_until"] for s in json.loads(c.cairn("snapshot", "ls", top, "--json"))}
    check(ends["free"] is None and ends["one"] == "forever" and ends["year"] > "2030", f"the locks are {ends}")
    for name in ("year", "one"):
        refused("rmdir of a locked snapshot", os.rmdir, f"{other}/books/.snap/{name}")
    c.cairn("snapshot", "unlock", top, "year", "one")
    c.cairn("snapshot", "rm", top, "free", "year", "one")
    check("name=year" in c.admin("audit", "search", "--op", "snapshot-unlock"), "the audit trail has the unlock")

    for words, seconds in ((["--every", "1d", "--lock", "1h"], 3600), (["--keep", "3d"], 3600), (["--lock", "none"], 0)):
        c.cairn("snapshot", "schedule", top, *words)
        [schedule] = json.loads(c.admin("snapshot", "schedule", "ls", "--json"))
        check((schedule["every"], schedule.get("lock_seconds", 0)) == ("1d", seconds), f"after {words}: {schedule}")


if os.geteuid() != 0:
    skip("chattr needs root")
need("chattr")
with Cluster("protection", osds=2, replicas=2, osd_size="512MiB") as c, another_mount(c, "other") as other:
    mounts = [c.mount, other]
    for part in (forbidden_changes, no_accepted_write_is_lost, directories_and_restart, snapshots_views_and_rights,
                 locked_snapshots):
        say(part.__name__.replace("_", " "))
        part()
