#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""With `-o relock`, QEMU outlives the session of its mount, unless another machine has written the disk."""
import fcntl
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

from harness import SETTINGS, Cluster, check, need, sh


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
    check(not locked(), "the old guest has no lock")
    for command in ("read -P 1 0 64k", "read -P 2 100M 64k", "read -P 4 1M 64k"):
        check(elsewhere(command).startswith("read 65536"), command)


need("qemu-io")
with Cluster("relock", osds=1, replicas=1, osd_size="512MiB",
             settings=SETTINGS.replace("[mds]", '[mds]\nclient_lease = "1s"')) as c:
    host, disk = f"{c.root}/host", f"{c.mount}/disk"
    sh(["truncate", "--size=1G", disk])
    os.mkdir(host)
    c.cairn("mount", c.status()["mds"][0]["addr"], host, "-o", "relock")
    try:
        with subprocess.Popen(["qemu-io", "-fraw", "--cache=none", f"{host}/disk"], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as guest:
            outlive_session()
            lose_disk()
    finally:
        sh(["umount", "-l", host])
