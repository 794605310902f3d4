#!/usr/bin/env python3
"""`cairn du --fast` beside a walk, and what a running count costs another client.

usage: test/bench/totals.py BUILD-DIR [COPIES-OF-USR-INCLUDE]
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN, DEFAULT_SETTINGS, Cluster, sh  # noqa: E402


def ms(action: Callable[..., object], *arguments: object) -> float:
    start = time.monotonic()
    action(*arguments)
    return (time.monotonic() - start) * 1000


with Cluster("bench_totals", osds=1, replicas=1, settings=DEFAULT_SETTINGS) as c:
    top, filler = f"{c.mount}/top", f"{c.root}/filler"
    sh(["mkdir", top, filler])
    c.cairn("mount", "-o", "batch", c.status()["mds"][0]["addr"], filler)
    for copy in range(int(sys.argv[2]) if len(sys.argv) > 2 else 20):
        sh(["cp", "-r", "--attributes-only", "/usr/include", f"{filler}/top/{copy}"])
    sh(["umount", filler])
    fast = [CAIRN, "du", "--fast", top]
    took: dict[str, list[float]] = {}
    for turn in range(3):
        for name, command in (("du -s", ["du", "-s", top]), ("cairn du", [CAIRN, "du", top]), ("--fast, first", fast)):
            c.down()
            c.up()
            took.setdefault(name, []).append(ms(sh, command))
        took.setdefault("--fast, again", []).append(ms(sh, fast))
        os.mkdir(f"{top}/0/linux/{turn}")
        took.setdefault("--fast, after a change", []).append(ms(sh, fast))
    c.down()
    c.up()
    with subprocess.Popen([*fast, "--depth", "0"]) as count:
        while count.poll() is None:
            took.setdefault("statfs beside a count", []).append(ms(os.statvfs, top))
    took["statfs alone"] = [ms(os.statvfs, top) for _ in range(1000)]
for name, rounds in took.items():
    print(f"{name}: {statistics.median(rounds):.2f} ms")
