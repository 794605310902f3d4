#!/usr/bin/env python3
"""Each image of `cairn volume backup` restores its snapshot with qemu-img, and `volume diff` lists exactly the changes."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import fcntl
import glob
import json
import os
import subprocess
from collections.abc import Sequence

from harness import CAIRN, SHORT_LEASE, Cluster, check, eventually, need, say, sh

need("qemu-img", "qemu-io", "prlimit", "strace")
KIB, MIB = 1 << 10, 1 << 20


def self_checked() -> bytes:
    """A random block that ends in its own CRC32C. All such blocks have the same checksum."""
    data, crc = os.urandom(4092), 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return data + (crc ^ 0xFFFFFFFF).to_bytes(4, "little")


with Cluster("volume_backup", osds=3, replicas=2, settings=SHORT_LEASE) as c:
    file, out = f"{c.mount}/.volumes/vm", f"{c.root}/out"

    def run(*words: str, under: Sequence[str] = ()) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*under, CAIRN, "volume", *words, "--data", c.data],
                              text=True, capture_output=True, timeout=60, check=False)

    def refused(reason: str, *words: str) -> None:
        done = run(*words)
        check(done.returncode != 0 and reason in done.stderr, f"{words}: {done}")

    def put(offset: int, data: bytes) -> None:
        with open(file, "r+b", buffering=0) as f:
            os.pwrite(f.fileno(), data, offset)
            os.fsync(f.fileno())

    def punch(offset: int, length: int) -> None:
        sh(["fallocate", "--punch-hole", "--offset", str(offset), "--length", str(length), file])

    def own_snapshots() -> list[str]:
        return glob.glob(f"{c.mount}/.volumes/.snap/backup-*")

    def backup(kind: str, *options: str, source: str = "vm", note: str = "") -> tuple[str, int]:
        """Returns the image, and the bytes of data in that image alone."""
        done = run("backup", source, out, *options)
        image = done.stdout.strip()
        check(done.returncode == 0 and image.endswith(f"-{kind}.qcow2"), str(done))
        check(note in done.stderr if note else not done.stderr, done.stderr)
        sh(["qemu-img", "check", image])
        live = "json:" + json.dumps({"driver": "raw", "file": {"filename": file, "locking": "off"}})
        check(sh(["qemu-img", "compare", image, live]) == "Images are identical.\n", "the sizes are equal too")
        check(len(own_snapshots()) == ("@" not in source), f"snapshots: {own_snapshots()}")
        extents = json.loads(sh(["qemu-img", "map", "--output=json", image]))
        return image, sum(e["length"] for e in extents if e["data"] and e["depth"] == 0)

    say("wrong requests are refused")
    refused("no such volume", "backup", "vm", out)
    c.admin("volume", "create", "vm", "1GiB")
    refused("not a directory", "backup", "vm", out)
    os.mkdir(out)
    refused("NAME@SNAPSHOT", "diff", "vm")
    for name in ("none", "", ".", ".."):
        refused("no snapshot of this name", "backup", f"vm@{name}", out)

    say("the second image has only the changes")
    for at in (0, 128 * MIB, 600 * MIB):
        put(at, os.urandom(MIB))
    put(8 * KIB, self_checked())
    c.cairn("snapshot", "create", file, "one")
    check(backup("full")[1] == 3 * MIB, "holes take no space")
    put(8 * KIB, self_checked())
    punch(60 * KIB, 136 * KIB)
    punch(128 * MIB, 64 * MIB)
    put(512 * MIB - 1, b"xy")
    c.cairn("snapshot", "create", os.path.dirname(file), "two")
    check(backup("incr")[1] == 4 * 64 * KIB, "four units have changed")
    ranges = [tuple(r.values()) for r in json.loads(run("diff", "vm@two", "--since", "one", "--json").stdout)["ranges"]]
    check(ranges == [(8 * KIB, 4 * KIB, "data"), (60 * KIB, 136 * KIB, "zero"), (128 * MIB, 64 * MIB, "zero"),
                     (512 * MIB - 4 * KIB, 8 * KIB, "data")], str(ranges))

    say("data that a shrink has cut off does not return")
    for sizes in ([600 * MIB + 500 * KIB, 700 * MIB], [600 * MIB + 12 * KIB], [2048 * MIB]):
        for size in sizes:
            c.admin("volume", "resize", "vm", f"{size // KIB}KiB")
        backup("incr")

    say("a move to an erasure code changes nothing, and an export's writes and discards are found")
    c.admin("pool", "create", "stripes", "--ec", "2+1")
    eventually(c.whole, "the new pool is ready")
    c.admin("pool", "migrate", "default", "stripes")
    check(backup("incr")[1] == 0, "no data")
    uri = c.admin("volume", "export", "vm").split()[0]
    sh(["qemu-io", "-f", "raw", "-d", "unmap", "-cdiscard 256k 300k", "-cwrite -z 600M 8k", "-cwrite 700M 1M", uri])
    sh(["qemu-img", "compare", "-F", "raw", backup("incr")[0], f"{own_snapshots()[0]}/vm"])

    say("a missing link starts a new chain")
    os.truncate(sorted(glob.glob(f"{out}/*"))[1], 100 * KIB)
    backup("full", note="not a whole qcow2")
    c.cairn("snapshot", "create", file, "mine")
    backup("incr", source="vm@mine")
    c.cairn("snapshot", "rm", file, "mine")
    put(0, b"other")
    c.cairn("snapshot", "create", file, "mine")
    backup("full", note="is gone")
    sh(["qemu-io", "-cwrite 0 4k", backup("full", "--full")[0]])
    backup("full", note="opened for writing")

    say("the next backup cleans up after a killed one")
    with open(f"{out}/.vm.series", "rb") as series:
        fcntl.flock(series, fcntl.LOCK_EX)
        refused("another backup", "backup", "vm", out)
    put(0, os.urandom(MIB))
    check(run("backup", "vm", out, under=("prlimit", "--fsize=200000")).returncode == 1, "the disk is full")
    check(len(own_snapshots()) == 1 and not glob.glob(f"{out}/*.new"), "a failed backup leaves nothing")
    run("backup", "vm", out, under=("strace", "-f", "-e", "trace=fsync", "-e", "inject=fsync:signal=KILL"))
    check(len(own_snapshots()) == 2 and glob.glob(f"{out}/*.new"), "the backup was killed")
    check(backup("incr")[1] == MIB and not glob.glob(f"{out}/*.new"), "the chain goes on")
    failed = run("backup", "vm", out, under=("strace", "-f", "-ELSAN_OPTIONS=detect_leaks=0", "--trace=syncfs", "--inject=syncfs:error=EIO"))
    check(failed.returncode == 1, "the image's name is not durable")
    backup("incr")

    say("a restore of the metadata starts a new chain")
    c.down()
    c.admin("mds", "restore", f"{c.data}/backup")
    c.up()
    backup("full", note="restore of the metadata")
