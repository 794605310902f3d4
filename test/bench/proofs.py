#!/usr/bin/env python3
"""Hashes a snapshot of /usr/include and four files of 128 MiB: `cairn proof create` beside other tools.

Prints the medians of 5 rounds, in seconds. Each run has a new mount. Needs rclone.

usage: test/bench/proofs.py BUILD-DIR
"""
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN, Cluster, sh  # noqa: E402

with Cluster("proofs_bench", replicas=2, osd_size="2GiB") as c:
    top = f"{c.mount}/tree"
    sh(f"cp -a /usr/include {top} && for i in 1 2 3 4; do head -c 128M /dev/urandom >{top}/large$i; done")
    sh(f"mkdir {top}/.snap/a && {CAIRN} proof create {top}@a {c.root}/a")
    sh(f"for f in $(ls {top}/linux/*.h | head); do echo >>$f; done; mkdir {top}/.snap/b")
    ways = {"cairn": f"{CAIRN} proof create {top}@b",
            "cairn --since, 10 changed files": f"{CAIRN} proof create {top}@b --since {c.root}/a",
            "rclone, 16 readers": f"rclone hashsum sha256 --checkers 16 --transfers 16 --skip-links {top}/.snap/b",
            "openssl, 16 processes": f"find {top}/.snap/b -type f -print0 | xargs -0 -n 100 -P 16 openssl sha256"}
    times: dict[str, list[float]] = {name: [] for name in ways}
    for _ in range(5):
        for name, command in ways.items():
            sh(["fusermount3", "-u", c.mount])
            c.up()
            start = time.monotonic()
            sh(command)
            times[name].append(time.monotonic() - start)
    for name, seconds in times.items():
        print(f"{name:34}{statistics.median(seconds):6.2f}")
