#!/usr/bin/env python3
"""A mount with `batch`, beside an ordinary mount of the same files."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import errno
import fcntl
import json
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from harness import CAIRN, SHORT_LEASE, Cluster, check, error_of, fingerprint, same, say, sh, write


def fresh(name: str) -> Path:
    """A directory that is delegated to the batching mount."""
    top = fast / name
    (top / "first").mkdir(parents=True)
    (top / "first").rmdir()
    return top


@contextlib.contextmanager
def stopped_mds() -> Iterator[None]:
    c.kill("mds", signal.SIGSTOP)
    try:
        yield
    finally:
        c.kill("mds", signal.SIGCONT)


def changes_do_not_wait() -> None:
    top = fresh("quick")
    with stopped_mds():
        (top / "d").mkdir()
        (top / "d/draft").write_text("text")
        check((top / "d/draft").read_text() == "text", "a closed file has lost its data")
        (top / "d/draft").rename(top / "final")
        (top / "hard").hardlink_to(top / "final")
        (top / "soft").symlink_to("hard")
        (top / "final").unlink()
        (top / "d").rmdir()
        top.chmod(0o750)
        shown = top.stat()
    check((plain / "quick").stat().st_ctime_ns == shown.st_ctime_ns, "the MDS has stored another time")
    check(sorted(os.listdir(plain / "quick")) == ["hard", "soft"], "the other mount does not see the names")
    check((plain / "quick/soft").read_text() == "text", "the other mount does not see the data")
    records = c.cairn("audit", "search", "--path", top, "--op", "rename", "--json").splitlines()
    check([json.loads(line)["pid"] for line in records] == [os.getpid()], f"the audit trail has {records}")


def real_tree() -> None:
    source = "/usr/include/linux/netfilter"
    for copy in (f"cp -a {source} tree", f"rsync -a {source}/ tree", f"mkdir tree; tar -cC {source} . | tar -xC tree"):
        sh(copy, cwd=fast)
        differences = sh(["rsync", "-ainc", "--delete", f"{source}/", plain / "tree"])
        check(not differences, f"{copy}: {differences}")
        same(fingerprint(fast / "tree"), fingerprint(plain / "tree"), "the two mounts")
        sh(["rm", "-r", fast / "tree"])


def new_files_in_use() -> None:
    top = fresh("used")
    with open(top / "lock", "w", encoding="ascii") as held, open(top / "gone", "w+b", buffering=0) as gone:
        os.unlink(top / "gone")
        fcntl.flock(held, fcntl.LOCK_EX)
        gone.write(b"kept")
        os.fsync(gone.fileno())
        c.cairn("reload", fast)
        check(os.pread(gone.fileno(), 9, 0) == b"kept", "an open file has lost its data")
        with open(plain / "used/lock", encoding="ascii") as other:
            check(error_of(lambda: fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)) == errno.EAGAIN, "the lock is free")


def rules_of_the_mds() -> None:
    limited, frozen, shared, realm = (fresh(name) for name in ("limited", "frozen", "shared", "realm"))
    c.cairn("quota", "set", limited, "--inodes", "2")
    errors = [error_of((limited / name).mkdir) for name in "abc"]
    check(errors == [None, None, errno.EDQUOT], f"under a quota: {errors}")
    sh(["chattr", "+i", frozen])
    check(error_of((frozen / "a").mkdir) == errno.EPERM, "an immutable directory has changed")
    sh(["setfacl", "-dm", "u:1234:r", shared])
    (shared / "a").touch()
    check("user:1234:r" in sh(["getfacl", "-n", shared / "a"]), "the default list is not inherited")
    c.admin("key", "create", "tenant", f"{c.root}/tenant.key", "--dir", "/realm")
    check(error_of(lambda: (shared / "a").rename(realm / "a")) == errno.EXDEV, "a file has moved into a realm")


def conflicting_options() -> None:
    for other in ("dirsync", "syncclose", "request_timeout=5s", f"key={c.root}/tenant.key"):
        tried = subprocess.run([CAIRN, "mount", "-o", f"batch,{other}", address, spare], capture_output=True, text=True)
        check(tried.returncode != 0 and "the option batch" in tried.stderr, f"{other}: {tried.stderr}")


def fsync_of_a_directory_waits() -> None:
    top = fresh("synced")
    with stopped_mds():
        (top / "a").mkdir()
        syncing = subprocess.Popen(["sync", top])
        with contextlib.suppress(subprocess.TimeoutExpired):
            syncing.wait(0.3)
        check(syncing.returncode is None, "fsync has returned without the MDS")
    check(syncing.wait(30) == 0, "fsync has failed")


def a_loss_stops_further_changes() -> None:
    top = fresh("lost")
    write(top / "a", b"precious")
    pid = int(sh(["pgrep", "-f", f"batch.* {fast}$"]))
    c.kill("mds")
    (top / "b").hardlink_to(top / "a")
    os.kill(pid, signal.SIGSTOP)
    c.up()
    check(os.listdir(plain / "lost") == ["a"], "the link was not lost")  # this expires the session
    os.kill(pid, signal.SIGCONT)
    check(error_of((top / "a").unlink) == errno.EIO, "the last name could be removed")
    check(subprocess.run([CAIRN, "sync", fast], capture_output=True).returncode != 0, "the loss is not reported")
    for path in (fast, top / "a"):
        told = subprocess.run([CAIRN, "why", path], capture_output=True, text=True)
        check(told.returncode == 1 and f"cairn reload {fast}" in told.stdout, f"the refusal is not explained: {told}")
    told = subprocess.run([CAIRN, "why", "--json", top], capture_output=True, text=True)
    check(json.loads(told.stdout)["refusal"]["lost_changes"] == 1, told.stdout)
    c.cairn("why", plain / "lost")
    c.cairn("reload", fast)
    c.cairn("why", top)
    (top / "a").rename(top / "b")
    check((plain / "lost/b").read_bytes() == b"precious", "the file is damaged")


with Cluster("batch", osds=1, replicas=1, settings=SHORT_LEASE) as c:
    plain, fast, spare = Path(c.mount), Path(c.root) / "fast", Path(c.root) / "spare"
    sh(["mkdir", fast, spare])
    address = c.status()["mds"][0]["addr"]
    c.cairn("mount", "-o", "batch", address, fast)
    for part in (changes_do_not_wait, fsync_of_a_directory_waits, real_tree, new_files_in_use, rules_of_the_mds,
                 conflicting_options, a_loss_stops_further_changes):
        say(part.__name__)
        part()
    (fresh("last") / "name").mkdir()
    sh(["umount", fast])
    check((plain / "last/name").is_dir(), "the unmount has dropped a change")
