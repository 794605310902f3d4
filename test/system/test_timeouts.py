#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""With `request_timeout`, a removal of data that the MDS applies late must not take later writes with it."""
import errno
import mmap
import os
import signal
from collections.abc import Callable

from harness import SETTINGS, Cluster, error_of, say, sh
from view_tools import equal, read

OLD, NEW = b"o" * 8192, b"n" * 8192


def time_out(fd: int) -> None:
    c.kill("mds", signal.SIGSTOP)
    try:
        equal(error_of(os.ftruncate, fd, 0), errno.EIO)
    finally:
        c.kill("mds", signal.SIGCONT)


def own_write(fd: int) -> None:
    time_out(fd)
    os.pwrite(fd, NEW, 0)


def write_after_reload(fd: int) -> None:
    time_out(fd)
    c.cairn("reload", timed)
    os.pwrite(fd, NEW, 0)


def store_to_mapping(fd: int) -> None:
    with mmap.mmap(fd, len(OLD)) as memory:
        equal(memory[:], OLD)
        time_out(fd)
        os.ftruncate(fd, len(NEW))
        memory[:] = NEW
        memory.flush()


def run(step: Callable[[int], None]) -> None:
    name = step.__name__
    say(name)
    fd = os.open(f"{timed}/{name}", os.O_RDWR | os.O_CREAT)
    try:
        os.write(fd, OLD)
        os.fsync(fd)
        step(fd)
        os.fsync(fd)
        equal(os.pread(fd, 2 * len(NEW), 0), NEW)
    finally:
        os.close(fd)
    equal(read(f"{c.mount}/{name}"), NEW)


# The lease outlasts the pauses of the MDS, so that the mount goes on trusting its chunks.
with Cluster("timeouts", osds=1, replicas=1, osd_size="512MiB", settings=SETTINGS.replace("[mds]", '[mds]\nclient_lease = "20s"')) as c:
    os.mkdir(timed := f"{c.root}/timed")
    c.cairn("mount", c.status()["mds"][0]["addr"], timed, "-o", "request_timeout=2s")
    try:
        for each in (own_write, write_after_reload, store_to_mapping):
            run(each)
    finally:
        sh(["umount", timed])
