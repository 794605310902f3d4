#!/usr/bin/env python3
"""Quotas on two mounts: the call that would pass a limit gets EDQUOT, and no accepted byte is lost."""
import contextlib
import errno
import fcntl
import json
import os
import shutil
import signal
import struct
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import CAIRN, CAIRN_MDS, LONG, Cluster, check, eventually, fails, say, sh, write
from view_tools import another_mount

MIB = 1 << 20
PIECE = os.urandom(1 << 16)
ANN, BOB, EVE, TEAM = 61001, 61002, 61003, 61100


def refused(call: Callable[..., object], *arguments: object) -> bool:
    try:
        call(*arguments)
    except OSError as e:
        check(e.errno == errno.EDQUOT, f"{e} instead of EDQUOT")
        return True
    return False


def limited(name: str, *limits: str) -> str:
    path = f"{c.mount}/{name}"
    os.makedirs(path, exist_ok=True)
    c.cairn("quota", "set", path, *limits)
    return path


def usage(path: str) -> tuple[int, int]:
    c.cairn("sync", c.mount)
    quota = max(json.loads(c.cairn("quota", "ls", path, "--json")), key=lambda q: len(q["dir"]))
    return quota["bytes"]["used"], quota["inodes"]["used"]


def append_until_refused(fd: int) -> int:
    for count in range(1024):
        if refused(os.write, fd, PIECE):
            return count * len(PIECE)
    raise AssertionError("64 MiB were accepted")


