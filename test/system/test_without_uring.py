#!/usr/bin/env python3
"""A whole cluster under a seccomp(2) filter that forbids io_uring, as the default one of Docker does."""
# mypy: allow-untyped-calls
import ctypes
import os
import struct
import subprocess
from pathlib import Path

from harness import CAIRN, Cluster, check, fingerprint, same, say, sh, skip


class Filter(ctypes.Structure):
    _fields_ = [("length", ctypes.c_ushort), ("code", ctypes.c_char_p)]


def forbid_io_uring() -> None:
    """For this process and its children. Without root, that would also disable fusermount3."""
    load, jump_if_equal, ret = 0x20, 0x15, 0x06
    io_uring_setup, allow, eperm = 425, 0x7FFF0000, 0x00050001
    program = b"".join(struct.pack("HBBI", *instruction) for instruction in (
        (load, 0, 0, 0), (jump_if_equal, 0, 1, io_uring_setup), (ret, 0, 0, eperm), (ret, 0, 0, allow)))
    set_seccomp, with_filter = 22, 2
    if ctypes.CDLL(None, use_errno=True).prctl(set_seccomp, with_filter, ctypes.byref(Filter(4, program))) != 0:
        raise OSError(ctypes.get_errno(), "prctl")


def refused(choice: str, words: str) -> None:
    ended = subprocess.run([CAIRN, "status", "--data", c.data], env={**os.environ, "CAIRN_IO_URING": choice},
                           capture_output=True, text=True, timeout=60, check=False)
    check(ended.returncode == 1 and words in ended.stderr, ended)


def flushes_of(daemon: str, command: list[str]) -> int:
    """Counts the system calls that make data durable, because a killed process does not miss them."""
    with subprocess.Popen(["strace", "-f", "-e", "trace=fdatasync,pwritev2", "-s0", "-o", f"{c.root}/calls", "-p", str(c.pid(daemon))],
                          stderr=subprocess.PIPE, text=True) as tracer:
        check(tracer.stderr and "attached" in tracer.stderr.readline(), "strace runs")
        sh(command)
        tracer.terminate()
    calls = Path(c.root, "calls").read_text()
    return calls.count("RWF_DSYNC") + calls.count("fdatasync(")


if os.geteuid() != 0:
    skip("a seccomp filter beside fusermount3 needs root")
os.environ.pop("CAIRN_IO_URING", None)
forbid_io_uring()
with Cluster("without-uring", osds=2, replicas=2, osd_size="512MiB") as c:
    say("the daemons and the mount give the reason")
    for log in Path(c.data, "log").glob("*.log"):
        check("running without io_uring" in log.read_text(), log)
    check("(see cairn-install(7)): mds.1" in c.admin("status"), "the status names them")
    refused("1", "requires io_uring")
    refused("no", "set it to 0")

    say("synced writes reach the disks, and survive the death of the daemons")
    sh(["cp", "-a", "/usr/include/linux/netfilter", CAIRN, c.mount])
    for name in ("mds", *c.osd_names()):
        appends = ["dd", "if=/dev/urandom", f"of={c.mount}/{name}", "bs=4k", "count=20", "oflag=dsync"]
        check(flushes_of(name, appends) >= 20, f"{name} flushes for each append")
    c.cairn("sync", c.mount)
    before = fingerprint(c.mount)
    for name in ("mds", *c.osd_names()):
        c.kill(name)
    c.up()
    c.down()
    c.up()
    same(before, fingerprint(c.mount), "after the restart")
