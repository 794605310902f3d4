#!/usr/bin/env python3
"""`cairn readonly` on two mounts: each change fails, reading goes on, and no accepted write is lost."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import errno
import json
import mmap
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from harness import CAIRN, Cluster, check, error_of, eventually, fails, fingerprint, same, say, sh, write
from view_tools import another_mount, read

DENIED = "Read-only file system"


@contextlib.contextmanager
def read_only(top: str) -> Iterator[None]:
    c.cairn("readonly", "set", top)
    yield
    c.cairn("readonly", "unset", top)


def listed() -> list[str]:
    return [entry["dir"] for entry in json.loads(c.admin("readonly", "ls", "--json"))]


def forbidden_changes() -> None:
    sh(f"mkdir -p t/a/b empty spare; {CAIRN} trash set t --keep 1d; echo 1 | tee t/a/f t/gone out linked; "
       "ln linked t/a/linked; rm t/gone")
    before = fingerprint("t")
    with read_only("t"), read_only("empty"):
        c.kill("mds")
        c.up()
        check(listed() == ["/empty", "/t"], f"the list is {listed()}")
        for mount in mounts:
            for command in ("echo >t/a/b/new", "echo >>t/a/f", "echo >t/a/linked", "chmod 600 linked", "mkdir t/d",
                            "rm t/a/f", "rmdir t/a/b", "mv t/a/f f", "mv out t", "ln t/a/f f", "ln -s x t/s",
                            "touch t", "rmdir empty", "mv -T spare empty"):
                fails(command, DENIED, cwd=mount)
            check(error_of(os.truncate, f"{mount}/t/a/f", 0) == errno.EROFS, "truncate")
            check(error_of(os.setxattr, f"{mount}/t/a/f", "user.a", b"") == errno.EROFS, "setxattr")
            check(error_of(os.open, f"{mount}/t", os.O_TMPFILE | os.O_WRONLY) == errno.EROFS, "O_TMPFILE")
        fails(f"{CAIRN} trash restore t/gone", "ead-only")
        fails(f"{CAIRN} readonly unset t/a", "lies below /t;")
        fails(f"{CAIRN} readonly set out", "chattr +i")
        same(before, fingerprint("t"), "the tree")
        sh("rm linked; mv t u; cp -a u copy; mkdir u/.snap/one")
        fails("echo >u/a/linked", DENIED)
        fails(f"{CAIRN} readonly set u/.snap/one", "outside of snapshots")
        os.rename("u", "t")
    sh("echo 2 >>t/a/f && rm -r t/a empty", cwd=other)
    with read_only("."):
        fails("echo >out", DENIED)
    check(not listed() and "/t" in c.admin("audit", "search", "--op", "readonly-unset"), "the end is recorded")


def open_files() -> None:
    def fill(fd: int) -> int:
        count = 0
        while not (error := error_of(os.write, fd, b"%7d\n" % count)):
            count += 1
        check(error == errno.EROFS, f"a write fails with {error}")
        return count

    os.mkdir("busy")
    fds = [os.open(f"{mount}/busy/{n}", os.O_RDWR | os.O_CREAT) for n, mount in enumerate(mounts)]
    write("busy/mapped", bytes(4096))
    with ThreadPoolExecutor() as pool, open(f"{other}/busy/mapped", "r+b") as f, mmap.mmap(f.fileno(), 0) as mapped:
        counts = pool.map(fill, fds)
        eventually(lambda: all(os.fstat(fd).st_size for fd in fds), "the writers run")
        mapped[:4] = b"kept"
        with read_only("busy"):
            stored = [read(f"busy/{n}") for n in (0, 1)]
            for fd, count, data in zip(fds, counts, stored):
                os.fsync(fd)
                accepted = b"".join(b"%7d\n" % n for n in range(count))
                check(data == accepted == os.pread(fd, len(data) + 8, 0), f"{len(data)} of {len(accepted)} bytes")
                check(error_of(os.posix_fallocate, fd, 0, 1 << 24) == errno.EROFS, "fallocate")
                check(error_of(os.open, f"/proc/self/fd/{fd}", os.O_RDWR) == errno.EROFS, "a second open")
            mapped[:4] = b"lost"
            check(error_of(mapped.flush) and read("busy/mapped")[:4] == b"kept", "a store into a mapping")
    for fd in fds:
        os.write(fd, b"again")
        os.close(fd)
    check(all(read(f"busy/{n}") == stored[n] + b"again" for n in (0, 1)), "the descriptors work again")


def backups_and_views() -> None:
    sh(f"mkdir src backups; for kind in kv documents; do {CAIRN} view create $kind src/$kind; done")
    with read_only("backups"):
        for number, since in ((1, ""), (2, "--since 1")):
            sh(f"echo '{{\"n\":{number}}}' | tee src/f src/kv/k src/documents/d.json; mkdir src/.snap/{number}")
            sh(f"{CAIRN} snapshot send src@{number} {since} | {CAIRN} snapshot receive backups/src")
            for name in ("f", "kv/k", "documents/d.json"):
                check(json.loads(read(f"{other}/backups/src/{name}")) == {"n": number}, f"the copy of {name}")
                fails(f"rm {other}/backups/src/{name}", DENIED)


def interrupted_save() -> None:
    """The collection is frozen after the log has a save, but before the document has its name."""
    c.cairn("view", "create", "documents", "docs")
    write("docs/a.json", b"{}")
    with another_mount(c, "plain", "-o", "noviews") as plain:
        sh("mv a.json .cairn/staged/$(stat -c %i a.json)", cwd=f"{plain}/docs")
    with read_only("docs"):
        check(os.listdir(f"{other}/docs") == ["a.json"] and read(f"{other}/docs/a.json") == b"{}", "the save is shown")
    write(f"{other}/docs/b.json", b"{}")
    check(sorted(os.listdir("docs")) == sorted(os.listdir(f"{other}/docs")) == ["a.json", "b.json"], "it is completed")


def expiry() -> None:
    sh("mkdir -p old/kept old/hollow; touch old/f old/kept/f")
    with read_only("old/kept"), read_only("old/hollow"):
        c.cairn("expire", "set", "old", "--after", "1h", "--dirs-from", "1")
        due = c.cairn("expire", "ls", "old", "--within", "1d")
        check("old/f" in due and "kept" not in due and "hollow" not in due, f"these expire: {due}")
    check("kept/f" in c.cairn("expire", "ls", "old", "--within", "1d"), "the rule applies again")


with Cluster("read_only", osds=1, replicas=1, osd_size="512MiB") as c, \
        another_mount(c, "other", "-o", "batch,parallel") as other, contextlib.chdir(c.mount):
    mounts = [c.mount, other]
    for part in (forbidden_changes, open_files, backups_and_views, interrupted_save, expiry):
        say(part.__name__.replace("_", " "))
        part()
