#!/usr/bin/env python3
"""libcairn and its Python package, beside a mount of the same cluster. CAIRN_SEED repeats the random part."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import ctypes
import fcntl
import gc
import multiprocessing
import os
import pickle
import random
import re
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor, wait
from errno import EBADF, EFAULT, EINTR, ENOTCONN, ERANGE
from pathlib import Path
from typing import IO

from harness import CC, Cluster, check, need, say, sh, skip
from library_random import Comparison, outcome
from library_tools import ENVIRONMENT, LIBRARY_DIR, ROOT, cairn, libcairn

CARELESS_USE = """
import concurrent.futures, contextlib, gc, multiprocessing, fsspec, cairn.fsspec
spec = fsspec.filesystem("cairn", mds="storage1:7700")
def work():
    global kept, pool
    pool = concurrent.futures.ThreadPoolExecutor()
    kept = spec.client.open("worker", "w")
    pool.submit(kept.write, "worker")
worker = multiprocessing.Process(target=work)
worker.start()
worker.join()
cycle = [spec.client.open("cycle", "w")]
cycle[0].write("cycle")
cycle.append(cycle)
del cycle
gc.collect()
wrapped = spec.open("wrapped", "w")
wrapped.write("wrapped")
for url in ("cairn://worker", "cairn://worker/*", "cairn://other:7700/worker", "cairn:///"):
    with contextlib.suppress(ValueError):
        spec.rm(url, recursive=True)
"""
FSSPEC_USE = """
import fsspec, cairn.fsspec
with fsspec.open("cairn://storage1:7700/spec/in/a.gz", "wt", compression="gzip") as f:
    f.write("text")
fs, top = fsspec.core.url_to_fs("cairn://storage1:7700/spec")
fs.pipe("/spec/b", b"0123456789")
fs.cp("/spec/b", "/spec/c")
fs.mv("/spec/c", "/spec/in")
fs.mv("/spec/b", "/spec/new/")
assert fs.isfile("/spec/new/b")
fs.client.symlink("in", "/spec/link")
fs.rm("/spec/link", recursive=True)
print(fs.glob("/spec/in/*"), fs.cat_file("/spec/in/c", -3), fs.open("/spec/in/a.gz", "r", compression="gzip").read())
fs.rm(top, recursive=True)
"""
COMPRESSED_BEYOND_QUOTA = """
import errno, os, fsspec, cairn.fsspec
fs = fsspec.filesystem("cairn", mds="storage1:7700")
for name, mode in (("a.gz", "wb"), ("a.bz2", "wt"), ("a.xz", "wb"), ("a.zip", "wb")):
    for directory, size in (("", 100), ("full/", 50_000)):
        data = os.urandom(size).hex() if "t" in mode else os.urandom(size)
        try:
            with fs.open(directory + name, mode, compression="infer") as f:
                f.write(data)
            print(fs.open(directory + name, mode.replace("w", "r"), compression="infer").read() == data)
        except OSError as error:
            print(errno.errorcode.get(error.errno))
"""
INHERITED_MASK = signal.pthread_sigmask(signal.SIG_BLOCK, [])


def equal(got: object, wanted: object) -> None:
    check(got == wanted, f"got {got!r:.300}, wanted {wanted!r:.300}")


def get(path: str) -> bytes:
    with fs.open(path, "rb") as f:
        return f.read()


def put(path: str, data: bytes) -> None:
    with fs.open(path, "wb") as f:
        f.write(data)


def python(program: str) -> str:
    """Debian's interpreter, which has fsspec."""
    return str(sh(["/usr/bin/python3", "-Bc", program.replace("storage1:7700", mds)], env=ENVIRONMENT, timeout=60))


def like_linux() -> None:
    seed = int(os.environ.get("CAIRN_SEED", random.randrange(10**9)))
    with contextlib.chdir(c.root):
        for turn in range(3):
            Comparison(fs, f"random{turn}", seed + turn).run(400)


