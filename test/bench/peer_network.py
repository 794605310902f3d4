#!/usr/bin/env python3
"""Writes without a pause while the OSDs' second cable is added, cut and repaired. Each cable carries 200 Mbit/s.

usage: test/bench/peer_network.py BUILD-DIR

Needs root, and the kernel's queueing discipline tbf.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from threading import Event

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import check, sh, write  # noqa: E402
from two_sites import TwoSites  # noqa: E402

WRITERS, SECONDS, MIB = 8, 20, os.urandom(1 << 20)
stored: list[float] = []
finished = Event()


def keep_writing(path: str) -> None:
    while not finished.is_set():
        write(path, MIB)
        stored.append(time.monotonic())
        os.unlink(path)


def measure(phase: str) -> None:
    start = time.monotonic()
    finished.wait(SECONDS)
    times = [start, *(at for at in stored if at > start), time.monotonic()]
    rate = sum(at > start + SECONDS / 2 for at in stored) / (SECONDS / 2)
    print(f"{phase}: {rate:.1f} MiB/s in the second half; longest stall {max(b - a for a, b in pairwise(times)):.1f} s")


with TwoSites("bench_peer_network", "size=2GiB", "peer_network=198.51.100.0/24") as c, ThreadPoolExecutor(WRITERS) as pool:
    here, there = map(c.machines.ns, c.machines.names)
    sh(f"ip -n {here} link add eth1 type veth peer name eth1 netns {there}")
    for end in (here, there):
        for device in ("eth0", "eth1"):
            sh(f"ip -n {end} link set {device} up && tc -n {end} qdisc add dev {device} root tbf rate 200mbit burst 256k latency 20ms")
    writers = [pool.submit(keep_writing, f"{c.mounts['plain']}/{n}") for n in range(WRITERS)]
    try:
        measure("one cable")
        sh(f"ip -n {here} address add 198.51.100.1/24 dev eth1 && ip -n {there} address add 198.51.100.2/24 dev eth1")
        measure("two cables")
        sh(f"ip -n {there} link set eth1 down")
        measure("the second is cut")
        sh(f"ip -n {there} link set eth1 up")
        measure("it is repaired")
    finally:
        finished.set()
    for writer in writers:
        writer.result()
    check(c.whole(), "a copy has not caught up")
