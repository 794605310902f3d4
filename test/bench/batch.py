#!/usr/bin/env python3
"""What the option `batch` gains over a link with a delay: the same work on two mounts, in turn.

usage: test/bench/batch.py BUILD-DIR ROUND-TRIP-MS [TREE]

Needs root. The link is a pair of TUN devices, because not every kernel has netem.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import fcntl
import multiprocessing
import os
import select
import signal
import statistics
import struct
import sys
import time
from collections import deque

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN, CAIRN_MDS, CAIRN_OSD, eventually, sh  # noqa: E402
from namespaces import Namespaces, Programs  # noqa: E402

TUNSETIFF, IFF_TUN_NO_PI = 0x400454CA, 0x1001


def relay(ends: list[int], delay: float) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    travelling: deque[tuple[float, int, bytes]] = deque()
    while True:
        patience = max(0, travelling[0][0] - time.monotonic()) if travelling else None
        for end in select.select(ends, [], [], patience)[0]:
            travelling.append((time.monotonic() + delay, ends[1 - ends.index(end)], os.read(end, 65536)))
        while travelling and travelling[0][0] <= time.monotonic():
            os.write(*travelling.popleft()[1:])


class SlowLink(Namespaces):
    def __init__(self, delay: float) -> None:
        super().__init__(["servers", "clients"])
        ends = [self.plug(name) for name in self.names]
        multiprocessing.Process(target=relay, args=(ends, delay), daemon=True).start()

    def plug(self, name: str) -> int:
        end = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(end, TUNSETIFF, struct.pack("16sH22x", self.tag.encode(), IFF_TUN_NO_PI))
        sh(["ip", "link", "set", self.tag, "netns", self.ns(name), "mtu", "9000", "txqueuelen", "10000", "up"])
        sh(["ip", "-n", self.ns(name), "address", "add", self.address(name) + "/24", "dev", self.tag])
        return end

    def address(self, name: str) -> str:
        return f"192.0.2.{self.names.index(name) + 1}"


class FarCluster(Programs):
    def place(self, program: str) -> str:
        return "clients" if program in self.mounts else "servers"

    def up(self) -> None:
        self.start("mds", CAIRN_MDS, "--set", f"mds.data={self.root}/mds", "--set", f"mds.listen={self.mds}",
                   "--set", "mds.replicas=2", "--set", "mds.metrics_listen=")
        for i in range(3):
            self.start(f"osd{i}", CAIRN_OSD, "--set", f"osd.data={self.root}/osd{i}", "--set", f"osd.mds={self.mds}",
                       "--set", f"osd.listen={self.machines.address('servers')}:{7410 + i}", "--set", "osd.size=2GiB",
                       "--set", "osd.metrics_listen=")
        eventually(self.whole, "the cluster is healthy")
        self.mount("plain")
        self.mount("batch", "-o", "batch")

    def down(self) -> None:
        for program in self.mounts:
            self.umount(program)


def seconds(command: str, directory: str) -> float:
    start = time.monotonic()
    sh(command, cwd=directory)
    sh([CAIRN, "sync", directory])
    return time.monotonic() - start


def main() -> None:
    tree = sys.argv[3] if len(sys.argv) > 3 else "/usr/include/linux"
    work = {"cp -a": f"cp -a {tree} a", "tar -x": f"mkdir b; tar -cC {tree} . | tar -xC b", "rsync -a": f"rsync -a {tree} c",
            "rm -rf of all three": "rm -rf a b c"}
    with FarCluster("bench_batch", SlowLink(float(sys.argv[2]) / 2000), ("plain", "batch")) as cluster:
        took: dict[tuple[str, str], list[float]] = {}
        for turn in range(3):
            for mount, top in cluster.mounts.items():
                os.mkdir(directory := f"{top}/{mount}{turn}")
                for name, command in work.items():
                    took.setdefault((name, mount), []).append(seconds(command, directory))
    for name in work:
        plain, batch = (statistics.median(took[name, mount]) for mount in ("plain", "batch"))
        print(f"{name}: {plain:.2f} s, with batch {batch:.2f} s, {plain / batch:.1f} times as fast")


if __name__ == "__main__":
    main()