def coherent_with_a_mount() -> None:
    start = time.monotonic()
    with fs.open_raw("shared", os.O_RDWR | os.O_CREAT) as ours, open(mount / "shared", "r+b", 0) as theirs:
        for size in (10, 5000, (2 << 20) + 1):
            ours.pwrite(data := os.urandom(size), 0)
            equal(os.pread(theirs.fileno(), 3 << 20, 0), data)
            os.pwrite(theirs.fileno(), data := os.urandom(size + 1), 0)
            equal([e.lstat.st_size for e in fs.scandir() if e.name == "shared"], [size + 1])
            equal(ours.pread(3 << 20, 0), data)
        ours.flock(fcntl.LOCK_EX)
        equal(outcome(fcntl.flock, theirs, fcntl.LOCK_SH | fcntl.LOCK_NB), "EAGAIN")
        ours.flock(fcntl.LOCK_UN)
        fcntl.flock(theirs, fcntl.LOCK_SH)
        equal(outcome(ours.flock, fcntl.LOCK_EX | fcntl.LOCK_NB), "EAGAIN")
    check(time.monotonic() - start < 5, "an idle program returns its leases before they lapse")
    equal(fs.exists("moved"), False)
    os.rename(mount / "shared", mount / "moved")
    equal((fs.exists("shared"), fs.stat("moved").st_mtime_ns), (False, os.stat(mount / "moved").st_mtime_ns))
    fs.unlink("moved")
    equal((mount / "moved").exists(), False)
    equal(fs.statfs().bytes_total // 4096, os.statvfs(mount).f_blocks)


def file_objects() -> None:
    with fs.open("text", "x", encoding="utf-8") as f:
        f.write("één\n")
    with fs.open("text", "a+", encoding="utf-8") as f:
        f.write("two\n")
        equal((f.tell(), f.seek(0), list(f)), (10, 0, ["één\n", "two\n"]))
    equal((outcome(fs.open, "text", "x"), outcome(fs.open, "/")), ("EEXIST", "EISDIR"))
    python("import cairn; f = cairn.Filesystem('storage1:7700').open('unclosed', 'w'); f.write('at exit')")
    equal(get("unclosed"), b"at exit")
    garbage = pickle.loads(pickle.dumps(fs)).open("unclosed", "wb")
    garbage.write(b"collected")
    del garbage
    gc.collect()
    equal(get("unclosed"), b"collected")
    equal(python(FSSPEC_USE), "['/spec/in/a.gz', '/spec/in/c'] b'789' text\n")
    equal(fs.exists("spec"), False)
    fs.mkdir("full")
    c.cairn("quota", "set", f"{mount}/full", "--size", "4KiB")
    equal(python(COMPRESSED_BEYOND_QUOTA).split(), ["True", "EDQUOT"] * 4)
    python(CARELESS_USE)
    equal([get(name) for name in ("worker", "cycle", "wrapped")], [b"worker", b"cycle", b"wrapped"])


def views_and_snapshots() -> None:
    c.cairn("view", "create", "kv", f"{mount}/view")
    (mount / "view/key").write_text("value")
    fs.mkdir("dir")
    put("dir/file", b"old")
    fs.symlink("/../view/.cairn", "dir/link")
    equal({outcome(fs.listdir, "view"), outcome(put, "view/key", b""), outcome(fs.listdir, "dir/link"),
           outcome(fs.rename, "dir/file", "view/a"), outcome(fs.rename, "dir", "view"), outcome(fs.rmdir, "view"),
           outcome(fs.removexattr, "view", "user.cairn.kind")}, {"ENOTSUP"})
    equal(outcome(fs.setxattr, "dir", "user.cairn.kind", b"kv 1"), "EPERM")
    equal((mount / "view/key").read_text(), "value")
    c.cairn("snapshot", "create", f"{mount}/dir")
    put("dir/file", b"new")
    kept = next(fs.scandir("dir/.snap")).path + "/file"
    equal((get(kept), outcome(fs.open, kept, "r+"), outcome(fs.unlink, kept)), (b"old", "EROFS", "EROFS"))


def threads() -> None:
    def work(log: IO[bytes], number: int) -> None:
        for turn in range(10):
            log.write(b"%d\n" % (number * 10 + turn))
            put(f"new{number}", bytes([number]) * 100)
            fs.rename(f"new{number}", "latest")
            data = get("latest")
            equal(data, bytes([data[0]]) * 100)

    with fs.open("log", "ab", 0) as log, ThreadPoolExecutor(6) as pool:
        list(pool.map(work, [log] * 6, range(6)))
    equal(sorted(map(int, get("log").split())), list(range(60)))
    statuses = [task.read_text() for task in Path("/proc/self/task").glob("*/status")]
    masks = [int(re.findall(r"SigBlk:\s*(\w+)", text)[0], 16) for text in statuses if "\tlibcairn\n" in text]
    equal([mask >> (signal.SIGINT - 1) & 1 for mask in masks], [1])
    equal(signal.pthread_sigmask(signal.SIG_BLOCK, []), INHERITED_MASK)


def fork() -> None:
    def child(inherited: cairn.RawFile) -> None:
        equal(outcome(inherited.pwrite, b"child", 0), "ENOTCONN")
        inherited.close()
        put("from child", get("from parent"))

    with fs.open_raw("from parent", os.O_RDWR | os.O_CREAT) as inherited:
        inherited.write(b"before")
        worker = multiprocessing.get_context("fork").Process(target=child, args=[inherited], daemon=True)
        worker.start()
        worker.join(30)
        equal(worker.exitcode, 0)
        start = time.monotonic()
        inherited.write(b" after")
    equal((get("from child"), get("from parent")), (b"before", b"before after"))
    check(time.monotonic() - start < 3, "the worker has disconnected")


def c_interface() -> None:
    handle, buffer = ctypes.c_void_p(), ctypes.create_string_buffer(1024)
    one = ctypes.c_size_t(1)
    equal(libcairn.cairn_connect(mds.encode(), None, 0, ctypes.byref(handle)), 0)
    equal((libcairn.cairn_stat(handle, None, buffer), libcairn.cairn_close(handle, 7)), (-EFAULT, -EBADF))
    equal(libcairn.cairn_readlink(handle, b"dir/link", buffer, one), -ERANGE)
    root = libcairn.cairn_open(handle, b"/", os.O_RDONLY, 0)
    for count in [1] * len(os.listdir(mount)) + [0]:
        equal(libcairn.cairn_readdir(handle, root, buffer, one), count)
    with ThreadPoolExecutor(1) as pool, fs.open("log") as holder:
        fs.flock(holder, fcntl.LOCK_EX)
        for disconnects in (False, True):
            fd = libcairn.cairn_open(handle, b"log", os.O_RDONLY, 0)
            locking = pool.submit(libcairn.cairn_flock, handle, fd, fcntl.LOCK_EX)
            check(wait([locking], 0.2).not_done, "the lock waits")
            equal(libcairn.cairn_disconnect(handle) if disconnects else libcairn.cairn_close(handle, fd), 0)
            equal(locking.result(30), -EINTR)
    equal(libcairn.cairn_disconnect(handle), -ENOTCONN)
    exported = sh(["nm", "-Dj", "--defined-only", "--without-symbol-versions", f"{LIBRARY_DIR}/libcairn.so.0"])
    equal(set(exported.split()) - {"CAIRN_0"}, set(re.findall(r"(cairn_\w+)\(", Path(ROOT, "client/api/cairn.h").read_text())))


def failed_connections() -> None:
    key = f"{c.root}/other.key"
    equal((outcome(cairn.Filesystem, ""), outcome(cairn.Filesystem, mds, key)), ("EINVAL", "ENOENT"))
    c.cairn("key", "new", key)
    equal(outcome(cairn.Filesystem, mds, key, 2), "EPERM")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        equal(outcome(cairn.Filesystem, f"127.0.0.1:{silent.getsockname()[1]}", None, 0.2), "EIO")


def manual() -> None:
    page = Path(ROOT, "man/libcairn.3").read_text().replace("\\-", "-").replace("\\&", "").replace("\\e", "\\")
    in_c, in_python = re.findall(r"\.SH (?:EXAMPLE|PYTHON)\n.*?\.EX\n(.*?)\.EE", page, re.S)
    sh([*CC, "-std=c99", "-pedantic", "-Wall", "-Wextra", "-Werror", f"-I{ROOT}/client/api", "-xc", "-",
        f"-L{LIBRARY_DIR}", "-lcairn", "-o", f"{c.root}/example"], input=in_c)
    check("hello 6\n" in sh([f"{c.root}/example", mds], env=ENVIRONMENT, timeout=60), "the example lists its file")
    equal(python(in_python), "loss.csv 16\n")


def killed_daemons() -> None:
    data = os.urandom(300_000)
    with fs.open_raw("survivor", os.O_RDWR | os.O_CREAT) as f, ThreadPoolExecutor(1) as pool:
        f.write(data)
        c.kill("mds")
        c.kill(c.osd_names()[0])
        meanwhile = pool.submit(put, "meanwhile", data)
        c.up()
        f.write(data)
        f.fsync()
        meanwhile.result(60)
    equal(((mount / "survivor").read_bytes(), (mount / "meanwhile").read_bytes()), (data * 2, data))


need(CC[0], "nm")
if os.geteuid() != 0:
    skip("needs root, because the library checks no permissions")
with Cluster("library", osds=2, replicas=2) as c:
    mds, mount = c.status()["mds"][0]["addr"], Path(c.mount)
    with cairn.Filesystem(mds, f"{c.data}/key", timeout=60) as fs:
        for part in (like_linux, coherent_with_a_mount, file_objects, views_and_snapshots, threads, fork, c_interface,
                     failed_connections, manual, killed_daemons):
            say(part.__name__.replace("_", " "))
            part()
