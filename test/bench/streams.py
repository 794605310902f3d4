#!/usr/bin/env python3
"""Writes and reads one large file on 12 OSDs with 2 copies. Each OSD is limited to 40 MiB/s, as if it had its own disk.

usage: test/bench/streams.py BUILD-DIR [NAME=DIRECTORY...]

Each DIRECTORY is measured in turn with Cairn. It should be a mount of a filesystem whose daemons have the same limits.
Needs root, and the blkio controller of cgroup v1.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import statistics
import sys
import time
from contextlib import ExitStack
from pathlib import Path

from throttle import throttled

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, check, sh  # noqa: E402

MIB, FILE_MIB, DISK_MIB_PER_S, ROUNDS = 1 << 20, 1536, 40, 3
PIECE = os.urandom(MIB)
MOUNTS = {"defaults": "", "512 MiB": 'cache_bytes = "512MiB"\nwrite_buffer_bytes = "512MiB"'}


def measure(path: str) -> tuple[float, float]:
    """MiB/s of writing with fsync, and of reading."""
    start = time.monotonic()
    with open(path, "wb", buffering=0) as out:
        for _ in range(FILE_MIB):
            out.write(PIECE)
        os.fsync(out.fileno())
    written = FILE_MIB / (time.monotonic() - start)
    sh("sync && echo 1 >/proc/sys/vm/drop_caches")
    start = time.monotonic()
    with open(path, "rb", buffering=0) as source:
        for _ in range(FILE_MIB):
            check(source.read(MIB) == PIECE, "the file has wrong bytes")
    read = FILE_MIB / (time.monotonic() - start)
    os.unlink(path)
    return written, read


with Cluster("bench_streams", osds=12, replicas=2, osd_size="4GiB", mounted=False) as c, ExitStack() as stack:
    for osd in c.osd_names():
        stack.enter_context(throttled(c.pid(osd), os.stat(c.data).st_dev, bps=DISK_MIB_PER_S * MIB))
    directories = dict(argument.split("=", 1) for argument in sys.argv[2:])
    for n, (name, settings) in enumerate(MOUNTS.items()):
        directories[name] = mount = f"{c.root}/mount{n}"
        os.mkdir(mount)
        Path(f"{mount}.conf").write_text(f"[client]\n{settings}\n")
        c.cairn("mount", c.status()["mds"][0]["addr"], mount, "--config", f"{mount}.conf")
        stack.callback(sh, ["umount", mount])
    results: dict[str, list[tuple[float, float]]] = {name: [] for name in directories}
    for _ in range(ROUNDS):
        for name, directory in directories.items():
            results[name].append(measure(f"{directory}/stream"))
            check(c.whole(), "an OSD was left out, so the figures mean nothing")
    for name, rounds in results.items():
        print("{}: write {:.0f} MiB/s, read {:.0f} MiB/s".format(name, *map(statistics.median, zip(*rounds))))
