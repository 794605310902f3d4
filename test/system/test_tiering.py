#!/usr/bin/env python3
"""Files move between the pools of a real cluster by age, command and heat, and keep their contents and times."""
import json
import os
import shutil
import subprocess

from harness import CAIRN, Cluster, check, eventually, fingerprint, same, say, sh, write

MIB = 1 << 20
RULE = ["--stage", "pool=fast", "--stage", "pool=slow,after=30d,by=mtime"]


def pools(path):
    return {chunk["pool"] for chunk in json.loads(c.cairn("stat", "--json", path))["chunks"]}


def run(*words):
    return json.loads(c.cairn("tier", "run", "--json", *words))


def used(kind):
    return sum(osd["bytes_used"] for osd in c.status()["osds"] if osd["class"] == kind)


def make_old(*paths):
    for path in paths:
        os.utime(path, (1e9, 1e9))


def read_direct(path):
    return subprocess.run(["dd", f"if={path}", "iflag=direct", "bs=1M"], capture_output=True, check=True).stdout


def refused(code, text, *words):
    result = subprocess.run([CAIRN, *words, "--data", c.data], text=True, capture_output=True, check=False)
    check(result.returncode == code and text in result.stderr, f"{words}: exit {result.returncode}, {result.stderr}")


def wrong_rules():
    first = ["tier", "set", top, "--stage", "pool=fast", "--stage"]
    refused(1, "no pool 'tape'", *first, "pool=tape,after=1d")
    refused(2, "like 30d", *first, "pool=slow,after=30")
    refused(2, "add after=", *first, "pool=slow")
    refused(1, "no rule applies", "tier", "recall", top)
    check(json.loads(c.admin("tier", "ls", "--json")) == [], "a refused rule was stored")
    c.cairn("tier", "set", top, *RULE, "--heat-reads", "0")
    refused(1, "tiering rule", "pool", "rm", "slow")
    os.mkdir(f"{top}/sub")
    check(RULE[-1] in c.cairn("layout", "get", f"{top}/sub"), "a subdirectory does not show the rule")


def dry_run_and_run():
    c.admin("tier", "pause")
    for name in ("a", "sub/b", "young", "touched", "linked"):
        write(f"{top}/{name}", data)
    os.link(f"{top}/linked", f"{c.mount}/outside")
    with open(f"{top}/sparse", "wb") as f:
        f.seek(20 * 64 * MIB)
        f.write(b"end")
    due = {f"{top}/{name}" for name in ("a", "sub/b", "touched", "sparse")}
    make_old(*due, f"{top}/linked")
    dry = run("--dry-run", top)
    check({m["path"] for m in dry["moves"]} == due and dry["files_linked"] == 1 and used("hdd") == 0, f"{dry}")
    os.utime(f"{top}/touched")
    make_old(f"{top}/young")
    done = run("--at", dry["at"], top)
    check({m["path"] for m in done["moves"]} == due - {f"{top}/touched"}, f"{done}")
    check({s["path"] for s in done["skipped"]} == {f"{top}/touched", f"{top}/young"}, f"{done}")
    check(pools(f"{top}/sparse") == {"slow"} and pools(f"{top}/young") == {"fast"}, "cairn stat shows other pools")
    check(sh(["tail", "-c3", f"{top}/sparse"]) == "end", "the sparse file has lost its data")
    for name in ("sparse", "touched", "linked", "../outside"):
        os.unlink(f"{top}/{name}")


def daemon_and_snapshot():
    c.cairn("snapshot", "create", top, "s")
    old = f"{top}/.snap/s/young"
    with open(old, "rb"):  # the mount keeps the ids of the old chunks
        before = fingerprint(top)
        c.admin("tier", "resume")
        eventually(lambda: used("ssd") == 0, "the daemon empties the fast pool")
        # Each OSD reports its usage in its own heartbeat.
        eventually(lambda: 4 * len(data) < used("hdd") < 5 * len(data), "the slow pool holds three files as 2+1")
        check(read_direct(old) == data, "a reader of the snapshot does not follow the move")
    same(before, fingerprint(top), "after the move")
    with open(f"{top}/young", "r+b") as f:
        f.write(b"changed")
    check(read_direct(old) == data, "a write into a moved chunk has changed the snapshot")
    check(len(c.status()["clients"]) == 1, "cairn-tierd counts as a client")


def clone_and_rollback():
    """Cold files come back in the slow pool, and share its blocks."""
    def chunks(path):
        return [(chunk["pool"], chunk["pg"]) for chunk in json.loads(c.cairn("stat", "--json", path))["chunks"]]
    c.admin("tier", "pause")
    stored = chunks(f"{top}/sub/b")
    check(pools(f"{top}/sub/b") == {"slow"}, "the file is not cold")
    os.unlink(f"{top}/sub/b")
    c.cairn("snapshot", "clone", f"{top}/sub@s", f"{c.mount}/clone")
    c.cairn("snapshot", "rollback", f"{top}/sub", "s")
    for path in (f"{c.mount}/clone/b", f"{top}/sub/b"):
        check(chunks(path) == stored and read_direct(path) == data, f"{path} is in {chunks(path)}, and not in {stored}")
    shutil.rmtree(f"{c.mount}/clone")
    for name in set(os.listdir(f"{top}/sub/.snap")) - {"s"}:
        c.cairn("snapshot", "rm", f"{top}/sub", name)
    c.cairn("snapshot", "rm", top, "s")
    c.admin("tier", "resume")


