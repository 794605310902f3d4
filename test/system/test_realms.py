#!/usr/bin/env python3
"""Mounts of a directory, and keys that are confined to one. test/unit has the requests that no mount would send."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import fcntl
import json
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from harness import CAIRN, Cluster, check, fingerprint, need, same, say, sh, write
from s3_tools import gateway
from view_tools import bash, equal, fails

DATA = os.urandom(300_000)


def key(name: str) -> str:
    return f"{c.root}/{name}.key"


def refused(says: str, *words: str) -> None:
    r = subprocess.run([CAIRN, *words], capture_output=True, text=True, timeout=60, check=False)
    check(r.returncode in (1, 2) and says in r.stderr, f"{words} should say {says!r}: {r}")


def stored(path: Path) -> bytes:
    return subprocess.check_output(["dd", f"if={path}", "iflag=direct", "bs=1M", "status=none"], timeout=60)


@contextlib.contextmanager
def mounted(name: str, path: str = "") -> Iterator[Path]:
    point = Path(c.root, name)
    point.mkdir(exist_ok=True)
    c.cairn("mount", "-o", f"key={key(name)}", "--log", f"{c.data}/log/{name}.log", mds + path, str(point))
    yield point
    sh(["umount", str(point)])


def a_directory_as_the_top() -> None:
    bash(whole, "mkdir -p a/b/sub && echo inner > a/b/f && echo outer > f && ln -s a link")
    c.admin("key", "create", "any", key("any"))
    for path, says in ((":/a/none", "does not exist"), (":/f", "not a directory"), (":/link/b", "not a directory")):
        refused(says, "mount", "--log", "/dev/null", mds + path, c.root)
    with mounted("any", ":/a/b/") as top:
        (whole / "a").rename(whole / "moved")
        write(whole / "moved/b/only-here", b"")
        c.cairn("why", str(top / "only-here"))
        bash(top, "mv f sub/f && mv sub/f g && ln g h")
        equal((whole / "moved/b/h").read_text(), "inner\n")
        for mode in (0o700, 0o751):
            (whole / "moved/b").chmod(mode)
            equal(top.stat().st_mode & 0o777, mode)
        c.cairn("snapshot", "create", str(top), "s")
        refused("subdirectory", "volume", "export", str(top / "f"))
        refused("subdirectory", "audit", "search", "--path", str(top / "f"))
    with mounted("any", ":/moved/b/.snap/s") as top:
        equal((top / "g").read_text(), "inner\n")


def creating_keys() -> None:
    bash(whole, "mkdir -p teams/red teams/blue && touch teams/red/early && mkdir teams/.snap/early && mv teams/red/early teams")
    for name in ("red", "blue"):
        c.admin("key", "create", name, key(name), "--dir", f"/teams/{name}")
    (whole / "teams/red/s3").mkdir()
    c.admin("key", "create", "reader", key("reader"), "--dir", "/teams/red", "--role", "read-only")
    for says, *words in (("has files", "/teams"), ("the root", "/"), ("above", "/teams/red/s3"), ("not a directory", "/f"),
                         ("mount point", f"{whole}/teams"), ("must begin", ""), ("admin", "/teams/red", "--role", "admin")):
        refused(says, "key", "create", "x", key("x"), "--data", c.data, "--dir", *words)
    listed = {k["name"]: (k["role"], k["dir"]) for k in json.loads(c.admin("key", "ls", "--json"))}
    equal((listed["any"], listed["reader"]), (("mount", "/"), ("read-only", "/teams/red")))
    check("secret" not in c.admin("audit", "search", "--op", "key-create"), "the audit trail has no secret")
    refused("confined", "key", "ls", "--cluster", mds, "--key", key("red"))


def files(red: Path) -> None:
    c.admin("pool", "create", "striped", "--ec", "2+1")
    c.cairn("trash", "set", str(whole / "teams"), "--keep", "1d")
    c.cairn("quota", "set", str(whole / "teams/red"), "--size", "200MiB")
    equal(bash(red, "df --output=size -BM .").split()[-1], "200M")
    for pool in ("default", "striped"):
        (red / pool).mkdir()
        c.cairn("layout", "set", str(whole / "teams/red" / pool), "--pool", pool)
        write(red / pool / "f", DATA)
        c.cairn("snapshot", "create", str(whole / "teams"), pool)
        bash(red / pool, "cp f copy && fallocate -p -l 8192 f && fallocate -n -o 1M -l 1M f && du f && rm copy")
        c.cairn("trash", "restore", str(red / pool / "copy"))
        equal(stored(red / pool / "f"), bytes(8192) + DATA[8192:])
        equal((stored(red / pool / "copy"), stored(red / pool / ".snap" / pool / "f")), (DATA, DATA))
    fails("EPERM", os.mkdir, red / ".snap/own")
    with mounted("reader", ":/default") as reader, mounted("blue") as blue:
        equal(stored(reader / "copy"), DATA)
        fails("EROFS", os.unlink, reader / "copy")
        equal(os.listdir(blue), [])


def borders(red: Path) -> None:
    for source, target in (("f", "teams/red/f"), ("teams/red/default/f", "x"), ("teams/red/default/f", "teams/blue/f")):
        for action in (os.rename, os.link):
            fails("EXDEV", action, whole / source, whole / target)
    fails("EXDEV", os.rename, whole / "teams/blue", whole / "teams/red/blue")
    bash(whole, "mv f teams/red/ && mv teams/blue teams/green")
    equal((red / "f").read_text(), "outer\n")
    before = fingerprint(red)
    refused("got a confined key", "snapshot", "rollback", f"{whole}/teams", "early")
    fails("EACCES", os.listdir, red / ".snap/early")
    c.cairn("snapshot", "create", str(whole / "teams"), "good")
    bash(red, "mv default striped/moved && mv f g && rm striped/f")
    c.cairn("snapshot", "rollback", f"{whole}/teams", "good")
    same(before, fingerprint(red), "a rollback above the realm")


def other_clients(red: Path) -> None:
    c.cairn("view", "create", "kv", str(red / "kv"))
    write(red / "kv/k", b"v")
    equal((whole / "teams/red/kv/k").read_bytes(), b"v")
    with gateway(c, key=key("red")) as g:
        g.s3.create_bucket(Bucket="bucket")
        g.s3.put_object(Bucket="bucket", Key="k", Body=DATA)
    equal((red / "s3/bucket/k").read_bytes(), DATA)
    c.admin("volume", "create", "vm", "1MiB", "--key", key("red"))
    uri = c.admin("volume", "export", "vm", "--key", key("red")).splitlines()[0]
    sh(["nbdcopy", str(red / "default/copy"), uri])
    check("vm" in c.admin("volume", "ls", "--key", key("red")), "the volume is listed")
    refused("that name exports", "volume", "export", "vm", "--key", key("blue"), "--data", c.data)
    c.admin("volume", "unexport", "vm", "--key", key("red"))
    refused("from the key's directory", "volume", "export", str(red / "default/copy"), "--key", key("red"))
    refused("confined", "view", "ls", "--cluster", mds, "--key", key("red"))
    equal((red / ".volumes/vm").read_bytes()[:len(DATA)], DATA)


def restarts(red: Path) -> None:
    with open(red / "open", "wb", buffering=0) as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        bash(red, "ls -laR . .snap/good")  # leases that the mount must reclaim
        for name in ("mds", *c.osd_names()):
            c.kill(name)
        c.up()
        f.write(DATA)
        os.fsync(f.fileno())
    (whole / "late").mkdir()
    c.admin("mds", "dump", f"{c.root}/dump")
    c.admin("key", "create", "late", key("late"), "--dir", "/late")
    c.admin("key", "create", "red2", key("red2"), "--dir", "/teams/red")
    c.kill("mds", signal.SIGTERM)
    c.admin("mds", "restore", f"{c.root}/dump")
    c.up()
    with mounted("red2") as again:
        equal((stored(again / "open"), stored(red / "open")), (DATA, DATA))
    refused("a restore", "mount", "--log", "/dev/null", "-o", f"key={key('late')}", mds, str(again))
    refused("revoke it first", "key", "create", "x", key("x"), "--data", c.data, "--dir", "/late")


need("nbdcopy")
with Cluster("realms", osds=3, replicas=2, osd_size="512MiB") as c:
    whole, mds = Path(c.mount), c.status()["mds"][0]["addr"]
    a_directory_as_the_top()
    creating_keys()
    with mounted("red") as tenant:
        for test in (files, borders, other_clients, restarts):
            say(test.__name__)
            test(tenant)
