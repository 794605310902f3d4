#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""Reads through new mounts with and without read_near. One of two copies is behind a link of 200 Mbit/s.

usage: test/bench/near_reads.py BUILD-DIR
"""
import mmap
import os
import random
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import check, sh, write  # noqa: E402
from two_sites import TwoSites  # noqa: E402

MIB, FILE_MIB, FILES, READS, ROUNDS = 1 << 20, 8, 32, 2000, 5


def measure(c: TwoSites, mount: str) -> tuple[float, float, float]:
    """MiB/s of whole files, MiB that they send over the link, and direct random reads a second."""
    paths = [f"{c.mounts[mount]}/{n}" for n in range(FILES)]
    before, start, piece = c.cable_bytes(), time.monotonic(), bytearray(MIB)
    for path in paths:
        with open(path, "rb", buffering=0) as f:
            while f.readinto(piece):
                pass
    rate, crossed = FILES * FILE_MIB / (time.monotonic() - start), (c.cable_bytes() - before) / MIB
    fds, page = [os.open(path, os.O_RDONLY | os.O_DIRECT) for path in paths], mmap.mmap(-1, 4096)
    start = time.monotonic()
    for _ in range(READS):
        os.preadv(random.choice(fds), [page], random.randrange(0, FILE_MIB * MIB, 4096))
    seconds = time.monotonic() - start
    for fd in fds:
        os.close(fd)
    return rate, crossed, READS / seconds


with TwoSites("bench-near-reads", "size=2GiB") as sites:
    for number in range(FILES):
        write(f"{sites.mounts['plain']}/{number}", os.urandom(FILE_MIB * MIB))
    sh([*sites.machines.on("there"), *"tc qdisc add dev eth0 root tbf rate 200mbit burst 256kb latency 50ms".split()])
    results: dict[str, list[tuple[float, float, float]]] = {"off": [], "auto": []}
    for _ in range(ROUNDS):
        for value, rounds in results.items():
            sites.umount("near")
            sites.mount("near", "-o", f"read_near={value}")
            rounds.append(measure(sites, "near"))
            check(sites.whole(), "both OSDs serve; otherwise the figures mean nothing")
    for value, rounds in results.items():
        print("read_near={}: {:.0f} MiB/s, {:.2f} MiB over the link, {:.0f} random reads/s".format(
            value, *map(statistics.median, zip(*rounds))))
