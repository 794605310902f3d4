#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""With `-o relock`, QEMU outlives the session of its mount, unless another machine has written the disk.

With `-o openlocks`, so does a QEMU that takes no locks.
"""
import fcntl
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from harness import SETTINGS, Cluster, check, need, say, sh


@contextmanager
def lost_session() -> Iterator[None]:
    """Pauses the mount, which must lose its session meanwhile."""
    begin("write -P 1 0 64k")  # for a lease that others have to wait for
    expect("wrote")
    client = next(client for client in c.status()["clients"] if client["mount"] == host)
    os.kill(client["pid"], signal.SIGSTOP)
    try:
        yield
        check(all(other["id"] != client["id"] for other in c.status()["clients"]), "the session has ended")
    finally:
        os.kill(client["pid"], signal.SIGCONT)


def begin(command: str) -> None:
    print(command, file=guest.stdin, flush=True)


def expect(text: str) -> None:
    assert guest.stdout
    line = next(line for line in guest.stdout if " ops; " not in line)
    check(text in line, f"expected '{text}', got: {line}")


def elsewhere(command: str) -> str:
    told = subprocess.run(["qemu-io", "-fraw", "-c", command, disk], capture_output=True, text=True, timeout=30)
    return told.stdout + told.stderr


def locked() -> bool:
    with open(disk, "r+b") as f:
        try:
            fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def outlive_session() -> None:
    with lost_session():
        begin("write -P 2 100M 64k")
        os.close(os.open(disk, os.O_RDONLY))
    expect("wrote")
    check(locked(), "the disk is locked again")


def lose_disk() -> None:
    with lost_session():
        begin("write -P 3 0 64k")
        check("wrote" in elsewhere("write -P 4 1M 64k"), "another machine takes the disk")
    expect("Input/output error")
    begin("write -P 5 1M 64k")
    expect("Input/output error")
    check(not locked(), "the old guest has no lock")
    for command in ("read -P 1 0 64k", "read -P 2 100M 64k", "read -P 4 1M 64k"):
        check(elsewhere(command).startswith("read 65536"), command)


def locks_of_opens() -> None:
    for flags, locks in ((os.O_RDONLY, False), (os.O_RDONLY | os.O_DIRECT, True), (os.O_WRONLY, True)):
        fd = os.open(f"{host}/disk", flags)
        c.cairn("reload", host)
        check(locked() == locks, f"an open with the flags {flags} takes a lock: {locks}")
        os.close(fd)
        check(not locked(), "the lock ends with the close")
    with open(f"{host}/disk", "r+b") as f:
        fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.close(os.open(f"{host}/disk", os.O_RDWR))
    c.cairn("snapshot", "create", c.mount, "old")
    os.close(os.open(f"{host}/.snap/old/disk", os.O_RDONLY | os.O_DIRECT))


need("qemu-io")
with Cluster("relock", osds=1, replicas=1, osd_size="512MiB",
             settings=SETTINGS.replace("[mds]", '[mds]\nclient_lease = "1s"')) as c:
    host, disk = f"{c.root}/host", f"{c.mount}/disk"
    os.mkdir(host)
    for options, locking in (("relock", "on"), ("relock,openlocks", "on"), ("relock,openlocks", "off")):
        say(f"{options}, locking={locking}")
        sh(f"rm -f {disk}; truncate --size=1G {disk}")
        c.cairn("mount", c.status()["mds"][0]["addr"], host, "-o", options)
        image = f"driver=raw,file.filename={host}/disk,file.locking={locking}"
        try:
            with subprocess.Popen(["qemu-io", "--cache=none", "--image-opts", image], text=True,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as guest:
                outlive_session()
                lose_disk()
            if locking == "off":
                locks_of_opens()
        finally:
            sh(["umount", "-l", host])
