#!/usr/bin/env python3
"""`cairn dedupe` frees the space of equal data, and changes no file."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import errno
import itertools
import json
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import stores
from harness import CAIRN, CAIRN_MDS, Cluster, check, eventually, fingerprint, same, say, sh, write

BLOCK, MIB = 4096, 1 << 20
CHUNK = 64 * MIB
CRC32C_POLYNOMIAL = 0x105EC76F1


def dedupe(*words: str | Path) -> Any:
    return json.loads(c.cairn("dedupe", "--json", "--share", "100", *words))


def names(entries: Any) -> set[str]:
    return {Path(entry["path"]).name for entry in entries}


def used() -> int:
    return sum(osd["bytes_used"] for osd in c.status()["osds"])


def directory(name: str, pool: str = "default") -> Path:
    path = Path(c.mount) / name
    path.mkdir()
    c.cairn("layout", "set", path, "--pool", pool)
    return path


def patch(path: Path, offset: int, data: bytes) -> None:
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), data, offset)
        os.fsync(file.fileno())


def stored(path: Path) -> bytes:
    """Reads through the second mount, which has not cached the writes."""
    return (other / path.relative_to(c.mount)).read_bytes()


def frees_space(pool: str, overhead: float) -> None:
    top, data = directory(pool, pool), os.urandom(5 * MIB + 1)
    before = used()
    for name in ("first", "second", "protected", "nearly"):
        write(top / name, data)
    patch(top / "nearly", 4 * MIB + 5, b"differs")
    for name in ("small", "small too"):
        write(top / name, data[:100])
    os.link(top / "first", top / "link")
    sh(["chattr", "+i", top / "protected"])
    c.cairn("tier", "pin", top, "--pool", pool)
    c.cairn("snapshot", "create", top, "old")
    eventually(lambda: used() >= before + 20 * MIB * overhead, "the OSDs report the files")
    files, ctime = fingerprint(top), (top / "second").stat().st_ctime_ns

    check(dedupe(top, "--min-age", "1h")["files_examined"] == 0, "new files were examined")
    dry, done = dedupe(top, "--dry-run"), dedupe(top, top / "second")
    for result in (dry, done):
        check(names(result["duplicates"]) == {"second", "protected"} and not result["skipped"], f"{result}")
        check(result["bytes_freed"] // MIB == 10, f"{result}")
        check((result["files_examined"], result["files_left_out"]) == (4, 2), f"{result}")
    eventually(lambda: used() < before + 11 * MIB * overhead, "the space is free, in spite of the snapshot")
    again = dedupe(top)
    check(again["files"] == 0 and again["bytes_shared_before"] == done["bytes_freed"], f"{again}")
    same(files, fingerprint(other / pool), "after the deduplication")
    check((top / "second").stat().st_ctime_ns == ctime and not c.cairn("snapshot", "diff", top, "old"), "a change shows")

    patch(top / "first", 0, b"1")
    patch(top / "second", 0, b"2")
    check([stored(top / name) for name in ("first", "second", "protected", ".snap/old/second")]
          == [b"1" + data[1:], b"2" + data[1:], data, data], "a write reached another file")


def parts_of_files() -> None:
    """Chunks match at any index. A chunk that only seems equal does not keep the other chunks of its file apart."""
    top, data, more = directory("parts"), os.urandom(8 * BLOCK), os.urandom(8 * BLOCK)
    same_checksum = (int.from_bytes(data[:5], "little") ^ CRC32C_POLYNOMIAL).to_bytes(5, "little") + data[5:]
    for name, chunks in {"first": (more, data), "second": (same_checksum, more)}.items():
        write(top / name, chunks[0])
        patch(top / name, CHUNK, chunks[1])
        os.truncate(top / name, 2 * CHUNK)
    done = dedupe(top)
    check(done["bytes_freed"] == len(more) and "found a difference" in done["skipped"][0]["why"], f"{done}")
    with open(other / "parts/second", "rb") as file:
        check([os.pread(file.fileno(), len(data), at) for at in (0, CHUNK)] == [same_checksum, more], "the file has changed")


def zeros_in_a_snapshot() -> None:
    top = directory("zeros")
    for name in ("first", "second"):
        write(top / name, bytes(MIB))
    c.cairn("snapshot", "create", top, "old")
    check(dedupe(top)["bytes_freed"] == MIB and stored(top / ".snap/old/second") == bytes(MIB), "the zeros are shared")


def hidden_differences() -> None:
    top, data = directory("hidden"), os.urandom(16 * BLOCK)
    for name in ("plain", "reserving"):
        write(top / name, data)
    sh(["fallocate", "--keep-size", "--length", "1MiB", top / "reserving"])
    write(top / "shortened", data + b"only in the snapshot")
    c.cairn("snapshot", "create", top, "long")
    os.truncate(top / "shortened", len(data))
    check("reserving" not in names(dedupe(top)["duplicates"]), "reserved space was given up")
    check(stored(top / ".snap/long/shortened") == data + b"only in the snapshot", "the snapshot has changed")


def damaged_original() -> None:
    """Reads go to the primary, so they miss the damage of the other copy."""
    top, data = directory("damaged"), os.urandom(MIB)
    write(top / "first", data)
    secondary = json.loads(c.cairn("stat", "--json", top / "first"))["chunks"][0]["osds"][1]
    check(stores.flip(f"{c.data}/osd{secondary}/block", data[-BLOCK:]), "the OSD holds the block")
    write(top / "second", data)
    result = subprocess.run([CAIRN, "dedupe", top], text=True, capture_output=True, check=False)
    blame = f"first): skipped: its original is damaged (osd.{secondary}"
    check(result.returncode == 1 and blame in result.stdout, f"{result}")
    (top / "first").unlink()


def two_families() -> None:
    """Each file shares its blocks with one other file already."""
    top, data = directory("families"), os.urandom(16 * BLOCK)
    groups = set()
    for name in ("a", "b"):
        write(top / name, data)
        write(top / f"{name}2", data)
        check(dedupe(top / name, top / f"{name}2")["files"] == 1, "two named files stay apart")
        groups.add(json.loads(c.cairn("stat", "--json", top / name))["chunks"][0]["pg"])
    done = dedupe(top)
    check((done["files"], done["bytes_freed"]) == ((2, len(data)) if len(groups) == 2 else (0, 0)), f"{done}")


def beside_a_writer() -> None:
    top, stop = directory("busy"), threading.Event()
    files = {top / str(number): os.urandom(8 * BLOCK) for number in range(12)}

    def keep_writing() -> None:
        while not stop.is_set():
            data = os.urandom(8 * BLOCK)
            for path in files:
                check(stored(path) == files[path], f"{path} has lost a write, or has another file's")
                patch(path, 0, data)
                files[path] = data

    for path, data in files.items():
        write(path, data)
    with ThreadPoolExecutor() as threads:
        writer = threads.submit(keep_writing)
        try:
            for _ in range(10):
                eventually(lambda: writer.done() or dedupe(top)["files"], "a file is deduplicated between two writes")
        finally:
            stop.set()
        writer.result()


def full_pool() -> None:
    top, data, before = directory("full"), os.urandom(MIB), used()
    for number in range(24):
        write(top / str(number), data)
    try:
        for number in itertools.count():
            with open(top / f"reserved {number}", "wb") as file:
                os.posix_fallocate(file.fileno(), 0, 8 * MIB)
    except OSError as error:
        check(error.errno == errno.ENOSPC, f"{error}")
    with subprocess.Popen([CAIRN, "dedupe", "--share", "100", top], stdout=subprocess.PIPE) as killed:
        check(killed.stdout and b"as in" in killed.stdout.readline(), "the first run has replaced no file")
        killed.kill()
    dedupe(top)
    for path in (top / "0", *top.glob("reserved*")):
        path.unlink()
    eventually(lambda: used() < before + 4 * MIB, "the files take the space of one")
    check(all(stored(top / str(n)) == data for n in range(1, 24)), "a file has changed")


def keys() -> None:
    top = directory("keys")
    for name in ("first", "second"):
        write(top / name, b"x" * MIB)
    for role, text in (("mount", "admin"), ("admin", "freed 1 MiB")):
        c.admin("key", "create", f"{role}-key", f"{c.root}/{role}.key", "--role", role)
        result = subprocess.run([CAIRN, "dedupe", "--key", f"{role}.key", top], cwd=c.root, text=True, capture_output=True)
        check((result.returncode == 0) == (role == "admin") and text in result.stdout + result.stderr, f"{result}")


def refusals() -> None:
    for path, text in ((c.data, "not on a mounted Cairn"), (f"{c.mount}/default/.snap/old", "inside a snapshot")):
        result = subprocess.run([CAIRN, "dedupe", path], text=True, capture_output=True, check=False)
        check(result.returncode == 1 and text in result.stderr, f"{path}: {result}")


with Cluster("dedupe", replicas=2, osd_size="512MiB") as c:
    other = Path(c.root) / "other"
    other.mkdir()
    c.cairn("mount", c.status()["mds"][0]["addr"], other)
    c.admin("pool", "create", "coded", "--ec", "2+1", "--groups", "12")
    eventually(c.whole, "the pools are ready")
    frees_space("default", 2)
    frees_space("coded", 1.5)
    for part in (parts_of_files, zeros_in_a_snapshot, hidden_differences, damaged_original, two_families, beside_a_writer,
                 keys, full_pool, refusals):
        say(part.__name__)
        part()
    sh(["umount", other])
    c.admin("fsck")
    c.down()
    sh([CAIRN_MDS, "--inspect", f"{c.data}/mds"])
    c.check_stores()
