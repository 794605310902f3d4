#!/usr/bin/env python3
"""What a group of metadata servers costs, and how long its failures stall a mount.

usage: test/bench/group.py BUILD-DIR [rates] [stalls]

rates    a single MDS and a group of three take turns at mkdir and at a copy of /usr/include/linux.
stalls   three machines (network namespaces) with etcd; the longest step of a verifying load after each failure.

Needs an optimised build.
"""
import concurrent.futures
import os
import signal
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from etcd_cluster import EtcdCluster
from group_load import Chain
from harness import CAIRN, Cluster, sh

ROUNDS = 10


def make_directories(parent: str) -> int:
    for n in range(300):
        os.mkdir(f"{parent}/{n}" if n else parent)
    return 300


def in_threads(parent: str) -> int:
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        return sum(pool.map(make_directories, [f"{parent}-{n}" for n in range(16)]))


def copy_tree(target: str) -> int:
    names = sh(["cp", "-av", "/usr/include/linux", target]).count("\n")
    sh([CAIRN, "sync", os.path.dirname(target)])
    return names


def rates() -> None:
    with Cluster("bench_single", replicas=2) as single, Cluster("bench_group", replicas=2) as group:
        group.admin("up", "--mds", "3")
        for work in (make_directories, in_threads, copy_tree):
            found: dict[Cluster, list[float]] = {single: [], group: []}
            for turn in range(ROUNDS):
                for c in (single, group) if turn % 2 else (group, single):
                    begun = time.monotonic()
                    found[c].append(work(f"{c.mount}/{work.__name__}{turn}") / (time.monotonic() - begun))
            one, three = map(statistics.median, found.values())
            print(f"{work.__name__}: single {one:.0f}/s, group {three:.0f}/s: {three / one:.2f}", flush=True)


def stalls() -> None:
    with EtcdCluster("bench_stalls") as c:
        load = Chain(*c.mounts.values())
        failures = {
            "stopped": (c.stop, c.start_mds),
            "killed": (c.kill, c.start_mds),
            "paused": (lambda name: c.processes[name].send_signal(signal.SIGSTOP),
                       lambda name: c.processes[name].send_signal(signal.SIGCONT)),
            "cut off with its etcd": (lambda name: c.set_cut(name, True), lambda name: c.set_cut(name, False)),
        }
        for rank, role in enumerate(("leader", "follower")):
            for what, (fail, heal) in failures.items():
                seconds = []
                for _ in range(ROUNDS):
                    name = c.settle()[rank]
                    load.goes_on()
                    fail(name)
                    seconds.append(load.goes_on())
                    heal(name)
                print(f"{role} {what}: median {statistics.median(seconds):.2f} s, longest {max(seconds):.2f} s", flush=True)
        load.end()
        print(f"{load.steps} steps;", c.admin("audit", "verify"))


for part in (rates, stalls):
    if part.__name__ in (sys.argv[2:] or [part.__name__]):
        part()