def pins_and_heat():
    path = f"{top}/a"
    c.cairn("tier", "recall", path)
    check(pools(path) == {"fast"} and run("--dry-run", top)["moves"] == [], "a recalled file does not stay")
    c.cairn("tier", "unpin", path)
    eventually(lambda: pools(path) == {"slow"}, "the file moves down again")
    c.cairn("tier", "set", top, *RULE, "--heat-period", "200ms")

    def read_until_back():
        check(read_direct(path) == data, "the file has changed")
        return pools(path) == {"fast"}
    eventually(read_until_back, "a file that is read often moves up")
    check(pools(f"{top}/sub/b") == {"slow"}, "a file that was not read has moved up")


def pins_of_empty_files():
    c.admin("tier", "pause")
    directory = f"{top}/new"
    os.mkdir(directory)
    write(f"{directory}/empty", b"")
    make_old(f"{directory}/empty")
    check(run(directory)["moves"] == [], "a rule moves an empty file")
    c.cairn("tier", "pin", f"{directory}/empty", "--pool", "slow")
    with open(f"{directory}/empty", "ab") as f:
        f.write(data)
    check(pools(f"{directory}/empty") == {"slow"}, "new data of a pinned file is in the old pool")
    # In another process, because each child of this one would close the file, and so flush it.
    with subprocess.Popen(["dd", f"of={directory}/open", "bs=8", "status=none"], stdin=subprocess.PIPE) as writer:
        os.write(writer.stdin.fileno(), b"buffered")
        eventually(lambda: os.path.exists(f"{directory}/open") and os.path.getsize(f"{directory}/open"), "dd writes")
        c.cairn("tier", "pin", directory, "--pool", "slow")
    check(pools(f"{directory}/open") == {"slow"} and read_direct(f"{directory}/open") == b"buffered",
          "a file whose first write was buffered has not moved")
    shutil.rmtree(directory)


def restore_after_move():
    c.admin("tier", "pause")
    c.admin("mds", "dump", f"{c.root}/dump")
    before = used("hdd")
    # The journal cannot be written, and the MDS dies before it can.
    os.rename(f"{c.data}/backup", f"{c.data}/away")
    write(f"{c.data}/backup", b"")
    c.cairn("tier", "pin", f"{top}/sub/b", "--pool", "fast")
    eventually(lambda: used("hdd") <= before - len(data), "the chunk that the dump names is freed")
    refused(1, "have not moved", "tier", "pin", f"{top}/sub/b", "--pool", "slow")
    c.kill("mds")
    os.unlink(f"{c.data}/backup")
    os.rename(f"{c.data}/away", f"{c.data}/backup")
    c.up()
    c.down()
    sh(f"mv {c.data}/backup/*.moves {c.root}")  # as on another machine
    shutil.rmtree(f"{c.data}/mds")
    c.admin("mds", "restore", f"{c.root}/dump")
    c.up()
    check(read_direct(f"{top}/sub/b") == data, "a file that moved after the dump is lost")
    c.admin("fsck")


def restore_of_a_pool_without_osds():
    def remove_fast_pool():
        c.admin("pool", "migrate", "fast", "slow", "--share", "100")
        c.admin("pool", "rm", "fast")
    c.cairn("tier", "rm", top)
    c.admin("mds", "dump", f"{c.root}/dump")
    remove_fast_pool()
    ssd = next(str(osd["id"]) for osd in c.status()["osds"] if osd["class"] == "ssd")
    c.kill("osd4")
    remove = [CAIRN, "osd", "rm", ssd, "--lose-data", "--data", c.data]  # the pool `default` has no data
    eventually(lambda: subprocess.run(remove, capture_output=True, check=False).returncode == 0, "the SSD is removed")
    c.down()
    shutil.rmtree(f"{c.data}/osd4")
    c.admin("mds", "restore", f"{c.root}/dump")
    c.admin("up", "--osds", "3", "--mount", c.mount)
    remove_fast_pool()
    check(read_direct(f"{top}/sub/b") == data, "a file of the removed pool is lost")


c = Cluster("tiering", osds=4, replicas=1, osd_size="512MiB")
c.options += ["--osd-class", "hdd,hdd,hdd,ssd"]
top = f"{c.mount}/top"
data = os.urandom(2 * MIB + 123)
with c:
    c.admin("pool", "create", "fast", "--replicas", "1", "--class", "ssd")
    c.admin("pool", "create", "slow", "--ec", "2+1", "--class", "hdd")
    os.mkdir(top)
    for part in (wrong_rules, dry_run_and_run, daemon_and_snapshot, clone_and_rollback, pins_and_heat,
                 pins_of_empty_files, restore_after_move, restore_of_a_pool_without_osds):
        say(part.__name__)
        part()
    print(c.admin("tier", "status"))
