#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""Jobs on two machines go through network outages (cairn-outages(7)).

Each job holds a lock, appends to a log without fsync, and commits to its own SQLite database. All jobs create files in
one directory, and list it as `ls -l` does.

usage: test/bench/outages.py BUILD-DIR [SECONDS...]
"""
import contextlib
import fcntl
import multiprocessing
import os
import pathlib
import sqlite3
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from etcd_cluster import SERVERS  # noqa: E402
from harness import check, eventually  # noqa: E402
from stretched_cluster import SITES, StretchedCluster  # noqa: E402


class Job:
    def __init__(self, directory: pathlib.Path, name: str) -> None:
        self.log = directory / name
        self.steps = multiprocessing.RawValue("q", 0)
        self.longest = multiprocessing.RawValue("d", 0.0)
        self.ending = multiprocessing.Event()
        self.process = multiprocessing.Process(target=self.run, daemon=True)
        self.process.start()

    def run(self) -> None:
        database = sqlite3.connect(self.log.with_suffix(".db"), isolation_level=None)
        database.execute("create table steps (n)")
        with open(self.log, "ab", buffering=0) as log:
            fcntl.flock(log, fcntl.LOCK_EX)
            while not self.ending.wait(0.02):
                begun = time.monotonic()
                log.write(b"%d\n" % self.steps.value)
                database.execute("insert into steps values (?)", [self.steps.value])
                subprocess.run(["ls", "-l", self.log.parent], capture_output=True, check=False)
                self.longest.value = max(self.longest.value, time.monotonic() - begun)
                self.steps.value += 1
            os.fsync(log.fileno())

    def advance(self) -> None:
        goal = self.steps.value + 2
        eventually(lambda: self.steps.value >= goal or not self.process.is_alive(), "the job goes on", 120)

    def finish(self) -> str:
        self.ending.set()
        self.process.join()
        # SQLite reports an EIO from read(2) as a malformed database, so look at the file itself.
        with contextlib.closing(sqlite3.connect(self.log.with_suffix(".db"))) as database:
            check(database.execute("pragma integrity_check").fetchall() == [("ok",)], "the database is whole")
            check(database.execute("select count(*) from steps").fetchone()[0] >= self.steps.value, "no row is lost")
        if self.process.exitcode != 0:
            return "FAILED"
        check(self.log.read_text().split() == [str(n) for n in range(self.steps.value)], "the log is whole")
        return f"stalled for {self.longest.value:.1f} s"


def measure(c: StretchedCluster, what: str, seconds: float) -> None:
    leading, following = c.settle()
    cut = {"a follower's machine": [SITES[following]], "the leader's machine": [SITES[leading]]}.get(what, SERVERS)
    directory = os.path.basename(tempfile.mkdtemp(dir=c.mounts[leading]))
    jobs = [Job(pathlib.Path(c.mounts[site], directory), site) for site in (leading, following)]
    for job in jobs:
        job.advance()
    for machine in cut:
        c.set_cut(machine, True)
    time.sleep(seconds)
    for machine in cut:
        c.set_cut(machine, False)
    for job in jobs:
        job.advance()
    first, second = (job.finish() for job in jobs)
    print(f"{what} is cut off for {seconds:.0f} s: the job beside the leader {first}, the other {second}", flush=True)


with StretchedCluster("bench-outages") as cluster:
    for length in map(float, sys.argv[2:] or (20, 90)):
        for part in ("a follower's machine", "every machine", "the leader's machine"):
            measure(cluster, part, length)
