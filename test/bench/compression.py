#!/usr/bin/env python3
"""Speed and space of pools with each kind of compression, for the contents of FILE and for random bytes.

usage: test/bench/compression.py BUILD-DIR FILE [NAME=DIRECTORY ...]

Each DIRECTORY is on another filesystem, which is measured in turn with the pools.
"""
import mmap
import os
import random
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, eventually  # noqa: E402

MIB, BLOCK, COPIES, ROUNDS, READS = 1 << 20, 4096, 3, 5, 2000
METHODS = ("none", "lz4", "zstd")


def rates(path: str, data: bytes) -> tuple[float, float, float]:
    """MiB/s of a write with fsync, MiB/s of a cold read, and direct random reads a second."""
    start = time.monotonic()
    with open(path, "wb", buffering=0) as f:
        for at in range(0, len(data), MIB):
            f.write(memoryview(data)[at:at + MIB])
        os.fsync(f.fileno())
        writing = time.monotonic() - start
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    start = time.monotonic()
    with open(path, "rb", buffering=0) as f:
        while f.read(MIB):
            pass
    reading = time.monotonic() - start
    fd, block = os.open(path, os.O_RDONLY | os.O_DIRECT), mmap.mmap(-1, BLOCK)
    start = time.monotonic()
    for _ in range(READS):
        os.preadv(fd, [block], random.randrange(len(data) // BLOCK) * BLOCK)
    seeking = time.monotonic() - start
    os.close(fd)
    return len(data) / MIB / writing, len(data) / MIB / reading, READS / seeking


def used(cluster: Cluster) -> int:
    return sum(osd["bytes_used"] for osd in cluster.status()["osds"])


def compare(cluster: Cluster, directories: dict[str, str], data: bytes) -> None:
    results: dict[str, list[tuple[float, float, float]]] = {name: [] for name in directories}
    space = {}
    for _ in range(ROUNDS):
        for name, directory in directories.items():
            results[name].append(rates(f"{directory}/file", data))
            space[name] = f"{used(cluster) / COPIES / len(data):.3f}" if name in METHODS else "-"
            os.unlink(f"{directory}/file")
            eventually(lambda: used(cluster) == 0, "the space is free")
    for name, rounds in results.items():
        print(f"{name:12}", *(f"{statistics.median(column):12.0f}" for column in zip(*rounds)), f"{space[name]:>8}", flush=True)


with open(sys.argv[2], "rb") as source, Cluster("bench-compression", osds=3, replicas=COPIES, osd_size="4GiB") as c:
    contents = source.read()
    for method in METHODS:
        c.admin("pool", "create", method, "--replicas", str(COPIES), "--compression", method)
        os.mkdir(f"{c.mount}/{method}")
        c.cairn("layout", "set", f"{c.mount}/{method}", "--pool", method)
    targets = {method: f"{c.mount}/{method}" for method in METHODS} | dict(word.split("=", 1) for word in sys.argv[3:])
    for title, payload in (("FILE", contents), ("random", os.urandom(len(contents)))):
        print(f"{title:12}  write MiB/s   read MiB/s  4 KiB reads    space")
        compare(c, targets, payload)
