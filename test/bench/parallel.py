#!/usr/bin/env python3
"""Four mounts write interleaved records of one new file: with `parallel`, without it, and on peers, in turn.

usage: test/bench/parallel.py BUILD-DIR ROUND-TRIP-MS [NAME=MOUNT,MOUNT,MOUNT,MOUNT]...

Needs root. A peer is not behind the slow link. The clock stops after fsync; each file is then verified.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from batch import SlowLink  # noqa: E402
from harness import check  # noqa: E402
from metadata_cache import OneOrTwoMachines  # noqa: E402

RECORDS_PER_WRITER = {4096: 500, 47008: 250, 1 << 20: 48}


def mib_per_second(mounts: list[str], size: int, count: int) -> float:
    name = f"bench_parallel_{time.monotonic_ns()}"
    records = [os.urandom(size) for _ in mounts]
    descriptors = [os.open(f"{mount}/{name}", os.O_RDWR | os.O_CREAT) for mount in mounts]

    def write(rank: int) -> None:
        for row in range(count):
            os.pwrite(descriptors[rank], records[rank], (row * len(mounts) + rank) * size)
        os.fsync(descriptors[rank])
        os.close(descriptors[rank])

    start = time.monotonic()
    with ThreadPoolExecutor(len(mounts)) as pool:
        list(pool.map(write, range(len(mounts))))
    seconds = time.monotonic() - start
    row = b"".join(records)
    with open(f"{mounts[0]}/{name}", "rb") as file:
        check(all(file.read(len(row)) == row for _ in range(count)), f"{file.name} has wrong bytes")
    os.unlink(file.name)
    return len(row) * count / seconds / 2**20


def main() -> None:
    ours = {kind: [f"{kind}{rank}" for rank in range(4)] for kind in ("parallel", "turns")}
    programs = ("plain", "batch", *ours["parallel"], *ours["turns"])
    with OneOrTwoMachines("bench_parallel", SlowLink(float(sys.argv[2]) / 2000), programs) as cluster:
        for parallel, turns in zip(*ours.values()):
            cluster.mount(parallel, "-o", "parallel")
            cluster.mount(turns)
        kinds = {kind: [cluster.mounts[name] for name in names] for kind, names in ours.items()}
        kinds |= {kind: mounts.split(",") for kind, mounts in (word.split("=") for word in sys.argv[3:])}
        for size, count in RECORDS_PER_WRITER.items():
            rounds = [{kind: mib_per_second(mounts, size, count) for kind, mounts in kinds.items()} for _ in range(5)]
            medians = (f"{kind} {statistics.median(rates[kind] for rates in rounds):.1f}" for kind in kinds)
            print(f"records of {size} bytes, MiB/s: {', '.join(medians)}", flush=True)


if __name__ == "__main__":
    main()
