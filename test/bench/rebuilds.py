#!/usr/bin/env python3
"""Measures rebuilds and scrubs of small files, on nine loop devices that are as slow as hard disks.

usage: test/bench/rebuilds.py BUILD-DIR copies|stripes [STEP]...

scrub    a deep scrub; run it alone, because each new primary repeats it
files    16 threads create files with fsync; then the files are removed, and their space is freed
absence  an OSD returns after it has missed new files
idle     an OSD is lost
busy     an OSD is lost while a client reads and writes 4 KiB, with 10 ms between its requests
burst    four mounts start 2,048 writes of 64 KiB at once, on empty disks with a third of the speed; run it alone

By default, the steps from `files` to `busy` run.
Each step prints the requests that reached all devices. The limits and the requirements are those of hard_disks.py.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from throttle import throttled

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from devices import device_osd, loop_device  # noqa: E402
from harness import Cluster, check, eventually, sh, write  # noqa: E402

POOLS = {"copies": ["--replicas", "3"], "stripes": ["--ec", "4+2"]}
FILES, NEW_FILES = 8000, 2000
FIO = ["fio", "--output-format=json", "--group_reporting", "--direct=1", "--time_based", "--fallocate=truncate"]


def create(directory: str, count: int) -> None:
    """The files have 4 to 64 KiB."""
    os.mkdir(directory)
    contents = [os.urandom(blocks << 12) for blocks in range(1, 17)]
    with ThreadPoolExecutor(16) as threads:
        for job in [threads.submit(write, f"{directory}/{n}", contents[n % 16]) for n in range(count)]:
            job.result()


def describe(told: str, direction: str) -> str:
    result = json.loads(told[told.index("{"):])["jobs"][0][direction]
    mean, slowest = result["lat_ns"]["mean"], result["lat_ns"]["max"]
    return f"{result['iops']:.0f} {direction}s/s, mean {mean / 1e6:.0f} ms, slowest {slowest / 1e9:.2f} s"


class Bench:
    def __init__(self, kind: str, stack: ExitStack, files: int, iops: int) -> None:
        self.stack, self.iops = stack, iops
        self.c = c = stack.enter_context(Cluster(f"bench_rebuilds_{kind}", osds=1, replicas=1))
        self.devices = {name: stack.enter_context(loop_device(f"{c.root}/{name}.img", 4 << 30)) for name in "abcdefghi"}
        self.running: dict[str, tuple[int, ExitStack]] = {}
        for name in self.devices:
            self.start(name, slow=False)
        c.admin("pool", "create", "hdd", "--class", "hdd", "--groups", "128", *POOLS[kind])
        c.cairn("layout", "set", c.mount, "--pool", "hdd")
        create(f"{c.mount}/old", files)
        # After a restart, no data is in memory.
        for name in self.devices:
            self.stop(name)
        for name in self.devices:
            self.start(name)
        self.await_redundancy()

    def start(self, name: str, slow: bool = True) -> None:
        own = self.stack.enter_context(ExitStack())
        pid = own.enter_context(device_osd(self.c, name, self.devices[name], "poll=0s", "memory_cache=0"))
        if slow:
            own.enter_context(throttled(pid, os.stat(self.devices[name]).st_rdev, bps=150 << 20, iops=self.iops))
        self.running[name] = pid, own

    def stop(self, name: str) -> None:
        pid, own = self.running.pop(name)
        os.kill(pid, signal.SIGTERM)
        os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
        own.close()

    def degraded(self) -> int:
        groups: dict[str, int] = self.c.status()["pools"][-1]["pgs"]
        return sum(groups.values()) - groups["clean"]

    def await_redundancy(self) -> None:
        eventually(lambda: not self.degraded(), "all groups are clean", 900)

    def requests(self) -> tuple[int, int]:
        """The reads and the writes so far. A sync counts as a write."""
        files = [Path("/sys/block", Path(device).name, "stat") for device in self.devices.values()]
        rows = [[int(n) for n in file.read_text().split()] for file in files]
        return sum(row[0] + row[1] for row in rows), sum(row[4] + row[5] for row in rows)

    @contextmanager
    def timed(self, title: str) -> Iterator[None]:
        before, began = self.requests(), time.monotonic()
        yield
        reads, writes = (now - then for now, then in zip(self.requests(), before))
        print(f"{title:8} {time.monotonic() - began:6.1f} s {reads:7} reads {writes:7} writes", flush=True)

    def entry(self, name: str) -> Any:
        return next(osd for osd in self.c.status()["osds"] if osd["host"] == name)

    def used(self) -> int:
        return sum(osd["bytes_used"] for osd in self.c.status()["osds"] if osd["host"] in self.running)

    def scrubbing(self) -> bool:
        return bool(json.loads(self.c.admin("scrub", "status", "--json"))["groups_left"])

    def scrub(self) -> None:
        with self.timed("scrub"):
            self.c.admin("scrub", "start")
            eventually(self.scrubbing, "the scrub begins")
            eventually(lambda: not self.scrubbing(), "the scrub ends", 900)

    def absence(self) -> None:
        self.stop("a")
        create(f"{self.c.mount}/missed", NEW_FILES)
        self.start("a")
        with self.timed("absence"):
            self.await_redundancy()

    def lose(self) -> Any:
        name = max(self.running)
        lost = self.entry(name)
        self.stop(name)
        eventually(lambda: not self.entry(name)["up"], "the OSD is marked down")
        return lost

    def rebuild(self, title: str, lost: Any) -> None:
        with self.timed(title):
            self.c.admin("osd", "out", str(lost["id"]))
            self.await_redundancy()
        print(f"  the OSD held {lost['bytes_used'] >> 20} MiB")

    def idle(self) -> None:
        self.rebuild("idle", self.lose())

    def busy(self) -> None:
        os.mkdir(directory := f"{self.c.mount}/light")
        for n in range(64):
            write(f"{directory}/{n}", os.urandom(64 << 10))
        light = [*FIO, "--name=light", f"--opendir={directory}", "--rw=randrw", "--thinktime=10ms"]
        lost = self.lose()  # first, so that the latencies do not include the change of primaries
        alone = sh([*light, "--runtime=5"])
        with subprocess.Popen([*light, "--runtime=1h"], stdout=subprocess.PIPE, text=True) as client:
            try:
                self.rebuild("busy", lost)
            finally:
                client.send_signal(signal.SIGINT)
            for title, told in (("alone", alone), ("meanwhile", client.communicate()[0])):
                print(f"  the client {title}: {describe(told, 'read')}; {describe(told, 'write')}")

    def files(self) -> None:
        before = self.used()
        with self.timed("create"):
            create(f"{self.c.mount}/new", NEW_FILES)
        with self.timed("remove"):
            sh(["rm", "-r", f"{self.c.mount}/new"])
            eventually(lambda: self.used() <= before + (1 << 20), "the space is freed", 900)
        check(not self.degraded(), "an OSD was left out, so the figures mean nothing")

    def burst(self) -> None:
        command = [*FIO, *"--size=4g --ioengine=libaio --rw=randwrite --bs=64k --iodepth=512 --runtime=10".split()]
        with ExitStack() as mounts:
            for n in range(4):
                os.mkdir(mount := f"{self.c.root}/mount{n}")
                self.c.cairn("mount", self.c.status()["mds"][0]["addr"], mount)
                mounts.callback(sh, ["umount", mount])
                command += ["--name=burst", f"--filename={mount}/{n}"]
            degraded = 0
            with self.timed("burst"), subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as writers:
                while writers.poll() is None:
                    degraded = max(degraded, self.degraded())
                    time.sleep(0.25)  # the sampling interval
                told = writers.communicate()[0]
        print(f"  {describe(told, 'write')}; up to {degraded} groups lacked a member")


with ExitStack() as everything:
    bench = Bench(sys.argv[2], everything, *((0, 50) if sys.argv[3:] == ["burst"] else (FILES, 150)))
    for step in sys.argv[3:] or ["files", "absence", "idle", "busy"]:
        getattr(bench, step)()
