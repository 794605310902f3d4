#!/usr/bin/env python3
"""An erasure-coded pool replaces the pool `default` of a cluster in use, and no file changes."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import json
import os
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness import CAIRN, CAIRN_MDS, Cluster, check, eventually, fails, fingerprint, same, say, sh, write

BLOCK = 4096
DATA = os.urandom(75 * BLOCK)
MIGRATE = ["pool", "migrate", "default", "wide", "--share", "100"]


def migrate(*more: str) -> Any:
    return json.loads(c.admin(*MIGRATE, "--json", *more))


def pools(path: Path) -> set[str]:
    return {chunk["pool"] for chunk in json.loads(c.cairn("stat", "--json", path))["chunks"]}


def layout(path: Path) -> Any:
    return json.loads(c.cairn("layout", "get", "--json", path))["pool"]


def ctimes() -> dict[Path, int]:
    return {path: path.lstat().st_ctime_ns for path in tree.rglob("*")}


def refused(code: int, text: str, *words: str) -> None:
    result = subprocess.run([CAIRN, *words, "--data", c.data], text=True, capture_output=True, check=False)
    check(result.returncode == code and text in result.stderr, f"{words}: exit {result.returncode}, {result.stderr}")


def make_pools() -> None:
    c.admin("pool", "create", "wide", "--ec", "2+1", "--groups", "12")
    c.admin("pool", "create", "other", "--replicas", "2", "--groups", "2")
    eventually(c.whole, "the pools are ready")
    status = c.status()
    check([sum(pool["pgs"].values()) for pool in status["pools"]] == [128, 12, 2], f"{status['pools']}")
    told = [notice for notice in status["notices"] if "too few placement groups" in notice]
    check(len(told) == 1 and "pool migrate other" in told[0] and not status["problems"], f"{status}")


def make_files() -> None:
    c.admin("tier", "pause")
    for name in ("ruled", "elsewhere", "many"):
        (tree / name).mkdir(parents=True)
    c.cairn("layout", "set", tree / "elsewhere", "--pool", "other")
    c.cairn("snapshot", "create", tree, "unrelated")
    for name in ("plain", "protected", "pinned", "astray", "dropped", "elsewhere/file", "../busy", "../trashed"):
        write(tree / name, DATA)
    for name in ("first", "second"):
        c.cairn("snapshot", "create", tree, name)
    (tree / "dropped").unlink()
    write(tree / "empty", b"")
    for number in range(300):  # more than one command changes
        (tree / f"many/{number}").symlink_to("../plain")
    os.link(tree / "plain", tree / "elsewhere/link")
    sh(["chattr", "+i", tree / "protected"])
    c.cairn("tier", "pin", tree / "pinned", "--pool", "default")
    c.cairn("tier", "pin", tree / "astray", "--pool", "other", "--no-wait")
    (top / "kept").mkdir()
    write(top / "kept/file", DATA)
    c.cairn("snapshot", "create", top / "kept", "old")
    for name in ("kept", "kept/file"):
        (top / name).chmod(0o700)
    c.admin("volume", "create", "disk", "100GiB")
    with open(top / ".volumes/disk", "r+b") as volume:
        volume.seek(-len(DATA), os.SEEK_END)
        volume.write(DATA)
    c.cairn("snapshot", "create", top / ".volumes", "old")
    (top / ".volumes/disk").chmod(0o640)  # the snapshot keeps the old layout
    c.cairn("view", "create", "kv", top / "view")
    write(top / "view/key", b"value")
    c.cairn("trash", "set", top, "--keep", "1d")
    (top / "trashed").unlink()


def refusals() -> None:
    refused(2, "cannot replace itself", "pool", "migrate", "wide", "wide")
    refused(1, "no pool 'tape'", "pool", "migrate", "default", "tape")
    c.admin("pool", "create", "unplaced", "--ec", "4+2")
    refused(1, "accept no writes", "pool", "migrate", "default", "unplaced")
    c.admin("pool", "rm", "unplaced")
    rule = ["tier", "set", str(tree / "ruled"), "--stage", "pool=default", "--stage"]
    c.cairn(*rule, "pool=wide,after=30d")
    refused(1, "/tree/ruled names both", *MIGRATE)
    held = os.open(tree / "ruled", os.O_RDONLY)
    (tree / "ruled").rmdir()
    refused(1, "if the directory was removed", *MIGRATE)
    os.close(held)
    eventually(lambda: "pool=wide" not in c.admin("tier", "ls"), "a directory in the trash loses its rule")
    (tree / "ruled").mkdir()
    c.cairn(*rule, "pool=other,after=30d")
    dry = migrate("--dry-run")
    check(dry["moved"]["policies"] == 2 and dry["left"]["snapshot_chunks"] == 1, f"{dry}")
    check(layout(top) == "default" and pools(tree / "plain") == {"default"}, "a refusal or a dry run had an effect")


def keep_writing(stop: threading.Event) -> bytes:
    """Returns the contents that the file must have."""
    expected = bytearray(DATA)
    offset = 0
    with open(top / "busy", "r+b", buffering=0) as file:
        while not stop.is_set():
            check(os.pread(file.fileno(), len(DATA), 0) == expected, "a write was lost")
            expected[offset:offset + BLOCK] = block = os.urandom(BLOCK)
            os.pwrite(file.fileno(), block, offset)
            os.fsync(file.fileno())
            offset = (offset + BLOCK) % len(DATA)
    return bytes(expected)


def migrate_in_use() -> bytes:
    stop = threading.Event()
    with ThreadPoolExecutor() as threads, open(os.open(top, os.O_TMPFILE | os.O_RDWR), "r+b", buffering=0) as nameless:
        nameless.write(DATA)
        os.fsync(nameless.fileno())
        writer = threads.submit(keep_writing, stop)
        try:
            with subprocess.Popen([CAIRN, *MIGRATE, "--data", c.data], stdout=subprocess.DEVNULL) as first:
                eventually(lambda: layout(top) == "wide", "the migration begins")
                first.kill()
            done = migrate()
        finally:
            stop.set()
        check(os.pread(nameless.fileno(), len(DATA), 0) == DATA, "the file without a name has changed")
    holders = [{"directory": "/tree", "name": name} for name in ("first", "second")]
    check(done["left"]["snapshots"] == holders and not done["removable"], f"{done}")
    check(done["left"]["snapshots_complete"] and done["left"]["files_complete"], f"{done}")
    check(pools(tree / "elsewhere/file") == {"other"} and layout(tree / "elsewhere") == "other", "another pool moved")
    check(pools(tree / "pinned") == {"wide"} and "pool=wide" in c.admin("tier", "ls"), "a rule or pin has not followed")
    return writer.result()


def clone_old_volume() -> None:
    c.admin("volume", "clone", "disk@old", "copy")
    groups = [[(chunk["pool"], chunk["pg"]) for chunk in json.loads(c.cairn("stat", "--json", top / ".volumes" / name))["chunks"]]
              for name in ("disk", "copy")]
    check(groups[1] == groups[0] and layout(top / ".volumes/copy") == "wide", f"the clone shares no blocks: {groups}")


def remove_pool() -> None:
    refused(1, "cairn pool migrate default", "pool", "rm", "default")
    dry = migrate("--snapshots", "--dry-run")
    check(dry["moved"]["snapshot_chunks"] == 1 and dry["removable"], f"{dry}")
    with open(tree / ".snap/second/dropped", "rb", buffering=0) as reader:
        check(reader.read(BLOCK) == DATA[:BLOCK], "the mount has learned the old chunk")
        check("cairn pool rm default" in c.admin(*MIGRATE, "--snapshots"), "the pool is still in use")
        c.admin("pool", "rm", "default")
        check(reader.read() == DATA[BLOCK:], "an open file of a snapshot has changed")
    for name in ("plain", "dropped"):
        check((tree / ".snap/first" / name).read_bytes() == DATA, f"{name} has changed in the snapshot")
    c.cairn("snapshot", "rm", tree, "first", "second")


def use_old_layouts() -> None:
    """The snapshot's versions of the directory and of the file name the removed pool."""
    (top / "kept/file").unlink()
    c.cairn("snapshot", "clone", f"{top}/kept@old", top / "clone")
    c.cairn("snapshot", "rollback", top / "kept", "old")
    for path in (top / "clone/file", top / "kept/file"):
        check(path.read_bytes() == DATA and pools(path) == {"wide"}, f"{path} has not come back in the new pool")


