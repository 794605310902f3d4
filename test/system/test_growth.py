#!/usr/bin/env python3
"""OSDs that grow: `cairn osd grow` in a full cluster, and a device that is enlarged."""
# mypy: allow-untyped-calls
import os
import subprocess

from devices import device_osd, loop_device
from harness import CAIRN, Cluster, check, eventually, need, say, sh, write

MIB = 1 << 20
DATA = os.urandom(4 * MIB)


def sizes() -> list[int]:
    """In MiB, with the log and the head."""
    return [osd["bytes_total"] // MIB + 33 for osd in c.status()["osds"]]


def reserves(mebibytes: int) -> bool:
    return subprocess.run(["fallocate", "-l", f"{mebibytes}M", f"{c.mount}/filler"], check=False).returncode == 0


def check_files(*names: str) -> None:
    for name in names:
        got = subprocess.check_output(["dd", f"if={c.mount}/{name}", "iflag=direct", "bs=1M", "status=none"], timeout=60)
        check(got == DATA, f"{name} has its data")


def refuses_bad_requests() -> None:
    pid = c.pid("osd1")
    for cause, words in (("cannot shrink", "500MiB"), ("are free", "1000TiB"), ("at most", "2000TiB"), ("osd.9", "1GiB 1 9")):
        told = subprocess.run([CAIRN, "osd", "grow", "--data", c.data, "--size", *words.split()],
                              capture_output=True, text=True, check=False)
        check(told.returncode == 1 and cause in told.stderr, f"the error says {cause}: {told.stderr}")
    c.admin("osd", "grow", "--size", "512MiB")
    check(c.pid("osd1") == pid and sizes() == [512, 512], "no OSD has restarted or grown")


def grows_when_full() -> None:
    write(f"{c.mount}/old", DATA)
    check(not reserves(600), "the cluster is too small")
    c.admin("osd", "grow", "2", "--size", "600MiB")
    check(sizes() == [512, 600], f"only the named OSD has grown: {sizes()}")
    c.admin("osd", "grow", "--size", "1GiB")
    eventually(c.whole, "both OSDs are in sync")
    eventually(lambda: reserves(600), "the mount has the new space")
    write(f"{c.mount}/new", DATA)
    c.kill("osd1")
    c.up()
    check_files("old", "new")
    c.admin("osd", "add", "--class", "hdd")
    c.admin("osd", "add", "--class", "hdd", "--size", "700MiB")
    check(sizes() == [1024, 1024, 1024, 700], f"a new OSD has the new size, or its own: {sizes()}")


def fills_its_device() -> None:
    backing = f"{c.root}/backing"
    with loop_device(backing, 128 * MIB) as device:
        with device_osd(c, "disk", device):
            small = c.status()["osds"][-1]
            os.truncate(backing, 256 * MIB)
            sh(["losetup", "--set-capacity", device])
        for grow, size in (("false", 128), ("true", 256)):
            with device_osd(c, "disk", device, f"grow={grow}"):
                check(sizes()[-1] == size, f"with osd.grow={grow}, the store has {size} MiB: {sizes()}")
        check(c.status()["osds"][-1]["weight"] > small["weight"], "the OSD gets a larger share of the data")


need("losetup", "fallocate")
with Cluster("growth", osds=2, replicas=2, osd_size="512MiB") as c:
    for step in (refuses_bad_requests, grows_when_full, fills_its_device):
        say(step.__name__)
        step()
