#!/usr/bin/env python3
"""What the audit trail costs, and how fast a large one is searched and verified.

usage: test/bench/audit.py BUILD-DIR [creates] [million]

creates   two clusters, one with mds.audit = false, take turns at 100 files each; halfway they swap the setting.
million   a million records for the paths of /usr; the times are those of whole commands, with warm caches.

Needs an optimised build.
"""
import json
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from harness import BUILD, Cluster, sh


def timed(action, *arguments):
    start = time.monotonic()
    action(*arguments)
    return time.monotonic() - start


def make_files(directory, data):
    os.mkdir(directory)
    for i in range(100):
        with open(f"{directory}/{i}", "wb", buffering=0) as f:
            f.write(data)


def creates():
    pairs = {0: [], 4096: []}
    with Cluster("bench_audit_a", replicas=2) as a, Cluster("bench_audit_b", replicas=2) as b:
        for half, (on, off) in enumerate(((a, b), (b, a))):
            for c in (on, off):
                c.set_mds(f"mds.audit={str(c is on).lower()}")
                make_files(f"{c.mount}/warm{half}", b"x")
            for turn in range(50):
                for size, times in pairs.items():
                    took = {c: timed(make_files, f"{c.mount}/{half}-{turn}-{size}", bytes(size))
                            for c in ((on, off) if turn % 2 else (off, on))}
                    times.append((took[on], took[off]))
    for size, times in pairs.items():
        on, off = (100 * len(times) / sum(column) for column in zip(*times))
        median = statistics.median(without / with_trail for with_trail, without in times)
        print(f"files of {size} bytes: {on:.0f}/s with the trail, {off:.0f}/s without: {on / off:.3f}; "
              f"median of {len(times)} pairs {median:.3f}")


def million():
    with Cluster("bench_audit", osds=1, replicas=1, mounted=False) as c:
        c.down()
        trail = c.data + "/mds/audit"
        sh(f"rm {trail}/*; find /usr/include /usr/share | {BUILD}/test/bench/audit_trail {trail} 1000000")
        c.up()
        c.kill(c.osd_names()[0])  # its seal is of the trail that was replaced
        state = json.loads(c.admin("audit", "status", "--json"))
        print(f"{state['last']} records, {state['bytes'] / state['last']:.1f} bytes each")
        for words in (["verify"], ["search", "--path", "/1/usr/include/stdio.h"], ["search", "--path", "stdio.h"],
                      ["search", "--path", "/2/usr/include/linux"], ["search", "--path", "*stdio*.h"]):
            lines = c.admin("audit", *words).count("\n")
            took = statistics.median(timed(c.admin, "audit", *words) for _ in range(3))
            print(f"{' '.join(words)}: {took * 1000:.0f} ms, {lines} lines")


for part in (creates, million):
    if part.__name__ in sys.argv[2:] or not sys.argv[2:]:
        part()
