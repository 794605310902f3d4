#!/usr/bin/env python3
"""The cost of an incremental `cairn snapshot receive`: its time, its CPU time, and the requests that the servers count.

usage: test/bench/receive.py BUILD-DIR [OTHER-CAIRN...]

Each program receives the same streams from a file, in turn, into a cluster with 2 copies. The figures are medians.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import collections
import json
import os
import re
import resource
import statistics
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from harness import CAIRN, Cluster  # noqa: E402  pylint: disable=wrong-import-position

ROUNDS = 15
KIB = 1 << 10
PROGRAMS = [CAIRN, *sys.argv[2:]]


def requests(cluster: Cluster) -> collections.Counter[str]:
    counts: collections.Counter[str] = collections.Counter()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for group in json.loads(Path(cluster.data, "targets.json").read_bytes()):
        daemon = group["labels"]["daemon"]
        if daemon in ("mds", "osd"):
            with opener.open(f"http://{group['targets'][0]}/metrics") as reply:
                for op, count in re.findall(r'^cairn_op_total\{op="(.*?)"\} (\d+)', reply.read().decode(), re.M):
                    counts[f"{daemon} {op}"] += int(count)
    return counts


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def receive(cluster: Cluster, program: str, copy: str) -> dict[str, float]:
    before = requests(cluster)
    began, cpu = time.monotonic(), cpu_seconds()
    with open(f"{cluster.root}/stream", "rb") as stream:
        subprocess.run([program, "snapshot", "receive", copy], stdin=stream, stdout=subprocess.DEVNULL, check=True)
    times = {"Time, ms": 1000 * (time.monotonic() - began), "CPU, ms": 1000 * (cpu_seconds() - cpu)}
    return {**times, **(requests(cluster) - before)}


def measure(cluster: Cluster, file_bytes: int) -> None:
    source = f"{cluster.mount}/{file_bytes}"
    os.mkdir(source)
    results: list[list[dict[str, float]]] = [[] for _ in PROGRAMS]
    for number in range(ROUNDS + 1):  # the first stream is a full one
        for name in range(10):
            Path(source, str(name)).write_bytes(os.urandom(file_bytes))
        os.mkdir(f"{source}/.snap/{number}")
        since = [f"--since={number - 1}"] if number else []
        with open(f"{cluster.root}/stream", "wb") as stream:
            subprocess.run([CAIRN, "snapshot", "send", f"{source}@{number}", *since], stdout=stream, check=True)
        for turn in range(len(PROGRAMS)):
            index = (number + turn) % len(PROGRAMS)
            results[index].append(receive(cluster, PROGRAMS[index], f"{source}.{index}"))
        for old in Path(cluster.mount).glob(f"{file_bytes}*/.snap/{number - 1}"):
            old.rmdir()
    print(f"\n10 changed files of {file_bytes // KIB} KiB:", *PROGRAMS)
    for key in sorted({key for runs in results for run in runs for key in run}):
        medians = [statistics.median(run.get(key, 0) for run in runs[1:]) for runs in results]
        if any(medians):
            print(f"{key:28}", *(f"{median:8.0f}" for median in medians))


def main() -> None:
    cluster = Cluster("bench-receive", osds=4, replicas=2, osd_size="512MiB")
    cluster.options.append("--metrics")
    with cluster:
        for file_bytes in (8 * KIB, 1024 * KIB):
            measure(cluster, file_bytes)


if __name__ == "__main__":
    main()
