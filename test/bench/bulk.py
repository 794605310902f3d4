#!/usr/bin/env python3
"""`cairn du` and `cairn rm -r` against du(1) and rm(1), in turn, each through a new mount. "library" is a removal that
bypasses the kernel: libcairn with 64 requests in flight, and with the names known in advance.

With `cp`: `cairn cp` against cp(1), rsync and rclone, from TREE into a new mount until the copy is durable, and then once
more with nothing to copy. rclone keeps no owners, modes, links or extended attributes.

usage: test/bench/bulk.py BUILD-DIR [ROUNDS [TREE [cp]]]
"""
import ctypes
import os
import shutil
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
COPIERS = {"cp -a": ["cp", "-aTu"], "rsync": ["rsync", "-aHAX"], "rclone": ["rclone", "copy", "--transfers", "16"],
           "cairn cp": [CAIRN, "cp"]}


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


def await_freeing() -> None:
    eventually(lambda: "being freed" not in c.admin("status"), "the chunks of the previous step are freed", 120)


def removal_round(turn: int) -> dict[str, float]:
    mount()
    sh(f"seq 0 2 | xargs -P 3 -n 1 cp -r {TREE}", cwd=c.mount)
    sh(["umount", c.mount])
    times = {}
    for rivals in RIVALS:
        for copy, name in enumerate(sorted(rivals, reverse=turn % 2 == 0)):
            await_freeing()
            times[name] = through_mount(rivals[name], copy) if rivals[name] else through_library(copy)
    return times


def copy_round(turn: int) -> dict[str, float]:
    times = {}
    for name in sorted(RIVALS[0], reverse=turn % 2 == 0):
        await_freeing()
        for label in (name, f"{name} again"):
            times[label] = through_mount(["sh", "-c", f'"$@" && {CAIRN} sync {c.mount}', "-", *COPIERS[name], f"{TREE}/"], 0)
        mount()
        if name == "cairn cp":
            differences = sh(["rsync", "-aHAXni", "--checksum", "--delete", f"{TREE}/", f"{c.mount}/0"])
            check(not differences, f"rsync finds differences: {differences}")
        c.cairn("rm", "-rf", f"{c.mount}/0")
        sh(["umount", c.mount])
    return times


one_round = removal_round
if sys.argv[4:] == ["cp"]:
    one_round = copy_round
    RIVALS = [{name + again: command for name, command in COPIERS.items() if shutil.which(command[0])} for again in ("", " again")]
with Cluster("bench_bulk", replicas=2, osd_size="2GiB", mounted=False) as c:
    mds = c.status()["mds"][0]["addr"]
    os.makedirs(c.mount, exist_ok=True)
    rounds = []
    for turn in range(ROUNDS):
        times = one_round(turn)
        print(", ".join(f"{name} {seconds:.2f}" for name, seconds in times.items()), f"(load {os.getloadavg()[0]:.1f})", flush=True)
        rounds.append(times)
    for rivals in RIVALS:
        base = next(iter(rivals))
        for name in rivals:
            print(f"{name}: {statistics.median(r[name] for r in rounds):.2f} s, "
                  f"{statistics.median(r[base] / r[name] for r in rounds):.1f} times as fast as {base}")
