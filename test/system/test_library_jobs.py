#!/usr/bin/env python3
"""What jobs without a mount need of libcairn: options, many reads in one call, and counters."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import ctypes
import multiprocessing
import os
import pickle
import random
import re
import signal
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from errno import ECANCELED, EFAULT, EINVAL, EIO, EISDIR, ENOENT
from pathlib import Path
from typing import Any

from harness import SETTINGS, Cluster, check, eventually, say, sh, skip
from library_random import Comparison, outcome
from library_tools import ENVIRONMENT, ROOT, cairn, libcairn
from view_tools import equal

LARGE = os.urandom((2 << 20) + 5)
FILES = {f"/set/{number}": os.urandom(number * 100) for number in range(80)}
# Leases must not lapse while a daemon is stopped.
LONG_LEASES = SETTINGS.replace("[mds]", '[mds]\nclient_lease = "30s"\nosd_lease = "30s"')
FSSPEC_USE = """
import concurrent.futures, errno, itertools, pickle, sys, fsspec, cairn.fsspec
fs = pickle.loads(pickle.dumps(fsspec.filesystem("cairn", mds=sys.argv[1] + ":/set", ro=True, auto_mkdir=True)))
data = fs.cat("1")
assert fs.cat("7*", start=3) == fsspec.AbstractFileSystem.cat(fs, "7*", start=3)
assert fs.cat(["1", "no"], on_error="omit") == {"/1": data}
assert isinstance(fs.cat(["1", "no"], on_error="return", end=-1)["/no"], FileNotFoundError)
starts, ends = zip(*itertools.product((None, 0, 7, 500, -7, -500), repeat=2))
assert fs.cat_ranges(["1"] * 36, starts, ends) == [data[start:end] for start, end in zip(starts, ends)]
for call in (lambda: fs.cat(["1", "no"]), lambda: fs.rm("1")):
    try:
        call()
    except OSError as error:
        print(error.strerror)
def ending(function, *arguments, **options):
    try:
        return type(function(*arguments, **options))
    except OSError as error:
        return error.errno
assert ending(fs.cat_ranges, ["no"], [0], [1]) == ending(fsspec.AbstractFileSystem.cat_ranges, fs, ["no"], [0], [1])
other = concurrent.futures.ThreadPoolExecutor().submit(type(fs), **fs.storage_options).result()
assert other.client is fs.client is not type(fs)(**fs.storage_options, skip_instance_cache=True).client
other.client.close()
assert fs.cat("1") == data
fs.client.read_many = lambda *_, **__: [OSError(errno.ECANCELED, "")]
for many in (fs.cat, fs.get_mapper("/").getitems):
    assert ending(many, ["1"], on_error="omit") == errno.ECANCELED
