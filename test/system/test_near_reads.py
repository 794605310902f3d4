#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""With read_near, data does not cross the far link. Reads stay right when the near OSD is damaged, stopped or killed."""
import mmap
import os
import random
import signal
import subprocess

import stores
from harness import CAIRN, check, eventually, need, say, sh, write
from two_sites import TwoSites

SIZE = 256 << 10
need("ip", "nsenter")

with TwoSites("near_reads", "size=512MiB", "wal_bytes=32MiB") as c:
    files: dict[str, bytes] = {}

    def store(*names: str) -> None:
        for name in names:
            files[name] = random.randbytes(SIZE)
            write(f"{c.mounts['plain']}/{name}", files[name])

    def verify(mount: str, *names: str) -> int:
        """Reads the files past all caches. Returns the bytes that crossed the cable."""
        before = c.cable_bytes()
        for name in names:
            with open(os.open(f"{c.mounts[mount]}/{name}", os.O_RDONLY | os.O_DIRECT), "rb", 0) as f, mmap.mmap(-1, SIZE) as got:
                check(f.readinto(got) == SIZE and got[:] == files[name], f"{mount}: the contents of {name}")
        return int(c.cable_bytes() - before)

    say("the near copy sends the data")
    store(*map(str, range(24)))
    far = [name for name in files if verify("plain", name) > SIZE]
    check(far, "some files have their primary at the far end")
    check(verify("near", *far) < len(far) * SIZE / 10, "little crosses the cable")
    check(c.counter("here", "near_read_bytes") >= SIZE and c.counter("there", "near_read_bytes") == 0, "the metric shows it")

    say("a damaged near copy is repaired")
    block = files[far[0]][8192:12288]
    check(stores.flip(f"{c.root}/here/block", block), "the near OSD holds the block")
    check(verify("near", far[0]) > SIZE and c.counter("there", "near_fallbacks") > 0, "the primary sends the data")
    eventually(lambda: verify("near", far[0]) < SIZE / 10, "the near copy sends the data again")

    say("the near OSD is killed, and misses writes")
    c.processes["here"].kill()
    c.processes["here"].wait()
    verify("near", *far)
    store(*far)
    c.start_osd("here")
    eventually(lambda: verify("near", *files) < SIZE, "the near copy is used again")

    say("the near OSD is stopped, and misses writes")
    c.processes["here"].send_signal(signal.SIGSTOP)
    verify("near", *far)
    store(*far)
    c.processes["here"].send_signal(signal.SIGCONT)
    verify("near", *files)

    say("wrong locations")
    c.umount("plain")
    mount = [*c.machines.on("here"), CAIRN, "mount", c.mds, c.mounts["plain"], "-o"]
    told = subprocess.run([*mount, "read_near=yes"], text=True, capture_output=True, timeout=60, check=False)
    check(told.returncode != 0 and "host:NAME" in told.stderr, told.stderr)
    told = subprocess.run([*mount, "read_near=rack:moon"], text=True, capture_output=True, timeout=60, check=True)
    check("matches no OSD" in told.stderr and "rack:moon" in told.stderr, told.stderr)
    verify("plain", *far)
    sh(["umount", c.mounts.pop("plain")])
