#!/usr/bin/env python3
"""The cost of a write-once directory: copying a tree into it, and the time until all its files are sealed.

usage: test/bench/worm.py BUILD-DIR
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, eventually  # noqa: E402


def copy_seconds(target: str) -> float:
    start = time.monotonic()
    c.cairn("cp", "/usr/include/linux", target)
    return time.monotonic() - start


with Cluster("worm_bench", replicas=2) as c:
    plain, worm = f"{c.mount}/plain", f"{c.mount}/worm"
    for top in (plain, worm):
        os.mkdir(top)
    c.cairn("worm", "set", worm, "--keep", "1d")
    ratios = [copy_seconds(f"{plain}/{n}") / copy_seconds(f"{worm}/{n}") for n in range(15)]
    print(f"speed of a copy, as a ratio to an ordinary directory: {statistics.median(ratios):.2f}")
    files, began = len(c.cairn("worm", "ls", worm).splitlines()), time.monotonic()
    c.cairn("worm", "set", worm, "--after", "1s")
    eventually(lambda: "unsealed" not in c.cairn("worm", "ls", worm), "all files are sealed")
    print(f"{files} files sealed in {time.monotonic() - began:.1f} s")
