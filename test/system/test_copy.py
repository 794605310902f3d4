#!/usr/bin/env python3
"""copy_file_range shares the blocks of its source: no space is taken until one of the two is changed, and then each has what is its own."""
import contextlib
import mmap
import os
import signal

import stores
from harness import Cluster, check, eventually, say, sh
from view_tools import another_mount

MIB = 1 << 20
SIZE = 136 * MIB + 12345  # three chunks, and an end inside a block
with Cluster("copy", osds=3, replicas=2) as c:
    m = c.mount

    def used():
        return sum(o["bytes_used"] for o in c.status()["osds"])

    def copy(source, target):
        """As cp(1) does it, and durable."""
        with open(f"{m}/{source}", "rb") as i, open(f"{m}/{target}", "wb") as o:
            copied = 0
            while n := os.copy_file_range(i.fileno(), o.fileno(), 1 << 40):
                copied += n
            os.fsync(o.fileno())
            return copied

    def checks(what):
        for name, twin in twins.items():
            with open(f"{m}/{name}", "rb") as f:
                for at in range(0, twin.size + 1, MIB):
                    expected = twin.data[at:min(at + MIB, twin.size)]
                    check(f.read(MIB) == expected, f"{name} differs in the MiB at {at}: {what}")

    # Changes to the file and to bytes in memory, which are then compared.
    class Twin:
        def __init__(self, name, memory):
            self.name, self.size = name, SIZE
            self.data = mmap.mmap(memory, SIZE, mmap.MAP_PRIVATE)  # the twins share the pages that they do not change

        def write(self, at, data):
            self.data[at:at + len(data)] = data
            with open(f"{m}/{self.name}", "r+b") as f:
                f.seek(at)
                f.write(data)
                f.flush()
                os.fsync(f.fileno())

    empty = used()
    original = os.memfd_create("original")
    for start in range(0, SIZE, MIB):
        os.write(original, os.urandom(min(MIB, SIZE - start)))
    with open(f"{m}/original", "wb") as f:
        f.write(mmap.mmap(original, SIZE))
        f.flush()
        os.fsync(f.fileno())
    eventually(lambda: used() - empty > 2 * SIZE, "the OSDs tell of two copies of it", 10)
    one = used()

    say("three copies, one of a copy")
    check(copy("original", "a") == SIZE, "all of it is copied")
    check(copy("original", "b") == SIZE, "all of it is copied")
    check(copy("a", "c") == SIZE, "all of it is copied")
    twins = {name: Twin(name, original) for name in ("original", "a", "b", "c")}
    checks("after the copy")
    # Heartbeats tell of space: one more file shows that they have come.
    with open(f"{m}/mark", "wb") as f:
        f.write(os.urandom(4 * MIB))
        f.flush()
        os.fsync(f.fileno())
    eventually(lambda: used() - one >= 8 * MIB, "the OSDs tell of a file behind the copies", 10)
    grown = used() - one - 8 * MIB
    say(f"three copies of {2 * SIZE // MIB} MiB took {grown // 1024} KiB")
    check(grown < 2 * SIZE // 20, f"copies take no space of their own, but took {grown} bytes")

    say("small and large overwrites on each side, kill -9 of all OSDs between")
    names = list(twins)
    for i, name in enumerate(names):
        twins[name].write(i * 40 * MIB + 777, os.urandom(5))
        twins[name].write(i * 10 * MIB + 70 * MIB, os.urandom(4096 * 3))
        twins[name].write(i * MIB + 130 * MIB, os.urandom(2 * MIB))
    for name in c.osd_names():
        c.kill(name)
    c.up()
    for name in twins:
        stores.forget(f"{m}/{name}")
    checks("after overwrites and kills")

    say("truncate, punch and delete either side, and stop and start everything")
    os.truncate(f"{m}/original", 100 * MIB + 1)
    os.truncate(f"{m}/original", 130 * MIB)
    twins["original"].data[100 * MIB + 1:130 * MIB] = bytes(30 * MIB - 1)
    twins["original"].size = 130 * MIB
    sh(f"fallocate --punch-hole --offset {30 * MIB + 5} --length {64 * MIB} {m}/a")
    twins["a"].data[30 * MIB + 5:94 * MIB + 5] = bytes(64 * MIB)
    os.remove(f"{m}/b")
    del twins["b"]
    checks("after changes of one side")
    c.down()
    c.check_stores()
    c.up()
    checks("after a restart")

    say("a copy to another pool keeps the holes, also over old data")
    c.admin("pool", "create", "other", "--replicas", "2")
    os.mkdir(f"{m}/other")
    c.cairn("layout", "set", f"{m}/other", "--pool", "other")
    sparse = bytes(2 * MIB - 1) + b"xy" + bytes(6 * MIB - 1)
    with open(f"{m}/sparse", "w+b", buffering=0) as i, open(f"{m}/other/sparse", "wb", buffering=0) as o:
        os.pwrite(i.fileno(), b"xy", 2 * MIB - 1)
        i.truncate(len(sparse))
        o.write(os.urandom(4 * MIB))
        check(os.copy_file_range(i.fileno(), o.fileno(), len(sparse), 0, 0) == len(sparse), "all of it is copied")
        os.fsync(o.fileno())
    stores.forget(f"{m}/other/sparse")
    with open(f"{m}/other/sparse", "rb") as f:
        check(f.read() == sparse, "the copy has the source's bytes")
        data = f.seek(0, os.SEEK_DATA)
        check((data, f.seek(data, os.SEEK_HOLE)) == (MIB, 3 * MIB), "only the two pieces with data are stored")
    sh(f"rm -r {m}/sparse {m}/other")

    say("on a mount with the option sync, a copy is durable before its file is closed")
    with another_mount(c, "sync", "-o", "sync") as synchronous:
        pid = int(sh(["pgrep", "-f", f"cairn.* {synchronous}$"]))
        source = os.open(f"{synchronous}/original", os.O_RDONLY)
        copied, extended = (os.open(f"{synchronous}/{name}", os.O_WRONLY | os.O_CREAT) for name in ("copied", "extended"))
        length = os.copy_file_range(source, copied, MIB + 5)
        os.posix_fallocate(extended, 0, 5000)
        os.kill(pid, signal.SIGKILL)
        for fd in (source, copied, extended):
            with contextlib.suppress(OSError):
                os.close(fd)
    with open(f"{m}/copied", "rb") as f:
        check(length > 0 and f.read() == twins["original"].data[:length], "the acknowledged copy is lost")
    check(os.path.getsize(f"{m}/extended") == 5000, "the acknowledged fallocate is lost")
    sh(f"rm {m}/copied {m}/extended")

    say("delete the source, then the copies")
    os.remove(f"{m}/original")
    del twins["original"]
    os.remove(f"{m}/mark")
    for name in c.osd_names():
        c.kill(name)
    c.up()
    checks("after the source was deleted")
    for name in list(twins):
        os.remove(f"{m}/{name}")
    eventually(lambda: used() - empty < 2 * MIB, "all space is back", 20)
    c.down()
    c.check_stores()
