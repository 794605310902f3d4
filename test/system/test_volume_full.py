#!/usr/bin/env python3
"""Thin volumes in a full pool: a guest gets ENOSPC and can trim, and the pool keeps all its copies."""
import errno
import json
import os
import subprocess

from harness import Cluster, check, error_of, need, say, write

MIB = 1 << 20
STEP = 64 << 10
need("qemu-io")


def guest(volume: str, *commands: str) -> list[bool]:
    """Runs commands of qemu-io. Returns for each whether it succeeded; the only failure allowed is ENOSPC."""
    words = ["qemu-io", "-f", "raw", "-t", "none", "-d", "unmap", *(f"-c{command}" for command in commands), uris[volume]]
    told = subprocess.run(words, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60, check=False).stdout
    results = [line for line in told.splitlines() if " ops; " not in line]
    check(len(results) == len(commands) and all(" bytes at " in line or "No space left" in line for line in results), told)
    return [" bytes at " in line for line in results]


def stored(volume: str) -> bytes:
    with open(f"{c.mount}/.volumes/{volume}", "rb") as f:
        return f.read()


with Cluster("volume_full", osds=3, replicas=3, osd_size="512MiB") as c:
    c.admin("pool", "create", "coded", "--ec", "2+1")
    old = os.urandom(8 * MIB)
    pools = {"plain": "default", "striped": "coded"} | {f"vm{n}": "default" for n in range(11)}
    for name, pool in pools.items():
        if name.startswith("vm") and name != "vm0":
            c.admin("volume", "clone", "vm0", name)
            continue
        c.admin("volume", "create", name, "8MiB", "--pool", pool)
        with open(f"{c.mount}/.volumes/{name}", "r+b") as volume_file:
            volume_file.write(old)
    c.admin("volume", "clone", "striped", "copy")
    uris = {name: c.admin("volume", "export", name).splitlines()[0] for name in pools}
    write(f"{c.mount}/filler", b"")
    with open(f"{c.mount}/filler", "r+b") as filler:
        taken = 0
        for step in (8 * MIB, STEP):
            while not (error := error_of(os.posix_fallocate, filler.fileno(), taken, step)):
                taken += step
    check(error == errno.ENOSPC, "the pool is full")

    say("a trim that needs room does not fail")
    check(guest("striped", "discard 4k 4k") == [True], "the guest gets no error")
    check(stored("copy") == old, "the clone keeps its data")

    say("overwrites of shared blocks get ENOSPC, also if only the primary has room")
    chunk, = json.loads(c.cairn("stat", f"{c.mount}/.volumes/vm0", "--json"))["chunks"]
    c.admin("osd", "grow", str(chunk["osds"][0]), "--size", "768MiB")
    refused = 0
    for name in (f"vm{n}" for n in range(1, 11)):
        done = guest(name, *(f"write -P 7 {at}M 1M" for at in range(8)))
        expected = b"".join(b"\7" * MIB if ok else old[at * MIB:(at + 1) * MIB] for at, ok in enumerate(done))
        check(stored(name) == expected, f"{name} has the answered writes, and no refused one: {done}")
        refused += done.count(False)
    check(refused > 0 and c.whole() and stored("vm0") == old, f"{refused} writes were refused, and every group has its copies")

    say("zeroing with NO_HOLE keeps the blocks")
    check(guest("plain", "write -z 0 5M", "write -P 7 0 1M") == [True, True], "neither request needs room")
    check(stored("plain") == b"\7" * MIB + bytes(4 * MIB) + old[5 * MIB:], "the volume has the expected contents")

    say("the writes succeed when there is room")
    os.remove(f"{c.mount}/filler")
    check(guest("vm10", "write -P 8 0 8M") == [True] and stored("vm10") == b"\10" * 8 * MIB, "no error has stayed")
    c.down()
    c.check_stores()
