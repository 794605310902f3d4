#!/usr/bin/env python3
"""An expiry rule beside `find -delete` on the mount, and the cost of a rule for a reader; in turn.

usage: test/bench/expiry.py BUILD-DIR
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import json
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, eventually, sh  # noqa: E402


def by_rule(top: str) -> None:
    c.cairn("expire", "set", top, "--after", "1s", "--ignore-reads", "--now")
    eventually(lambda: json.loads(c.admin("expire", "status", "--json"))[0]["removed"] == FILES, "all files expire", 300)
    c.cairn("expire", "unset", top)


def by_find(top: str) -> None:
    sh(["find", top, "!", "-type", "d", "-cmin", "+0.01", "-delete"])


def read_plain(top: str) -> None:
    sh("tar c . | cat >/dev/null", cwd=top)


def read_under_rule(top: str) -> None:
    """The period is so short that every file needs a mark."""
    c.cairn("expire", "set", top, "--after", "90s")
    read_plain(top)
    c.cairn("expire", "unset", top)


FILES = len(sh(["find", "/usr/include", "!", "-type", "d", "-printf", "."]))
with Cluster("bench_expiry", replicas=2) as c:
    took: dict[str, list[float]] = {}
    for turn in range(5):
        for steps in ((read_plain, by_find), (read_under_rule, by_rule))[::1 if turn % 2 else -1]:
            tree = f"{c.mount}/{steps[1].__name__}{turn}"
            c.cairn("cp", "/usr/include", tree)
            for step in steps:
                start = time.monotonic()
                step(tree)
                took.setdefault(step.__name__, []).append(time.monotonic() - start)
    for name, times in sorted(took.items()):
        print(f"{name}: {statistics.median(times):.2f} s for {FILES} files")
