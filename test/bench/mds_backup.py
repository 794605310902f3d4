#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""What the continuous backup of the metadata costs, and how much a restore from its copy loses.

usage: test/bench/mds_backup.py BUILD-DIR

Two clusters take turns at creating files. One has no backup; the other has a running `cairn mds backup --follow`.
Halfway they swap. Then the MDS is killed under load, loses its directories, and is restored from the copy.
Needs an optimised build.
"""
import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from harness import CAIRN, Cluster, eventually

FILES, TURNS = 2000, 8  # a turn lasts longer than a round of the backup


def make_files(directory: str, count: int = FILES) -> float:
    start = time.monotonic()
    os.mkdir(directory)
    for number in range(count):
        os.mknod(f"{directory}/{number}")
    return time.monotonic() - start


@contextmanager
def followed(c: Cluster) -> Iterator[Path]:
    copy = Path(c.root, "copy")
    with subprocess.Popen([CAIRN, "mds", "backup", "--follow", copy, "--data", c.data], stdout=subprocess.PIPE) as follower:
        try:
            assert follower.stdout and follower.stdout.readline()
            yield copy
        finally:
            follower.kill()


with Cluster("bench_backup_a", osds=1, replicas=1) as a, Cluster("bench_backup_b", osds=1, replicas=1) as b:
    ratios = []
    for half, (on, off) in enumerate(((a, b), (b, a))):
        on.set_mds("mds.backup_interval=1h")
        off.set_mds("mds.backup_interval=0s")
        with followed(on) as kept:
            for turn in range(TURNS):
                took = {c: make_files(f"{c.mount}/{half}-{turn}") for c in ((on, off) if turn % 2 else (off, on))}
                ratios.append(took[off] / took[on])
    print(f"rate with the backup, against none: {statistics.median(ratios):.3f}; {min(ratios):.2f} to {max(ratios):.2f}")
    print(f"{sum(path.stat().st_size for path in kept.glob('*.changes')) / FILES / TURNS:.0f} bytes for each file")
    for files in range(4000, 6500, 500):
        with followed(b):
            seconds = make_files(f"{b.mount}/{files}", files)
            b.kill("mds")
        for name in ("mds", "backup"):
            shutil.rmtree(f"{b.data}/{name}")
        began = time.monotonic()
        replayed = b.admin("mds", "restore", kept).splitlines()[1].rpartition(" and ")[2]
        print(f"restore: {time.monotonic() - began:.1f} s, {replayed}", end=" ")
        b.up()
        eventually(lambda: b.status()["clients"], "the mount has a new session")
        print(f"Lost: {seconds * (1 - len(os.listdir(f'{b.mount}/{files}')) / files):.2f} s of work")
