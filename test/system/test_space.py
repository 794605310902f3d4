#!/usr/bin/env python3
"""Deleting gives the space back within seconds, also of open-unlinked files, and leaves no leak behind."""
import contextlib
import errno
import json
import os
import random

from harness import CAIRN, SANITIZED, Cluster, check, eventually, fails, say, sh, write

MIB = 1 << 20
with Cluster("space", osds=3, replicas=2, osd_size="512MiB") as c:
    m = c.mount

    def free():
        v = os.statvfs(m)
        return v.f_bavail * v.f_frsize

    def taken():
        v = os.statvfs(m)
        return (v.f_blocks - v.f_bfree) * v.f_frsize

    def used():
        return sum(o["bytes_used"] for o in c.status()["osds"])

    def shows(path, pool):
        figures, = (p for p in json.loads(c.admin("df", "--json"))["pools"] if p["name"] == pool)
        return os.statvfs(path).f_bavail == figures["bytes_free"] // 4096 > 0

    say("df shows the pool of a directory or a file")
    c.admin("pool", "create", "coded", "--ec", "2+1")
    os.mkdir(f"{m}/coded")
    write(f"{m}/coded/older", b"")
    c.cairn("layout", "set", f"{m}/coded", "--pool", "coded")
    eventually(lambda: shows(f"{m}/coded", "coded") and not shows(m, "coded"), "a directory shows its pool")
    eventually(lambda: shows(f"{m}/coded/older", "default"), "a file shows its own pool")
    c.cairn("tier", "set", f"{m}/coded", "--stage", "pool=default", "--stage", "pool=coded,after=9d", "--overflow")
    eventually(lambda: shows(f"{m}/coded", "coded"), "with overflow, the stage with the most room counts")
    sh(["rm", "-r", f"{m}/coded"])

    empty_taken, empty_used = taken(), used()
    say(f"{free() // MIB} MiB free when empty")
    for name in ("a", "b"):
        write(f"{m}/{name}", os.urandom(MIB) * 136)  # three chunks
    os.mkdir(f"{m}/small")
    for i in range(400):
        with open(f"{m}/small/{i}", "wb") as f:
            f.write(b"x" * 5000)
    os.sync()
    eventually(lambda: taken() - empty_taken > 252 * MIB, "df shows what was written", 10)

    say("truncate, punch, delete, delete while open")
    os.truncate(f"{m}/a", 68 * MIB)
    eventually(lambda: taken() - empty_taken < 211 * MIB, "the truncated part is free", 10)
    sh(f"fallocate --punch-hole --offset {64 * MIB} --length {64 * MIB} {m}/b")
    eventually(lambda: taken() - empty_taken < 147 * MIB, "the punched part is free", 10)
    held = open(f"{m}/b", "rb")
    digest = held.read(MIB)
    os.remove(f"{m}/b")
    os.remove(f"{m}/a")
    sh(f"rm -r {m}/small")
    held.seek(0)
    check(held.read(MIB) == digest, "an open file lives on after its last name is gone")
    held.close()
    eventually(lambda: used() - empty_used < 2 * MIB, "all space is back", 10)
    eventually(lambda: taken() - empty_taken < 2 * MIB, "df shows it", 10)

    say("full: an error, nothing lost, and space again after deleting")
    with open(f"{m}/precious", "wb") as f:
        f.write(b"keep me" * 100000)
        f.flush()
        os.fsync(f.fileno())
    promised = free()
    try:
        with open(f"{m}/flood", "wb") as f:
            block = os.urandom(MIB)
            for _ in range(4096):
                f.write(block)
            f.flush()
            os.fsync(f.fileno())
        raise AssertionError("4 GiB fitted on 1.2 GiB")
    except OSError as e:
        check(e.errno == 28, f"a full cluster says ENOSPC, not {e}")
    check(os.path.getsize(f"{m}/flood") > promised - 4 * MIB, f"the {promised // MIB} MiB that df promised could be written")
    with open(f"{m}/precious", "rb") as f:
        check(f.read() == b"keep me" * 100000, "what was there is still there")
    os.remove(f"{m}/flood")
    eventually(lambda: taken() - empty_taken < 5 * MIB, "the flood's space is back", 20)

    if not SANITIZED:  # the wait for it ends after 5 s
        say("full: the room of a deleted file can be used at once")
        for _ in range(5):
            with open(f"{m}/large", "wb") as f:
                os.posix_fallocate(f.fileno(), 0, 320 * MIB)  # one copy of each chunk fits any OSD
            os.remove(f"{m}/large")
        eventually(lambda: taken() - empty_taken < 5 * MIB, "the space is back", 20)

    say("full: a fallocate(2) that fails keeps no space")
    with open(f"{m}/large", "wb") as f:
        f.write(b"kept")
        f.flush()
        try:
            os.posix_fallocate(f.fileno(), 0, 4096 * MIB)
            raise AssertionError("4 GiB were reserved on 1.2 GiB")
        except OSError as e:
            check(e.errno == errno.ENOSPC, f"it is ENOSPC: {e}")
    eventually(lambda: taken() - empty_taken < 5 * MIB, "the reserved space is back", 20)
    check(sh(["cat", f"{m}/large"]) == "kept", "the file is unchanged")
    os.remove(f"{m}/large")

    say("full: what write(2) has taken without an error is there, without fsync(2)")
    with open(f"{m}/ballast", "wb") as f:  # takes space faster than writes do
        os.posix_fallocate(f.fileno(), 0, 320 * MIB)
    pick = random.Random(6)
    files = {path: {} for path in (f"{m}/flood", f"{m}/random")}
    refused = 0
    with contextlib.ExitStack() as stack:
        fds = {path: stack.enter_context(open(path, "w+b", buffering=0)) for path in files}
        while refused < 20:
            for n, path in enumerate(files):
                block = pick.randrange(16384) if n else len(files[path])
                tag = pick.randbytes(16)
                try:
                    check(os.pwrite(fds[path].fileno(), tag * 4096, block * 65536) == 65536, "a whole block is taken")
                    files[path][block] = tag
                except OSError as e:
                    check(e.errno == errno.ENOSPC, f"it is ENOSPC: {e}")
                    files[path].pop(block, None)
                    refused += 1
        say("  " + " and ".join(f"{len(blocks) * 65536 // MIB} MiB" for blocks in files.values()))
        for path, blocks in files.items():
            fd = fds[path].fileno()
            os.fsync(fd)  # has nothing to say
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            for block, tag in blocks.items():
                check(os.pread(fd, 65536, block * 65536) == tag * 4096, f"{path}: block {block} is as it was written")
    for path in (*files, f"{m}/ballast"):
        os.remove(path)
    eventually(lambda: taken() - empty_taken < 5 * MIB, "the flood's space is back", 20)
    with open(f"{m}/after", "wb") as f:
        f.write(b"room again")
        f.flush()
        os.fsync(f.fileno())

    say("full, erasure-coded: appends stop before the reserve; overwriting and freeing work")
    c.admin("pool", "create", "stripes", "--ec", "2+1")
    ec = f"{m}/stripes"
    os.mkdir(ec)
    c.cairn("layout", "set", ec, "--pool", "stripes")
    data = bytearray(os.urandom(16 * MIB))
    write(f"{ec}/data", data)
    c.admin("volume", "create", "small", "124KiB", "--pool", "coded")
    write(f"{m}/.volumes/small", os.urandom(124 << 10))
    with open(f"{ec}/filler", "wb") as f:
        for step in (64 * MIB, 2 * MIB):
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, step)
        f.truncate(os.fstat(f.fileno()).st_size - MIB)
    with open(f"{ec}/log", "wb", buffering=0) as f:
        try:
            for _ in range(400):
                f.write(data[:16384])
                os.fsync(f.fileno())
            raise AssertionError("6 MiB were appended where at most 3 were free")
        except OSError as e:
            check(e.errno == errno.ENOSPC, f"it is ENOSPC: {e}")
    # So small a volume is copied, not shared.
    fails(f"for i in $(seq 50); do {CAIRN} volume clone small copy$i --data {c.data} || exit; done", "make room")
    full = used()
    with open(f"{ec}/data", "r+b", buffering=0) as f:
        for size in (4096, MIB):
            data[:size] = os.urandom(size)
            os.pwrite(f.fileno(), data[:size], 0)
            os.fsync(f.fileno())
    os.truncate(f"{ec}/data", 9 * MIB + 100)
    sh(f"fallocate --punch-hole --offset {2 * MIB + 100} --length {6 * MIB} {ec}/data")
    data[2 * MIB + 100:8 * MIB + 100] = bytes(6 * MIB)
    with open(f"{ec}/data", "rb") as f:
        check(f.read() == data[:9 * MIB + 100], "the file has the expected contents")
    eventually(lambda: full - used() > 14 * MIB, "the truncated and the punched part are free", 10)

    say("full: a write does not wait for the next regular pass of the garbage collector")
    c.set_mds("mds.gc_interval=1h")
    os.remove(f"{ec}/filler")
    write(f"{ec}/next", b"x" * (64 * MIB))
    c.down()
    c.check_stores()
