#!/usr/bin/env python3
"""The cost of snapshots, and long runs that show them to be consistent.

usage: test/bench/snapshots.py BUILD-DIR [tree] [rates] [history] [postgres] [sqlite] [--files N]

tree      how long `cairn snapshot create` takes on a tree of N files (a million) while a program writes in it.
          Then `cairn snapshot diff` after 10 changes, beside `rsync --dry-run` through the mount.
rates     create, commit and unlink on a cluster with 24 snapshots and on one without, in turn.
history   fifty snapshots through a restart, a replaced OSD and a rebalance; the space that they take.
postgres  snapshots while pgbench runs; a copy of each starts as a server and is checked. Needs PostgreSQL.
sqlite    the same with one database that is written from two mounts.
"""
import argparse
import contextlib
import glob
import multiprocessing
import os
import random
import shutil
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from harness import CAIRN, Cluster, check, eventually, say, sh, skip, write  # pylint: disable=wrong-import-position
from snapshot_history import MIB, History  # pylint: disable=wrong-import-position

PER_DIRECTORY = 1000


def seconds(work, *arguments):
    began = time.monotonic()
    work(*arguments)
    return time.monotonic() - began


@contextlib.contextmanager
def running(work, *arguments):
    process = multiprocessing.Process(target=work, args=arguments)
    process.start()
    try:
        yield
        check(process.is_alive(), f"{work.__name__} ran to the end")
    finally:
        process.kill()
        process.join()


@contextlib.contextmanager
def second_mount(cluster):
    """In a place that every user can reach."""
    path = tempfile.mkdtemp()
    sh([CAIRN, "mount", "--log", f"{cluster.root}/other.log", cluster.status()["mds"][0]["addr"], path])
    try:
        yield path
    finally:
        sh(["umount", path])
        os.rmdir(path)


def fill_directory(path):
    os.mkdir(path)
    os.chdir(path)
    for number in range(PER_DIRECTORY):
        os.mknod(str(number))
    os.chdir("/")


def keep_writing(path):
    data = os.urandom(MIB)
    with open(path, "wb", buffering=0) as f:
        while True:
            os.pwrite(f.fileno(), data, random.randrange(32) * MIB)


