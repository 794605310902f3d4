#!/usr/bin/env python3
"""`cairn du` and `cairn rm -r` against du(1) and rm(1), in turn, each through a new mount. "library" is a removal that
bypasses the kernel: libcairn with 64 requests in flight, and with the names known in advance.

usage: test/bench/bulk.py BUILD-DIR [ROUNDS [TREE]]
"""
import ctypes
import os
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN, Cluster, check, eventually, sh  # noqa: E402
from library_tools import libcairn  # noqa: E402

ROUNDS = int(sys.argv[2]) if len(sys.argv) > 2 else 5
TREE = sys.argv[3] if len(sys.argv) > 3 else "/usr/include"
RIVALS = [{"du -s": ["du", "-s"], "cairn du": [CAIRN, "du"]},
          {"rm -rf": ["rm", "-rf"], "cairn rm": [CAIRN, "rm", "-rf"], "library": []}]


def mount() -> None:
    c.cairn("mount", "--log", f"{c.root}/mount.log", mds, c.mount)


def through_mount(command: list[str], copy: int) -> float:
    mount()
    start = time.monotonic()
    sh([*command, f"{c.mount}/{copy}"])
    took = time.monotonic() - start
    sh(["umount", c.mount])
    return took


def through_library(copy: int) -> float:
    steps = [(libcairn.cairn_unlink, sh(["find", TREE, "!", "-type", "d", "-printf", f"/{copy}/%P\\n"]).splitlines())]
    directories = [d.rstrip("/") for d in sh(["find", TREE, "-type", "d", "-printf", f"/{copy}/%P\\n"]).splitlines()]
    for depth in sorted({d.count("/") for d in directories}, reverse=True):
        steps.append((libcairn.cairn_rmdir, [d for d in directories if d.count("/") == depth]))
    fs = ctypes.c_void_p()
    check(libcairn.cairn_connect(mds.encode(), None, 0, ctypes.byref(fs)) == 0, "the library connects")
    start = time.monotonic()
    with ThreadPoolExecutor(64) as pool:
        for call, paths in steps:
            check(not any(list(pool.map(call, [fs] * len(paths), map(os.fsencode, paths)))), "the library removes")
    took = time.monotonic() - start
    libcairn.cairn_disconnect(fs)
    return took


with Cluster("bench_bulk", replicas=2, mounted=False) as c:
    mds = c.status()["mds"][0]["addr"]
    os.makedirs(c.mount, exist_ok=True)
    rounds = []
    for turn in range(ROUNDS):
        mount()
        sh(f"seq 0 2 | xargs -P 3 -n 1 cp -r {TREE}", cwd=c.mount)
        sh(["umount", c.mount])
        times = {}
        for rivals in RIVALS:
            for copy, name in enumerate(sorted(rivals, reverse=turn % 2 == 0)):
                eventually(lambda: "being freed" not in c.admin("status"), "the chunks of the previous step are freed", 120)
                times[name] = through_mount(rivals[name], copy) if rivals[name] else through_library(copy)
        print(", ".join(f"{name} {seconds:.2f}" for name, seconds in times.items()), f"(load {os.getloadavg()[0]:.1f})", flush=True)
        rounds.append(times)
    for rivals in RIVALS:
        base = next(iter(rivals))
        for name in rivals:
            print(f"{name}: {statistics.median(r[name] for r in rounds):.2f} s, "
                  f"{statistics.median(r[base] / r[name] for r in rounds):.1f} times as fast as {base}")
