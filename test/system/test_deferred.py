#!/usr/bin/env python3
"""A mount answers from memory and closes early without showing anything wrong, and waits for a cluster that starts later."""
import contextlib
import errno
import os
import shutil
import signal
import subprocess
import time

from harness import CAIRN, Cluster, alive, check, eventually, say, sh, write

OLD_NS = 1_000_000_000_123_456_789


@contextlib.contextmanager
def mounted(c, address, options="rw"):
    """A further mount: its directory and its process."""
    directory = f"{c.root}/second"
    os.makedirs(directory, exist_ok=True)
    with subprocess.Popen([CAIRN, "mount", "-f", "--ready-fd", "1", "-o", options, address, directory], stdout=subprocess.PIPE) as p:
        try:
            check(p.stdout.readline().startswith(b"ready"), f"it mounts with {options}")
            yield directory, p
        finally:
            subprocess.run(["umount", "-l", directory], capture_output=True, check=False)
            p.terminate()


@contextlib.contextmanager
def stopped(c, name):
    c.kill(name, signal.SIGSTOP)
    try:
        yield
    finally:
        c.kill(name, signal.SIGCONT)


def restore(path, data):
    """As a backup program writes a file."""
    with open(path, "wb", buffering=0) as f:
        f.write(data)
        os.utime(f.fileno(), ns=(OLD_NS, OLD_NS))
        os.fchmod(f.fileno(), 0o604)


def shown(path):
    st = os.stat(path)
    return st.st_mode & 0o7777, st.st_size, st.st_mtime_ns, st.st_ctime_ns


def early_close(c, address):
    say("attributes and close do not wait for the OSD, and are stored as they were shown")
    with mounted(c, address) as (other, _):
        with stopped(c, "osd1"):
            restore(f"{c.mount}/a", b"abc")
            here = shown(f"{c.mount}/a")
        check(here[:3] == (0o604, 3, OLD_NS) and shown(f"{other}/a") == here, f"{here} became {shown(f'{other}/a')}")
        for name, later in (("written", lambda f: f.write(b"y")), ("cut", lambda f: f.truncate(0))):
            with open(f"{c.mount}/{name}", "wb", buffering=0) as f:
                f.write(b"x")
                os.utime(f.fileno(), ns=(OLD_NS, OLD_NS))
                later(f)
            check(os.stat(f"{other}/{name}").st_mtime_ns > OLD_NS, f"a file that is {name} afterwards has a new time")


def durable(c, address):
    say("fsync, a rename over a file and the option syncclose survive a kill of the mount")
    write(f"{c.mount}/replaced", b"old")
    for name, options, then in (("synced", "rw", "sync new && mv new synced"), ("replaced", "rw", "mv new replaced"),
                                ("closed", "syncclose", "mv new closed")):
        with mounted(c, address, options) as (other, process):
            with stopped(c, "osd1"):
                saving = subprocess.Popen(f"echo -n whole >new && touch -d @5 new && {then}", shell=True, cwd=other)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    saving.wait(0.5)
                check(saving.poll() is None, f"{name}: it waits for the OSD")
            check(saving.wait(60) == 0, f"{name}: it ends")
            process.kill()
        check(shown(f"{c.mount}/{name}")[1:3] == (5, 5 * 10**9) and sh(["cat", f"{c.mount}/{name}"]) == "whole", f"{name} is whole")


def renamed_while_open(c, address):
    say("with syncclose, a file that replaces another while it is open survives a kill of the mount")
    with mounted(c, address, "syncclose") as (other, process):
        fd = os.open(f"{other}/new", os.O_WRONLY | os.O_CREAT)
        os.write(fd, b"still open")
        os.replace(f"{other}/new", f"{other}/replaced")
        process.kill()
        with contextlib.suppress(OSError):
            os.close(fd)
    check(sh(["cat", f"{c.mount}/replaced"]) == "still open", "the new file is whole")


def linked_while_open(c, address):
    say("a file from O_TMPFILE that has got a name survives a kill of the mount")
    for options in ("rw", "batch"):
        with mounted(c, address, options) as (other, process):
            fd = os.open(other, os.O_WRONLY | os.O_TMPFILE)
            if options == "rw":
                os.posix_fallocate(fd, 0, 5)  # as ostree does: the size does not show a loss
            os.write(fd, b"whole")
            os.fchmod(fd, 0o604)
            os.utime(fd, ns=(OLD_NS, OLD_NS))
            os.link(f"/proc/self/fd/{fd}", f"{other}/{options}", src_dir_fd=fd)  # src_dir_fd selects linkat(2)
            process.kill()
            with contextlib.suppress(OSError):
                os.close(fd)
        path = f"{c.mount}/{options}"
        check(sh(["cat", path]) == "whole" and shown(path)[:3] == (0o604, 5, OLD_NS), f"{options}: the file is whole")


