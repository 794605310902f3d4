#!/usr/bin/env python3
"""`cairn reload`: a mount changes its program while it is in use, and its users notice nothing.

CAIRN_RELOADS sets the number of reloads under load.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import fcntl
import json
import mmap
import os
import shutil
import signal
import statistics
import subprocess
import sys
import threading
from collections.abc import Iterator

from harness import CAIRN, Cluster, alive, check, eventually, need, say, sh, write
from lock_tools import Agent, barriers
from view_tools import equal, fails, load, read, save

MIB = 1 << 20
RELOAD_IOCTL = 0x8480CA09
RELOADS = int(os.environ.get("CAIRN_RELOADS", "10"))
HERE = os.path.dirname(os.path.abspath(__file__))


def reload(mount: str) -> None:
    check("paused for" in c.cairn("reload", mount), "the pause is reported")


def refused(says: str, mount: str = "") -> None:
    run = subprocess.run([CAIRN, "reload", mount or a], capture_output=True, text=True, timeout=60, check=False)
    check(run.returncode == 1 and says in run.stderr and "goes on as before" in run.stderr, f"should say {says!r}: {run}")
    write(f"{a}/still", b"served")


def client_at(mount: str) -> tuple[int, int]:
    """The session and the process."""
    (client,) = (m for m in json.loads(c.admin("client", "ls", "--json")) if m["mount"] == mount)
    return client["id"], client["pid"]


def warm(path: str) -> tuple[int, int]:
    """Returns the bytes that came from the OSDs and from the disk cache."""
    sources = json.loads(c.cairn("cache", "warm", path, "--json"))
    return sources["fetched_bytes"], sources["cached_bytes"]


def install(source: str) -> None:
    """Replaces the program of the mount `a`, as a package does."""
    shutil.copy(source, program + ".new")
    os.rename(program + ".new", program)


def files_stay_open() -> None:
    data = os.urandom(3 * MIB)
    os.mkdir(f"{a}/many")
    for number in range(300):
        os.mknod(f"{a}/many/{number:040}")
    for name in ("cached", "removed", "mapped"):
        write(f"{a}/{name}", data)
    os.mkdir(f"{a}/gone")
    with contextlib.ExitStack() as stack:
        buffered, cached, removed, mapped = (
            stack.enter_context(open(f"{a}/{name}", how, buffering=0))
            for name, how in (("buffered", "wb"), ("cached", "rb"), ("removed", "r+b"), ("mapped", "r+b")))
        gone = os.open(f"{a}/gone", os.O_RDONLY)
        stack.callback(os.close, gone)
        listing = stack.enter_context(os.scandir(f"{a}/many"))
        names = [next(listing).name]
        equal(cached.readall(), data)
        os.unlink(f"{b}/removed")
        os.rmdir(f"{a}/gone")
        memory = stack.enter_context(mmap.mmap(mapped.fileno(), MIB))
        memory[:5] = b"dirty"
        buffered.write(data[:1000])
        command = read(f"/proc/{pid}/cmdline")

        install(CAIRN)
        reload(a)
        check(os.path.samefile(f"/proc/{pid}/exe", program), "the new program runs")
        equal((read(f"/proc/{pid}/cmdline"), read(f"/proc/{pid}/comm")), (command, b"cairn\n"))
        # The other mount asks first, so the new program answers recalls for files that it has never used.
        equal(read(f"{b}/mapped"), b"dirty" + data[5:])
        save(f"{b}/cached", b"other", "r+b")
        equal(os.pread(cached.fileno(), 9, 0), b"other" + data[5:9])
        buffered.write(data[1000:])
        os.fsync(buffered.fileno())
        equal(read(f"{b}/buffered"), data)
        removed.write(b"x")
        equal(removed.readall(), data[1:])
        equal(os.fstat(gone).st_nlink, 0)
        equal(sorted(names + [entry.name for entry in listing]), sorted(os.listdir(f"{b}/many")))
        inode = os.fstat(removed.fileno()).st_ino
    eventually(lambda: inode not in (f["inode"] for f in json.loads(c.admin("client", "files", "--json", "--client", str(session)))),
               "the last close releases the removed file")


def closed_files_are_not_stale() -> None:
    write(f"{a}/closed", b"old")
    times = os.stat(f"{a}/closed")
    equal(read(f"{a}/closed"), b"old")
    reload(a)
    save(f"{b}/closed", b"new", "r+b")
    os.utime(f"{b}/closed", ns=(times.st_atime_ns, times.st_mtime_ns))  # the kernel must not notice by itself
    os.chmod(f"{b}/closed", 0o600)
    equal(os.stat(f"{a}/closed").st_mode & 0o777, 0o600)
    os.truncate(f"{a}/closed", 3)
    equal(read(f"{a}/closed"), b"new")


def locks_stay() -> None:
    with Agent(a) as holder, Agent(b) as other, Agent(a) as waiter, Agent(a) as impatient, Agent(a) as killed:
        equal([holder("posix", "f", "w", 0, 10), holder("ofd", "f", "r", 20, 10), holder("flock", "f", "ex")], ["ok"] * 3)
        equal(other("posix", "f", "w", 50, 1), "ok")
        for agent in (waiter, impatient, killed):
            agent.waits("posix", "f", "w", 50, 1)
        for _ in range(2):
            reload(a)
        equal([other("posix", "f", "r", 9, 1), other("ofd", "f", "w", 29, 1), other("flock", "f", "sh")], ["EAGAIN"] * 3)
        equal(other("posix", "f", "r", 10, 20), "ok")
        check(waiter.silent(), "the wait goes on")
        impatient.process.send_signal(signal.SIGUSR1)
        equal(impatient.answer()[0], "EINTR")
        killed.end()
        equal(other("posix", "f", "u", 0, 0), "ok")
        equal(waiter.answer()[0], "ok")
        equal([holder("write", "f", "usable"), holder("close", "f")], ["ok"] * 2)
        equal([other("posix", "f", "w", 0, 30), other("flock", "f", "ex")], ["ok"] * 2)
    barriers.pop(a).end()


def views_stay() -> None:
    c.cairn("view", "create", "documents", f"{a}/docs")
    save(f"{a}/docs/.settings.json", {"index": ["city"]})
    save(f"{a}/docs/one.json", {"city": "Oslo"})
    top, index = (os.open(f"{a}/docs/{name}", os.O_RDONLY) for name in ("", ".by/city"))
    document = os.open(f"{a}/docs/one.json", os.O_PATH)
    reload(a)
    check(".cairn" not in os.listdir(top), "the directory is still a view")
    fails("EINVAL", save, f"/proc/self/fd/{document}", b"no JSON")
    save(f"/proc/self/fd/{top}/two.json", {"city": "Rome"})
    equal(sorted(os.listdir(index)), ["Oslo", "Rome"])
    for fd in (top, index, document):
        os.close(fd)
    with open(f"{a}/docs/one.json", "wb", buffering=0) as draft:
        draft.write(b'{"city":')
        refused("one.json")
        draft.write(b'"Bern"}')
    equal(load(f"{b}/docs/one.json"), {"city": "Bern"})


def refusals() -> None:
    install("/bin/true")
    refused("cannot take a mount over")
    os.unlink(program)
    refused("No such file")
    install(CAIRN)
    os.chown(program, 65534, -1)
    refused("belongs to another user")
    os.chown(program, 0, -1)
    write(config, b"[client]\ncache_bytes = 'much'\n")
    refused("cache_bytes")
    write(config, b"")
    os.rename(key, key + ".away")
    refused(key)
    c.admin("key", "create", "second", key, "--role", "mount")
    refused("another key")
    os.rename(key + ".away", key)
    top = os.open(a, os.O_RDONLY)
    os.seteuid(65534)
    try:
        fails("EPERM", fcntl.ioctl, top, RELOAD_IOCTL, bytearray(1152))
    finally:
        os.seteuid(0)
        os.close(top)


def failed_start() -> None:
    with subprocess.Popen(["strace", "-p", str(pid), "-e", "trace=execveat", "-e", "inject=execveat:error=ENOMEM"],
                          stderr=subprocess.PIPE, text=True) as strace, open(f"{a}/through", "wb", buffering=0) as f:
        try:
            check(strace.stderr is not None and "attached" in strace.stderr.readline(), "strace is attached")
            refused("Cannot allocate memory")
        finally:
            strace.terminate()
        f.write(b"open")
    equal(read(f"{b}/through"), b"open")


def settings() -> None:
    def limits() -> list[int]:
        shown = json.loads(c.cairn("limit", a, "--json"))
        return [shown[name]["per_second"] for name in ("read", "iops")]

    write(f"{b}/warm", os.urandom(4 * MIB))
    equal(warm(f"{a}/warm"), (4 * MIB, 0))
    write(config, b"[client]\nread_limit = '500MiB'\n")
    reload(a)
    equal(warm(f"{a}/warm"), (0, 4 * MIB))
    equal(limits(), [500 * MIB, 0])
    c.cairn("limit", a, "--iops", "900000")
    write(config, b"")
    reload(a)
    equal(limits(), [0, 900000])


def batch_with_timeout() -> None:
    os.mkdir(batching := f"{c.root}/batching")
    sh([CAIRN, "mount", "--log", f"{c.data}/log/batching.log", "--config", config, "-o", "batch", mds, batching])
    write(config, b"[client]\nrequest_timeout = '5s'\n")
    refused("request_timeout", batching)
    write(config, b"")
    sh(["umount", batching])


def user_key() -> None:
    sh(f"install -d -m 700 -o 4000 -g 4000 {b}/home {b}/home/work && install -m 600 -o 4000 /dev/null {b}/home/work/f")
    c.admin("key", "create", "user", f"{c.root}/user.key", "--user", "4000", "--groups", "4000", "--dir", "/home")
    os.mkdir(laptop := f"{c.root}/laptop")
    sh([CAIRN, "mount", "--log", f"{c.data}/log/laptop.log", "--config", config,
        "-o", f"key={c.root}/user.key,local_user=1000:1000", f"{mds}:/work", laptop])
    process = client_at(laptop)[1]
    write(config, f"[client]\ndisk_cache = '{laptop}/new/cache'\n".encode())
    refused("lies below the mount point", laptop)
    write(config, b"")
    with open(f"{laptop}/f", "r+b", buffering=0) as f:
        reload(laptop)
        f.write(b"mine")
        os.fsync(f.fileno())
        equal((os.fstat(f.fileno()).st_uid, os.listdir(laptop)), (1000, ["f"]))
    os.kill(process, signal.SIGTERM)
    eventually(lambda: not alive(process), "a signal ends the new program")
    equal((os.path.ismount(laptop), read(f"{b}/home/work/f")), (False, b"mine"))


@contextlib.contextmanager
def counting_in_memory() -> Iterator[None]:
    """Two processes add to a mapped number under a lock, one on each mount."""
    script = """if True:
        import fcntl, mmap, os, sys
        with open(sys.argv[1], "r+b") as f, mmap.mmap(f.fileno(), 8) as m:
            count = 0
            while not os.path.exists(sys.argv[2]):
                fcntl.lockf(f, fcntl.LOCK_EX)
                m[:] = (int.from_bytes(m) + 1).to_bytes(8)
                fcntl.lockf(f, fcntl.LOCK_UN)
                count += 1
        print(count)"""
    write(f"{a}/number", bytes(8))
    counters = [subprocess.Popen([sys.executable, "-c", script, f"{m}/number", stop], stdout=subprocess.PIPE) for m in (a, b)]
    yield
    counts = [int(p.communicate(timeout=60)[0]) for p in counters]
    check(min(counts) > 0 and sum(counts) == int.from_bytes(read(f"{b}/number")), f"no addition of {counts} is lost")


@contextlib.contextmanager
def appending_and_renaming() -> Iterator[None]:
    records: list[bytes] = []
    errors: list[OSError] = []

    def work() -> None:
        try:
            with open(f"{a}/log", "ab", buffering=0) as log:
                while not os.path.exists(stop):
                    records.append(os.urandom(9000))
                    log.write(records[-1])
                    save(f"{a}/state.new", records[-1])
                    os.rename(f"{a}/state.new", f"{a}/state")
        except OSError as error:
            errors.append(error)

    worker = threading.Thread(target=work, daemon=True)
    worker.start()
    yield
    worker.join()
    equal(errors, [])
    check(read(f"{b}/log") == b"".join(records) and read(f"{b}/state") == records[-1], "all records are there")


def under_load() -> None:
    with counting_in_memory(), appending_and_renaming(), \
            subprocess.Popen([sys.executable, f"{HERE}/shared_load.py", a, b, stop], stdout=subprocess.PIPE) as slots:
        try:
            eventually(lambda: os.path.exists(f"{stop}.progress") and read(f"{stop}.progress"), "the load runs")
            pauses = [int(c.cairn("reload", (a, b)[number % 2]).split()[-2]) for number in range(RELOADS)]
        finally:
            write(stop, b"")
        report = json.loads(slots.communicate(timeout=60)[0])
    equal((report["wrong"], report["errors"]), ([], []))
    say(f"the median pause was {statistics.median(pauses)} ms, the longest {max(pauses)} ms; {report['operations']} operations on the shared file")


def cache_gets_a_key() -> None:
    """The mount overwrites its plain cache in the background, and warming waits for that."""
    c.cairn("key", "new", "--disk", f"{c.root}/cache.key")
    write(config, f"[client]\ndisk_cache_key = '{c.root}/cache.key'\n".encode())
    reload(a)
    equal(warm(f"{a}/warm"), (4 * MIB, 0))
    reload(a)
    equal(warm(f"{a}/warm"), (0, 4 * MIB))


def umount_waits() -> None:
    save(f"{a}/last", b"stored")
    sh(["umount", a])
    equal(read(f"{b}/last"), b"stored")
    eventually(lambda: not alive(pid), "the process ends with its mount")
    check(a not in read("/run/mount/utab").decode(), "the entry for the umount helper is removed")


need("strace")
with Cluster("reload", replicas=2, osd_size="512MiB") as c:
    b, mds = c.mount, c.status()["mds"][0]["addr"]
    a, program, config, key, stop = (f"{c.root}/{name}" for name in ("a", "cairn", "client.conf", "a.key", "stop"))
    os.mkdir(a)
    install(CAIRN)
    write(config, b"")
    c.admin("key", "create", "first", key, "--role", "mount")
    sh([program, "mount", "--log", f"{c.data}/log/a.log", "--config", "client.conf", "--set", "client.poll=0s",
        "-o", "key=a.key,disk_cache=cache", "--set", "client.disk_cache_bytes=256MiB", mds, "a"], cwd=c.root)
    session, pid = client_at(a)
    for step in (files_stay_open, closed_files_are_not_stale, locks_stay, views_stay, refusals, failed_start, settings,
                 batch_with_timeout, user_key, under_load, cache_gets_a_key):
        say(step.__name__)
        step()
    equal(client_at(a), (session, pid))
    descriptors = sh(["ls", "-l", f"/proc/{pid}/fd"])
    equal([descriptors.count(name) for name in ("/dev/fuse", "/run/cairn-mounts", "memfd")], [1, 1, 0])
    equal(descriptors.count("io_uring") + descriptors.count("eventpoll"), 2)  # the ring, and the wait for requests
    umount_waits()
