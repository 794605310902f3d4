#!/usr/bin/env python3
"""Seconds to find and to deduplicate three copies of TREE, beside the search of jdupes through a new mount.

usage: test/bench/dedupe.py BUILD-DIR TREE
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN, Cluster, eventually, need, sh  # noqa: E402

ROUNDS = 3
DEDUPE = [CAIRN, "dedupe", "--summary", "--share", "100"]
COMMANDS = {"jdupes": ["jdupes", "--recurse", "--summarize", "--quiet", "--ext-filter=size+=:16384"],
            "dry run": [*DEDUPE, "--dry-run"], "run": DEDUPE, "second run": DEDUPE}


def one_round(pool: list[str], seconds: dict[str, list[float]]) -> str:
    with Cluster("bench-dedupe", replicas=2, osd_size="4GiB") as c:
        c.admin("pool", "create", "measured", "--groups", "32", *pool)
        c.cairn("layout", "set", c.mount, "--pool", "measured")
        for copy in range(3):
            sh([CAIRN, "cp", sys.argv[2], f"{c.mount}/{copy}"])
        c.down()
        c.up()
        eventually(c.whole, "the pool is ready")
        for name, command in COMMANDS.items():
            start = time.monotonic()
            output: str = sh([*command, c.mount])
            seconds.setdefault(name, []).append(time.monotonic() - start)
    return output


need("jdupes")
for redundancy in (["--replicas", "2"], ["--ec", "2+1"]):
    results: dict[str, list[float]] = {}
    totals = [one_round(redundancy, results) for _ in range(ROUNDS)]
    print(*redundancy, *(f"| {name} {statistics.median(times):.2f}" for name, times in results.items()))
    print(totals[-1], flush=True)
