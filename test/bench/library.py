#!/usr/bin/env python3
"""The Python package beside a mount of the same cluster: the medians of three rounds, taken in turn.

usage: test/bench/library.py BUILD-DIR

Each side reads the files that the other side wrote, so the first read comes from the OSDs.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import random
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from typing import IO, Any, NamedTuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster  # noqa: E402
from library_tools import cairn  # noqa: E402

LARGE_MIB, SMALL_FILES, RANDOM_READS = 128, 150, 1000
BLOCK = os.urandom(1 << 20)


class Side(NamedTuple):
    name: str
    root: str
    open: Callable[..., Any]
    fsync: Callable[[IO[bytes]], None]
    stat: Callable[[str], os.stat_result]


def write_large(side: Side, top: str) -> int:
    with side.open(f"{top}/large", "wb", 0) as f:
        for _ in range(LARGE_MIB):
            f.write(BLOCK)
        side.fsync(f)
    return LARGE_MIB


def write_small(side: Side, top: str) -> int:
    for number in range(SMALL_FILES):
        with side.open(f"{top}/{number}", "wb", 0) as f:
            f.write(BLOCK[:4096])
            side.fsync(f)
    return SMALL_FILES


def read_large(side: Side, top: str) -> int:
    buffer = bytearray(len(BLOCK))
    with side.open(f"{top}/large", "rb", 0) as f:
        while f.readinto(buffer):
            pass
    return LARGE_MIB


def read_random(side: Side, top: str) -> int:
    with side.open(f"{top}/large", "rb", 0) as f:
        for block in random.sample(range(LARGE_MIB * 256), RANDOM_READS):
            f.seek(block * 4096)
            f.read(4096)
    return RANDOM_READS


def read_small(side: Side, top: str) -> int:
    for number in range(SMALL_FILES):
        with side.open(f"{top}/{number}", "rb") as f:
            f.read()
    return SMALL_FILES


def stat_small(side: Side, top: str) -> int:
    for number in range(SMALL_FILES):
        side.stat(f"{top}/{number}")
    return SMALL_FILES


WRITES = {"write and fsync, MiB/s": write_large, "create and fsync 4 KiB, files/s": write_small}
READS = {"random 4 KiB, reads/s": read_random, "read, MiB/s": read_large, "read again, MiB/s": read_large,
         "read 4 KiB, files/s": read_small, "stat, calls/s": stat_small}

rates: dict[tuple[str, str], list[float]] = defaultdict(list)
with Cluster("bench_library", replicas=2, osd_size="2GiB") as c, cairn.Filesystem(c.status()["mds"][0]["addr"]) as fs:
    sides = [Side("library", "", fs.open, fs.fsync, fs.stat), Side("mount", c.mount, open, os.fsync, os.stat)]
    for turn in range(6):
        fs.mkdir(f"/{turn}")
        for side, loads in zip(sides, (WRITES, READS)):
            for title, load in loads.items():
                start = time.monotonic()
                rates[title, side.name].append(load(side, f"{side.root}/{turn}") / (time.monotonic() - start))
        sides.reverse()
print(f"{'':32}{'library':>10}{'mount':>10}")
for title in WRITES | READS:
    print(f"{title:32}" + "".join(f"{statistics.median(rates[title, name]):10.0f}" for name in ("library", "mount")))
