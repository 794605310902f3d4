#!/usr/bin/env python3
"""The option `restart`: a mount outlives a crash of its process (cairn-restart(7)).

CAIRN_CRASHES sets the number of crashes under load.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import errno
import itertools
import json
import mmap
import os
import resource
import signal
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from harness import CAIRN, Cluster, alive, check, error_of, eventually, say, sh, write
from lock_tools import Agent, barriers
from view_tools import equal, fails, load, read, save

MIB = 1 << 20
DATA = os.urandom(2 * MIB)
CRASHES = int(os.environ.get("CAIRN_CRASHES", "8"))


def process() -> int:
    """Of the mount's newest session."""
    return int(max((m["id"], m["pid"]) for m in json.loads(c.admin("client", "ls", "--json")) if m["mount"] == a)[1])


def parent(pid: int) -> int:
    return int(read(f"/proc/{pid}/stat").rsplit(b")", 1)[1].split()[1])


def kill(pid: int) -> None:
    """A dying process could still take the next request."""
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: not alive(pid), "the process ends")


def crash(how: int = signal.SIGKILL) -> float:
    """Returns the seconds until the mount answers again."""
    pid, start = process(), time.monotonic()
    os.kill(pid, how)
    os.statvfs(a)
    pause = time.monotonic() - start
    eventually(lambda: process() != pid, "a new process serves the mount")
    return pause


@contextlib.contextmanager
def mounted(options: str = "restart", path: str = "", *flags: str) -> Iterator[int]:
    """Yields the keeper."""
    sh([CAIRN, "mount", "--log", log, *flags, "-o", options, mds + path, a])
    os.statvfs(a)
    keeper = parent(process())
    yield keeper
    sh(["umount", a])
    eventually(lambda: not alive(keeper), "the keeper ends with its mount")


