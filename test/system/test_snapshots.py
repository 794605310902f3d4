#!/usr/bin/env python3
"""Snapshots: each shows its moment from every mount, whatever is changed afterwards; removed, they give their space back."""
import json
import os
import shutil
import signal
import subprocess
import sys

from harness import CAIRN, Cluster, check, eventually, fingerprint, same, say, sh, write

MIB = 1 << 20
with Cluster("snapshots", osds=3, replicas=2) as c:
    m, other = c.mount, os.path.join(c.root, "other")
    os.makedirs(other)
    sh([CAIRN, "mount", "--log", os.path.join(c.root, "other.log"), c.status()["mds"][0]["addr"], other])
    try:
        home = f"{m}/home"

        def used():
            return sum(o["bytes_used"] for o in c.status()["osds"])
        empty = used()

        def refused(*words, code=1):
            """What an error says: one line, on standard error."""
            done = subprocess.run([CAIRN, *words], text=True, capture_output=True, check=False, timeout=60)
            check(done.returncode == code and done.stderr.count("\n") == 1, f"{words}: {done.returncode}, {done.stderr}")
            return done.stderr

        def fails(what, *errors):
            try:
                what()
            except OSError as e:
                check(e.strerror in errors, f"{e} instead of {errors}")
                return
            check(False, "it succeeded")

        say("a tree, some of it buffered in two mounts")
        os.makedirs(f"{home}/deep/er")
        write(f"{home}/big", os.urandom(70 * MIB))
        write(f"{home}/cut", os.urandom(3 * MIB))
        os.link(f"{home}/cut", f"{home}/deep/linked")
        os.symlink("big", f"{home}/link")
        os.setxattr(f"{home}/deep", "user.a", b"1")
        with open(f"{home}/sparse", "wb") as f:
            f.seek(65 * MIB)
            f.write(b"end")
        here = open(f"{home}/here", "wb", buffering=0)
        there = open(f"{other}/home/deep/there", "wb", buffering=0)
        here.write(b"h" * 5000)
        there.write(b"t" * 5000)
        told = c.cairn("snapshot", "create", home, "first").strip()
        here.write(b"later")
        there.write(b"later")
        first = f"{home}/.snap/first"
        check(told == first, f"create says {told}")
        with open(f"{first}/here", "rb") as f:
            check(f.read() == b"h" * 5000, "what was buffered is there, and no more")
        with open(f"{other}/home/deep/.snap/first/there", "rb") as f:
            check(f.read() == b"t" * 5000, "what another mount had buffered is there, and no more")
        seen = {first: fingerprint(first)}
        here.close()
        there.close()

        say("what is synced into a file that a snapshot holds stays, also if the client dies")
        writer = subprocess.Popen([sys.executable, "-c", f"""
import os, signal
f = os.open({other + "/home/big"!r}, os.O_RDWR)
os.pwrite(f, b"synced", 5 * {MIB})
os.fdatasync(f)
print("done", flush=True)
signal.pause()"""], stdout=subprocess.PIPE, text=True)
        check(writer.stdout.readline() == "done\n", "the write is synced")
        os.kill(next(k["pid"] for k in c.status()["clients"] if k["mount"] == other), signal.SIGKILL)
        sh(["umount", "-l", other])
        writer.kill()
        writer.wait()
        with open(f"{home}/big", "rb") as f:
            f.seek(5 * MIB)
            check(f.read(6) == b"synced", "what was synced is there")
        sh([CAIRN, "mount", "--log", os.path.join(c.root, "other.log"), c.status()["mds"][0]["addr"], other])

        say("changes of all kinds: each snapshot still shows its moment, to each mount")
        with open(f"{home}/big", "r+b") as f:
            f.seek(66 * MIB)
            f.write(os.urandom(100))
        direct = os.open(f"{home}/big", os.O_RDWR)
        os.pwrite(direct, b"x" * 4096, MIB)
        os.fdatasync(direct)
        os.close(direct)
        os.truncate(f"{home}/cut", MIB + 1)
        os.truncate(f"{home}/cut", 2 * MIB)
        os.setxattr(f"{home}/deep", "user.a", b"2")
        os.chmod(f"{home}/deep", 0o700)
        os.rename(f"{home}/deep/there", f"{home}/moved")
        os.unlink(f"{home}/link")
        same(seen[first], fingerprint(first), "after the first changes")
        second = c.cairn("snapshot", "create", home).strip()
        check(os.path.basename(second).startswith("@GMT-"), f"{second} is named by its time")
        seen[second] = fingerprint(second)
        live = fingerprint(home)
        same(live, seen[second], "a new snapshot is what is there")
        shutil.rmtree(f"{home}/deep")
        os.unlink(f"{home}/big")
        write(f"{home}/cut", b"new")
        c.kill("mds")
        c.up()
        for path, expected in seen.items():
            same(expected, fingerprint(path), "after the restart")
            same(expected, fingerprint(path.replace(m, other)), "from another mount")

        say("it is read-only, and only who knows its name finds it")
        check(".snap" not in os.listdir(home), ".snap is not listed")
        check(sorted(os.listdir(f"{home}/.snap")) == sorted(["first", os.path.basename(second)]), "they are listed there")
        check(os.listdir(f"{m}/.snap") == [], "the directory above has none")
        fails(lambda: open(f"{first}/big", "r+b"), "Read-only file system")
        fails(lambda: open(f"{first}/new", "wb"), "Read-only file system")
        fails(lambda: os.unlink(f"{first}/big"), "Read-only file system")
        fails(lambda: os.mkdir(f"{home}/.snap/first/new"), "Read-only file system")
        fails(lambda: os.chmod(f"{first}/big", 0o600), "Read-only file system")
        fails(lambda: os.mkdir(f"{m}/.snap"), "File exists")
        os.mkdir(f"{home}/.snap/third")
        check(os.listdir(f"{home}/.snap/third") == os.listdir(home), "mkdir takes one")
        fails(lambda: os.mkdir(f"{home}/.snap/third"), "File exists")
        os.rmdir(f"{home}/.snap/third")
        shutil.rmtree(f"{m}/empty", ignore_errors=True)
        os.mkdir(f"{m}/empty")
        c.cairn("snapshot", "create", f"{m}/empty", "x")
        fails(lambda: os.rmdir(f"{m}/empty"), "Directory not empty")
        sh(["cp", f"{first}/big", f"{home}/back"])
        with open(f"{home}/back", "rb") as f, open(f"{first}/big", "rb") as g:
            check(f.read() == g.read(), "cp brings a file back")
        os.unlink(f"{home}/back")

        say("bad input")
        check("first" in refused("snapshot", "create", home, "first"), "a name that exists")
        check("empty" in refused("snapshot", "create", home, ""), "an empty name")
        check("'..'" in refused("snapshot", "create", home, ".."), "a name that no directory can have")
        check("gone" in refused("snapshot", "create", f"{home}/gone"), "a directory that is gone")
        check("nothing" in refused("snapshot", "rm", home, "first", "nothing"), "a name that does not exist")
        check("[first]" in refused("snapshot", "rm", home, "[first]"), "a name in brackets is not a list of names")
        check("lies in a snapshot" in refused("snapshot", "create", first), "of a snapshot")
        listed = json.loads(c.cairn("snapshot", "ls", home, "--json"))
        check([s["name"] for s in listed] == ["first", os.path.basename(second)], f"ls says {listed}")
        check(len(json.loads(c.admin("snapshot", "ls", "--json"))) == 3, "ls without a directory lists all")

        held = json.loads(c.cairn("stat", "--json", f"{home}/moved"))["snapshots"]
        check(held == ["first", os.path.basename(second)], f"stat names who holds it: {held}")

        say("snapshots of single files")
        disks = f"{m}/disks"
        os.mkdir(disks)
        for name in "abc":
            write(f"{disks}/{name}", name.encode())
        with open(f"{other}/disks/a", "ab", buffering=0) as f:
            f.write(b" buffered")
            check(c.cairn("snapshot", "create", f"{disks}/a", "v") == f"{disks}/.snap/v/a\n", "create prints the path")
            f.write(b" later")
        check(os.listdir(f"{other}/disks/.snap/v") == ["a"], "it holds that file alone")
        c.cairn("snapshot", "create", f"{disks}/b", "v")
        check(os.listdir(f"{other}/disks/.snap/v") == ["a", "b"], "snapshots with one name appear together")
        check(json.loads(c.cairn("stat", "--json", f"{disks}/c"))["snapshots"] == [], "the third file has none")
        check("'a'" in refused("snapshot", "create", f"{disks}/a", "v"), "the file has that name already")
        check("'a'" in refused("snapshot", "create", disks, "v"), "and so the directory cannot have it")
        c.cairn("snapshot", "create", m, "above")
        check("hide" in refused("snapshot", "create", f"{disks}/a", "above"), "the name of a snapshot further up")
        c.cairn("snapshot", "rm", m, "above")
        eventually(lambda: c.cairn("snapshot", "ls", m) == "", "that one is purged")
        check("not a directory" in refused("snapshot", "schedule", f"{disks}/a", "--every", "1h"), "no schedule of a file")
        fails(lambda: os.mkdir(f"{disks}/.snap/v/new"), "Read-only file system")
        fails(lambda: os.unlink(f"{disks}/.snap/v/a"), "Read-only file system")
        fails(lambda: shutil.rmtree(disks), "Directory not empty")
        check(sh(["cat", f"{disks}/.snap/v/a"]) == "a buffered", "it outlives its file")
        listed = json.loads(c.cairn("snapshot", "ls", f"{disks}/a", "--size", "--json"))
        check([(s["dir"], s["bytes_unique"]) for s in listed] == [(f"{disks}/a", 4096)], f"ls says {listed}")
        c.cairn("snapshot", "rm", f"{disks}/a", "v")
        check(os.listdir(f"{other}/disks/.snap/v") == ["b"], "the other file's stays")
        os.rmdir(f"{disks}/.snap/v")
        os.rmdir(disks)

        say("a snapshot of one file, while another with two names is being written")
        os.mkdir(disks)
        for name in "ab":
            write(f"{disks}/{name}", b"old")
        os.link(f"{disks}/b", f"{disks}/c")
        c.cairn("snapshot", "create", disks, "all")
        with open(f"{disks}/b", "r+b", buffering=0) as f:
            before = used()
            f.write(os.urandom(8 * MIB))
            eventually(lambda: used() > before, "the writer has a spare chunk")
            c.cairn("snapshot", "create", f"{disks}/a", "one")
            os.fsync(f.fileno())
        for name in "abc":
            os.unlink(f"{disks}/{name}")
        with open(f"{other}/disks/.snap/all/b", "rb") as f:
            check(f.read() == b"old", "the older snapshot is unchanged")
        c.cairn("snapshot", "rm", disks, "all", "one")
        os.rmdir(disks)

        say("a schedule")
        os.mkdir(disks)
        check("--every" in refused("snapshot", "schedule", disks, "--keep", "5y"), "a new schedule needs an interval")
        for option, value, stored in (("--every", "15m", ["15m", "24h7d4w"]), ("--keep", "12M5y", ["15m", "12M5y"]),
                                      ("--every", "1d", ["1d", "12M5y"])):
            c.cairn("snapshot", "schedule", disks, option, value)
            listed = c.admin("snapshot", "schedule", "ls")
            check(listed.split()[-3:-1] == stored, f"{option} changes only its own value: {listed}")
        eventually(lambda: os.listdir(f"{disks}/.snap"), "the first is taken at once")
        c.cairn("snapshot", "rm", disks, *os.listdir(f"{disks}/.snap"))
        c.cairn("trash", "set", m, "--keep", "1h")
        os.rmdir(disks)
        listed = c.admin("snapshot", "schedule", "ls")
        check(listed.split()[-1] == "(removed)", f"the schedule of a removed directory: {listed}")
        c.cairn("trash", "restore", disks)
        c.cairn("trash", "unset", m)
        c.cairn("snapshot", "schedule", "rm", disks)
        check("--every" in refused("snapshot", "schedule", home, "--every", "soon", code=2), "no time")
        check("24h7d4w" in refused("snapshot", "schedule", home, "--every", "1h", "--keep", "all"), "nothing to keep")
        c.cairn("snapshot", "schedule", f"{m}/empty", "--every", "1s", "--keep", "1m")
        check(json.loads(c.admin("snapshot", "schedule", "ls", "--json")) ==
              [{"dir": "/empty", "every": "1s", "keep": "1m"}], "it is listed")
        names = set()

        def kept():
            now = [s["name"] for s in json.loads(c.cairn("snapshot", "ls", f"{m}/empty", "--json"))]
            names.update(now)
            return "x" in now and len(now) <= 3
        eventually(lambda: kept() and len(names) >= 4, "new ones come, old ones go, and what was taken by hand stays")
        c.cairn("snapshot", "schedule", "rm", f"{m}/empty")
        earlier = set(os.listdir(f"{m}/empty/.snap"))
        names.update(earlier)
        wanted = len(names) + 3
        c.cairn("snapshot", "schedule", f"{m}/empty", "--every", "1s", "--keep", "1m")
        eventually(lambda: names.update(os.listdir(f"{m}/empty/.snap")) or len(names) >= wanted, "the next schedule works")
        check((earlier - {"x"}) & set(os.listdir(f"{m}/empty/.snap")), "it leaves the snapshots of the ended one")
        c.cairn("snapshot", "schedule", "rm", f"{m}/empty")

        def cleared():
            left = [s["name"] for s in json.loads(c.cairn("snapshot", "ls", f"{m}/empty", "--json"))]
            for name in left:  # the schedule's last act may be to remove one, too
                subprocess.run([CAIRN, "snapshot", "rm", f"{m}/empty", name], capture_output=True, check=False)
            return not left
        eventually(cleared, "all of them are removed")

        say("a list that is larger than a message")
        deep = os.path.join(m, "long", *["d" * 250] * 14)
        os.makedirs(deep)
        many = [str(i) for i in range(320)]  # each entry repeats the path of 3.5 KB
        for name in many:
            os.mkdir(f"{deep}/.snap/{name}")
        check([s["name"] for s in json.loads(c.cairn("snapshot", "ls", deep, "--json"))] == many, "all are listed, in order")
        c.cairn("snapshot", "rm", deep, *many)

        say("removed: the space comes back, and everything agrees")

        def sizes():
            return {s["name"]: s["bytes_unique"] for s in json.loads(c.cairn("snapshot", "ls", home, "--size", "--json"))}
        before = sizes()
        check(max(before.values()) < 10 * MIB, f"what both hold is nobody's alone: {before}")
        c.cairn("snapshot", "rm", home, "first")
        eventually(lambda: list(sizes().values())[0] > 70 * MIB, "and then it is the other one's")
        same(seen[second], fingerprint(second), "after the other one was removed")
        c.cairn("snapshot", "rm", home, os.path.basename(second))
        fails(lambda: os.listdir(first), "No such file or directory", "Stale file handle")
        shutil.rmtree(home)
        eventually(lambda: c.admin("snapshot", "ls") == "", "removed snapshots are purged")
        eventually(lambda: used() < empty + 10 * MIB, "space comes back")
        eventually(lambda: json.loads(c.admin("fsck", "--json"))["clean"], "fsck is clean")
    finally:
        sh(["umount", other])
