#!/usr/bin/env python3
"""Measures 2 copies on three loop devices that are as slow as hard disks.

usage: test/bench/hard_disks.py BUILD-DIR [plain|defaults|ssd|hybrid|overload|DIRECTORY]...

Each device serves 150 reads, 150 writes and 150 MiB a second, wherever the data lies. A DIRECTORY should be a mount of
a filesystem with the same limits. Needs root, fio, and the blkio controller of cgroup v1. The controller can charge
a large request from io_uring twice.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import json
import os
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from throttle import throttled

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from devices import device_osd, loop_device  # noqa: E402
from harness import Cluster, check, sh  # noqa: E402

SETUPS = {"plain": ["memory_cache=0"], "defaults": [], "ssd": ["wal_location=data", "ssd_cache=2GiB"],
          "hybrid": ["wal_location=data"]}
LARGE = "--filename=large --size=1536m --direct=1 --fallocate=truncate"
DEEP = "--ioengine=libaio --iodepth=32"
JOBS = {
    "1 MiB writes": f"{LARGE} --rw=write --bs=1m {DEEP} --end_fsync=1",
    "1 MiB reads, 8 readers of one file": f"{LARGE} --size=256m --rw=read --bs=1m --numjobs=8",
    "1 MiB reads, first pass": f"{LARGE} --rw=read --bs=1m {DEEP}",
    "4 KiB random reads after that": f"{LARGE} --rw=randread --runtime=10 {DEEP}",
    "4 KiB appends with fsync": "--filename=log --size=1g --fallocate=none --rw=write --fsync=1 --runtime=10",
    "4 KiB random writes for 60 s": f"{LARGE} --rw=randwrite --runtime=60 {DEEP}",
}


@contextmanager
def cairn(settings: list[str]) -> Iterator[Cluster]:
    with Cluster("bench_hard_disks", osds=1, replicas=1, osd_size="3GiB") as c, ExitStack() as stack:
        for name in ("a", "b", "c"):
            device = stack.enter_context(loop_device(f"{c.root}/{name}.img", 4 << 30))
            pid = stack.enter_context(device_osd(c, name, device, *settings))
            stack.enter_context(throttled(pid, os.stat(device).st_rdev, bps=150 << 20, iops=150))
        c.admin("pool", "create", "hdd", "--class", "hdd", "--replicas", "2")
        c.cairn("layout", "set", c.mount, "--pool", "hdd")
        yield c


def fio(directory: str, options: str) -> list[str]:
    """Describes the result of each group of jobs."""
    told = sh(f"fio --group_reporting --output-format=json {options}", cwd=directory, timeout=600)
    results = [job["write" if job["write"]["iops"] else "read"] for job in json.loads(told)["jobs"]]
    return [f"{r['iops']:7.1f}/s, slowest {r['lat_ns']['max'] / 1e9:.1f} s" for r in results]


def measure(directory: str) -> None:
    for title, job in JOBS.items():
        print(f"  {title:36}", *fio(directory, f"--name=job {job}"), flush=True)
    sh("rm -f large log", cwd=directory)


def overload(c: Cluster, stack: ExitStack) -> None:
    """Twelve mounts keep 64 large writes in flight each, and another mount makes one small write at a time."""
    jobs = f"--name=light --filename={c.mount}/light"
    for n in range(12):
        os.mkdir(mount := f"{c.root}/mount{n}")
        c.cairn("mount", c.status()["mds"][0]["addr"], mount)
        stack.callback(sh, ["umount", mount])
        jobs += f" --name=heavy --filename={mount}/{n} --bs=1m --iodepth=64" + " --new_group" * (n == 0)
    light, heavy = fio(c.root, "--size=384m --fallocate=truncate --direct=1 --ioengine=libaio --rw=randwrite "
                       f"--time_based --runtime=40 {jobs}")
    print(f"  small writes {light}\n  1 MiB writes {heavy}\n  groups", c.status()["pools"][-1]["pgs"], flush=True)


for setup in sys.argv[2:] or [*SETUPS, "overload"]:
    print(setup)
    with ExitStack() as running:
        if setup == "overload":
            overload(running.enter_context(cairn([])), running)
        elif setup in SETUPS:
            cluster = running.enter_context(cairn(SETUPS[setup]))
            if setup == "hybrid":
                cluster.admin("pool", "set", "hdd", "ssd-copies=1")
            measure(cluster.mount)
            check(cluster.whole(), "an OSD was left out, so the figures mean nothing")
        else:
            measure(setup)