def fill(path: str) -> int:
    with open(path, "wb", buffering=0) as f:
        accepted = append_until_refused(f.fileno())
    with open(path, "rb") as f:
        check(f.read() == PIECE * (accepted // len(PIECE)), f"{path} lacks accepted bytes")
    return accepted


def writers_share_the_limit() -> None:
    q = limited("shared", "--size", "24MiB")
    with ThreadPoolExecutor(6) as pool:
        accepted = sum(pool.map(fill, [f"{(c.mount, other)[i % 2]}/shared/{i}" for i in range(6)]))
    check(accepted == 24 * MIB, f"six writers stored {accepted} bytes")
    df = os.statvfs(f"{other}/shared")
    check(df.f_blocks * df.f_frsize == 24 * MIB, f"df shows {df}")
    eventually(lambda: "1 quota is at or over" in c.admin("status"), "status reports the quota")
    sh(f"rm {q}/*")
    with open(f"{other}/shared/idle", "wb", buffering=0) as idle:
        for _ in range(33):
            idle.write(PIECE)
        check(fill(f"{q}/rest") == 24 * MIB - 33 * len(PIECE), "an idle writer keeps a part of the quota")


def every_way_to_grow() -> None:
    q = limited("grow", "--size", "4MiB", "--inodes", "2")
    write(f"{c.mount}/large", PIECE * 80)
    with open(f"{q}/f", "wb") as f, open(f"{c.mount}/large", "rb") as large:
        fd = f.fileno()
        check(refused(os.ftruncate, fd, 4 * MIB + 1), "truncate")
        check(refused(os.posix_fallocate, fd, 0, 5 * MIB), "fallocate")
        check(refused(os.pwrite, fd, b"x", 4 * MIB), "a write after a hole")
        check(refused(os.copy_file_range, large.fileno(), fd, 5 * MIB), "copy_file_range")
    check(refused(os.link, f"{c.mount}/large", f"{q}/large"), "link")
    with open(f"{c.mount}/buffered", "wb", buffering=0) as f:
        f.write(PIECE * 80)
        check(refused(os.rename, f.name, f"{q}/buffered"), "rename of a file with buffered data")
    sh(f"fallocate --keep-size -l 1M {q}/f")
    check(usage(q) == (MIB, 1), "space past the end of a file counts")
    with open(os.open(q, os.O_TMPFILE | os.O_WRONLY), "wb") as f:
        check(append_until_refused(f.fileno()) == 3 * MIB, "an unnamed file beside preallocated space")
    check(fill(f"{q}/g") == 3 * MIB, "the closed file's bytes are free at once")
    check(fill(f"{q}/g") == 3 * MIB, "a truncated file's bytes are free at once")
    sh(f"dd if=/dev/zero of={q}/g bs=1M count=3 conv=notrunc,fsync")
    check(refused(os.mkdir, f"{q}/third"), "mkdir")
    c.cairn("quota", "set", q, "--inodes", "none")
    os.mkdir(f"{q}/third")
    check(fill(f"{q}/third/f") == 0, "a limit that is not given stays")
    c.cairn("quota", "rm", q)
    os.rename(f"{c.mount}/large", f"{q}/large")


def preallocated_space_is_kept() -> None:
    q = limited("log", "--size", "4MiB")
    c.admin("pool", "create", "coded", "--ec", "2+1")
    c.cairn("layout", "set", q, "--pool", "coded")
    with open(f"{q}/log", "wb", buffering=0) as log:
        sh(f"fallocate --keep-size -l 3M {q}/log")
        log.write(PIECE)
        check(usage(q) == (3 * MIB, 1), "preallocated space counts while it is written")
        check(fill(f"{q}/rest") == MIB, "another file gets only the rest")
        check(append_until_refused(log.fileno()) == 3 * MIB - len(PIECE), "the log gets its space")
    sh(f"cd {q} && : > log && fallocate --keep-size -l 1M log && : > log")
    check(usage(q) == (MIB, 2), "truncation frees preallocated space")
    huge = limited("huge", "--size", "1TiB")
    sh(f"cd {huge} && : > f && fallocate --keep-size -l 100G f 2>&1 | grep 'No space'")
    check(usage(huge) == (0, 1), "a failed fallocate stays charged")


def slack_returns_after_a_recall() -> None:
    q = limited("recall", "--size", "8MiB")
    with open(f"{q}/f", "wb", buffering=0) as f:
        f.truncate(MIB)
        os.pwrite(f.fileno(), PIECE, MIB)
        os.stat(f"{other}/recall/f")
        f.write(b"x")
        check(fill(f"{q}/rest") == 7 * MIB - len(PIECE), "the slack of an earlier lease is still reserved")


def open_files_learn_of_a_quota() -> None:
    os.mkdir(f"{other}/late")
    with open(f"{other}/late/f", "wb", buffering=0) as f:
        f.write(PIECE * 16)
        limited("late", "--size", "3MiB")
        check(append_until_refused(f.fileno()) == 2 * MIB, "a file that was open before the quota")
    q = limited("arrival", "--size", "2MiB")
    with open(f"{c.mount}/moving", "wb", buffering=0) as f:
        os.rename(f.name, f"{q}/f")
        check(append_until_refused(f.fileno()) == 2 * MIB, "a file that was moved in while open")


def grace_period() -> None:
    q = limited("soft", "--soft-size", "1MiB", "--grace", "1s")
    write(f"{q}/f", PIECE * 17)
    eventually(lambda: "ended" in c.cairn("quota", "ls", q), "the grace period ends")
    check(fill(f"{q}/g") == 0, "a write after the grace period")
    os.remove(f"{q}/f")
    write(f"{q}/g", PIECE)


def recount_survives_a_kill() -> None:
    os.makedirs(f"{c.mount}/from/tree")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(os.mknod, [f"{c.mount}/from/tree/{i}" for i in range(1100)]))
    write(f"{c.mount}/from/tree/0", b"x")
    source, target = limited("from", "--size", "1GiB"), limited("to", "--size", "1GiB")
    check(usage(source) == (4096, 1101), "set returns when the files are counted")
    os.rename(f"{source}/tree", f"{target}/tree")
    c.set_mds()
    eventually(lambda: usage(target) == (4096, 1101), "the usage follows the tree")
    check(usage(source) == (0, 0), "the source is empty")


def holes_cannot_wrap_the_count() -> None:
    path = f"{c.mount}/holes"
    os.mkdir(path)
    for number in range(1 << 14):
        with open(f"{path}/{number}", "wb") as f:
            f.truncate(1 << 50)
    limited("holes", "--size", "1GiB")
    eventually(lambda: usage(path) == ((1 << 64) - 1, 1 << 14), "the usage is 16 EiB")
    check(refused(write, f"{path}/more", b"x") and os.statvfs(path).f_bavail == 0, "nothing more fits")
    c.cairn("quota", "rm", path)


@contextlib.contextmanager
def acting_as(uid: int) -> Iterator[None]:
    """Paths are relative to the cluster's directory, because the user may be unable to reach it."""
    groups = os.getgroups()
    with contextlib.chdir(c.root):
        os.setgroups([TEAM])
        os.setegid(uid)
        os.seteuid(uid)
        try:
            yield
        finally:
            os.seteuid(0)
            os.setegid(0)
            os.setgroups(groups)


def owned(uid: int) -> tuple[int, int]:
    for mount in (c.mount, other):
        c.cairn("sync", mount)
    quota, = json.loads(c.admin("quota", "ls", "--user", str(uid), "--json"))
    return quota["bytes"]["used"], quota["inodes"]["used"]


def a_user_is_limited_on_all_mounts() -> None:
    sh(f"mkdir -m 777 {c.mount}/home")
    with acting_as(ANN):
        early = open("other/home/early", "wb", buffering=0)
    with early:
        early.write(PIECE * 16)
        c.admin("quota", "set", "--user", str(ANN), "--size", "2MiB", "--inodes", "5")
        check(append_until_refused(early.fileno()) == MIB, "a file that was open before the quota")
    c.cairn("quota", "set", c.mount, "--user", str(ANN), "--size", "8MiB")
    with acting_as(ANN), ThreadPoolExecutor(4) as pool:
        accepted = sum(pool.map(fill, [f"{('mnt', 'other')[i % 2]}/home/{i}" for i in range(4)]))
    check(accepted == 6 * MIB, f"four writers stored {accepted} bytes")
    c.set_mds()
    check(owned(ANN) == (8 * MIB, 5), "the usage survives a kill")
    check("1 user or group is at or over" in c.admin("status"), "status reports the user")
    with acting_as(ANN):
        check(refused(os.mkdir, "mnt/home/sixth"), "mkdir")
        with open("mnt/home/early", "ab") as f:
            check(refused(os.ftruncate, f.fileno(), 3 * MIB), "truncate")
            check(refused(os.posix_fallocate, f.fileno(), 0, 3 * MIB), "fallocate")
        os.remove("mnt/home/early")
        check(fill("other/home/again") == 2 * MIB, "a removal makes room")
    with open(f"{c.mount}/home/gift", "wb", buffering=0) as f:
        f.write(PIECE * 16)
        os.chown(f.fileno(), ANN, ANN)
        check(refused(f.write, PIECE), "a write after root has given the file away")
    check(owned(ANN) == (9 * MIB, 6), "root's chown passes the limits")


def a_group_and_a_default() -> None:
    c.admin("quota", "set", "--group", str(TEAM), "--size", "1MiB")
    c.admin("quota", "set", "--default-user", "--size", "3MiB")
    with acting_as(BOB), open("mnt/home/a", "wb", buffering=0) as a, open("other/home/b", "wb", buffering=0) as b:
        os.chown(b.fileno(), -1, TEAM)
        for f in (a, b):
            f.write(PIECE * 9)
        check(refused(os.chown, a.fileno(), -1, TEAM), "chgrp while both files have buffered data")
        check(append_until_refused(b.fileno()) == 7 * len(PIECE), "the group's limit")
        check(append_until_refused(a.fileno()) == 23 * len(PIECE), "the default limit")
    c.admin("quota", "set", "--user", str(EVE), "--size", "none")
    with acting_as(EVE):
        exempt = open("mnt/home/eve", "wb", buffering=0)
    with exempt:
        c.admin("quota", "rm", "--user", str(EVE))
        check(refused(exempt.truncate, 4 * MIB), "a file that was open when its user returned to the default")
    with acting_as(EVE):
        check(fill("mnt/home/eve") == 3 * MIB, "each user gets the whole default")
    c.cairn("trash", "set", f"{c.mount}/home", "--keep", "1h")
    with acting_as(EVE):
        os.remove("mnt/home/eve")
        check(fill("mnt/home/next") == 3 * MIB, "the trash does not count")
    sh(f"{CAIRN} trash restore {c.mount}/home/eve 2>&1 | grep -i quota")
    users = {q["id"]: q["limits"] for q in json.loads(c.admin("quota", "ls", "--users", "--json"))}
    check(users == {0: "none", ANN: "own", BOB: "default", EVE: "default", None: "own"}, f"ls shows {users}")


def listed_for(uid: int, mount: str, below: str = ".") -> str:
    with tempfile.TemporaryDirectory() as public:
        sh(f"chmod 755 . && mkdir mnt && mount --bind {mount} mnt", cwd=public)
        try:
            return sh([shutil.copy(CAIRN, public), "quota", "ls", "--mine", "--json", below], cwd=f"{public}/mnt",
                      user=uid, group=uid, extra_groups=[TEAM]).replace(f"{public}/mnt", "MOUNT")
        finally:
            sh(["umount", f"{public}/mnt"])


def users_within_one_directory() -> None:
    def rows(text: str) -> list[tuple[str, int, int]]:
        return [(q["dir"], q["bytes"]["used"], q["bytes"]["hard"])
                for q in json.loads(text) if (q["type"], q["id"]) == ("user", ANN)]

    sh(f"chmod 755 {c.root} && cd {c.mount} && mkdir -m 777 scratch scratch/job work")
    with another_mount(c, "batching", "-o", "batch"):
        with acting_as(ANN):
            early = open("batching/scratch/job/early", "wb", buffering=0)
        with early:
            early.write(PIECE * 16)
            limited("scratch", "--default-user", "--size", "2MiB", "--inodes", "4")
            check(append_until_refused(early.fileno()) == MIB, "a file that was open before the quota")
        with acting_as(ANN):
            check(sum(not refused(os.mkdir, f"batching/scratch/job/{n}") for n in range(20)) == 3, "a batching mount")
    limited("work", "--user", str(ANN), "--size", "4MiB")
    limited("work", "--group", str(TEAM), "--size", "1MiB")
    with acting_as(ANN), ThreadPoolExecutor(4) as pool:
        accepted = sum(pool.map(fill, [f"{('mnt', 'other')[i % 2]}/work/{i}" for i in range(4)]))
        check(accepted == 4 * MIB, f"four writers stored {accepted} bytes")
        check(refused(os.rename, "mnt/scratch/job/early", "mnt/work/early"), "a move between the directories")
    with acting_as(BOB), open("mnt/work/bob", "wb", buffering=0) as f:
        check(fill("mnt/scratch/bob") == 2 * MIB, "each user gets the whole default")
        f.write(PIECE * 17)
        check(refused(os.chown, f.fileno(), -1, TEAM), "chgrp with buffered data")
    c.set_mds()
    for mount in (c.mount, other):
        c.cairn("sync", mount)
    everywhere = rows(c.admin("quota", "ls", "--users", "--json"))
    check(everywhere == [("/scratch", 2 * MIB, 2 * MIB), ("/work", 4 * MIB, 4 * MIB)], f"ls shows {everywhere}")
    check(rows(c.cairn("quota", "ls", f"{other}/work/0", "--user", str(ANN), "--json")) == everywhere[1:], "ls PATH")
    mine = rows(listed_for(ANN, c.mount, "scratch/job"))
    check(mine == [("MOUNT/scratch", 2 * MIB, 2 * MIB)], f"--mine shows {mine}")
    check(f"user={ANN}" in c.admin("audit", "search", "--op", "quota-set", "--path", "/work"), "the audit trail")
    c.cairn("quota", "rm", f"{c.mount}/scratch", "--default-user")
    with acting_as(ANN):
        os.rename("mnt/work/0", "mnt/scratch/0")
    sh(f"rm -r {c.mount}/scratch {c.mount}/work")
    check(json.loads(c.admin("quota", "ls", "--users", "--json")) == [], "the quotas end with their directory")


def a_rollback_names_the_quota() -> None:
    top, rollback = f"{c.mount}/undo", f"{CAIRN} snapshot rollback . s"
    sh(f"mkdir -p {top}/in && cd {top} && truncate -s 2M in/f && chown {ANN} in/f && mkdir .snap/s")
    for change in ("mv in/f .", ": > in/f"):
        sh(change, cwd=top)
        limited("undo/in", "--default-user", "--size", "1MiB")
        fails(rollback, f"in/f: the quota of user {ANN} in the enclosing directory would be exceeded; "
                        f"see: cairn quota ls --user {ANN}; raise the limit", top)
        c.cairn("quota", "rm", f"{top}/in", "--default-user")
        sh(f"{rollback} && diff -r . .snap/s", cwd=top)
    sh(f"rmdir {top}/.snap/* && rm -r {top}")


def a_confined_key_sees_only_its_own_directory() -> None:
    os.makedirs(f"{c.mount}/tenants/red")
    c.admin("key", "create", "red", f"{c.root}/red.key", "--dir", "/tenants/red")
    limited("tenants", "--default-user", "--size", "2MiB")
    with another_mount(c, "red", "-o", f"key={c.root}/red.key") as red:
        run = subprocess.run([CAIRN, "quota", "ls", "--mine", red], capture_output=True, text=True, check=False)
        check(run.returncode == 1 and "confined" in run.stderr, f"a quota above the key's directory: {run}")
        limited("tenants/red", "--default-user", "--size", "1MiB")
        mine = [(q["dir"], q["bytes"]["hard"]) for q in json.loads(listed_for(ANN, red)) if q["type"] == "user"]
        check(mine == [("MOUNT", MIB)], f"--mine shows {mine}")
    for name in ("tenants/red", "tenants"):
        c.cairn("quota", "rm", f"{c.mount}/{name}", "--default-user")


def users_see_only_their_own_usage() -> None:
    mine = listed_for(ANN, c.mount)
    check([(q["type"], q["id"], q["bytes"]["used"]) for q in json.loads(mine)] ==
          [("user", ANN, 9 * MIB), ("group", ANN, 9 * MIB), ("group", TEAM, MIB)], mine)
    owner_usage = 0xC058CA03  # client/fuse/control.h
    for kind in (0, 1):
        with acting_as(BOB), open("mnt/home/a", "rb") as f, contextlib.suppress(PermissionError):
            fcntl.ioctl(f, owner_usage, struct.pack("II80x", kind, ANN))
            check(False, "a user sees the usage of another")
    check(f"user={ANN}" in c.admin("audit", "search", "--op", "quota-set"), "the audit trail")


def each_subdirectory() -> None:
    def listed() -> dict[str, tuple[str, int | None]]:
        rows = json.loads(c.cairn("quota", "ls", home, "--subdirs", "--json"))
        return {os.path.basename(q["dir"]): (q["limits"], q["bytes"]["hard"]) for q in rows}

    with another_mount(c, "batched", "-o", "batch") as batched:
        os.makedirs(f"{batched}/homes/old")
        home = limited("homes", "--subdirs", "--size", "1MiB")
        os.mkdir(f"{batched}/homes/new")
        for name in ("new", "old"):
            files = (f"{batched}/homes/{name}/{n}" for n in range(20))
            check(sum(not refused(Path(path).write_bytes, PIECE) for path in files) == 16, f"{name} takes 1 MiB")
    check(os.statvfs(f"{other}/homes/new").f_blocks * 4096 == MIB, "df shows the default")
    limited("homes/old", "--inodes", "99")
    limited("homes", "--subdirs", "--size", "2MiB")
    check(listed() == {"homes": ("none", None), "old": ("own", MIB), "new": ("default", 2 * MIB)}, f"{listed()}")
    c.cairn("trash", "set", home, "--keep", "1d")
    sh(f"rm -r new && {CAIRN} trash restore new", cwd=home)
    check(usage(f"{home}/new") == (MIB, 20), "a restored directory has the default again")
    limited("homes", "--subdirs", "--size", "1MiB")
    sh(f"mkdir .snap/s && for f in */*; do mv $f $f.moved; done && {CAIRN} snapshot rollback . s", cwd=home)
    check(not list(Path(home).glob("*/*.moved")), "a rollback may move more than one default holds")
    c.cairn("quota", "rm", home, "--subdirs")
    check(listed() == {"old": ("own", MIB)}, f"{listed()}")


def an_interrupted_clone_frees_its_share() -> None:
    def clone_is_open() -> bool:
        clients = json.loads(c.admin("client", "ls", "--json"))
        return any(client["mount"] == "cairn volume" and client["open_files"] == 2 for client in clients)

    c.admin("volume", "create", "source", "100MiB")
    sh("dd if=/dev/urandom of=source bs=1M count=1 conv=notrunc,fsync", cwd=f"{c.mount}/.volumes")
    c.cairn("quota", "set", f"{c.mount}/.volumes", "--size", "250MiB")
    for name in c.osd_names():
        c.kill(name, signal.SIGSTOP)
    with subprocess.Popen([CAIRN, "volume", "clone", "source", "copy", "--data", c.data]) as clone:
        try:
            eventually(clone_is_open, "the clone waits for the OSDs")
            clone.terminate()
        finally:
            for name in c.osd_names():
                c.kill(name, signal.SIGCONT)
    check(clone.returncode == -signal.SIGTERM and not clone_is_open(), f"exit {clone.returncode}, or a session is left")
    c.admin("volume", "clone", "source", "copy")


def bad_input() -> None:
    q = limited("bad", "--size", "1MiB")
    write(f"{q}/f", b"")
    for words, code, text in [
            (["set", q], 2, "--size"), (["set", q, "--size", "0"], 2, "none"), (["set", q, "--inodes", "1k"], 2, "1k"),
            (["set", q, "--soft-size", "2MiB"], 1, "above the hard limit"), (["rm", c.mount], 1, "has no quota"),
            (["rm", f"{q}/f"], 1, "not a directory"), (["rm", f"{q}/.snap"], 1, "snapshot"),
            (["rm"], 2, "--user"), (["rm", "--user", "no-such"], 2, "no-such"),
            (["rm", "--user", "1", "--group", "1"], 2, "excludes"), (["rm", q, "--user", "1"], 1, "in this directory"),
            (["rm", c.mount, "--group", "1"], 1, "no quota is set for group 1"),
            (["set", c.mount, "--user", "root", "--size", "1GiB"], 1, "never limited")]:
        run = subprocess.run([CAIRN, "quota", *words], capture_output=True, text=True, check=False)
        check(run.returncode == code and text in run.stderr, f"{words}: exit {run.returncode}, {run.stderr}")
    check("hard-bytes=1048576" in c.admin("audit", "search", "--op", "quota-set", "--path", "/bad"), "the audit trail")


with Cluster("quota", replicas=2) as c:
    other = f"{c.root}/other"
    os.mkdir(other)
    c.cairn("mount", c.status()["mds"][0]["addr"], other)
    as_others = (users_within_one_directory, a_rollback_names_the_quota, a_confined_key_sees_only_its_own_directory,
                 a_user_is_limited_on_all_mounts, a_group_and_a_default,
                 users_see_only_their_own_usage) if os.geteuid() == 0 else ()
    # The last part fills the pool for a moment. The MDS would then purge the trash that other parts need.
    slow = (holes_cannot_wrap_the_count,) if LONG else ()
    for part in (writers_share_the_limit, every_way_to_grow, open_files_learn_of_a_quota, grace_period,
                 slack_returns_after_a_recall, recount_survives_a_kill, *slow, each_subdirectory,
                 *as_others, an_interrupted_clone_frees_its_share, bad_input, preallocated_space_is_kept):
        say(part.__name__.replace("_", " "))
        part()
    sh(["umount", other])
    c.down()
    sh([CAIRN_MDS, "--inspect", f"{c.data}/mds"])
