#!/usr/bin/env python3
"""Work on a cluster in use: maintenance of OSDs, the files and the eviction of clients, and unmounting."""
import contextlib
import errno
import fcntl
import json
import os
import resource
import signal
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from booted_hosts import hide_other_mounts
from harness import CAIRN, SHORT_LEASE, Cluster, alive, check, eventually, say, sh, skip, write


def refused(c: Cluster, *words: str) -> str:
    done = subprocess.run([CAIRN, *words, "--data", c.data], capture_output=True, text=True, timeout=60, check=False)
    check(done.returncode in (1, 2), f"{words}: exit {done.returncode}")
    return done.stderr


def maintenance(c: Cluster) -> None:
    say("maintenance: OSDs take turns")
    host = c.status()["osds"][0]["host"]
    check("--force" in refused(c, "osd", "maintenance", "begin", "--host", host, "--wait"), "all OSDs can never stop")
    check(host in refused(c, "osd", "maintenance", "begin", "--host", "nowhere"), "the known hosts are named")
    check("30d" in refused(c, "osd", "maintenance", "begin", "1", "--for", "soon"), "the form of a time is named")
    c.admin("osd", "maintenance", "begin", "1")
    check("osd.1 is in maintenance" in refused(c, "osd", "maintenance", "begin", "2"), "the obstacle is named")
    with ThreadPoolExecutor() as pool:
        second = pool.submit(c.admin, "osd", "maintenance", "begin", "2", "--wait")
        os.kill(c.status()["osds"][0]["pid"], signal.SIGKILL)
        end = pool.submit(c.admin, "osd", "maintenance", "end", "1", "--wait")  # before the MDS has noticed
        write(f"{c.mount}/meanwhile", os.urandom(1 << 20))
        eventually(lambda: any("in maintenance" in p for p in c.status()["problems"]), "status explains the absence")
        c.kill("mds")
        check(not second.done() and not end.done(), "both commands wait")
        c.up()
        end.result()
        second.result()
    check(c.whole(), "osd.1 has caught up before osd.2 may stop")
    check([bool(o["maintenance_ends"]) for o in c.status()["osds"]] == [False, True, False], "osd.2 is next")
    c.admin("osd", "maintenance", "end", "2")


def mount_second(c: Cluster) -> tuple[str, dict]:
    """Returns the mount point, and the mount's entry in `cairn client ls`."""
    at = f"{c.root}/second"
    os.makedirs(at, exist_ok=True)
    sh([CAIRN, "mount", "--log", f"{c.data}/log/second.log", c.status()["mds"][0]["addr"], at])
    return at, [m for m in json.loads(c.admin("client", "ls", "--json")) if m["mount"] == at][-1]


def many_open_files(c: Cluster, at: str, client: dict) -> None:
    say("a list of open files that is longer than one reply")
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with contextlib.ExitStack() as files:
        inodes = [os.fstat(files.enter_context(tempfile.TemporaryFile(dir=at)).fileno()).st_ino for _ in range(1100)]
        listed = json.loads(c.admin("client", "files", "--json", "--client", str(client["id"])))
    check([f["inode"] for f in listed] == inodes, f"{len(listed)} of {len(inodes)} files are listed")


def eviction(c: Cluster, at: str, client: dict) -> None:
    say("a lock on another mount is found and freed")
    held = os.open(f"{at}/locked", os.O_RDWR | os.O_CREAT)
    fcntl.lockf(held, fcntl.LOCK_EX, 10, 5)
    buffered = os.open(f"{at}/buffered", os.O_WRONLY | os.O_CREAT)
    os.link(f"{at}/locked", f"{at}/other name")
    used = json.loads(c.cairn("client", "files", "--json", f"{c.mount}/other name"))
    lock = {"kind": "range", "type": "write", "start": 5, "end": 14, "process": os.getpid()}
    check([(f["client"], f["path"], f["locks"]) for f in used] == [(client["id"], "/locked", [lock])], f"{used}")
    check(f"write lock 5-14 by {os.getpid()}" in c.admin("client", "files", "--client", str(client["id"])), "as a table")
    os.write(buffered, b"not synced")
    closed: list[str] = []
    with ThreadPoolExecutor() as pool:
        evicted = pool.submit(c.admin, "client", "evict", str(client["id"]))
        with contextlib.suppress(OSError):  # the end of the session
            while not evicted.done():
                with open(f"{at}/{len(closed)}", "w", encoding="ascii") as f:
                    f.write("closed")
                closed.append(f"{c.mount}/{len(closed)}")
        evicted.result()
    check(all(os.path.getsize(path) == len("closed") for path in closed), "no closed file is lost")
    with open(f"{c.mount}/locked", "r+b") as f:
        fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
    with open(f"{c.mount}/buffered", "rb") as f:
        check(f.read() == b"not synced", "buffered data was stored first")
    try:
        os.write(held, b"x")
        check(False, "the former holder must not write")
    except OSError as e:
        check(e.errno == errno.EIO, f"{e}")
    os.closerange(held, held + 1)  # ignores the error
    os.close(buffered)
    write(f"{at}/afterwards", b"the mount goes on")
    check("cairn client ls" in refused(c, "client", "evict", str(client["id"])), "the session is gone")
    check(str(client["id"]) in c.admin("audit", "search", "--op", "client-evict"), "the eviction is audited")


def install_helper(c: Cluster) -> None:
    """umount(8) looks only in /sbin. The overlay is in this test's own mount namespace."""
    os.mkdir(f"{c.root}/sbin")
    sh(["mount", "-t", "tmpfs", "none", f"{c.root}/sbin"])
    os.symlink(CAIRN, f"{c.root}/sbin/umount.fuse.cairn")
    sh(["mount", "-t", "overlay", "none", "-o", f"lowerdir={c.root}/sbin:/usr/sbin", "/usr/sbin"])
    sh(["umount", f"{c.root}/sbin"])


def unmount(c: Cluster, at: str, pid: int, killed: bool) -> None:
    say(f"umount waits for buffered data{', and reports its loss' if killed else ''}")
    for name in c.osd_names():
        c.kill(name, signal.SIGSTOP)
    with open(f"{at}/last", "wb") as f:
        f.write(b"closed, not synced")
    with subprocess.Popen(["umount", at], stderr=subprocess.PIPE, text=True) as umount:
        eventually(lambda: at not in sh(["cat", "/proc/self/mounts"]), "it is unmounted")
        check(alive(pid) and umount.poll() is None, "the helper waits for the process")
        if killed:
            os.kill(pid, signal.SIGKILL)
        for name in c.osd_names():
            c.kill(name, signal.SIGCONT)
        told = umount.communicate(timeout=60)[1]
    check((umount.returncode, "may be lost" in told) == (int(killed), killed), f"exit {umount.returncode}: {told}")
    if not killed:
        check(at not in c.admin("client", "ls"), "the session has ended")
        check(sh(["cat", f"{c.mount}/last"]) == "closed, not synced", "the data is stored")
        os.unlink(f"{c.mount}/last")


if os.getuid() != 0:
    skip("umount waits only for the mounts of root")
hide_other_mounts()
with Cluster("operations", osd_size="512MiB", settings=SHORT_LEASE) as cluster:
    install_helper(cluster)
    maintenance(cluster)
    point, entry = mount_second(cluster)
    eviction(cluster, point, entry)
    unmount(cluster, point, entry["pid"], killed=False)
    point, entry = mount_second(cluster)
    many_open_files(cluster, point, entry)
    unmount(cluster, point, entry["pid"], killed=True)
