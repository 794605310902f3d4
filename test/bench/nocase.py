#!/usr/bin/python3
"""Milliseconds for each new file in a directory of 50,000: on a mount with and without `nocase`, and through Samba.

usage: test/bench/nocase.py BUILD-DIR
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, sh  # noqa: E402
from namespaces import Namespaces  # noqa: E402
from share_tools import Samba  # noqa: E402

ENTRIES, ROUNDS, FILES = 50_000, 5, 20


def compare(ways: dict[str, Callable[[str], object]]) -> None:
    """Each way that needs the index follows a change by the other mount, so its first file pays for a listing."""
    times: dict[str, list[float]] = {way: [] for way in ways}
    for _ in range(ROUNDS):
        for way, create in ways.items():
            for _ in range(FILES):
                start = time.monotonic()
                create(f"{way} {len(times[way])}")
                times[way].append((time.monotonic() - start) * 1000)
    for way, ms in times.items():
        print(f"{way:24} first {statistics.median(ms[::FILES]):7.1f}, median {statistics.median(ms):7.2f}")


with Cluster("bench-nocase", osds=1, replicas=1) as c:
    files, loose = Path(c.mount) / "files", Path(c.root) / "loose"
    for directory in (files, loose):
        directory.mkdir()
        directory.chmod(0o777)
    for number in range(ENTRIES):
        os.mknod(files / f"IMG_{number}.jpg")
    c.cairn("mount", "-o", "nocase", c.status()["mds"][0]["addr"], loose)
    machines = Namespaces(["one", "two"])
    with Samba(machines, "one", c.mount, c.root) as one, Samba(machines, "two", c.mount, c.root, "glusterfs_fuse") as two:
        searching, asking = one.connect(), two.connect()
        compare({"mount": lambda name: (files / name).write_bytes(b"x"),
                 "nocase": lambda name: (loose / "files" / name).write_bytes(b"x"),
                 "Samba with the module": lambda name: asking.savefile(name, b"x"),
                 "Samba": lambda name: searching.savefile(name, b"x")})
    sh(["umount", loose])