def use_after_restart() -> None:
    c.down()
    sh([CAIRN_MDS, "--inspect", f"{c.data}/mds"])
    c.up()
    c.cairn("trash", "restore", top / "trashed")
    check((top / "trashed").read_bytes() == DATA, "the file from the trash has changed")
    check((top / "view/key").read_bytes() == b"value", "the view has changed")
    with open(top / ".volumes/disk", "rb") as volume:
        volume.seek(-len(DATA), os.SEEK_END)
        check(volume.read() == DATA, "the volume has changed")
    write(top / "new", DATA)
    check(pools(top / "new") == {"wide"} and os.statvfs(top).f_bavail > 0, "the new pool has not taken over")
    c.admin("fsck")


def shortened_list() -> None:
    c.admin("pool", "create", "spare", "--replicas", "2", "--groups", "2")
    eventually(c.whole, "the pool is ready")
    for number in range(101):
        (tree / f"elsewhere/.snap/{number}").mkdir()
    write(tree / "elsewhere/file", b"")

    def left() -> Any:
        return json.loads(c.admin("pool", "migrate", "other", "spare", "--dry-run", "--json"))["left"]

    eventually(lambda: len(left()["snapshots"]) == 100, "only the snapshots hold the file's data")
    check(not left()["snapshots_complete"], "the list is not marked as shortened")


