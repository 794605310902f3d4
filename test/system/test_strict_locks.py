#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""With `-o strictlocks`, a program that has lost a lock can change nothing until it closes the locked file."""
import errno
import fcntl
import json
import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from harness import CAIRN, SETTINGS, Cluster, check, error_of, eventually, fails, say, sh, write


def refused(call: Callable[..., object], *arguments: object) -> bool:
    error = error_of(call, *arguments)
    check(error in (None, errno.EIO), f"error {error} instead of EIO")
    return error is not None


@contextmanager
def mounted(options: str) -> Iterator[Path]:
    """Yields a new directory on a new mount."""
    c.cairn("mount", mds, host, "-o", options, "--log", log)
    try:
        (host / options).mkdir()
        yield host / options
    finally:
        sh(["umount", "-l", host])
        eventually(lambda: len(c.status()["clients"]) == 1, "the mount has ended")


def mount_pid() -> int:
    return next(client["pid"] for client in c.status()["clients"] if client["mount"] == str(host))


def elsewhere(path: Path) -> Path:
    return c.mount / path.relative_to(host)


@contextmanager
def lock_taken_away(lock: Path) -> Iterator[None]:
    """Pauses the mount during the block. Another mount then gets the lock."""
    pid, successor = mount_pid(), elsewhere(lock).open("rb")
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
        fcntl.flock(successor, fcntl.LOCK_EX)
    finally:
        successor.close()
        os.kill(pid, signal.SIGCONT)


def every_change_is_refused(options: str) -> None:
    with mounted(options) as db, ThreadPoolExecutor() as pool:
        (db / "table").write_bytes(b"committed")
        sh("mkdir own && touch own/0 own/1 own/2", cwd=host)  # no other mount looks there, so changes can be batched
        with (db / "lock").open("wb") as lock, (db / "table").open("ab", buffering=0) as table:
            fcntl.flock(lock, fcntl.LOCK_SH)
            c.cairn("sync", host)
            check(os.listdir(elsewhere(db)) and elsewhere(db / "table").read_bytes(), "the mount has no write lease")
            with lock_taken_away(db / "lock"):
                waiting = [pool.submit(refused, os.mkdir, db / "late"), pool.submit(refused, table.write, b"late")]
            check(all(call.result() for call in waiting), "calls that waited for the mount are refused")
            check((db / "table").read_bytes() == b"committed", "reading goes on")
            for call, *arguments in [(table.write, b"x"), (table.truncate, 1), (os.posix_fallocate, table.fileno(), 0, 99),
                                     (write, db / "table", b""), (write, db / "new", b""), (os.chmod, db / "table", 0),
                                     (os.rename, db / "table", db / "old"), (os.link, db / "table", db / "old"),
                                     (os.setxattr, db / "table", "user.a", b""), (os.unlink, db / "table"),
                                     (os.open, db / "table", os.O_RDWR)]:
                check(refused(call, *arguments), f"{call.__name__} is refused")
            check(sorted(os.listdir(elsewhere(db))) == ["lock", "table"]
                  and elsewhere(db / "table").read_bytes() == b"committed", "nothing has changed")
            check(all(refused(os.unlink, path) for path in list((host / "own").iterdir())), "no removal is batched")
            told = sh(f"! {CAIRN} why {db}/table")
            check(f"inode {os.fstat(lock.fileno()).st_ino} " in told and f"process {os.getpid()}" in told, told)
            c.cairn("reload", host)
            check(refused(os.mkdir, db / "new"), "a reload does not end the refusal")
        eventually(lambda: not refused(write, db / "table", b"again"), "the close ends the refusal")
        sh(["rm", "-r", host / "own"])
        check("refusal" not in json.loads(c.cairn("why", db, "--json")), "cairn why reports no refusal")


def a_crash_counts() -> None:
    with mounted("strictlocks,restart") as db:
        with (db / "lock").open("wb", buffering=0) as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)
            pid = mount_pid()
            os.kill(pid, signal.SIGKILL)
            eventually(lambda: not os.path.exists(f"/proc/{pid}") and os.listdir(db), "the mount is back")
            check(refused(os.mkdir, db / "new"), "the new process refuses changes")
        eventually(lambda: not refused(os.mkdir, db / "new"), "the close ends the refusal")


def drafts_are_refused() -> None:
    with mounted("nodev,strictlocks") as db, (db / "lock").open("wb") as lock:
        c.cairn("view", "create", "kv", db / "keys")
        write(db / "keys/a", b"old")
        fcntl.flock(lock, fcntl.LOCK_EX)
        with (db / "keys/a").open("r+b", buffering=0) as value:
            with lock_taken_away(db / "lock"):
                pass
            check(refused(os.mkdir, db / "new"), "the lock is lost")
            check(refused(value.write, b"new") and refused(value.truncate, 1), "an open value cannot be changed")
            check(refused(os.open, db / "keys/a", os.O_WRONLY), "no value can be opened for writing")
            check(all(refused(os.mkdir, db / "new") for _ in range(100)), "the refusal lasts")
            check(log.read_text().count("I/O error") < 20, "a repeated error is not logged each time")
            lock.close()
        check(elsewhere(db / "keys/a").read_bytes() == b"old", "the close stores nothing")


def other_losses_stop_nothing() -> None:
    with mounted("rw") as db, (db / "lock").open("wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with lock_taken_away(db / "lock"):
            pass
        eventually(lambda: refused(fcntl.flock, lock, fcntl.LOCK_EX), "the lock is lost")
        check(not refused(os.mkdir, db / "new"), "without the option, other files can be changed")
        check(log.read_text().count("see the options strictlocks") == 1, "the log names the option")
    log.unlink()
    with mounted("noatime,strictlocks") as db:
        c.cairn("view", "create", "kv", db / "keys")
        pid = mount_pid()
        # The view holds its own lock while the write waits for the OSD.
        write(db / "keys/a", b"1")
        c.kill("osd1", signal.SIGSTOP)
        try:
            # Not a thread: each new child would inherit its descriptor, and wait in the close.
            writing = subprocess.Popen(["bash", "-c", f"printf 2 | dd of={db}/keys/a conv=fsync"], stderr=subprocess.DEVNULL)
            eventually(lambda: "flock" in c.admin("client", "files"), "the view has its lock")
            os.kill(pid, signal.SIGSTOP)
        finally:
            c.kill("osd1", signal.SIGCONT)
        try:
            write(elsewhere(db / "keys/a"), b"3")
        finally:
            os.kill(pid, signal.SIGCONT)
        writing.wait()
        check("session expired" in log.read_text() and "lock is lost" not in log.read_text(), "a view's lock does not count")


with Cluster("strict-locks", osds=1, replicas=1, osd_size="512MiB",
             settings=SETTINGS.replace("[mds]", '[mds]\nclient_lease = "1s"')) as c:
    mds, host = c.status()["mds"][0]["addr"], Path(c.root, "host")
    log = Path(c.root, "host.log")
    host.mkdir()
    fails(f"{CAIRN} mount {mds} {host} -o strictlocks,relock", "remove one of them")
    for given in ("strictlocks", "strictlocks,batch", "strictlocks,parallel"):
        say(f"every change is refused with {given}")
        every_change_is_refused(given)
    for part in (a_crash_counts, drafts_are_refused, other_losses_stop_nothing):
        say(part.__name__.replace("_", " "))
        part()
