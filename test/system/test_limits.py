#!/usr/bin/env python3
"""Rate limits of mounts and volumes: never faster than the limit, and no wait that cannot be ended."""
import contextlib
import fcntl
import json
import os
import random
import struct
import subprocess
import time
from collections.abc import Iterator

from harness import CAIRN, Cluster, check, eventually, say, sh, write
from nbd_client import Client
from view_tools import read

MIB = 1 << 20
BLOCK = 4096
BURST_SEC = 0.1
SET_LIMITS = 0x4018CA07  # kSetLimits in client/fuse/control.h
DATA = random.Random(1).randbytes(4 * MIB)


@contextlib.contextmanager
def no_faster(amount: int, rate: int, what: str) -> Iterator[None]:
    start = time.monotonic()
    yield
    took = time.monotonic() - start
    say(f"{what}: {took:.2f} s; the limit needs {amount / rate - BURST_SEC:.2f} s")
    check(took >= amount / rate - BURST_SEC, f"{what} keeps to its limit")


def refused(words: list[str], reason: str) -> None:
    told = subprocess.run([CAIRN, *words], capture_output=True, text=True, timeout=60, check=False)
    check(told.returncode == 1 and reason in told.stderr, f"{words} is refused with '{reason}': {told.stderr}")


def limits(top: str, *flags: str) -> dict[str, dict[str, int]]:
    return json.loads(sh([CAIRN, "limit", top, "--json", *flags], timeout=60))


def rates(top: str, *flags: str) -> list[int]:
    shown = limits(top, *flags)
    return [shown[name]["per_second"] for name in ("read", "write", "iops")]


def stuck(top: str, limit: str, *operands: str) -> subprocess.Popen[bytes]:
    """Starts a dd(1) that needs over a minute at the lowest limit."""
    check(limits(top, f"--{limit}", "64KiB")[limit]["waiting"] == 0, "no earlier request waits")
    process = subprocess.Popen(["dd", "bs=1M", "status=none", *operands])
    eventually(lambda: limits(top)[limit]["waiting"], f"dd waits for the {limit} limit")
    return process


def check_rates(cluster: Cluster, top: str) -> None:
    check(rates(cluster.mount) == [0, 0, 0], "there are no limits by default")
    check(rates(top) == [8 * MIB, 8 * MIB, 0], "the mount options set the limits")
    with no_faster(len(DATA), 8 * MIB, "a write"):
        write(f"{top}/written", DATA)
    check(read(f"{cluster.mount}/written") == DATA, "another mount reads the data")
    with no_faster(len(DATA), 8 * MIB, "a read"):
        check(read(f"{top}/source") == DATA, "the limited mount reads the data")
    before = limits(top, "--read", "64KiB")["read"]
    check(read(f"{top}/source") == DATA and limits(top)["read"] == before, "cache hits are free")
    check(rates(top, "--iops", "100", "--read", "0") == [0, 8 * MIB, 100], "a limit that is not given stays")
    with no_faster(50, 100, "small direct reads"):
        sh(["dd", f"if={top}/source", "of=/dev/null", "bs=4k", "count=50", "iflag=direct"])
    check("8 MiB/s" in cluster.cairn("limit", top, "--iops", "0"), "the table shows the limits")


def check_cluster_limits(cluster: Cluster, top: str) -> None:
    host = cluster.status()["clients"][0]["host"]
    stored = [("client.write_limit", "16MiB"), ("client.write_limit", "1MiB", "--host", "elsewhere"),
              ("client.metadata_limit", "50", "--host", host[0] + "*"), ("client.metadata_limit", "5")]
    for words in stored:
        cluster.admin("config", "set", *words)
    eventually(lambda: all(limits(m)["metadata"]["per_second"] == 50 for m in (top, cluster.mount)), "the pattern wins")
    check([rates(top)[1], rates(cluster.mount, "--write", "0")[1]] == [8 * MIB, 16 * MIB], "the lower limit applies")
    check("the cluster sets" in cluster.cairn("limit", top), "the table names the source")
    with no_faster(len(DATA), 16 * MIB, "a write under the cluster's limit"):
        write(f"{cluster.mount}/capped", DATA)
    with no_faster(25, 50, "new directories"):
        for n in range(25):
            os.mkdir(f"{top}/{n}")
    refused(["config", "set", "client.read_limit", "10", "--data", cluster.data], "at least 64KiB")
    refused(["config", "set", "client.read_limit", "1MiB", "--osd", "1", "--data", cluster.data], "with --host")
    for name, _, *scope in stored:
        cluster.admin("config", "unset", name, *scope)
    eventually(lambda: limits(top)["metadata"]["per_second"] == 0, "the limits end")


