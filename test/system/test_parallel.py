#!/usr/bin/env python3
"""Mounts with the option `parallel` write one file at once, and no kernel shows stale data."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import mmap
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Cluster, check, say, sh

RECORD = 47008  # neighbouring records share a page
expected = bytearray()


def put(writer: int, record: int) -> None:
    data = os.urandom(RECORD)
    expected[record * RECORD:(record + 1) * RECORD] = data
    check(os.pwrite(descriptors[writer], data, record * RECORD) == RECORD, "a short write")


def extend(records: int) -> None:
    first = len(expected) // RECORD
    expected.extend(bytes(records * RECORD))
    for record in range(first, first + records):
        put(record % 2, record)


def keep_growing(writer: int, until: threading.Event) -> int:
    count = 0
    while not until.is_set():
        count += os.pwrite(descriptors[writer], b"x", len(expected) + writer * RECORD + count)
    return count


with Cluster("parallel", osds=1, replicas=1, osd_size="512MiB") as c:
    mounts = [Path(c.root) / name for name in "ab"]
    for mount in mounts:
        mount.mkdir()
        c.cairn("mount", "-o", "parallel", c.status()["mds"][0]["addr"], mount)
    descriptors = [os.open(mount / "f", os.O_RDWR | os.O_CREAT) for mount in mounts]

    say("writers that alternate need no MDS")
    extend(8)
    with ThreadPoolExecutor() as pool:
        c.kill("mds", signal.SIGSTOP)
        try:
            pool.submit(extend, 20).result(10)
        finally:
            c.kill("mds", signal.SIGCONT)
    check(Path(c.mount, "f").read_bytes() == expected, "a third mount misses buffered writes")

    say("a reload keeps the writes, and each writer sees the whole file")
    for mount, descriptor in zip(mounts, descriptors):
        extend(8)
        c.cairn("reload", mount)
        extend(8)
        check(os.pread(descriptor, 2 * len(expected), 0) == expected, f"{mount} reads stale data")

    say("busy writers do not starve a stat or a read")
    with ThreadPoolExecutor() as pool:
        finished = threading.Event()
        writers = [pool.submit(keep_growing, writer, finished) for writer in (0, 1)]
        try:
            for _ in range(5):
                pool.submit(os.fstat, descriptors[0]).result(20)
                check(pool.submit(os.pread, descriptors[0], 9, 0).result(20) == expected[:9], "a wrong read")
        finally:
            finished.set()
        check(all(writer.result() > 0 for writer in writers), "a writer was starved")
    os.ftruncate(descriptors[1], len(expected))

    say("a mapping shows the other mount's overwrite")
    with mmap.mmap(descriptors[0], 0) as mapped:
        check(mapped[:RECORD] == expected[:RECORD], "the mapping is stale at first")
        extend(8)
        put(0, 0)
        os.fsync(descriptors[0])
        put(1, 0)
        check(mapped[:4096] == expected[:4096], "the page of the first write was kept")
    for descriptor in descriptors:
        os.close(descriptor)

    say("a truncation to the same size counts the holes")
    sparse = [os.open(f"{mount}/sparse", os.O_WRONLY | os.O_CREAT) for mount in mounts]
    for i in range(8):
        os.pwrite(sparse[i % 2], b"x" * 4096, i << 20)
    for descriptor in sparse:
        os.close(descriptor)
    os.stat(f"{mounts[0]}/sparse")
    sh("truncate -r sparse sparse", cwd=c.mount)
    check(os.stat(f"{mounts[1]}/sparse").st_blocks == 8 * 8, "the holes count as data")
    sh(["umount", *mounts])
    c.admin("fsck")
