#!/usr/bin/env python3
"""Programs that open many files: on a new mount, and again after a rest of 20 s. All mounts take turns.

usage: test/bench/metadata_cache.py BUILD-DIR ROUND-TRIP-MS OLDER-CAIRN [NAME=PEER-MOUNT]...

Needs root. A peer is not behind the slow link, and is measured only after a rest.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from batch import FarCluster, SlowLink  # noqa: E402
from harness import CAIRN, sh  # noqa: E402

FILL = ("mkdir -p py/lib && cp -aL /usr/lib/python3.11 py/lib && cp -a /usr/include/c++/12 c++ && "
        "cp -a /usr/include/linux git && cp -a /usr/include/linux data && find data -type f | shuf > list && "
        "cd git && git init -q && git add . && git -c user.name=bench -c user.email= commit -qm all && git gc -q")
WORK = {
    "Python imports": "PYTHONHOME=$PWD/py /usr/bin/python3 -Bc 'import asyncio, http.server, json, pydoc, sqlite3, unittest'",
    "clang -M": "clang++-22 -Ic++ -M -include bits/stdc++.h -x c++ /dev/null",
    "git status": "git -C git status",
    "cat in random order": "xargs cat < list > /dev/null",
}


class OneOrTwoMachines(FarCluster):
    def place(self, program: str) -> str:
        return super().place(program) if float(sys.argv[2]) else "servers"


def main() -> None:
    programs = {"new": CAIRN, "older": sys.argv[3]}
    peers = {name: f"{top}/bench_cache" for name, top in (word.split("=") for word in sys.argv[4:])}
    took: dict[tuple[str, str], dict[str, list[float]]] = {}

    def measure(when: str, tops: dict[str, str]) -> None:
        for work, command in WORK.items():
            for name, top in tops.items():
                start = time.monotonic()
                sh(command, cwd=top)
                took.setdefault((when, work), {}).setdefault(name, []).append(time.monotonic() - start)

    with OneOrTwoMachines("bench_cache", SlowLink(float(sys.argv[2]) / 2000), ("plain", "batch", *programs)) as cluster:
        ours = {name: cluster.mounts[name] for name in programs}
        for top in (cluster.mounts["batch"], *peers.values()):
            os.makedirs(top, exist_ok=True)
            sh(" && ".join([f"({FILL})", *WORK.values()]), cwd=top)
        cluster.umount("batch")  # returns its write leases
        cluster.mount("batch")
        for turn in range(5):
            for name, program in programs.items():
                if turn != 0:
                    cluster.umount(name)
                cluster.start(name, program, "mount", "--foreground", cluster.mds, ours[name])
            measure("new mount", ours)
            time.sleep(20)  # the rest that is measured: longer than an unused lease lasts without the cache
            measure("after a rest", ours | peers)
    sh(["rm", "-rf", *peers.values()])
    for (when, work), rounds in took.items():
        print(f"{when}, {work}:", ", ".join(f"{name} {statistics.median(s) * 1000:.0f} ms" for name, s in rounds.items()))


if __name__ == "__main__":
    main()
