#!/usr/bin/env python3
"""What `cairn trace` costs: the rate, and the mount's CPU time, with and without a tracer, in alternating pairs.

usage: test/bench/tracing.py BUILD-DIR [CAIRN-OF-ANOTHER-BUILD]

With the second argument, it also compares a mount without a tracer to a mount of that program.
"""
import contextlib
import mmap
import os
import random
import signal
import statistics
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN, Cluster, eventually, pipes_of, sh, write  # noqa: E402

PAIRS = 21
BLOCKS = 4096
Figures = dict[str, tuple[float, float]]  # by load: calls a second, and the mount's CPU time for each in us


def cpu_us(top: str) -> float:
    with open(f"/proc/{pids[top]}/schedstat", encoding="ascii") as f:
        return int(f.read().split()[0]) / 1000


def rates(top: str) -> Figures:
    """The mount answers the lookups from its cache, so they show the highest relative cost."""
    fd = os.open(f"{top}/file", os.O_RDONLY | os.O_DIRECT)
    block = mmap.mmap(-1, 4096)
    loads = {"lookup": lambda: os.access(f"{top}/missing", os.F_OK),
             "4 KiB read": lambda: os.preadv(fd, [block], random.randrange(BLOCKS) * 4096)}
    found = {}
    for name, call in loads.items():
        start, count, cpu = time.monotonic(), 0, cpu_us(top)
        while (took := time.monotonic() - start) < 0.2:
            call()
            count += 1
        found[name] = count / took, (cpu_us(top) - cpu) / count
    os.close(fd)
    return found


def traced(stopped: bool) -> Figures:
    idle = pipes_of(c.pid("mount"))
    with subprocess.Popen([CAIRN, "trace", c.mount], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as tracer:
        tracer.stderr.readline()
        if stopped:
            tracer.send_signal(signal.SIGSTOP)
            for _ in range(5000):  # fills the buffers
                os.access(f"{c.mount}/{'x' * 255}", os.F_OK)
        found = rates(c.mount)
        tracer.kill()
    eventually(lambda: pipes_of(c.pid("mount")) == idle, "the mount forgets the tracer")
    return found


def compare(title: str, changed, plain) -> None:
    pairs = [(changed(), plain()) if turn % 2 else (plain(), changed())[::-1] for turn in range(PAIRS)]
    for load in pairs[0][0]:
        low, median, high = statistics.quantiles(a[load][0] / b[load][0] for a, b in pairs)
        print(f"{title}, {load}: {median:.2f} (quartiles {low:.2f} and {high:.2f}) "
              f"of {statistics.median(b[load][0] for _, b in pairs):.0f}/s; "
              f"CPU {statistics.median(a[load][1] - b[load][1] for a, b in pairs):+.1f} us "
              f"on {statistics.median(b[load][1] for _, b in pairs):.1f} us", flush=True)


# Polling would count as CPU time.
with Cluster("bench_tracing", replicas=2, settings='[client]\npoll = "0s"\n') as c, contextlib.ExitStack() as stack:
    pids = {c.mount: c.pid("mount")}
    write(f"{c.mount}/file", os.urandom(BLOCKS * 4096))
    compare("running tracer", lambda: traced(False), lambda: rates(c.mount))
    compare("stopped tracer", lambda: traced(True), lambda: rates(c.mount))
    for program in sys.argv[2:3]:
        for name, mounter in (("new", CAIRN), ("old", program)):
            os.mkdir(top := f"{c.root}/{name}")
            mount = stack.enter_context(subprocess.Popen(
                [mounter, "mount", "-f", "--ready-fd", "1", "-o", "poll=0s,log_level=warning", c.status()["mds"][0]["addr"], top],
                stdout=subprocess.PIPE))
            mount.stdout.readline()
            pids[top] = mount.pid
            stack.callback(sh, ["umount", top])
        compare("no tracer", lambda: rates(f"{c.root}/new"), lambda: rates(f"{c.root}/old"))
