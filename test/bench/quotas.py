#!/usr/bin/env python3
"""What a quota costs: the same work in a directory with a quota and in one without, in turn.

usage: test/bench/quotas.py BUILD-DIR
"""
import os
import statistics
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster  # noqa: E402


def seconds(top: str, files: int, writes: int, piece: bytes) -> float:
    directory = tempfile.mkdtemp(dir=f"{c.mount}/{top}")
    start = time.monotonic()
    for i in range(files):
        with open(f"{directory}/{i}", "wb", buffering=0) as f:
            for _ in range(writes):
                f.write(piece)
    c.cairn("sync", c.mount)
    return time.monotonic() - start


with Cluster("bench_quotas", replicas=2, osd_size="6GiB") as c:
    for name in ("limited", "free"):
        os.mkdir(f"{c.mount}/{name}")
    c.cairn("quota", "set", f"{c.mount}/limited", "--size", "1TiB", "--inodes", "1000000")
    for name, load in {"empty files": (500, 0, b""), "files of 4 KiB": (500, 1, os.urandom(4096)),
                       "a file of 64 MiB": (1, 512, os.urandom(1 << 17))}.items():
        pairs = [{top: seconds(top, *load) for top in sorted(("limited", "free"), reverse=turn % 2 == 0)}
                 for turn in range(30)]
        print(f"{name}: {statistics.median(p['free'] / p['limited'] for p in pairs):.2f} of the rate without a quota")
    began = time.monotonic()
    print(c.cairn("quota", "set", f"{c.mount}/free", "--size", "1TiB") + f"counted in {time.monotonic() - began:.1f} s")