"""


def connect(top: str = "", **options: Any) -> cairn.Filesystem:
    return cairn.Filesystem(mds + top, poll="0s", **options)


def put(through: cairn.Filesystem, path: str, data: bytes) -> None:
    with through.open(path, "wb") as f:
        f.write(data)


def refused(text: str, function: Callable[..., object], *arguments: object, **options: object) -> None:
    try:
        function(*arguments, **options)
    except (OSError, TypeError, ValueError, OverflowError) as error:
        check(text in str(error), f"{error} lacks: {text}")
    else:
        check(False, f"{arguments} {options} is accepted")


@contextlib.contextmanager
def stopped(daemon: str) -> Iterator[None]:
    os.kill(pid := c.pid(daemon), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def bad_options() -> None:
    refused('option cache_bytes = "1": ', connect, cache_bytes=1)
    refused('"ro=no" is not an option', connect, ro="no")
    refused("'read_only' is not an option", connect, read_only=True)
    refused("without commas", connect, read_near="auto,rw")
    refused("rack:NAME", connect, read_near="here")
    refused("with a timeout", connect, batch=True, timeout=5)
    refused("another disk_cache", connect, disk_cache=f"{c.data}/key")
    equal(libcairn.cairn_connect_with(mds.encode(), None, 0, b"nocase", ctypes.byref(ctypes.c_void_p())), -EINVAL)
    names = set(re.findall(r"\w+", cairn._native.last_error().partition(":")[2]))
    equal(names, cairn._options.NAMES)
    equal(names - set(re.findall(r"\w+", Path(ROOT, "man/libcairn.3").read_text())), set())


def batch() -> None:
    with connect(batch=True) as ours, ThreadPoolExecutor(1) as pool:
        ours.mkdir("set")
        for path, data in FILES.items():
            put(ours, path, data)
        put(ours, "large", LARGE)
        directory = ours.open_raw("set", os.O_RDONLY)
        for sync in (ours.sync, directory.fsync):
            put(ours, "set/gone", b"")
            ours.sync()
            with stopped("mds"):
                pool.submit(ours.unlink, "set/gone").result(30)
                check(wait([syncing := pool.submit(sync)], 0.1).not_done, "a sync waits for the MDS")
            syncing.result(30)
        with contextlib.chdir(c.root):
            Comparison(ours, "random", int(os.environ.get("CAIRN_SEED", random.randrange(10**9)))).run(300)


def read_only() -> None:
    before = fs.stat("set/9").st_atime_ns
    with connect(ro=True) as ours:
        equal(ours.read_many(["set/9"]), [FILES["/set/9"]])
        ours.makedirs("set", exist_ok=True)
        changes: list[tuple[Any, ...]] = [
            ("mkdir", "new"), ("rmdir", "set"), ("unlink", "large"), ("rename", "large", "new"), ("utime", "large"),
            ("link", "large", "new"), ("symlink", "large", "new"), ("truncate", "large", 0), ("chmod", "large", 0),
            ("chown", "large", 1, 1), ("setxattr", "large", "user.a", b""), ("removexattr", "large", "user.a"),
            ("open", "large", "a"), ("open_raw", "large", os.O_TRUNC), ("open_raw", "new", os.O_CREAT)]
        for name, *arguments in changes:
            equal((name, outcome(getattr(ours, name), *arguments)), (name, "EROFS"))
    equal(fs.stat("set/9").st_atime_ns, before)


def subdirectory() -> None:
    fs.symlink("/../1", "set/link")
    with connect(":/set") as ours:
        equal(ours.read_many(["/1", "../1", "link"]), [FILES["/set/1"]] * 3)
    c.cairn("view", "create", "kv", f"{c.mount}/view")
    for top, text in {":/no": "does not exist", ":/set/link": "not a directory", "/set": "HOST:PORT:/PATH",
                      ":/view": "is a view", ":/view/.cairn": "is a view"}.items():
        refused(text, connect, top)
    fs.mkdir("realm")
    c.admin("key", "create", "tenant", key := f"{c.root}/tenant.key", "--dir", "/realm")
    fs.makedirs("realm/in/side")
    with connect(":/in", key_file=key) as ours:
        equal(ours.listdir(), ["side"])
    refused("batch needs a key", connect, key_file=key, batch=True)


def limits() -> None:
    with connect(iops_limit=100) as ours:
        start = time.monotonic()
        ours.read_many(list(FILES)[:45])
        check(time.monotonic() - start > 0.25, "the limit delays the reads")


def parallel() -> None:
    with connect(parallel=True) as one, connect(parallel=True) as two, ThreadPoolExecutor(1) as pool:
        files = [each.open_raw("striped", os.O_WRONLY | os.O_CREAT) for each in (one, two)]

        def stripes(numbers: range) -> None:
            for number in numbers:
                files[number % 2].pwrite(LARGE[number * 100:][:100], number * 100)

        stripes(range(10))
        with stopped("mds"):  # writers that take turns would wait
            pool.submit(stripes, range(10, 20)).result(30)
        equal(fs.read_many(["striped"]), [LARGE[:2000]])


def disk_cache() -> None:
    def work(warm: bool) -> None:
        with ThreadPoolExecutor(3) as pool:  # the threads take one slot
            list(pool.map(ours.stat, ["set"] * 3))
        equal(ours.read_many(FILES), list(FILES.values()))
        counters = ours.counters()
        equal((counters["disk_cache_hit_bytes"] > 0, counters["disk_cache_miss_bytes"] > 0), (warm, not warm))
        together.wait(30)

    forking = multiprocessing.get_context("fork")
    together = forking.Barrier(2)
    c.cairn("key", "new", "--disk", f"{c.root}/disk.key")
    with contextlib.chdir(c.root):
        with connect(disk_cache=Path("cache"), disk_cache_bytes="64MiB", disk_cache_key="disk.key") as first:
            ours: cairn.Filesystem = pickle.loads(pickle.dumps(first))
    for warm in (False, True):
        workers = [forking.Process(target=work, args=(warm,)) for _ in range(2)]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join(60)
            equal(worker.exitcode, 0)
    equal(sorted(os.listdir(f"{c.root}/cache")), ["libcairn-0-0", "libcairn-0-1"])
    refused("is encrypted", connect, disk_cache=f"{c.root}/cache")
    put(fs, "set/2", data := os.urandom(200))
    with ours:
        equal(ours.read_many(["set/2"]), [data])
    for slot in Path(c.root, "cache").iterdir():
        os.chown(slot, 1, 1)
    connect(disk_cache=f"{c.root}/cache", disk_cache_bytes="64MiB").close()


def many_reads() -> None:
    ranges = [("large", offset, length) for offset in (0, 5, (1 << 20) - 3, 2**63 - 1, -9, -2**63)
              for length in (0, 70, 1 << 20, None)]
    check(fs.read_many(ranges, concurrency=3) == [LARGE[offset:][:length] for _, offset, length in ranges], "ranges")
    equal(fs.read_many([]), [])
    mixed = fs.read_many(["no", "set/1", "set", "set/0"], return_errors=True)
    equal([getattr(one, "errno", one) for one in mixed], [ENOENT, FILES["/set/1"], EISDIR, b""])
    refused("\"no\" does not exist: 'no/file'", fs.read_many, ["large", "no/file", "/"])
    refused("takes a list", fs.read_many, "large")
    refused("negative", fs.read_many, [("large", 0, -1)])
    refused("out of range", fs.read_many, [("large", 2**64, 1)])
    refused("at most 1024", fs.read_many, ["large"], concurrency=1025)
    buffer = ctypes.create_string_buffer(5)
    reads = (cairn._native.Read * 2)(cairn._native.Read(b"large", 1, 4, ctypes.addressof(buffer)))
    equal(cairn._native.call("read_many", fs._connection().handle, reads, 2, 0), 1)
    equal(([read.result for read in reads], buffer.raw), ([4, -EFAULT], LARGE[1:5] + b"\0"))
    equal(sh(["/usr/bin/python3", "-Bc", FSSPEC_USE, mds], env=ENVIRONMENT, timeout=60),
          '"no" does not exist\nthe connection has the option ro\n')


def reads_in_an_outage() -> None:
    def impatient() -> cairn.Filesystem | None:
        with contextlib.suppress(OSError):  # the timeout also limits the connect
            return connect(timeout=2)
        return None

    with eventually(impatient, "a connection") as ours, stopped(c.osd_names()[0]):
        failed = ours.read_many([("large", 8192, 1)] * 50, concurrency=2, return_errors=True)
    equal([getattr(one, "errno", one) for one in failed], [EIO] * 2 + [ECANCELED] * 48)


if os.geteuid() != 0:
    skip("needs root, because the library checks no permissions")
with Cluster("library_jobs", osds=1, replicas=1, osd_size="512MiB", settings=LONG_LEASES) as c:
    mds = c.status()["mds"][0]["addr"]
    with connect() as fs:
        for part in (bad_options, batch, read_only, subdirectory, limits, parallel, disk_cache, many_reads,
                     reads_in_an_outage):
            say(part.__name__.replace("_", " "))
            part()