def readers_go_on() -> None:
    os.mkdir(f"{b}/many")
    for number in range(300):
        os.mknod(f"{b}/many/{number:040}")
    for name in ("mapped", "closed", "many/mode"):
        write(f"{b}/{name}", DATA)
    os.mkdir(bound := f"{c.root}/bound")
    sh(["mount", "--bind", f"{a}/many", bound])
    with open(f"{a}/mapped", "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as memory, os.scandir(bound) as listing:
        names = [next(listing).name]
        check(memory[:] == DATA and read(f"{a}/closed") == DATA, "the data is read")
        path = os.open(f"{bound}/mode", os.O_PATH)
        old = process()
        crash(signal.SIGABRT)
        check(all(m["pid"] != old for m in json.loads(c.admin("client", "ls", "--json"))), "the old session and its leases have ended")
        for name in ("mapped", "closed"):
            save(f"{b}/{name}", b"other", "r+b")
        os.chmod(f"{b}/many/mode", 0o600)
        equal((os.fstat(path).st_mode & 0o777, memory[:5], read(f"{a}/closed")[:5]), (0o600, b"other", b"other"))
        os.close(path)
        equal(sorted(names + [entry.name for entry in listing]), sorted(os.listdir(f"{b}/many")))
    save(f"{bound}/new", b"through the bind mount")
    sh(["umount", bound])


def losses_are_reported() -> None:
    write(f"{a}/target", b"old")
    write(f"{a}/shared", DATA)
    pid = process()
    synced, buffered, shared = (os.open(f"{a}/{name}", os.O_RDWR | os.O_CREAT) for name in ("synced", "buffered", "shared"))
    memory = mmap.mmap(shared, 4096)
    os.write(synced, b"one")
    os.fsync(synced)
    save(f"{a}/small", b"closed")
    # No child process may start here: it would close its copies of the descriptors, and so flush them.
    memory[:5] = b"dirty"
    os.write(buffered, b"lost")
    kill(pid)
    os.write(synced, b"two")
    os.close(synced)
    equal((read(f"{b}/synced"), read(f"{b}/small")), (b"onetwo", b"closed"))
    fails("EIO", memory.flush)
    memory.close()
    with contextlib.suppress(OSError):
        os.close(shared)
    check(read(f"{a}/shared") == read(f"{b}/shared") == DATA, "both mounts show the stored data")
    c.cairn("reload", a)
    crash()
    fails("EIO", os.close, buffered)
    fails("EIO", os.rename, f"{a}/buffered", f"{a}/target")
    equal(read(f"{b}/target"), b"old")


def ignored_close_stops_a_rename() -> None:
    """Package managers unpack into a directory, and then rename it."""
    def replace(path: str) -> None:
        write(f"{path}.new", b"again")
        os.rename(f"{path}.new", path)

    for remedy in (None, os.unlink, lambda path: write(path, b"again"), replace):
        os.mkdir(stage := f"{a}/stage{next(serial)}")
        pid, fd = process(), os.open(f"{stage}/f", os.O_WRONLY | os.O_CREAT)
        os.write(fd, b"lost")
        kill(pid)
        fails("EIO", os.close, fd)
        if remedy:
            remedy(f"{stage}/f")
        else:
            sh(f"mkdir {a}/other && mv {a}/other {a}/unaffected")
            fails("EIO", os.rename, stage, f"{stage}.done")
        os.rename(stage, f"{stage}.done")


def locks_are_lost() -> None:
    with Agent(a) as holder, Agent(a) as idle, Agent(b) as other, Agent(a) as waiter, Agent(a) as impatient:
        equal([holder("posix", "f", "w", 0, 10), idle("posix", "f", "w", 20, 1), idle("posix", "f", "u", 20, 1)], ["ok"] * 3)
        equal(other("posix", "f", "w", 50, 1), "ok")
        for agent in (waiter, impatient):
            agent.waits("posix", "f", "w", 50, 1)
        c.cairn("reload", a)
        for _ in range(2):
            crash()
        equal([other("posix", "f", "w", 0, 10), holder("write", "f", "late"), idle("write", "f", "usable")], ["ok", "EIO", "ok"])
        impatient.process.send_signal(signal.SIGUSR1)
        equal(impatient.answer()[0], "EINTR")
        check(waiter.silent(), "the wait goes on")
        equal(other("posix", "f", "u", 0, 0), "ok")
        equal(waiter.answer()[0], "ok")
    barriers.pop(a).end()


def views_are_not_bypassed(other: str) -> None:
    c.cairn("view", "create", "documents", f"{a}/docs")
    save(f"{a}/docs/one.json", {"city": "Oslo"})
    pid = process()
    top, document, draft = (os.open(f"{a}/docs/{name}", how) for name, how in (("", 0), ("one.json", os.O_PATH), ("one.json", os.O_WRONLY)))
    os.write(draft, b"{ half")
    kill(pid)
    fails("ESTALE", save, f"/proc/self/fd/{document}", b"no JSON")
    check(".cairn" not in os.listdir(top), "the directory is still a view")
    fails("EINVAL", save, f"/proc/self/fd/{top}/two.json", b"no JSON")
    equal(load(f"{a}/docs/one.json"), {"city": "Oslo"})
    fails("ESTALE", os.ftruncate, draft, 0)
    fails("EIO", os.close, draft)
    save(f"{a}/docs/one.json", {"city": "Rome"})
    equal(load(f"{other}/docs/one.json"), {"city": "Rome"})
    os.close(top)
    os.close(document)


def settings_stay() -> None:
    os.mkdir(f"{b}/tenant")
    c.admin("key", "create", "tenant", f"{c.root}/tenant.key", "--dir", "/tenant")
    os.mkdir(f"{b}/tenant/below")
    with mounted(f"restart,key={c.root}/tenant.key", ":/below"):
        c.cairn("limit", a, "--iops", "4321")
        views_are_not_bypassed(f"{b}/tenant/below")
        save(f"{a}/file", b"confined")
        equal(read(f"{b}/tenant/below/file"), b"confined")
        check("4321" in c.cairn("limit", a, "--json"), "the changed limit stays")


def repaired_configuration_counts() -> None:
    write(config := f"{c.root}/client.conf", b"")
    with mounted("restart", "", "--config", config):
        write(config, b"[client]\ncache_bytes = 'much'\n")
        crash()
        write(config, b"[client]\nread_limit = '500MiB'\n")
        c.cairn("reload", a)
        equal(json.loads(c.cairn("limit", a, "--json"))["read"]["per_second"], 500 * MIB)


def reader(number: int) -> None:
    with open(f"{a}/load/data{number}", "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ):
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        check(file.read() == DATA and f"data{number}" in os.listdir(f"{a}/load"), "a reader notices nothing")


def writer(_: int) -> None:
    name = f"written/{next(serial)}"
    with contextlib.suppress(OSError):
        with open(f"{a}/{name}.new", "wb", buffering=0) as file:
            if sum(file.write(DATA[at:at + 5000]) for at in range(0, 20000, 5000)) != 20000:
                return
        os.rename(f"{a}/{name}.new", f"{a}/{name}")
        acknowledged.append(name)


def under_load(crashes: int) -> list[float]:
    stop = threading.Event()
    rounds = [0] * 10

    def repeat(work: Callable[[int], None], number: int) -> None:
        while not stop.is_set():
            work(number)
            rounds[number] += 1

    def progress() -> None:
        """A request that is pending during two crashes fails, so each thread must finish its round."""
        before, earlier = len(acknowledged), rounds.copy()
        eventually(lambda: all(now > then or job.done() for now, then, job in zip(rounds, earlier, jobs)), "all threads go on")
        eventually(lambda: len(acknowledged) > before + 2, "the writers go on")

    pauses = []
    with ThreadPoolExecutor(10) as pool:
        jobs = [pool.submit(repeat, reader if number < 8 else writer, number) for number in range(10)]
        try:
            for _ in range(crashes):
                progress()
                pauses.append(crash())
        finally:
            stop.set()
    for job in jobs:
        job.result()
    while acknowledged:
        check(read(f"{b}/{acknowledged.pop()}") == DATA[:20000], "a file that was closed without an error is whole")
    eventually(lambda: json.loads(c.admin("client", "files", "--json")) == [], "no file stays open")
    report_losses()
    return pauses


def report_losses() -> None:
    """Otherwise the unmount would."""
    subprocess.run([CAIRN, "sync", a], capture_output=True, check=False)


def endings() -> None:
    with mounted() as keeper:
        os.kill(keeper, signal.SIGKILL)
        save(f"{a}/alone", b"served")

    key = f"{c.root}/tenant.key"
    with mounted(f"restart,key={key}"):
        os.unlink(key)
        os.kill(process(), signal.SIGKILL)
        check(error_of(os.statvfs, a) in (errno.ECONNABORTED, errno.ENOTCONN), "the mount is dead")
        check(b"is not restarted" in read(log), "the log says that the keeper has given up")

    with subprocess.Popen([CAIRN, "mount", "--foreground", "-o", "restart", mds, a], stderr=subprocess.DEVNULL) as service:
        eventually(lambda: os.path.ismount(a), "it is mounted")
        crash()
        service.terminate()
        equal((service.wait(30), os.path.ismount(a)), (0, False))

    for option, says in (("batch", "cannot be combined"), ("key=/dev/stdin", "again after a crash")):
        run = subprocess.run([CAIRN, "mount", "--log", log, "-o", f"restart,{option}", mds, a], capture_output=True, text=True, check=False)
        check(run.returncode == 1 and says in run.stderr, f"should say {says!r}: {run}")


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
serial = itertools.count()
acknowledged: list[str] = []
with Cluster("mount-restart", replicas=2, osd_size="512MiB") as c:
    a, b, log = f"{c.root}/a", c.mount, f"{c.data}/log/a.log"
    # With a name, the new process needs a thread of its pool to connect.
    mds = c.status()["mds"][0]["addr"].replace("127.0.0.1", "localhost")
    for directory in (a, f"{b}/load", f"{b}/written"):
        os.mkdir(directory)
    with mounted("restart,flush_age=600s"):
        for step in (readers_go_on, losses_are_reported, locks_are_lost):
            say(step.__name__)
            step()
        report_losses()
    with mounted("restart,flush_age=600s"):
        say("ignored_close_stops_a_rename")
        ignored_close_stops_a_rename()
    for step in (settings_stay, repaired_configuration_counts, endings):
        say(step.__name__)
        step()
    for index in range(8):
        write(f"{b}/load/data{index}", DATA)
    seconds: list[float] = []
    while len(seconds) < CRASHES:
        with mounted():
            seconds += under_load(min(8, CRASHES - len(seconds)))
    say(f"the median pause was {statistics.median(seconds):.2f} s, the longest {max(seconds):.2f} s")