def restore_across_a_removed_pool() -> None:
    dump, file = f"{c.root}/dump", top / "passing/file"
    file.parent.mkdir()
    c.cairn("layout", "set", file.parent, "--pool", "spare")
    c.cairn("trash", "set", file.parent, "--keep", "none")
    write(file, DATA)
    c.cairn("sync", top)
    c.admin("mds", "dump", dump)
    c.admin("pool", "create", "brief", "--replicas", "2", "--groups", "2")
    eventually(c.whole, "the pool is ready")
    c.admin("pool", "migrate", "spare", "brief", "--share", "100")
    file.unlink()
    c.admin("pool", "migrate", "brief", "spare", "--share", "100")
    c.admin("pool", "rm", "brief")
    c.down()
    c.admin("mds", "restore", dump)
    c.up()
    fails(f"{CAIRN} fsck --data {c.data} >&2", "lost")
    file.unlink()
    eventually(lambda: "being freed" not in c.admin("status"), "the chunk of the removed pool is forgotten")


def silent_writer() -> None:
    second, directory = Path(c.root, "second"), top / "silent"
    second.mkdir()
    directory.mkdir()
    c.cairn("layout", "set", directory, "--pool", "spare")
    write(directory / "idle", DATA)
    c.cairn("mount", c.status()["mds"][0]["addr"], second)

    def client() -> Any:
        return next(row for row in json.loads(c.admin("client", "ls", "--json")) if row["mount"] == str(second))

    pid = client()["pid"]
    write(second / "silent/held", DATA)  # the mount keeps its write lease
    os.kill(pid, signal.SIGSTOP)
    try:
        eventually(lambda: client()["silent_ms"] > 3000, "the mount counts as silent")
        with subprocess.Popen([CAIRN, "pool", "migrate", "spare", "wide", "--share", "100", "--data", c.data],
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as migration:
            told = next((line for line in migration.stderr or () if "/silent/held" in line), "the file is not named")
            check(str(second) in told and f"cairn client evict {client()['id']}" in told, told)
            check(pools(directory / "idle") == {"wide"}, "the other file has not moved")
            os.kill(pid, signal.SIGCONT)
            check(migration.wait() == 0 and pools(directory / "held") == {"wide"}, "the migration has not gone on")
    finally:
        os.kill(pid, signal.SIGCONT)
        sh(["umount", second])


with Cluster("pool_migrate") as c:
    top = Path(c.mount)
    tree = top / "tree"
    make_pools()
    make_files()
    say("refusals and a dry run")
    refusals()
    before, changed = fingerprint(tree), ctimes()
    say("a migration beside a writer, killed and run again")
    written = migrate_in_use()
    clone_old_volume()
    say("the cluster without its first pool")
    remove_pool()
    use_old_layouts()
    use_after_restart()
    same(before, fingerprint(tree), "after the migration")
    check(ctimes() == changed, "a ctime has changed")
    check((top / "busy").read_bytes() == written, "a write was lost")
    say("more snapshots than the report names")
    shortened_list()
    say("a silent writer holds up only its own file")
    silent_writer()
    say("a restore across a pool that has come and gone")
    restore_across_a_removed_pool()
