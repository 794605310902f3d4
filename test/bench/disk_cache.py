#!/usr/bin/env python3
"""Reads through new mounts with and without a disk cache, over a link of 1 Gbit/s.

usage: test/bench/disk_cache.py BUILD-DIR

The peer is `rclone mount --vfs-cache-mode full` with a warm cache. Its remote is a local directory.
"""
import mmap
import os
import random
import shutil
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN_MDS, CAIRN_OSD, eventually, need, sh, write  # noqa: E402
from namespaces import Cable, Programs  # noqa: E402

MIB, LARGE_MIB, SMALL_BYTES, FILES, READS, ROUNDS = 1 << 20, 512, 128 << 10, 1000, 2000, 5


class Site(Programs):
    """The servers on one machine, and the mount on another."""

    def __init__(self) -> None:
        super().__init__("bench-disk-cache", Cable("mds", "far"), ("far", "rclone"), {"osd": "mds"})

    def up(self) -> None:
        sh([*self.machines.on("mds"), *"tc qdisc add dev eth0 root tbf rate 1gbit burst 1mb latency 50ms".split()])
        for name, program, settings in (("mds", CAIRN_MDS, [f"listen={self.mds}", "replicas=1"]),
                                        ("osd", CAIRN_OSD, [f"listen={self.mds[:-1]}1", f"mds={self.mds}", "size=2GiB"])):
            self.start(name, program, *(f"--set={name}.{s}" for s in [*settings, f"data={self.root}/{name}", "metrics_listen="]))
        eventually(self.whole, "the cluster is healthy", 60)

    def down(self) -> None:
        self.stop("osd")
        self.stop("mds")


def drop_pages() -> None:
    os.sync()
    with open("/proc/sys/vm/drop_caches", "w", encoding="ascii") as f:
        f.write("1")


def rates(top: str) -> tuple[float, float, float]:
    """Random reads a second, MiB/s of the large file, and small files a second."""
    def scattered() -> None:
        with open(f"{top}/large", "rb", buffering=0) as f:
            for _ in range(READS):
                os.pread(f.fileno(), mmap.PAGESIZE, random.randrange(0, LARGE_MIB * MIB, mmap.PAGESIZE))

    def whole(names: list[str]) -> None:
        block = bytearray(MIB)
        for name in names:
            with open(f"{top}/{name}", "rb", buffering=0) as f:
                while f.readinto(block):
                    pass

    seconds = []
    for work in (scattered, lambda: whole(["large"]), lambda: whole([str(n) for n in random.sample(range(FILES), FILES)])):
        drop_pages()
        start = time.monotonic()
        work()
        seconds.append(time.monotonic() - start)
    return READS / seconds[0], LARGE_MIB / seconds[1], FILES / seconds[2]


need("rclone", "tc")
with Site() as site:
    local, far, peer = f"{site.root}/local", site.mounts["far"], site.mounts["rclone"]
    os.mkdir(local)
    write(f"{local}/large", os.urandom(LARGE_MIB * MIB))
    for number in range(FILES):
        write(f"{local}/{number}", os.urandom(SMALL_BYTES))
    site.mount("far")
    shutil.copytree(local, far, dirs_exist_ok=True)
    site.umount("far")
    sh(["rclone", "mount", "--daemon", "--vfs-cache-mode=full", f"--cache-dir={site.root}/rclone", local, peer])
    rates(peer)
    cached = ["-o", f"disk_cache={site.root}/cache,disk_cache_bytes=1GiB"]
    results: dict[str, list[tuple[float, float, float]]] = {}
    for _ in range(ROUNDS):
        for title, options in (("no cache", []), ("empty cache", cached), ("warm cache", cached)):
            site.mount("far", *options)
            results.setdefault(title, []).append(rates(far))
            site.umount("far")
        shutil.rmtree(f"{site.root}/cache")
        for title, directory in (("rclone", peer), ("local disk", local)):
            results.setdefault(title, []).append(rates(directory))
    print(f"{'':12}  4 KiB reads  large MiB/s  small files")
    for title, rounds in results.items():
        print(f"{title:12}", *(f"{statistics.median(column):12.0f}" for column in zip(*rounds)))
