#!/usr/bin/env python3
"""Keys that are limited to a user. Root works on their mounts, so that the servers must refuse, not the kernel.

CAIRN_SEED chooses other random trees. test/unit/mds/users has the requests that no mount would send.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import fcntl
import json
import os
import signal
import stat
import subprocess
from collections.abc import Iterator
from pathlib import Path

from harness import CAIRN, Cluster, check, need, say, write
from library_tools import cairn
from user_random import GROUPS, OTHER, USER, compare
from view_tools import allowed, another_mount, bash, equal, fails

DATA = os.urandom(300_000)
LOCAL = 1000  # the user's id on a laptop


def key(name: str) -> str:
    return f"{c.root}/{name}.key"


def create(name: str, *options: str) -> None:
    c.admin("key", "create", name, key(name), "--user", str(USER), "--groups", ",".join(map(str, GROUPS)), *options)


def refused(says: str, *words: str) -> None:
    r = subprocess.run([CAIRN, *words], capture_output=True, text=True, timeout=60, check=False)
    check(r.returncode in (1, 2) and says in r.stderr, f"{words} should say {says!r}: {r}")


@contextlib.contextmanager
def mounted(name: str, options: str = "") -> Iterator[Path]:
    with another_mount(c, name, "--log", f"{c.data}/log/{name}.log", "-o", f"key={key(name)},{options}") as path:
        yield Path(path)


def creating_keys() -> None:
    bash(whole, f"install -d -m 700 -o {USER} -g {GROUPS[0]} home && touch home/old && mkdir -m 1777 tmp && mkdir -m 700 closed")
    create("user")
    create("laptop", "--dir", "/home")
    create("reader", "--role", "read-only")
    c.admin("key", "create", "named", key("named"), "--user", "nobody")
    for says, *words in (("root", "--user", "0"), ("no user", "--user", "no such"), ("--groups", "--user", "987654"),
                         ("no group", "--user", "1", "--groups", "1,no such"), ("--user", "--groups", "1"),
                         ("admin", "--user", "1", "--role", "admin")):
        refused(says, "key", "create", "x", key("x"), "--data", c.data, *words)
    listed = {k["name"]: (k["role"], k["dir"], k["uid"], k["groups"]) for k in json.loads(c.admin("key", "ls", "--json"))}
    equal((listed["laptop"], listed["named"]), (("mount", "/home", USER, GROUPS), ("mount", "/", 65534, [65534])))
    for words in (("key", "ls"), ("volume", "create", "vm", "1MiB")):
        refused("limited to a user", *words, "--cluster", mds, "--key", key("user"))
    for says, account in (("needs a user key", "nobody"), ("UID:GID", "987654")):
        refused(says, "mount", "--log", "/dev/null", "-o", f"local_user={account}", mds, c.root)


def like_linux(top: Path) -> None:
    results = compare(whole, top, int(os.environ.get("CAIRN_SEED", "1")), 1000)
    check(min(results[name] for name in ("ok", "EACCES", "EPERM")) > 10, f"too little variety: {results}")


def no_privileges(top: Path) -> None:
    bash(whole, f"install -d -m 2777 -g 9 staff && install -m 644 -o {OTHER} /dev/null tmp/foreign")
    own = top / "staff/own"
    with open(own, "wb", buffering=0) as f:
        f.write(DATA)
        fails("EPERM", os.fchown, f.fileno(), 0, 0)  # at once, although data is buffered
    fails("EPERM", os.chmod, own, 0o2755)
    fails("EPERM", os.open, top / "staff/new", os.O_CREAT, 0o2755)
    (whole / "staff/own").chmod(0o2644)
    check(not allowed(top, "setfacl -m g::rx staff/own", 0), "an ACL makes no set-group-ID program")
    fails("EPERM", os.mknod, top / "tmp/disk", stat.S_IFBLK | 0o666, os.makedev(8, 0))
    fails("EPERM", os.link, top / "tmp/foreign", top / "home/link")
    for name in (".snap/own", ".cairn"):
        fails("EPERM", os.mkdir, top / "home" / name)
    for name in ("trusted.x", "security.x"):
        fails("EPERM", os.setxattr, own, name, b"")
        os.setxattr(whole / "staff/own", name, b"")
    equal(os.listxattr(own), ["security.x"])
    fails("ENODATA", os.getxattr, own, "trusted.x")
    check(not allowed(top, "touch tmp/by-other", OTHER), "other local users make no files in the key's name")
    c.cairn("view", "create", "kv", str(whole / "tmp/kv"))
    os.chown(whole / "tmp/kv", USER, -1)
    fails("EACCES", os.listdir, top / "tmp/kv")
    records = [json.loads(line) for line in c.admin("audit", "search", "--path", "/staff/own", "--json").splitlines()]
    equal({(r["op"], r["uid"]) for r in records if r["op"] in ("create", "write", "chown")},
          {("create", USER), ("write", USER), ("chown", USER)})


def data(top: Path) -> None:
    c.admin("pool", "create", "striped", "--ec", "2+1")
    for pool in ("default", "striped"):
        bash(whole, f"mkdir -m 777 {pool}")
        c.cairn("layout", "set", str(whole / pool), "--pool", pool)
        write(whole / pool / "f", DATA)
        bash(top / pool, "cp f copy && cmp f copy && ! echo x >> f")
        bash(whole / pool, "chmod 666 f && ln f link && mkdir .snap/s")
        bash(top / pool, "fallocate -p -l 8192 f && echo x >> link && cmp copy .snap/s/f")
        equal((whole / pool / "f").read_bytes(), bytes(8192) + DATA[8192:] + b"x\n")
    with cairn.Filesystem(mds, key("reader")) as fs:
        with fs.open("/default/copy", "rb") as f:
            equal(f.read(), DATA)
        fails("EROFS", fs.unlink, "/default/copy")
        fails("EACCES", fs.listdir, "/closed")


def root_copies_only_what_differs(top: Path) -> None:
    def copied() -> int:
        r = subprocess.run([CAIRN, "cp", "--json", source, top / "tmp/copy"], capture_output=True, text=True, check=False)
        check(r.returncode == 1 and "source/plain: cannot set the copy's owner" in r.stderr, f"{r}")
        return int(json.loads(r.stdout)["copied"])

    (source := whole / "source").mkdir()
    bash(source, "echo x | tee plain linked setid && ln linked second && chmod 4755 setid && ln -s plain sym")
    equal([copied(), copied()], [6, 0])
    bash(source, "echo more >> plain && chmod 600 linked")
    equal([copied(), copied()], [3, 0])
    equal(bash(whole / "tmp/copy", "cat plain && stat -c %a second setid").split(), ["x", "more", "600", "755"])


def another_id_on_a_laptop(by_root: Path) -> None:
    c.cairn("trash", "set", str(whole / "home"), "--keep", "1d")
    c.admin("quota", "set", "--user", str(USER), "--size", "5MiB")
    with mounted("laptop", f"local_user={LOCAL}:{LOCAL}") as top:
        script = (f"echo x > f && setfacl -m u:{LOCAL}:r,u:2000:w,g:{LOCAL}:x f && cp -a f g && rm g && "
                  "! head -c 6M /dev/zero > big && rm big && stat -c %u:%g f && getfacl -nc f")
        shown = bash(top, script, user=LOCAL, group=LOCAL, extra_groups=[]).split()
        check({f"{LOCAL}:{LOCAL}", f"user:{LOCAL}:r--", f"group:{LOCAL}:--x"} <= set(shown), shown)
        check("home/big" in c.cairn("trash", "ls", str(by_root)), "the search passes over closed directories")
        c.cairn("trash", "restore", str(top / "g"))
    stored = bash(whole, "stat -c %u:%g home/g && getfacl -nc home/g").split()
    check({f"{USER}:{GROUPS[0]}", f"user:{USER}:r--", "user:2000:-w-", f"group:{GROUPS[0]}:--x"} <= set(stored), stored)


def an_open_file_stays_in_reach(top: Path) -> None:
    with open(top / "default/f", "wb", buffering=0) as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        f.write(DATA)
        bash(whole, "mv default closed/")
        os.fsync(f.fileno())  # or the child that starts the servers would wait for them when it closes its copy of `f`
        for name in ("mds", *c.osd_names()):
            c.kill(name)
        c.up()
        f.write(DATA)
        (whole / "closed/default/f").chmod(0o644)
        fails("EACCES", f.write, b"late")
    equal((whole / "closed/default/f").read_bytes(), 2 * DATA)


def restore_and_revocation(top: Path) -> None:
    c.admin("mds", "dump", f"{c.root}/dump")
    (whole / "late").mkdir()
    create("late", "--dir", "/late")
    create("second")
    c.kill("mds", signal.SIGTERM)
    c.admin("mds", "restore", f"{c.root}/dump")
    c.up()
    with mounted("second") as again:
        (again / "tmp/same-number").mkdir()
        fails("EACCES", os.listdir, again / "closed")
    refused("is gone", "mount", "--log", "/dev/null", "-o", f"key={key('late')}", mds, str(again))
    c.admin("key", "revoke", "user")
    fails("EACCES", os.mkdir, top / "tmp/after")


need("setfacl")
with Cluster("user-keys", osds=3, replicas=2, osd_size="512MiB") as c:
    whole, mds = Path(c.mount), c.status()["mds"][0]["addr"]
    creating_keys()
    with mounted("user") as mount:
        for test in (like_linux, no_privileges, data, root_copies_only_what_differs, another_id_on_a_laptop,
                     an_open_file_stays_in_reach, restore_and_revocation):
            say(test.__name__)
            test(mount)
