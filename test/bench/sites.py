#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""A cluster of two sites: the traffic between them, and the stalls when a site or the link fails.

Both sites write all the time. Each file that fsync acknowledged at either site must be readable during the failure.

usage: test/bench/sites.py BUILD-DIR [ROUNDS]
"""
import itertools
import json
import multiprocessing
import os
import pathlib
import random
import statistics
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import check, eventually, sh, write  # noqa: E402
from stretched_cluster import SITES, StretchedCluster  # noqa: E402

MIB, FILES = 1 << 20, 128


def contents(number: int) -> bytes:
    return random.Random(number).randbytes(20_000)


class Writer:
    """A process that writes numbered files. It ends at its first error."""

    def __init__(self, mount: str) -> None:
        self.directory = pathlib.Path(tempfile.mkdtemp(dir=mount))
        self.done = multiprocessing.RawValue("q", 0)
        self.longest = multiprocessing.RawValue("d", 0.0)
        self.process = multiprocessing.Process(target=self.run, daemon=True)
        self.process.start()

    def run(self) -> None:
        for number in itertools.count():
            begun = time.monotonic()
            try:
                write(self.directory / str(number), contents(number))
            except OSError:
                return
            self.longest.value = max(self.longest.value, time.monotonic() - begun)
            self.done.value = number + 1

    def verify(self, mount: str) -> None:
        for number in range(self.done.value):
            path = pathlib.Path(mount, self.directory.name, str(number))
            check(path.read_bytes() == contents(number), f"{path} is whole")


def measure_traffic(c: StretchedCluster, primaries: str) -> None:
    def crossed() -> float:
        link = json.loads(sh(["ip", "-n", c.machines.ns(SITES["west"]), "-json", "-stats", "link", "show", "eth0"]))[0]
        return sum(link["stats64"][way]["bytes"] for way in ("rx", "tx")) / (FILES * MIB)

    c.admin("pool", "set", "default", "primary-domain=" + primaries)
    c.settle()
    paths = [pathlib.Path(c.mounts["east"], str(n)) for n in range(FILES)]
    start = crossed()
    for path in paths:
        write(path, os.urandom(MIB))
    c.umount("east")
    c.mount("east")
    written = crossed()
    for path in paths:
        path.read_bytes()
        path.unlink()
    print(f"primary-domain={primaries}: bytes on the link for each byte that east writes: {written - start:.2f}, "
          f"reads: {crossed() - written:.2f}", flush=True)


def measure_stall(c: StretchedCluster, failure: str) -> float:
    leading, following = c.settle()
    writers = {site: Writer(mount) for site, mount in c.mounts.items()}
    eventually(lambda: all(w.done.value > 50 for w in writers.values()), "both sites write", 60)
    lost = {"the leader's site": leading, "the other site": following}.get(failure)
    if lost:
        c.kill_site(lost)
    else:
        c.set_link(False)
    before = {site: w.done.value for site, w in writers.items()}
    working = eventually(lambda: [s for s, w in writers.items() if w.done.value > before[s] + 200], "a site goes on", 90)
    check(len(working) == 1, "only one site goes on")
    stall = writers[working[0]].longest.value
    for writer in writers.values():
        writer.process.kill()
    for writer in writers.values():
        writer.verify(c.mounts[working[0]])
    if lost:
        c.restart_site(lost)
    else:
        c.set_link(True)
    for writer, mount in itertools.product(writers.values(), c.mounts.values()):
        writer.process.join()
        writer.verify(mount)
    print(f"  {failure}: {leading} led, {working[0]} went on after {stall:.1f} s", flush=True)
    return stall


with StretchedCluster("bench-sites") as cluster:
    measure_traffic(cluster, "east")
    measure_traffic(cluster, "")
    for what in ("the link", "the other site", "the leader's site"):
        stalls = [measure_stall(cluster, what) for _ in range(int(sys.argv[2]) if sys.argv[2:] else 5)]
        print(f"{what} fails: a stall of {statistics.median(stalls):.1f} s, at most {max(stalls):.1f} s", flush=True)
