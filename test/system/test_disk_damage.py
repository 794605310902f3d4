#!/usr/bin/env python3
"""A disk gives back other bytes than were written. What is damaged is mended from the other copy, the administrator is told of the
disk, and a last good copy is not thrown away. The offline checker changes nothing."""
import os
import random
import subprocess

import stores
from harness import CAIRN, CAIRN_OSD, Cluster, check, eventually, say, sh, write


def flip(cluster, name, block):
    """Changes one byte of a block where the OSD stores it."""
    check(stores.flip(f"{cluster.data}/{name}/block", block), f"{name} holds the block")


def holders(cluster, block):
    """The OSDs that store the block."""
    return [name for name in cluster.osd_names() if stores.find(f"{cluster.data}/{name}/block", block) is not None]


def stored(path):
    """The file's contents, not from a cache. None if they are lost."""
    read = subprocess.run(["dd", f"if={path}", "iflag=direct", "bs=1M"], capture_output=True, timeout=60, check=False)
    check(read.returncode == 0 or b"Input/output error" in read.stderr, read.stderr)
    return read.stdout if read.returncode == 0 else None


def cairn(cluster, *words):
    told = subprocess.run([CAIRN, *words, "--data", cluster.data], text=True, capture_output=True, timeout=120, check=False)
    return told.returncode, told.stdout + told.stderr


def change(path, data, at, new):
    """In the file, durably, and in `data`."""
    data[at:at + len(new)] = new
    with open(path, "r+b") as f:
        f.seek(at)
        f.write(new)
        f.flush()
        os.fsync(f.fileno())


def tree(directory):
    """Every file: its owner, its size, and when it was changed."""
    found = {}
    for where, _, files in os.walk(directory):
        for name in files:
            st = os.stat(os.path.join(where, name))
            found[os.path.join(where, name)] = (st.st_uid, st.st_gid, st.st_size, st.st_mtime_ns)
    return found


with Cluster("disk_damage", osds=2, replicas=2, osd_size="512MiB") as c:
    path = os.path.join(c.mount, "precious")
    data = bytearray(random.Random(3).randbytes(256 << 10))
    write(path, data)
    change(path, data, len(data) - 10, b"and a last")  # so that what was written before is known to be on both

    def bad_blocks(osd):
        return next(o["bad_blocks"] for o in c.status()["osds"] if o["id"] == osd)

    check(bad_blocks(1) == bad_blocks(2) == 0, "no disk is damaged")

    say("one copy is damaged while the OSD with the other one is down")
    c.kill("osd2")
    eventually(lambda: not all(o["up"] for o in c.status()["osds"]), "the cluster notices")
    flip(c, "osd1", data[20480:24576])
    code, out = cairn(c, "scrub", "start")
    check(code == 1 and "osd.2: it is down" in out, f"one OSD scrubs: {out}")
    eventually(lambda: c.status()["scrub"]["unrepairable"] == 1, "a scrub finds the damage", 60)
    code, out = cairn(c, "osd", "rm", "2")
    say(f"  osd rm: {out.strip()}")
    check(code == 1 and "last good copy" in out and "--lose-data" in out, "the other copy is not thrown away")
    c.up()
    # "unrepairable" falls as soon as osd.2 leads the group, which can be a second before the repair.
    eventually(lambda: c.status()["scrub"]["errors_repaired"] == 1, "the OSD that is back mends it", 15)
    eventually(lambda: c.status()["scrub"]["unrepairable"] == 0, "the block is not counted as lost", 15)
    with open(path, "rb") as f:
        check(f.read() == data, "the file is whole")
    check(bad_blocks(1) == 1 and bad_blocks(2) == 0, "the damage is counted, for the disk that had it")
    status = c.status()
    told = [n for n in status["notices"] if "osd.1" in n and "damaged 1 blocks" in n]
    check(len(told) == 1 and not status["problems"], f"status says it: {status}")

    say("a block is damaged while its OSD is down, and found when it comes back")
    c.kill("osd2")
    eventually(lambda: not all(o["up"] for o in c.status()["osds"]), "the cluster notices")
    flip(c, "osd2", data[40960:45056])
    change(path, data, 40960, b"0123456789")
    c.up()
    eventually(c.whole, "everything has both copies again", 60)
    eventually(lambda: bad_blocks(2) == 1, "this is counted, too")
    check(bad_blocks(1) == 1, "and a restart has forgotten nothing")

    say("the offline checker changes nothing")
    c.down()
    for name in c.osd_names():
        store = os.path.join(c.data, name)
        before = tree(store)
        sh([CAIRN_OSD, "--check", store], timeout=300)
        check(tree(store) == before, f"every file of {name} is as it was")
    c.up()
    with open(path, "rb") as f:
        check(f.read() == data, "the file is whole")

with Cluster("disk_damage", osds=4, replicas=2, osd_size="512MiB") as c:
    c.admin("pool", "create", "stripes", "--ec", "2+1")
    os.mkdir(os.path.join(c.mount, "stripes"))
    c.cairn("layout", "set", os.path.join(c.mount, "stripes"), "--pool", "stripes")
    # With copies, two OSDs hold the first block. With stripes, a second shard holds the same row one unit later.
    for name, other in (("copies", 0), ("stripes/file", 64 << 10)):
        say(f"{name}: a group is rebuilt from damaged data, and then its former member returns")
        path = os.path.join(c.mount, name)
        data = random.Random(name).randbytes(1 << 20)
        write(path, data)
        damaged, away = holders(c, data[:4096])[0], holders(c, data[other:other + 4096])[-1]
        c.kill(away)
        flip(c, damaged, data[:4096])
        c.admin("osd", "out", away[3:])
        eventually(lambda: c.status()["scrub"]["unrepairable"] == 1 and c.whole(), "the rebuild finds the damage", 60)
        check(stored(path) is None, "the file cannot be read")
        c.up()
        eventually(lambda p=path: stored(p) is not None, "the block is repaired", 30)
        check(stored(path) == data, "the file is whole")
        eventually(lambda: c.status()["scrub"]["unrepairable"] == 0, "the block is not counted as lost", 30)
        c.admin("osd", "in", away[3:])
        eventually(c.whole, "the OSD is a member again", 60)

    say("a refused removal leaves the daemon running")
    path = os.path.join(c.mount, "hopeless")
    data = random.Random(5).randbytes(1 << 20)
    write(path, data)
    both = holders(c, data[:4096])
    for name in both:
        flip(c, name, data[:4096])
    leaving = both[0][3:]
    c.admin("osd", "out", leaving)
    eventually(lambda: c.status()["scrub"]["unrepairable"] >= 1 and c.whole(), "the rebuild finds the damage", 60)
    eventually(lambda: "is up" not in cairn(c, "osd", "rm", leaving)[1], "the OSD leaves its groups", 60)
    code, out = cairn(c, "osd", "rm", leaving)
    check(code == 1 and "keeps old data" in out, f"a repeat is refused, too: {out}")
    check([o["up"] for o in c.status()["osds"]] == [True] * 4, "the OSD still offers its old data")

    say("a restart of the metadata server does not lift the refusal")
    c.kill(both[0])
    eventually(lambda: not all(o["up"] for o in c.status()["osds"]), "the cluster notices")
    c.set_mds()
    eventually(lambda: "a moment ago" not in cairn(c, "osd", "rm", leaving)[1], "the other OSDs report")
    code, out = cairn(c, "osd", "rm", leaving)
    check(code == 1 and "has not reported" in out, f"it is refused: {out}")
    c.admin("osd", "rm", leaving, "--force")
say("nothing was lost, and the administrator was told")
