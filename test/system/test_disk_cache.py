#!/usr/bin/env python3
"""The disk cache of a mount: it outlasts the mount, and never serves old or damaged bytes. With a key, it stores no plain bytes."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import json
import mmap
import os
import random
import signal
import subprocess
from collections.abc import Iterator

from harness import CAIRN, Cluster, check, say, write
from view_tools import read

MIB = 1 << 20
BLOCK = 4096
DICE = random.Random(1)
SIZES = {"small": 10, "medium": 300_001, "large": 9 * MIB + 5}


def mount_command(cluster: Cluster, name: str, options: str) -> list[str]:
    os.makedirs(f"{cluster.root}/{name}", exist_ok=True)
    return [CAIRN, "mount", "-f", "--ready-fd", "1", "-o", options + ",log_level=warning",
            cluster.status()["mds"][0]["addr"], f"{cluster.root}/{name}"]


@contextlib.contextmanager
def mounted(cluster: Cluster, name: str, options: str) -> Iterator[tuple[str, subprocess.Popen[bytes]]]:
    command = mount_command(cluster, name, options)
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            check(process.stdout and process.stdout.readline() == b"ready\n", f"{name} is mounted")
            yield command[-1], process
        finally:
            subprocess.run(["umount", "-l", command[-1]], capture_output=True, check=False)


def cache_options(cluster: Cluster) -> str:
    return f"disk_cache={cluster.root}/cache,disk_cache_bytes=128MiB"


def read_all(cluster: Cluster, files: dict[str, bytes], more: str = "") -> dict[str, int]:
    """Verifies the files through a new mount, and returns the counters of its cache."""
    with mounted(cluster, "reader", cache_options(cluster) + more) as (top, _):
        for name, data in files.items():
            check(read(f"{top}/{name}") == data, f"{name} has its current bytes")
        return dict(json.loads(cluster.cairn("cache", top, "--json")))


def write_and_die(cluster: Cluster, files: dict[str, bytes], name: str) -> None:
    """Changes a file at the OSDs, but not at the MDS. A handle's first write is committed for the audit trail."""
    with mounted(cluster, "writer", "flush_age=600s") as (top, process), mmap.mmap(-1, BLOCK) as block:
        fd = os.open(f"{top}/{name}", os.O_WRONLY | os.O_DIRECT)
        block[:] = files[name][:BLOCK]
        os.pwrite(fd, block, 0)
        read_all(cluster, files)
        block[:] = DICE.randbytes(BLOCK)
        os.pwrite(fd, block, 0)
        files[name] = block[:] + files[name][BLOCK:]
        process.kill()
        process.wait()
        with contextlib.suppress(OSError):
            os.close(fd)


def refused(command: list[str], words: str) -> None:
    told = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    check(told.returncode == 1 and words in told.stderr, f"{command} is refused with '{words}': {told.stderr}")


def reveals(path: str, files: dict[str, bytes]) -> bool:
    """Whether a block of the cache file begins like a summary, or like a block of the files."""
    starts = {b"CairnDC1"} | {data[at:at + 8] for data in files.values() for at in range(0, len(data), BLOCK)}
    with open(path, "rb") as cache:
        return any(block[:8] in starts for block in iter(lambda: cache.read(BLOCK), b""))


def flip(path: str, offset: int) -> None:
    with open(path, "r+b") as cache:
        os.pwrite(cache.fileno(), bytes([os.pread(cache.fileno(), 1, offset)[0] ^ 1]), offset)


with Cluster("disk_cache", osds=1, replicas=1, osd_size="512MiB") as c:
    expected = {name: DICE.randbytes(size) for name, size in SIZES.items()}
    for file, content in expected.items():
        write(f"{c.mount}/{file}", content)
    check(read_all(c, expected)["miss_bytes"] >= sum(SIZES.values()), "the first mount reads from the OSD")

    say("the next mount needs no OSD")
    c.kill(c.osd_names()[0], signal.SIGSTOP)
    check(read_all(c, expected)["miss_bytes"] == 0, "all reads are hits")
    c.kill(c.osd_names()[0], signal.SIGCONT)

    say("a change is noticed, even with the same size and mtime")
    before = os.stat(f"{c.mount}/small")
    expected["small"] = DICE.randbytes(SIZES["small"])
    write(f"{c.mount}/small", expected["small"])
    os.utime(f"{c.mount}/small", ns=(before.st_atime_ns, before.st_mtime_ns))
    check(read_all(c, expected)["miss_bytes"] == BLOCK, "only the changed file is read again")

    say("a writer dies before its commit")
    write_and_die(c, expected, "medium")
    check(0 < read_all(c, expected)["miss_bytes"] < MIB, "only the writer's file is read again")

    say("so does the MDS, and forgets the writer's lease")
    write_and_die(c, expected, "large")
    for _ in range(2):
        c.kill("mds")
        c.up()
        read_all(c, expected)

    say("damage is read from the OSD, and replaced")
    with open(f"{c.root}/cache/cairn-disk-cache", "r+b") as f, mmap.mmap(f.fileno(), 0) as stored:
        while (at := stored.find(expected["large"][5 * MIB:5 * MIB + 32], 0)) >= 0:
            stored[at] ^= 1
        stored.flush()
    check(read_all(c, expected)["errors"] == 1, "the damage is counted")
    check(read_all(c, expected)["miss_bytes"] == 0, "the cache is whole again")

    say("bad settings")
    refused([CAIRN, "cache", c.mount], "-o disk_cache=DIR")
    refused(mount_command(c, "other", "disk_cache=/dev/null"), "not a directory")
    with mounted(c, "reader", cache_options(c)):
        refused(mount_command(c, "other", cache_options(c)), "a disk_cache of its own")

    say("with a key, the plain cache is overwritten, and the new one reveals nothing")
    cache_file, moved, key = f"{c.root}/cache/cairn-disk-cache", f"{c.root}/moved", f"{c.root}/cache.key"
    keyed = f",disk_cache_key={key}"
    refused(mount_command(c, "other", cache_options(c) + keyed), "cairn key new --disk")
    c.cairn("key", "new", "--disk", key)
    os.rename(cache_file, moved)
    for kind in ("--symbolic", "--physical"):
        subprocess.run(["ln", kind, moved, cache_file], check=True)
        refused(mount_command(c, "other", cache_options(c) + keyed), "link, so it must not be overwritten")
        os.unlink(cache_file)
    os.rename(moved, cache_file)
    plain = f"/proc/self/fd/{os.open(cache_file, os.O_RDONLY)}"  # keeps the blocks that the mount frees
    check(reveals(plain, expected), "the plain cache shows the data")
    check(read_all(c, expected, keyed)["hit_bytes"] == 0, "the cache starts empty")
    check(not reveals(plain, expected) and not reveals(cache_file, expected), "no plain block is left")
    refused(mount_command(c, "other", cache_options(c)), "is encrypted")
    check(read_all(c, expected, keyed)["miss_bytes"] == 0, "the encrypted cache outlasts the mount")

    say("damage and a new key give misses")
    flip(cache_file, 5 * MIB)
    check(read_all(c, expected, keyed)["errors"] > 0, "damaged data is noticed")
    flip(cache_file, 128 * MIB + 40)
    check(read_all(c, expected, keyed)["hit_bytes"] == 0, "a damaged key header empties the cache")
    c.cairn("key", "rotate", key)
    check(read_all(c, expected, keyed)["hit_bytes"] == 0, "so does a new key")