def full_mds(c, address):
    say("when the MDS has no space for a chunk, write(2) says so")
    if shutil.disk_usage(c.root).free > 400 << 30:
        say("  not tried: mds.reserve cannot be twice the free space of this disk")
        return
    write(f"{c.mount}/rewritten", b"old")
    c.cairn("sync", c.mount)
    c.set_mds("mds.reserve=1TiB")
    eventually(lambda: "free space there" in str(c.status()["problems"]), "the MDS has noticed")
    with mounted(c, address) as (other, _), open(f"{other}/rewritten", "wb", buffering=0) as f:
        try:
            f.write(b"new")
            raise AssertionError("the write was buffered, so its loss would be silent")
        except OSError as error:
            check(error.errno == errno.ENOSPC, f"it is ENOSPC: {error}")
    c.set_mds("mds.reserve=128MiB")


def kept_names(c, address):
    say("a name that the kernel keeps is gone when another mount has removed it")
    for target in ("from/g", "to/g"):
        sh("mkdir -p from to && ln a from/f", cwd=c.mount)
        with mounted(c, address) as (other, _):
            os.rename(f"{other}/from/f", f"{other}/{target}")
            os.unlink(f"{c.mount}/{target}")
            check(not os.path.exists(f"{other}/{target}"), f"{target} is still there")


def append_until_disconnected(fd):
    """Returns the number of acknowledged bytes."""
    written = 0
    try:
        while True:
            written += os.write(fd, b"0123456789")
            time.sleep(0.02)  # the pace of a program that logs
    except OSError as error:
        check(error.errno in (errno.ENOTCONN, errno.ECONNABORTED), f"the writer is disconnected: {error}")
    return written


def ended_in_use(c, _address):
    if os.geteuid() != 0:  # only root may make bind mounts
        return
    say("a mount that is ended while a program writes stores every acknowledged write")
    bound = f"{c.root}/bound"
    os.mkdir(bound)
    sh(["mount", "--bind", c.mount, bound])
    fd = os.open(f"{bound}/journal", os.O_WRONLY | os.O_CREAT)
    with subprocess.Popen([CAIRN, "down", "--data", c.data], stdout=subprocess.PIPE, text=True) as down:
        eventually(lambda: not os.path.ismount(c.mount), "it is unmounted")
        sh(["mount", "-t", "tmpfs", "successor", c.mount])
        try:
            written = append_until_disconnected(fd)
            told = down.communicate(timeout=60)[0]
        finally:
            successor_stayed = subprocess.run(["umount", c.mount], check=False).returncode == 0
    with contextlib.suppress(OSError):
        os.close(fd)
    sh(["umount", bound])
    c.up()
    with open(f"{c.mount}/journal", "rb") as f:
        stored = f.read()
    check(written > 0 and stored[:written] == b"0123456789" * (written // 10), f"{len(stored)} of {written} bytes are stored")
    check(successor_stayed, "a later mount on the same directory stays")
    check(down.returncode == 0 and bound in told, f"down names the other mount: {told}")


def late_cluster(c, address):
    say("with bg, programs wait for a metadata server that starts later")
    c.kill("mds")
    with mounted(c, address, "bg,retry=0") as (other, process):
        process.wait(30)
        check(not os.path.ismount(other), "the mount ends after the time of retry")
    with mounted(c, address, "bg") as (other, process):
        subprocess.run(["timeout", "-s", "KILL", "0.3", "ls", other], check=False)  # leaves a request that waits
        sh(["umount", "-lc", other])
        check(process.wait(10) == 0, "a mount that never had a session ends at once")
    with mounted(c, address, "bg") as (other, process):
        with subprocess.Popen(f"echo early >{other}/early", shell=True) as writer:
            c.up()
            check(writer.wait(60) == 0 and sh(["cat", f"{c.mount}/early"]) == "early\n", "the file is in the cluster")
        say("SIGTERM ends the process of an unmounted mount whose cluster is away")
        with stopped(c, "osd1"):
            restore(f"{other}/lost", b"abc")
            sh(["umount", other])
            process.terminate()
            eventually(lambda: not alive(process.pid), "it ends", 20)
        check(process.wait() == 1, "and its exit code tells of the loss")


with Cluster("deferred", osds=1, replicas=1) as cluster:
    cluster.set_mds("mds.client_lease=2s")  # killed mounts are waited for
    mds = cluster.status()["mds"][0]["addr"]
    for part in (early_close, durable, renamed_while_open, linked_while_open, full_mds, kept_names, late_cluster,
                 ended_in_use):
        part(cluster, mds)
say("ok")
