#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""A pool becomes hybrid and loses its SSDs, and `cairn plan` predicts the outcomes."""
import json
import os
import subprocess
from typing import Any

from harness import CAIRN, Cluster, check, eventually, fingerprint, same, say, write

MIB = 1 << 20
SSDS = {1, 2}


def attempt(command: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([CAIRN, *command.split(), "--data", c.data], capture_output=True, text=True, timeout=30)


def plan(options: str) -> Any:
    told = attempt("plan --json " + options)
    check(told.stdout, told)
    result = json.loads(told.stdout)
    check(told.returncode == bool(result["problems"]), told)
    return result


def pool(name: str) -> Any:
    return json.loads(c.admin("pool", "show", name, "--json"))


def settle() -> None:
    eventually(lambda: pool("main")["pgs"]["clean"] == 24, "the moves end")


def on_ssd() -> set[tuple[bool, ...]]:
    """For some files: which of their OSDs are SSDs, the primary first."""
    chunks = (json.loads(c.cairn("stat", "--json", f"{c.mount}/main/{n}"))["chunks"][0] for n in range(12))
    return {tuple(osd in SSDS for osd in chunk["osds"]) for chunk in chunks}


def fill() -> None:
    c.admin("osd", "add", "--count", "3", "--class", "hdd")
    for name, kind, files, size in (("main", "--replicas=3", 384, MIB // 16), ("large", "--ec=2+1", 1, 4 * MIB)):
        c.admin("pool", "create", name, kind, "--class", "hdd", "--groups", "24")
        os.mkdir(f"{c.mount}/{name}")
        c.cairn("layout", "set", f"{c.mount}/{name}", "--pool", name)
        for n in range(files):
            write(f"{c.mount}/{name}/{n}", os.urandom(size))
    eventually(lambda: (pool("main")["bytes"], pool("large")["bytes"]) == (24 * MIB, 4 * MIB), "each pool has its size")


def try_changes() -> None:
    say("plans and refusals change nothing")
    before = c.status()
    for command, reason in (("plan --lose 9", "there is no osd.9"),
                            ("plan --lose somewhere", "host=NAME"),
                            ("plan --add 4x1TiB", "class=ssd or"),
                            ("plan --add 4x8,class=hdd", "disks of 64MiB"),
                            ("plan --set replicas=2", "POOL:SETTING"),
                            ("plan --set main:replicas=4", "needs 4 OSDs and has 3"),
                            ("plan --lose 3 --lose osd.5", "24 of the 24 placement groups of pool large would lose their data"),
                            ("plan --lose 3,4", "pool main would fall below its min-size"),
                            ("osd out 3 --dry-run", "places for only 2 of its 3 copies"),
                            (f"osd out --host {before['osds'][0]['host']} --dry-run", "places for only 0"),
                            ("osd out 1 9", "there is no osd.9"),
                            ("pool create x --ec 4+2 --dry-run", "places for only 5 of its 6 shards"),
                            ("pool create x --ec 2+1 --ssd-copies 1", "needs a pool with copies"),
                            ("pool set main ssd-copies=3", "use the class ssd"),
                            ("pool set main ssd-copies=1 class=hdd", "the class must be any"),
                            ("pool set main replicas=4 ssd-copies=3", "needs 3 SSDs and 1 hard disk")):
        told = attempt(command)
        check(told.returncode == 1 and reason in told.stdout + told.stderr, told)
    check("about 24 MiB would move" in c.admin("pool", "set", "main", "ssd-copies=1", "--dry-run"), "one copy moves")
    grown = plan("--add 3x1GiB,class=hdd")["pools"][1]
    check(grown["bytes_free"] > grown["bytes_free_now"], grown)
    check(plan("")["bytes_to_move"] == 0 and c.status()["epoch"] == before["epoch"], "the map is the same")


def become_hybrid() -> None:
    say("one copy moves to the SSDs, as planned")
    planned = plan("--set main:ssd-copies=1")["osds"][:len(SSDS)]
    c.admin("pool", "set", "main", "ssd-copies=1")
    settle()
    eventually(lambda: all(abs(osd["bytes_used"] - due["bytes_used"]) < 5 * MIB
                           for osd, due in zip(c.status()["osds"], planned)), f"the SSDs hold {planned}")
    check(on_ssd() == {(True, False, False)}, "an SSD leads each group")


def lack_room() -> None:
    say("the SSDs have no room for a rebuild")
    c.cairn("layout", "set", c.mount, "--pool", "main")
    reserved = [f"{c.mount}/reserved{n}" for n in range(130)]
    for path in reserved:
        with open(path, "wb") as f:
            os.posix_fallocate(f.fileno(), 0, 3 * MIB)
    eventually(lambda: "would fill osd." in c.admin("status"), "the status warns")
    eventually(lambda: "the data does not fit: osd.2" in str(plan("--lose 1")["problems"]), "the plan warns")
    check(not plan("--out 1 --add 1GiB,class=ssd")["problems"], "another SSD would help")
    c.admin("osd", "rebalance", "pause")
    told = attempt("osd out 1")
    check(told.returncode == 0 and "warning: the data does not fit" in told.stderr, told)
    c.admin("osd", "in", "1")
    for path in reserved:
        os.unlink(path)
    eventually(lambda: pool("main")["bytes"] < 40 * MIB, "the space is free")
    c.admin("osd", "rebalance", "resume")
    settle()
    check("would fill osd." not in c.admin("status"), "the warning has ended")


def lose_ssds() -> None:
    say("hard disks fill in for the SSDs")
    check("wrong class" in str(plan("--lose 1,2")["problems"]), "the plan says so")
    for name in c.osd_names()[:2]:
        c.kill(name)
    c.admin("osd", "out", "1", "2")
    settle()
    check(on_ssd() == {(False, False, False)} and "wrong class" in c.admin("status"), "there are three copies again")
    c.admin("pool", "set", "main", "class=hdd")
    check(pool("main")["ssd_copies"] == 0, "a class ends the rule")


with Cluster("plan", osds=2, replicas=1, osd_size="512MiB") as c:
    fill()
    stored = fingerprint(f"{c.mount}/main")
    try_changes()
    become_hybrid()
    lack_room()
    lose_ssds()
    for entry in os.scandir(f"{c.mount}/main"):
        with open(entry, "rb") as cached:
            os.posix_fadvise(cached.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    same(stored, fingerprint(f"{c.mount}/main"), "after all moves")
