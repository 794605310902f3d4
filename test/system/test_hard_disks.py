#!/usr/bin/env python3
"""Encrypted OSDs on devices get a log and a cache in their directories, and give them up again."""
# mypy: allow-untyped-calls
import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from devices import device_osd, loop_device
from harness import CAIRN_OSD, Cluster, check, eventually, need, sh, write

MIB = 1 << 20
SECRET = b"not for the SSD "
LARGE = b"".join(SECRET + os.urandom(4080) for _ in range(1024))
POOLS = {"copies": ("--replicas", "2"), "coded": ("--ec", "2+1")}
WITH_SSD = ("wal_location=data", "ssd_cache=16MiB", "memory_cache=0")


@contextlib.contextmanager
def running(*settings: str, clean_stop: bool = False) -> Iterator[None]:
    with contextlib.ExitStack() as osds:
        pids = [osds.enter_context(device_osd(c, name, device, f"disk_key={key}", *settings))
                for name, device in devices.items()]
        eventually(c.whole, "the OSDs are in sync")
        yield
        if clean_stop:
            for pid in pids:
                os.kill(pid, signal.SIGTERM)
            for pid in pids:
                os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)


def store(name: str, data: bytes) -> None:
    for pool in POOLS:
        write(f"{c.mount}/{pool}/{name}", data)
        stored[f"{c.mount}/{pool}/{name}"] = data


def device_bytes() -> int:
    return sum(512 * int(Path("/sys/block", Path(d).name, "stat").read_text().split()[2]) for d in devices.values())


def verify() -> int:
    """Reads all files, and returns how many bytes the devices have delivered for that."""
    before = device_bytes()
    for path, data in stored.items():
        read = subprocess.check_output(["dd", f"if={path}", "iflag=direct", "bs=1M", "status=none"])
        check(read == data, f"{path} is intact")
    return device_bytes() - before


need("losetup")
with Cluster("hard_disks", osds=1, replicas=1) as c, contextlib.ExitStack() as stack:
    devices = {n: stack.enter_context(loop_device(f"{c.root}/{n}.img", 256 * MIB)) for n in "abc"}
    stored: dict[str, bytes] = {}
    key = f"{c.root}/disk.key"
    c.cairn("key", "new", "--disk", key)
    with running():
        for pool, kind in POOLS.items():
            c.admin("pool", "create", pool, "--class", "hdd", "--groups", "8", *kind)
            os.mkdir(f"{c.mount}/{pool}")
            c.cairn("layout", "set", f"{c.mount}/{pool}", "--pool", pool)
        store("large", LARGE)
        check(verify() >= 2 * len(LARGE), "the first read uses the devices")
        check(verify() == 0, "the second read comes from memory")
        store("only in the old log", SECRET)

    with running(*WITH_SSD, clean_stop=True):
        eventually(lambda: verify() == 0, "reads come from the SSD")

    with running(*WITH_SSD):
        check(verify() == 0, "the cache survives a restart")
        store("only in the new log", SECRET)
        for name in devices:
            for part in ("log", "cache"):
                check(SECRET not in Path(c.root, name, part).read_bytes(), f"{part} is encrypted")
            write(f"{c.root}/{name}/cache", os.urandom(16 * MIB))
        check(verify() >= 2 * len(LARGE), "the devices stand in for a damaged cache")
    sh([CAIRN_OSD, "--check", f"{c.root}/a", f"--set=osd.disk_key={key}"])

    with running():
        verify()
        check(not {"log", "cache"} & set(os.listdir(f"{c.root}/a")), "the SSD has its space back")
