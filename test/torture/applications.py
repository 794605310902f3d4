#!/usr/bin/python3
"""Kills real applications under load, and checks their data on a second mount and on a clone of a snapshot.

usage: test/torture/applications.py BUILD [--rounds N] [--only NAME ...]

Each application stores numbered records. Its own consistency check must pass, and no acknowledged record may be
missing. The next round continues with the same data on the other mount.
"""
# mypy: allow-untyped-calls
import argparse
import contextlib
import ctypes
import multiprocessing
import os
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, check, say, sh  # noqa: E402
from workloads import APPLICATIONS, PATIENCE, mounts, value  # noqa: E402

parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("build")
parser.add_argument("--rounds", type=int, default=3)
parser.add_argument("--only", nargs="+", choices=APPLICATIONS)
args = parser.parse_args()
PR_SET_CHILD_SUBREAPER = 36


def trial(name: str, rounds: int) -> None:
    application, first = APPLICATIONS[name], 1
    acknowledged: set[int] = set()
    os.mkdir(f"{mounts[0]}/{name}")
    for turn in range(rounds):
        top, other = (f"{mounts[i % 2]}/{name}" for i in (turn, turn + 1))
        receiver, sender = multiprocessing.Pipe(duplex=False)

        def load() -> None:
            os.setpgid(0, 0)
            for n in application.load(top, first):
                sender.send(n)

        def advance() -> None:
            for _ in range(application.step):
                check(receiver.poll(PATIENCE), f"{name} makes no progress")
                acknowledged.add(receiver.recv())  # EOFError: the load has failed, and has printed why

        loader = multiprocessing.get_context("fork").Process(target=load)
        loader.start()
        sender.close()
        assert loader.pid
        try:
            advance()
            in_snapshot = set(acknowledged)
            cluster.cairn("snapshot", "create", top, f"s{turn}")
            while receiver.poll():  # so that the next step counts only records after the snapshot
                acknowledged.add(receiver.recv())
            advance()
        finally:
            os.killpg(loader.pid, signal.SIGKILL)
            loader.join()
            with contextlib.suppress(ChildProcessError):
                while True:
                    os.waitpid(-loader.pid, 0)
        with contextlib.suppress(EOFError):
            while True:
                acknowledged.add(receiver.recv())
        for where, path, expected in (("other mount", other, acknowledged), ("clone", other + "-clone", in_snapshot)):
            if where == "clone":
                cluster.cairn("snapshot", "clone", f"{other}@s{turn}", path)
            found = application.read(path)
            bad = sorted(n for n in expected | set(found) if found.get(n) != value(n))
            check(not bad, f"{name}, {where}: {len(bad)} records are missing or wrong: {bad[:10]}")
            say(f"{name}, round {turn + 1}, {where}: {len(expected)} records acknowledged, {len(found)} found")
            first = max(first, max(found) + 1)
        cluster.cairn("rm", "-r", other + "-clone")


def installed(package: str) -> bool:
    return subprocess.run(["dpkg-query", "-Wf${db:Status-Status}", package], capture_output=True).stdout == b"installed"


with Cluster(f"applications-{os.getpid()}", osd_size="4GiB") as cluster, tempfile.TemporaryDirectory() as scratch:
    mounts += [cluster.mount, cluster.root + "/second"]
    os.mkdir(mounts[1])
    cluster.cairn("mount", cluster.status()["mds"][0]["addr"], mounts[1])
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # to wait for the children of a killed loader
    os.chmod(scratch, 0o755)
    os.chdir(scratch)  # for sockets, logs and sources
    for chosen in args.only or APPLICATIONS:
        if all(map(installed, APPLICATIONS[chosen].packages.split())):
            trial(chosen, args.rounds)
        else:
            say(f"{chosen}: skipped; apt-get install {APPLICATIONS[chosen].packages}")
    sh(["umount", mounts[1]])
