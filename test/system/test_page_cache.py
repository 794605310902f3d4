#!/usr/bin/python3
"""A file that is written in whole pages stays in the kernel's cache, and shows neither old data nor an old mtime.

usage: test/system/test_page_cache.py BUILD-DIR
"""
# mypy: allow-untyped-calls
import ctypes
import mmap
import multiprocessing
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

from harness import Cluster, check, say, sh, write

PAGE, PAGES = mmap.PAGESIZE, 16
SIZE = 16 << 20  # the mount does not keep the pages of small files
SECONDS = float(os.environ.get("CAIRN_SECONDS", "1"))
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p  # Python's mmap cannot map more than the size of the file


def page_of(number: int) -> bytes:
    return number.to_bytes(8) + bytes(PAGE - 8)


def number_in(fd: int, index: int) -> int:
    return int.from_bytes(os.pread(fd, 8, index * PAGE))


def cached_pages(memory: mmap.mmap) -> int:
    """Unlike fincore(1), this makes no call of stat(2)."""
    flags = ctypes.create_string_buffer(PAGES)
    check(libc.mincore(ctypes.byref(ctypes.c_char.from_buffer(memory)), len(memory), flags) == 0, "mincore works")
    return sum(flag & 1 for flag in flags.raw)


def pages_stay(fd: int, _far: int) -> None:
    with mmap.mmap(fd, PAGES * PAGE, flags=mmap.MAP_PRIVATE) as memory:
        before = os.fstat(fd).st_mtime_ns
        os.pread(fd, PAGES * PAGE, 0)
        for number in range(1, 5):
            os.pwrite(fd, page_of(number), number * PAGE)
            if number % 2:
                os.fsync(fd)
            check(number_in(fd, number) == number and os.lseek(fd, 0, os.SEEK_END) == SIZE, "the write is there")
        check(cached_pages(memory) == PAGES, f"only {cached_pages(memory)} pages are left")
        check(os.fstat(fd).st_mtime_ns > before, "stat shows the new mtime")


def other_changes_show(fd: int, far: int) -> None:
    direct = os.open(f"/proc/self/fd/{fd}", os.O_RDWR | os.O_DIRECT)
    for number, writer in enumerate([far, direct] * 3, 1):
        os.pwrite(writer, page_of(number), PAGE)
        os.pwrite(fd, page_of(number), 0)
        check(number_in(fd, 0) == number_in(fd, 1) == number, f"change {number} shows")
    os.close(direct)


def racing_readers(fd: int, far: int) -> None:
    written, end = [0] * PAGES, time.monotonic() + SECONDS

    def write_pages(target: int, indexes: range, rest: float) -> None:
        while time.monotonic() < end:
            index = random.choice(indexes)
            os.pwrite(target, page_of(written[index] + 1), index * PAGE)
            check(number_in(target, index) == written[index] + 1, "a writer reads its own write")
            written[index] += 1
            time.sleep(rest)

    def read_pages() -> None:
        while time.monotonic() < end:
            index = random.randrange(PAGES)
            oldest = written[index]
            check(number_in(fd, index) >= oldest, "a read shows each write that has returned")
            if random.random() < 0.2:
                os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)

    with ThreadPoolExecutor() as pool:
        for job in [pool.submit(write_pages, fd, range(2, PAGES), 0), pool.submit(write_pages, far, range(2), 0.05),
                    pool.submit(read_pages), pool.submit(read_pages)]:
            job.result()
    say(f"{sum(written)} writes")


def racing_faults(fd: int, _far: int) -> None:
    """With MADV_RANDOM, a page becomes valid only when its reader runs again, some time after the mount's reply."""
    synchronous, end = os.open(f"/proc/self/fd/{fd}", os.O_RDWR | os.O_DSYNC), time.monotonic() + SECONDS
    with mmap.mmap(fd, 0, prot=mmap.PROT_READ) as memory:
        memory.madvise(mmap.MADV_RANDOM)
        if (reader := os.fork()) == 0:
            os.nice(10)
            try:
                while time.monotonic() < end:
                    time.sleep(random.random() / 1000)
                    os.fstat(fd)
                    _ = memory[0]
            finally:
                os._exit(0)
        while (number := time.monotonic_ns()) < end * 1e9:
            os.pwrite(synchronous, page_of(number), 0)
            check(memory[:PAGE] == page_of(number), "the mapping shows the write")
        os.waitpid(reader, 0)
    os.close(synchronous)


def racing_allocations(fd: int, far: int) -> None:
    """Each worker allocates the next record, and fills it through its mapping. The size is seldom a multiple of a page."""
    def work(target: int) -> None:
        memory = libc.mmap(None, ctypes.c_size_t(2 * SIZE), mmap.PROT_WRITE, mmap.MAP_SHARED, target, ctypes.c_long(0))
        while time.monotonic() < end:
            with taken.get_lock():
                at, taken.value = taken.value, taken.value + len(record)
            os.posix_fallocate(target, at, len(record))
            ctypes.memmove(memory + at, record, len(record))
            time.sleep(random.random() / 250)  # so that the mounts take turns at random

    for target in (fd, far, fd, far):
        os.pwrite(target, b"seen by the other mount", 0)
    fork = multiprocessing.get_context("fork")
    record, taken, end = b"r" * 100, fork.Value("q", SIZE), time.monotonic() + 2 * SECONDS
    workers = [fork.Process(target=work, args=[target]) for target in [fd, far] * 4]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    wrong = [at for at in range(SIZE, taken.value, len(record)) if os.pread(fd, len(record), at) != record]
    check(not wrong and not any(worker.exitcode for worker in workers), f"the records at {wrong} are damaged")


with Cluster("page_cache", osds=1, replicas=1, osd_size="512MiB") as c:
    second = c.root + "/second"
    os.mkdir(second)
    c.cairn("mount", c.status()["mds"][0]["addr"], second)
    for part in (pages_stay, other_changes_show, racing_readers, racing_faults, racing_allocations):
        say(part.__name__)
        write(f"{c.mount}/{part.__name__}", bytes(PAGES * PAGE))
        os.truncate(f"{c.mount}/{part.__name__}", SIZE)
        with open(f"{second}/{part.__name__}", "r+b") as remote, open(f"{c.mount}/{part.__name__}", "r+b") as local:
            os.posix_fadvise(local.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
            part(local.fileno(), remote.fileno())
    sh(["umount", second])
