#!/usr/bin/env python3
"""Client keys have roles. A revocation holds at once, and after a restore and a change of the leader."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import errno
import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness import CAIRN, Cluster, alive, check, error_of, eventually, say, sh, write

DATA = os.urandom(100_000)


def key(name: str) -> str:
    return f"{c.root}/{name}.key"


def listed() -> dict[str, Any]:
    return {k["name"]: k for k in json.loads(c.admin("key", "ls", "--json"))}


def refused(says: str, *words: str) -> None:
    r = subprocess.run([CAIRN, *words, "--data", c.data], capture_output=True, text=True, timeout=60, check=False)
    check(r.returncode == 1 and says in r.stderr, f"{words} should say {says!r}: {r}")


@contextlib.contextmanager
def mounted(name: str) -> Iterator[Path]:
    point = Path(c.root, name)
    point.mkdir(exist_ok=True)
    c.cairn("mount", "-o", f"key={key(name)}", "--log", f"{c.data}/log/{name}.log", c.status()["mds"][0]["addr"], str(point))
    (client,) = listed()[name]["clients"]
    check(client["mount"] == str(point), f"the list names the mount: {client}")
    yield point
    sh(["umount", str(point)])
    eventually(lambda: not alive(client["pid"]), f"the mount of {name} ends")


def commands() -> None:
    for name, role in (("laptop", "mount"), ("backup", "read-only"), ("ops", "admin")):
        c.admin("key", "create", name, key(name), "--role", role)
    refused("exists already", "key", "create", "laptop", key("x"))
    refused("exists already", "key", "create", "x", key("laptop"))
    refused("a key's name", "key", "create", "x y", key("x"))
    refused("needs the cluster's key", "key", "create", "x", key("x"), "--key", key("ops"))
    refused("there is no key x", "key", "revoke", "x")
    check(not os.path.exists(key("x")) and "x" not in listed(), "a refused command leaves nothing")
    for words in (("key", "revoke", "ops"), ("osd", "out", "1"), ("mds", "dump", key("x")), ("audit", "search")):
        refused("role admin", *words, "--key", key("laptop"))
    c.admin("status", "--key", key("backup"))
    c.admin("fsck", "--key", key("ops"))


def monitor() -> None:
    create = ("key", "create", "web", key("web"), "--role", "monitor")
    os.mkdir(f"{c.mount}/red")
    refused("cannot be confined", *create, "--dir", "/red")
    refused("cannot be confined", *create, "--user", "nobody")
    c.admin(*create)
    c.admin("key", "create", "red", key("red"), "--dir", "/red")
    for line in ("status", "df", "history", "osd ls", "osd disks", "pool ls", "pool show default", "config show",
                 "client ls", "key ls", "scrub status"):
        check("/red" not in c.admin(*line.split(), "--key", key("web")), f"{line} shows no directory")
        refused("confined", *line.split(), "--key", key("red"))
    refused("role admin", "osd", "out", "1", "--key", key("web"))
    point = Path(c.root, "web")
    point.mkdir()
    r = subprocess.run([CAIRN, "mount", "-o", f"key={key('web')}", c.status()["mds"][0]["addr"], point],
                       capture_output=True, text=True, timeout=60, check=False)
    check(r.returncode and "no access to files" in r.stderr, f"a monitor key cannot mount: {r}")


def transfers() -> None:
    def too_weak(*words: str, stream: bytes = b"") -> None:
        r = subprocess.run([CAIRN, *words, key("laptop")], input=stream, capture_output=True, timeout=60, check=False)
        check(r.returncode == 1 and b"use a key with the role admin" in r.stderr, f"{words} should name the role: {r}")
        check(not os.listdir(target), f"{words} leaves the target unchanged")

    source, target = f"{c.mount}/source", f"{c.mount}/target"
    run = ("mirror", "run", "--once", source, target, "--target-key")
    os.mkdir(source)
    c.cairn("mirror", "set", source, target)
    c.cairn(*run, key("ops"))
    (base,) = os.listdir(f"{source}/.snap")
    os.mkdir(f"{source}/new")
    os.mkdir(f"{source}/.snap/next")
    changes = subprocess.check_output([CAIRN, "snapshot", "send", f"{source}@next", "--since", base], timeout=60)
    too_weak("snapshot", "receive", target, "--key", stream=changes)
    too_weak(*run)
    too_weak("mirror", "promote", target, "--key")
    too_weak("mirror", "promote", target, "--as-is", "--key")
    c.cairn(*run, key("ops"))
    check(os.listdir(target) == ["new"], "the target accepts rounds after a refused promotion")
    c.cairn("readonly", "unset", target, "--key", key("ops"))
    c.cairn("mirror", "promote", target, "--as-is", "--key", key("laptop"))


def roles(laptop: Path, backup: Path) -> None:
    write(laptop / "file", DATA)
    (laptop / ".snap/kept").mkdir()
    check(error_of((laptop / ".snap/kept").rmdir) == errno.EPERM, "only administrators remove snapshots")
    check((backup / "file").read_bytes() == DATA, "a read-only key reads")
    check(os.statvfs(backup).f_flag & os.ST_RDONLY, "a read-only key gives a read-only mount")
    c.cairn("view", "create", "kv", str(laptop / "kv"))
    write(laptop / "kv/stays", b"1")
    write(laptop / "kv/.ttl/1s/expires", b"2")
    eventually(lambda: not (backup / "kv/expires").exists(), "a read-only mount hides an expired key of a view")
    check((backup / "kv/stays").read_bytes() == b"1", "and shows the others")
    c.cairn("mount", "-o", "remount,rw", "none", str(backup))
    check(error_of((backup / "file").unlink) == errno.EROFS, "the server refuses a removal")
    check(error_of(lambda: write(backup / "file", b"x")) == errno.EROFS, "the server refuses a write")


def revocation(laptop: Path, backup: Path) -> None:
    fd = os.open(laptop / "file", os.O_WRONLY)
    os.write(fd, DATA[:10])
    pid = listed()["laptop"]["clients"][0]["pid"]
    # A forked child would close its copy of `fd`, and wait for the stopped mount. So it starts first.
    with subprocess.Popen(["sh", "-c", 'read go; exec "$@"', "sh", CAIRN, "key", "revoke", "laptop", "--data", c.data,
                           "--key", key("ops")], stdin=subprocess.PIPE) as revoke:
        os.write(fd, b"never stored")
        os.kill(pid, signal.SIGSTOP)
        try:
            began = time.monotonic()
            revoke.communicate(b"\n", timeout=60)
            check(revoke.returncode == 0 and (backup / "file").read_bytes() == DATA, "other mounts go on")
            took = time.monotonic() - began
        finally:
            os.kill(pid, signal.SIGCONT)
    say(f"revoked, and the file read elsewhere, in {took:.2f} s")
    check(took < 4, "no mount waits for the lease of a revoked one")
    check(error_of(lambda: os.fsync(fd)), "the revoked mount reports its lost data")
    error_of(lambda: os.close(fd))
    check(error_of((laptop / "new").mkdir) == errno.EACCES, "the revoked mount is shut out")
    check(Path(c.mount, "file").read_bytes() == DATA, "its buffered data changes nothing")
    check(listed()["laptop"]["revoked"] and not listed()["laptop"]["clients"], "the list shows the revocation")
    refused("no valid key", "key", "export", "laptop", key("x"))
    records = [json.loads(line) for line in c.admin("audit", "search", "--json").splitlines()]
    check({("create", "laptop"), ("key-revoke", "ops")} <= {(r["op"], r.get("key")) for r in records}, f"{records}")
    c.admin("audit", "verify", "--key", key("ops"))


def terms() -> None:
    for option, bad in (("--expires", "30"), ("--expires", "0d"), ("--from", ""), ("--from", "any,::1")):
        refused("write it like", "key", "create", "x", key("x"), option, bad)
    c.admin("key", "create", "guest", key("guest"), "--expires", "30d", "--from", "127.0.0.1,fd00::/8")
    check(listed()["guest"]["expires"] and listed()["guest"]["from"] == ["127.0.0.1/32", "fd00::/8"], "the list has the terms")
    change = ("key", "set", "guest")
    refused("needs the cluster's key", *change, "--expires", "never", "--key", key("ops"))
    with mounted("guest") as guest:
        write(guest / "visit", DATA)
        refused("--force", *change, "--from", "192.0.2.0/24")
        c.admin(*change, "--from", "192.0.2.0/24", "--force")
        check(error_of((guest / "new").mkdir) == errno.EACCES, "a mount outside of the networks is shut out")
        refused("may not be used from 127.0.0.1", "key", "ls", "--key", key("guest"))
        c.admin(*change, "--from", "any", "--expires", "2s")
        eventually(lambda: listed()["guest"]["expired"], "the key expires")
        check(error_of((guest / "new").mkdir) == errno.EACCES, "a mount with an expired key is shut out")
        refused("expired at", "key", "ls", "--key", key("guest"))
        c.admin(*change, "--expires", "never", "--from", "127.0.0.0/8")
        eventually(lambda: not error_of(lambda: write(guest / "visit", DATA)), "the mount continues")
    check("name=guest" in c.admin("audit", "search", "--op", "key-expire"), "the audit trail has the expiry")
    eventually(lambda: "the key guest expired" in c.admin("history"), "the history has the expiry")


def takeover() -> None:
    with mounted("later") as later:
        write(later / "before", DATA)
        session = listed()["later"]["clients"][0]["id"]
        os.kill(next(m["pid"] for m in c.status()["mds"] if m["role"] == "leader"), signal.SIGKILL)
        write(later / "after", DATA)
        check(listed()["later"]["clients"][0]["id"] == session, "the session survives")
    refused("was revoked", "key", "ls", "--key", key("laptop"))


def rotation() -> None:
    cluster = Path(c.data, "key")
    c.cairn("key", "new", key("next"))
    new = Path(key("next")).read_bytes()
    write(cluster, cluster.read_bytes() + new)
    c.admin("key", "export", "ops", key("renewed"))
    c.admin("key", "ls", "--key", key("ops"))
    write(cluster, new)
    c.admin("key", "ls", "--key", key("renewed"))
    refused("cairn key export", "key", "ls", "--key", key("ops"))


with Cluster("client_keys", osds=2, replicas=2, osd_size="512MiB") as c:
    commands()
    monitor()
    transfers()
    with mounted("laptop") as writer, mounted("backup") as reader:
        roles(writer, reader)
        c.admin("mds", "dump", f"{c.root}/dump")
        c.admin("key", "create", "later", key("later"))
        revocation(writer, reader)
    terms()
    c.down()
    c.admin("mds", "restore", f"{c.root}/dump")
    c.up()
    refused("was revoked", "key", "ls", "--key", key("laptop"))
    say("a restore keeps the later revocation")
    check(listed()["guest"]["from"] == ["127.0.0.0/8"] and not listed()["guest"]["revoked"], "and the later terms")
    c.down()
    c.admin("up", "--mds", "2")
    check("leader" in c.admin("mds", "ls", "--key", key("web")), "a monitor key sees the group")
    takeover()
    c.admin("key", "set", "guest", "--from", "192.0.2.0/24")
    refused("may not be used from", "key", "ls", "--key", key("guest"))
    rotation()