def check_refusals(cluster: Cluster, top: str) -> None:
    refused(["limit", top, "--write", "10"], "give 64KiB to 1TiB")
    refused(["limit", top, "--read", "fast"], "not a size")
    refused(["limit", top, "--iops", "1k"], "whole number")
    refused(["limit", cluster.data], "not on a mounted Cairn filesystem")
    if os.geteuid() == 0:
        fd = os.open(top, os.O_RDONLY)
        os.seteuid(65534)
        with contextlib.suppress(PermissionError):
            fcntl.ioctl(fd, SET_LIMITS, struct.pack("QQQ", 0, 0, 0))
        os.seteuid(0)
        os.close(fd)
    check(rates(top) == [0, 8 * MIB, 0], "neither bad input nor another user has changed a limit")


def check_waits_end(cluster: Cluster, top: str, source: str) -> None:
    say("cairn why names the limit, and a removed limit ends the wait")
    writer = stuck(top, "write", f"if={source}", f"of={top}/released", "conv=fsync")
    told = subprocess.run([CAIRN, "why", f"{top}/released", "--json"], capture_output=True, timeout=60, check=False)
    why = json.loads(told.stdout)
    check(told.returncode == 1 and [w["limit"] for w in why["limits"]] == ["write"], f"why names the limit: {why}")
    check(not any(g["waits_on"] for g in why["groups"]), f"why blames no OSD: {why}")
    limits(top, "--write", "0")
    check(writer.wait(timeout=30) == 0 and read(f"{cluster.mount}/released") == DATA, "the writer ends")

    say("a waiting reader can be killed")
    reader = stuck(top, "read", f"if={top}/source", "of=/dev/null", "iflag=direct")
    reader.kill()
    reader.wait(timeout=12)  # the read would take 16 s
    limits(top, "--read", "0")

    say("another mount gets the buffered data long before the limit would store it")
    limits(top, "--write", "64KiB")
    with open(f"{top}/recalled", "wb", buffering=0) as f:
        f.write(DATA[:MIB])
        check(read(f"{cluster.mount}/recalled") == DATA[:MIB], "the other mount reads it")
        os.fsync(f.fileno())
    check(limits(top)["write"]["exempted"] > 0, "the recall was exempt")

    say("an unmount stores the data of a closed file")
    with open(f"{top}/closed", "wb") as f:
        f.write(DATA[:MIB])


def check_volume(cluster: Cluster) -> None:
    cluster.admin("volume", "create", "vm", "64MiB")
    refused(["volume", "export", "vm", "--write-limit", "10", "--data", cluster.data], "give 64KiB to 1TiB")
    told = cluster.admin("volume", "export", "vm", "--read-limit", "8MiB", "--write-limit", "8MiB", "--iops-limit", "100")
    guest = Client(told.splitlines()[0].split("socket=")[1], "vm")
    with no_faster(len(DATA), 8 * MIB, "a write to a volume"):
        guest.write(0, DATA)
    with no_faster(len(DATA), 8 * MIB, "a read of a volume"):
        check(guest.read(0, len(DATA)) == DATA, "the guest reads its data")
    with no_faster(50, 100, "small writes to a volume"):
        for i in range(50):
            guest.write(i * BLOCK, DATA[:BLOCK])
    guest.close()
    again = cluster.admin("volume", "export", "vm", "--read-limit", "8MiB", "--write-limit", "8MiB", "--iops-limit", "100")
    check(again == told, "the same limits may be given again")
    refused(["volume", "export", "vm", "--iops-limit", "5", "--data", cluster.data], "cairn volume unexport")
    cluster.admin("volume", "unexport", "vm")


with Cluster("limits", osds=1, replicas=1) as c:
    limited, local = f"{c.root}/limited", f"{c.root}/source"
    os.mkdir(limited)
    write(local, DATA)
    write(f"{c.mount}/source", DATA)
    command = [CAIRN, "mount", "-f", "--ready-fd", "1", c.status()["mds"][0]["addr"], limited]
    refused([*command[1:], "-o", "read_limit=10"], "give 64KiB to 1TiB")
    with subprocess.Popen([*command, "-o", "read_limit=8MiB,write_limit=8MiB,poll=0s,log_level=warning"],
                          stdout=subprocess.PIPE) as mount:
        try:
            check(mount.stdout and mount.stdout.readline() == b"ready\n", "the limited mount is ready")
            check_rates(c, limited)
            check_cluster_limits(c, limited)
            check_refusals(c, limited)
            check_waits_end(c, limited, local)
            sh(["umount", limited], timeout=60)
            check(mount.wait(timeout=12) == 0, "the mount ends without an error, and not after 16 s at the limit")
        finally:
            mount.kill()
    check(read(f"{c.mount}/closed") == DATA[:MIB], "the closed file is stored")
    check_volume(c)
say("limits hold")
