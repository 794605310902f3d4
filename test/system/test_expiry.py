#!/usr/bin/env python3
"""`cairn expire` on two mounts: which files go and which stay. test/unit has the times and the races."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import json
import os
import subprocess
from pathlib import Path

from harness import CAIRN, Cluster, check, eventually, need, say, skip, write
from view_tools import another_mount, bash, equal

OLD = {f"job/{n}" for n in range(300)} | {"caf\udce9"}  # more than one page; a name in Latin-1
EXEMPT = {"link", "fifo", "protected", "kept/f", ".volumes/vm", "bucket/f", "kv/key"}


def refused(says: str, *words: str) -> None:
    r = subprocess.run([CAIRN, "expire", *words], capture_output=True, text=True, timeout=60, check=False)
    check(r.returncode in (1, 2) and says in r.stderr, f"{words} should say {says!r}: {r}")


def left() -> set[str]:
    return {name for name in OLD | EXEMPT | {"open"} if os.path.lexists(far / name)}


def prepare() -> None:
    bash(c.mount, "mkdir -p scratch/{job,kept,.volumes,bucket/.cairn-s3} && mkfifo scratch/fifo && ln -s .. scratch/link")
    c.cairn("view", "create", "kv", str(top / "kv"))
    for name in (OLD | EXEMPT | {"open", "../outside"}) - {"link", "fifo"}:
        write(top / name, b"data")
    bash(top, "chattr +i protected && mkdir .snap/before")
    c.cairn("trash", "set", str(top), "--keep", "1d")
    c.cairn("expire", "set", str(top / "kept"), "--after", "never")


def refusals() -> None:
    for says, path in (("the root", top.parent), ("bucket", top / "bucket"), ("view", top / "kv"),
                       ("bucket", top / "bucket/.cairn-s3"), (".volumes", top / ".volumes"),
                       ("name a directory", top / "open"), ("name a directory", top / ".snap/before")):
        refused(says, "set", str(path), "--after", "1d")
    for time in ("30", "0", "1m", "-1d"):
        refused("--after", "set", str(top), "--after", time)
    refused("no expiry rule of its own", "unset", str(top))
    refused("no rule", "ls", str(top))


def previews() -> None:
    eventually(lambda: "job/299" in c.cairn("expire", "set", str(top), "--after", "1s", "--now", "-n"), "files age")
    equal([r["dir"] for r in json.loads(c.admin("expire", "status", "--json"))], ["/scratch/kept"])
    c.cairn("expire", "set", str(top), "--after", "30d")
    equal(c.cairn("expire", "ls", str(top), "--within", "29d", "--json"), "")
    due = c.cairn("expire", "ls", str(top), "--within", "32d", "--json").splitlines()
    equal({json.loads(line)["path"] for line in due},
          {os.fsencode(top / name).decode(errors="replace") for name in OLD | {"open"}})


def removal() -> None:
    equal(left(), OLD | EXEMPT | {"open"})  # the other mount has the names in its caches
    with open(far / "open", "rb"):
        c.cairn("expire", "set", str(top), "--after", "1s", "--now")
        eventually(lambda: not left() & OLD, "the old files are removed")
        equal(left(), EXEMPT | {"open"})
        c.kill("mds")
        c.up()
        eventually(lambda: any(r["last_pass"] for r in json.loads(c.admin("expire", "status", "--json"))), "a new pass")
        equal(left(), EXEMPT | {"open"})
    eventually(lambda: left() == EXEMPT, "the closed file is removed")


def ways_back() -> None:
    c.cairn("expire", "unset", str(top))
    check("expired" in c.admin("audit", "search", "--op", "unlink", "--path", "/scratch/job/7"), "the trail says why")
    c.cairn("trash", "restore", str(top / "job/7"))
    for name in ("job/7", ".snap/before/job/8", "../outside"):
        equal((far / name).read_bytes(), b"data")


def a_restore_starts_a_new_period() -> None:
    check("From now on" in c.cairn("expire", "set", str(top), "--after", "30d", "--now"), "the rule applies at once")
    c.admin("mds", "dump", f"{c.root}/dump")
    c.kill("mds")
    c.admin("mds", "restore", f"{c.root}/dump")
    c.up()
    starts = {r["dir"]: r["starts"] for r in json.loads(c.admin("expire", "status", "--json"))}
    check(starts["/scratch"] is not None, "the restored rule waits")


if os.geteuid() != 0:
    skip("chattr needs root")
need("chattr")
with Cluster("expiry", osds=2, replicas=2, osd_size="512MiB") as c, another_mount(c, "other") as other:
    top, far = Path(c.mount, "scratch"), Path(other, "scratch")
    for part in (prepare, refusals, previews, removal, ways_back, a_restore_starts_a_new_period):
        say(part.__name__)
        part()