def tree(options):
    with Cluster("bench-snapshots", replicas=2, osd_size="2GiB") as c:
        with multiprocessing.Pool(32) as pool:
            pool.map(fill_directory, [f"{c.mount}/d{n}" for n in range(options.files // PER_DIRECTORY)], 1)
            pool.close()
            pool.join()
        times = []
        with running(keep_writing, f"{c.mount}/d0/0"):
            for number in range(24):
                time.sleep(0.3)  # the writer fills the mount's buffers
                times.append(seconds(c.cairn, "snapshot", "create", c.mount, f"s{number}"))
        check(len(os.listdir(f"{c.mount}/.snap/s0/d0")) == PER_DIRECTORY, "the snapshot has the files")
        say(f"{options.files} files: median {statistics.median(times):.3f} s, longest {max(times):.3f} s")
        os.link(f"{c.mount}/d0/1", f"{c.mount}/link")
        c.cairn("snapshot", "create", c.mount, "base")
        for number in range(10):
            commit(f"{c.mount}/d{number}/2")
        diff = ("snapshot", "diff", c.mount, "base")
        say(f"diff: {seconds(c.cairn, *diff):.2f} s")
        check(c.cairn(*diff).count("\n") == 10, "the diff has the changes")
        commit(f"{c.mount}/link")
        say(f"diff with a changed hard link: {seconds(c.cairn, *diff):.2f} s")
        say(f"rsync: {seconds(sh, ['rsync', '-ani', '--delete', f'{c.mount}/.snap/base/', c.mount]):.2f} s")


def commit(path):
    with open(path, "ab", buffering=0) as f:
        f.write(b"x" * 4096)
        os.fsync(f.fileno())


def rates(_):
    """Each round stands for an hour: it takes a snapshot, removes the oldest, and works on files that they hold."""
    kept, files = 24, 40
    steps = {"create": ("new", lambda path: write(path, b"x" * 4096)), "first commit to a chunk": ("log", commit),
             "commit": ("log", commit), "unlink": ("old", os.unlink)}
    with Cluster("bench-plain", replicas=2) as plain, Cluster("bench-snapshots", replicas=2) as held:
        times = {(step, c): [] for step in steps for c in (plain, held)}
        for c in (plain, held):
            for number in range(files):
                write(f"{c.mount}/h-1.{number}", b"x")
        for hour in range(2 * kept):
            held.cairn("snapshot", "create", held.mount, str(hour))
            if hour >= kept:
                held.cairn("snapshot", "rm", held.mount, str(hour - kept))
            names = {"new": f"h{hour}", "old": f"h{hour - 1}", "log": "log"}
            for step, (which, work) in steps.items():
                for number in range(files):
                    for c in random.sample([plain, held], 2):
                        times[step, c].append(seconds(work, f"{c.mount}/{names[which]}.{number}"))
        for step in steps:
            without, beside = (1 / statistics.median(times[step, c][kept * files:]) for c in (plain, held))
            say(f"{step}: {without:.0f}/s without snapshots, {beside:.0f}/s with {kept}: {beside / without:.2f}")


def history(_):
    with Cluster("bench-snapshots", replicas=2) as c:
        History(c, mib=8).run(50)


def postgres(_):
    programs = max(glob.glob("/usr/lib/postgresql/*/bin"), default=None)
    if programs is None:
        skip("PostgreSQL is not installed: apt-get install postgresql")

    def run(program, *words):
        return sh([f"{programs}/{program}", *words], user="postgres", cwd="/")

    @contextlib.contextmanager
    def server(data):
        with tempfile.TemporaryDirectory() as sockets:
            shutil.chown(sockets, "postgres")
            run("pg_ctl", "-D", data, "-l", f"{sockets}/log", "-o", f"-k {sockets} -h ''", "start")
            try:
                yield f"--host={sockets}"
            finally:
                run("pg_ctl", "-D", data, "stop")

    def ask(host, column, table):
        return int(run("psql", host, "-Atc", f"select {column} from pgbench_{table}"))

    with Cluster("bench-snapshots", replicas=2) as c, second_mount(c) as mount:
        live = f"{mount}/live"
        os.mkdir(live)
        shutil.chown(live, "postgres")
        run("initdb", "--data-checksums", live)
        committed = []
        with server(live) as host:
            run("pgbench", host, "-i", "-s", "2")
            with subprocess.Popen([f"{programs}/pgbench", host, "-n", "-c", "4", "-T", "600"], user="postgres",
                                  cwd="/") as load:
                try:
                    for number in range(3):
                        eventually(lambda n=number: ask(host, "count(*)", "history") > 500 * (n + 1), "pgbench", 120)
                        run("psql", host, "-c", "checkpoint")
                        committed.append(ask(host, "count(*)", "history"))
                        c.cairn("snapshot", "create", live, str(number))
                finally:
                    load.terminate()
        for number, least in enumerate(committed):
            copy = f"{mount}/copy{number}"
            sh(["cp", "-a", f"{live}/.snap/{number}", copy])
            os.unlink(f"{copy}/postmaster.pid")
            with server(copy) as host:
                sums = {ask(host, f"sum({t[0]}balance)", t) for t in ("accounts", "branches", "tellers")}
                check(sums == {ask(host, "sum(delta)", "history")}, f"the balances agree: {sums}")
                count = ask(host, "count(*)", "history")
                check(count >= least, f"{count} transactions of at least {least}")
                run("pg_amcheck", host, "--install-missing", "--heapallindexed", "postgres")
            say(f"PostgreSQL, snapshot {number}: consistent, {count} transactions")


def transfer(path):
    db = sqlite3.connect(path, timeout=120)
    while True:
        with db:
            for amount in (7, -7):
                db.execute("update accounts set balance = balance + ?, uses = uses + 1 where rowid = ?",
                           (amount, random.randint(1, 200)))
        time.sleep(0.01)  # SQLite's locks are not fair: the other writer gets its turn here


def sqlite(_):
    with Cluster("bench-snapshots", replicas=2) as c, second_mount(c) as other:
        for mode in ("delete", "wal"):
            os.mkdir(f"{c.mount}/{mode}")
            with contextlib.closing(sqlite3.connect(f"{c.mount}/{mode}/db")) as db, db:
                db.execute(f"pragma journal_mode={mode}")
                db.execute("create table accounts(balance, uses, filler)")
                db.executemany("insert into accounts values(0, 0, randomblob(2000))", [()] * 200)
            with running(transfer, f"{c.mount}/{mode}/db"), running(transfer, f"{other}/{mode}/db"):
                for number in range(20):
                    time.sleep(0.2)  # some transactions
                    c.cairn("snapshot", "create", f"{c.mount}/{mode}", str(number))
            counts = []
            for number in range(20):
                copy = shutil.copytree(f"{other}/{mode}/.snap/{number}", f"{c.root}/{mode}{number}")
                with contextlib.closing(sqlite3.connect(f"{copy}/db")) as db:
                    check(db.execute("pragma integrity_check").fetchone() == ("ok",), f"{copy} is sound")
                    balance, uses = db.execute("select sum(balance), sum(uses) from accounts").fetchone()
                check(balance == 0, f"{copy} has a part of a transaction")
                counts.append(uses // 2)
            check(counts == sorted(counts) and counts[0] < counts[-1], f"the snapshots follow the writers: {counts}")
            say(f"SQLite, journal_mode={mode}: 20 snapshots are consistent, up to {counts[-1]} transactions")


def main():
    parts = {part.__name__: part for part in (tree, rates, history, postgres, sqlite)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build")
    parser.add_argument("parts", nargs="*", choices=[[], *parts], metavar="part")
    parser.add_argument("--files", type=int, default=1_000_000)
    options = parser.parse_args()
    for name in options.parts or parts:
        parts[name](options)


if __name__ == "__main__":
    main()
