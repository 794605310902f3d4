#!/usr/bin/env python3
"""Tiering on six OSDs, three of each class: test/bench/tiering.py BUILD_DIR walk [FILES] | load | room | kills [SECONDS]

walk   how long the first pass takes to find the due files
load   the throughput of a client while files move, against the same client during a pause, in turn
room   files move down by age and up by heat, a full target is left alone, and a crowded pool is relieved
kills  files and snapshots keep their contents under writes, renames, truncations and SIGKILL, with two movers
"""
import atexit
import concurrent.futures
import hashlib
import json
import mmap
import os
import random
import statistics
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from harness import BUILD, CAIRN, Cluster, check, eventually, need, say, sh, write  # noqa: E402

MIB = 1 << 20


def status():
    return json.loads(c.admin("tier", "status", "--json"))


def moved_bytes():
    return sum(pool["bytes_moved"] for pool in status()["pools"])


def set_rule(*more):
    c.cairn("tier", "set", top, "--stage", "pool=fast", "--stage", "pool=slow,after=1s,by=mtime", *more)


def walk(files=100_000):
    def fill(directory):
        os.mkdir(f"{top}/{directory}")
        for i in range(1000):
            with open(f"{top}/{directory}/{i}", "wb") as f:
                f.write(b"x")
    with concurrent.futures.ThreadPoolExecutor(16) as threads:
        list(threads.map(fill, range(files // 1000)))
    c.admin("tier", "pause")
    c.down()  # empties the caches of the MDS
    c.up()
    began = time.monotonic()
    set_rule()
    eventually(lambda: sum(pool["files_due"] for pool in status()["pools"]) == files, "all files are due", 600)
    say(f"{files} files are shown as due after {time.monotonic() - began:.1f} s; {status()['daemons'][0]}")
    began = time.monotonic()
    say(c.admin("tier", "run", "--dry-run").splitlines()[-2] + f", found in {time.monotonic() - began:.1f} s")
    c.admin("tier", "resume")
    time.sleep(12)
    say(f"{moved_bytes()} of them have moved after 12 s")


def load():
    need("fio")
    c.admin("tier", "pause")
    os.mkdir(f"{c.mount}/work")
    c.cairn("layout", "set", f"{c.mount}/work", "--pool", "fast")
    write(f"{c.mount}/work/f", os.urandom(128 * MIB))
    data = os.urandom(4 * MIB)
    for i in range(100):
        write(f"{top}/{i}", data)
    set_rule()
    for job in ("--rw=randread --bs=4k", "--rw=write --bs=1m"):
        # One run without gaps, in which the daemon would speed up.
        with concurrent.futures.ThreadPoolExecutor() as threads:
            began, before = time.monotonic(), moved_bytes()
            fio = threads.submit(sh, f"fio --name=f --filename={c.mount}/work/f --direct=1 --ioengine=libaio --iodepth=8 "
                                 f"{job} --time_based --runtime=28 --log_avg_msec=500 --write_bw_log={c.root}/fio")
            for turn in range(1, 7):
                time.sleep(began + 4 * turn - time.monotonic())
                c.admin("tier", "resume" if turn % 2 else "pause")
            fio.result()
        rates = [[], []]
        with open(f"{c.root}/fio_bw.1.log", encoding="ascii") as log:
            for ms, kib in (map(int, line.split(",")[:2]) for line in log):
                if 1400 < ms % 4000 < 3700:  # the daemon hears of a change within a second
                    rates[ms // 4000 % 2].append(kib / 1024)
        os.unlink(f"{c.root}/fio_bw.1.log")
        alone, beside = map(statistics.mean, rates)
        say(f"{job}: {alone:.1f} MiB/s alone, {beside:.1f} beside moves: {beside / alone:.2f}; "
            f"{(moved_bytes() - before) // MIB} MiB moved in 12 s")
    began = time.monotonic()
    left = json.loads(c.admin("tier", "run", "--json"))["bytes"]
    check(left > 0, "the daemon had nothing left to move")
    say(f"without clients: {left / MIB / (time.monotonic() - began):.0f} MiB/s")


def digest(path):
    """Of what the OSDs hold."""
    with open(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as f, mmap.mmap(-1, 8 * MIB) as buffer:
        return hashlib.sha256(buffer[:f.readinto(buffer)]).digest()


def pool_of(path):
    return json.loads(c.cairn("stat", "--json", path))["pool"]


def used_bytes(kind):
    return sum(osd["bytes_used"] for osd in c.status()["osds"] if osd["class"] == kind)


def percent(name):
    return next(pool["used_percent"] for pool in status()["pools"] if pool["name"] == name)


def room():
    data, path = os.urandom(4 * MIB), f"{top}/f"

    def fill(directory, pool, mark):
        while percent(pool) < mark:
            write(f"{directory}/{time.time_ns()}", data)
    write(path, data)
    set_rule("--heat-period", "200ms")
    eventually(lambda: pool_of(path) == "slow" and used_bytes("ssd") == 0 < used_bytes("hdd"), "the file moves down")
    eventually(lambda: digest(path) == hashlib.sha256(data).digest() and pool_of(path) == "fast", "reads bring it back")
    os.unlink(path)

    os.mkdir(filler := f"{c.mount}/filler")
    c.cairn("layout", "set", filler, "--pool", "slow")
    fill(filler, "slow", 90)
    write(path, data)
    eventually(lambda: any("slow" in problem for problem in status()["problems"]), "tier status names the full pool")
    say(eventually(lambda: [line for line in c.admin("status").splitlines() if "slow is full" in line], "status names it"))
    refusal = sh(f"! {CAIRN} tier run --data {c.data} 2>&1")
    check("slow is full" in refusal and pool_of(path) == "fast", f"the file stays: {refusal}")
    sh(["rm", "-r", filler])
    eventually(lambda: pool_of(path) == "slow", "the file moves once there is room", 60)

    c.admin("tier", "pause")
    c.cairn("tier", "set", top, "--stage", "pool=fast", "--stage", "pool=slow,after=30d", "--high", "30", "--low", "10")
    fill(top, "fast", 35)
    c.admin("tier", "resume")
    eventually(lambda: percent("fast") <= 10, "the fast pool falls to its low mark", 60)
    say(f"the fullest SSD fell from 35 % to {percent('fast')} %")


def change(files, name):
    path, data, kind = f"{top}/{name}", files[name], random.choice(["write", "map", "truncate", "rename"])
    if kind == "rename":
        new = f"{random.getrandbits(64):x}"
        os.rename(path, f"{top}/{new}")
        files[new] = files.pop(name)
        return
    at = random.randrange(len(data))
    part = os.urandom(min(len(data) - at, 50_000))
    with open(path, "r+b", buffering=0) as f:
        if kind == "truncate":
            size = random.randrange(1, 4 * MIB)
            f.truncate(size)
            data[:] = data[:size].ljust(size, b"\0")
            return
        data[at:at + len(part)] = part
        if kind == "map":
            with mmap.mmap(f.fileno(), 0) as pages:
                pages[at:at + len(part)] = part
        else:
            os.pwrite(f.fileno(), part, at)
            os.fdatasync(f.fileno())


def kill_until(end):
    count = 0
    while time.monotonic() < end:
        time.sleep(random.uniform(0, 4))
        c.kill(random.choice(["tierd", "mds", random.choice(c.osd_names())]))
        c.up()
        count += 1
    return count


def kills(seconds=120):
    files, snapshots = {str(i): bytearray(os.urandom(2 * MIB)) for i in range(24)}, {}
    for name, data in files.items():
        write(f"{top}/{name}", data)
    set_rule("--heat-period", "100ms", "--heat-reads", "2")
    settings = {"mds": c.status()["mds"][0]["addr"], "key": f"{c.data}/key", "metrics_listen": "", "log_level": "error"}
    second = subprocess.Popen([f"{BUILD}/tools/tierd/cairn-tierd", *(f"--set=tierd.{k}={v}" for k, v in settings.items())])
    atexit.register(second.kill)
    eventually(lambda: len(status()["daemons"]) == 2, "two daemons run")

    def digests():
        return {name: hashlib.sha256(data).digest() for name, data in files.items()}

    def verify(directory, expected):
        for name, value in expected.items():
            check(digest(f"{directory}/{name}") == value, f"{directory}/{name} has changed")
    # In a process of its own: a child of this one would close our files, and wait for the MDS that it is to start.
    with concurrent.futures.ProcessPoolExecutor(1) as processes:
        killer = processes.submit(kill_until, time.monotonic() + seconds)
        while not killer.done():
            time.sleep(0.1)  # lets some files reach their age
            change(files, random.choice(list(files)))
            name = random.choice(list(files))
            verify(top, {name: hashlib.sha256(files[name]).digest()})
            if random.random() < 0.03:
                snapshot = f"{top}/.snap/{time.time_ns()}"
                os.mkdir(snapshot)
                snapshots[snapshot] = digests()
            if len(snapshots) > 3:
                oldest = min(snapshots)
                verify(oldest, snapshots.pop(oldest))
                os.rmdir(oldest)
    set_rule("--heat-reads", "0")
    eventually(lambda: all(pool_of(f"{top}/{name}") == "slow" for name in files), "all files end in the slow pool", 60)
    for directory, expected in {**snapshots, top: digests()}.items():
        verify(directory, expected)
    journal = sum(f.stat().st_size for f in os.scandir(f"{c.data}/backup") if f.name.endswith(".moves"))
    say(f"{killer.result()} kills, {journal // 42} moves; {c.admin('fsck')}")


c = Cluster("bench-tiering", osds=6, replicas=2, osd_size="512MiB" if sys.argv[2] == "room" else "1GiB")
c.options += ["--osd-class", "ssd,hdd"]
top = f"{c.mount}/top"
with c:
    c.admin("pool", "create", "fast", "--replicas", "2", "--class", "ssd")
    c.admin("pool", "create", "slow", "--ec", "2+1", "--class", "hdd")
    os.mkdir(top)
    c.cairn("layout", "set", top, "--pool", "fast")
    {"walk": walk, "load": load, "room": room, "kills": kills}[sys.argv[2]](*map(int, sys.argv[3:]))
