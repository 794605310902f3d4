#!/usr/bin/env python3
"""What the trash costs: `rm -r` of one tree with a trash, without one, and on other mounts, in turn.

usage: test/bench/trash.py BUILD-DIR [DIRECTORY-ON-A-PEER...]
"""
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN, Cluster, eventually, sh  # noqa: E402


def seconds(*command: str) -> float:
    c.cairn("sync", c.mount)
    eventually(lambda: "being freed" not in c.admin("status"), "the chunks of the previous step are freed")
    start = time.monotonic()
    sh(list(command))
    return time.monotonic() - start


with Cluster("bench_trash", replicas=2) as c:
    places = {name: f"{c.mount}/{name}" for name in ("plain", "kept")} | {peer: peer for peer in sys.argv[2:]}
    sh("mkdir plain kept", cwd=c.mount)
    c.cairn("trash", "set", places["kept"], "--keep", "1d")
    rounds = []
    for turn in range(15):
        took = {}
        for name, top in sorted(places.items(), reverse=turn % 2 == 0):
            sh(["cp", "-r", "/usr/include/linux", f"{top}/{turn}"])
            took[name] = seconds("rm", "-r", f"{top}/{turn}")
        took["restore"] = seconds(CAIRN, "trash", "restore", f"{places['kept']}/{turn}")
        rounds.append(took)
    for name in rounds[0]:
        print(f"{name}: {statistics.median(r[name] for r in rounds):.2f} s, "
              f"{statistics.median(r['plain'] / r[name] for r in rounds):.2f} of the rate of rm without a trash")
