#!/usr/bin/env python3
"""Small random reads from Python: read_many beside a loop and a thread pool, in the library and on a mount.

usage: test/bench/library_reads.py BUILD-DIR ROUND-TRIP-MS

Needs root. With 0, the link has no relay. The ways alternate, and each run has a new connection or mount.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import multiprocessing
import os
import random
import statistics
import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from batch import FarCluster, SlowLink  # noqa: E402
from library_tools import cairn  # noqa: E402
from namespaces import Cable, setns  # noqa: E402

COUNT, SIZE, STRIDE, THREADS, ROUNDS = 1000, 4096, 128 << 10, 16, 5
WAYS = ("read_many", "library loop", "library threads", "mount loop", "mount threads")
LOADS = {"files": [(f"/set/{number}", 0, SIZE) for number in range(COUNT)],
         "ranges": [("/large", number * STRIDE, SIZE) for number in range(COUNT)]}
Range = tuple[str, int, int]


def rate(cluster: FarCluster, way: str, reads: list[Range]) -> float:
    def by_library(read: Range) -> bytes:
        if read[0] == "/large":
            return large.pread(read[2], read[1])
        with fs.open_raw(read[0], os.O_RDONLY) as f:
            return f.pread(read[2], read[1])

    def by_mount(read: Range) -> bytes:
        if read[0] == "/large":
            return os.pread(mounted.fileno(), read[2], read[1])
        with open(top + read[0], "rb", 0) as f:
            return os.pread(f.fileno(), read[2], read[1])

    cluster.umount("plain")
    cluster.mount("plain", "-o", "ro")
    top = cluster.mounts["plain"]
    with (cairn.Filesystem(cluster.mds, timeout=60, ro=True) as fs, ThreadPoolExecutor(THREADS) as pool,
          fs.open_raw("/large", os.O_RDONLY) as large, open(top + "/large", "rb", 0) as mounted):
        one = by_mount if "mount" in way else by_library
        start = time.monotonic()
        if way == "read_many":
            data = fs.read_many(reads)
        else:
            data = list(pool.map(one, reads) if "threads" in way else map(one, reads))
        assert sum(map(len, data)) == COUNT * SIZE
        return COUNT / (time.monotonic() - start)


def main() -> None:
    delay = float(sys.argv[2]) / 2000
    link = SlowLink(delay) if delay else Cable("servers", "clients")
    rates: dict[tuple[str, str], list[float]] = defaultdict(list)
    with FarCluster("bench_library_reads", link, ("plain", "batch")) as cluster:
        with open(f"/run/netns/{link.ns('clients')}", "rb") as namespace:
            setns(namespace)
        with cairn.Filesystem(cluster.mds, batch=True) as fs:
            fs.mkdir("/set")
            for path, _, size in [*LOADS["files"], ("/large", 0, COUNT * STRIDE)]:
                with fs.open(path, "wb") as f:
                    f.write(os.urandom(size))
        for turn in range(ROUNDS):
            for load, reads in LOADS.items():
                for way in WAYS[::-1] if turn % 2 else WAYS:
                    rates[load, way].append(rate(cluster, way, random.sample(reads, COUNT)))
    for relay in multiprocessing.active_children():  # it would fail when its namespaces are deleted
        relay.kill()
    for (load, way), found in rates.items():
        gain = statistics.median(many / other for many, other in zip(rates[load, "read_many"], found))
        print(f"{load:8}{way:16}{statistics.median(found):7.0f} reads/s ({min(found):.0f} to {max(found):.0f}); "
              f"read_many is {gain:.1f} times as fast")


if __name__ == "__main__":
    main()
