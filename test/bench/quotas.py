#!/usr/bin/env python3
"""What a quota costs: the same work in a directory with a quota and in one without, in turn.
Then the same for a user with a quota, and a filesystem without quotas of users or groups.

usage: test/bench/quotas.py BUILD-DIR
"""
import contextlib
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster  # noqa: E402


def seconds(top: str, files: int, writes: int, piece: bytes, uid: int = os.getuid()) -> float:
    directory = tempfile.mkdtemp(dir=f"{c.mount}/{top}")
    os.chown(directory, uid, -1)
    start = time.monotonic()
    with contextlib.chdir(directory), contextlib.ExitStack() as undo:
        os.seteuid(uid)
        undo.callback(os.seteuid, os.getuid())
        for i in range(files):
            with open(str(i), "wb", buffering=0) as f:
                for _ in range(writes):
                    f.write(piece)
    c.cairn("sync", c.mount)
    return time.monotonic() - start


def user_seconds(top: str, files: int, writes: int, piece: bytes) -> float:
    uid = os.geteuid() or 61001  # root has no limits
    if top == "limited":
        c.admin("quota", "set", "--user", str(uid), "--size", "1TiB", "--inodes", "1000000")
    took = seconds("home", files, writes, piece, uid)
    if top == "limited":
        c.admin("quota", "rm", "--user", str(uid))
    return took


def compare(quota: str, measure: Callable[[str, int, int, bytes], float], turns: int) -> None:
    for name, load in {"empty files": (500, 0, b""), "files of 4 KiB": (500, 1, os.urandom(4096)),
                       "a file of 64 MiB": (1, 512, os.urandom(1 << 17))}.items():
        pairs = [{top: measure(top, *load) for top in sorted(("limited", "free"), reverse=turn % 2 == 0)}
                 for turn in range(turns)]
        print(f"{name}: {statistics.median(p['free'] / p['limited'] for p in pairs):.2f} of the rate without {quota}")


with Cluster("bench_quotas", replicas=2, osd_size="6GiB") as c:
    for name in ("limited", "free", "home"):
        os.mkdir(f"{c.mount}/{name}")
    c.cairn("quota", "set", f"{c.mount}/limited", "--size", "1TiB", "--inodes", "1000000")
    compare("a directory's quota", seconds, 30)
    began = time.monotonic()
    print(c.cairn("quota", "set", f"{c.mount}/free", "--size", "1TiB") + f"counted in {time.monotonic() - began:.1f} s")
    compare("a user's quota", user_seconds, 14)
