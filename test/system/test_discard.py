#!/usr/bin/env python3
"""osd.discard on a thin device: a loop device over a sparse file."""
# mypy: allow-untyped-calls
import os

from devices import device_osd, loop_device
from harness import CAIRN_OSD, SETTINGS, Cluster, check, eventually, need, sh, write

MIB = 1 << 20


def allocated() -> int:
    return os.stat(backing).st_blocks * 512


need("losetup")
with Cluster("discard", osds=1, replicas=1, settings=SETTINGS.replace("[osd]", "[osd]\ndiscard = true")) as c:
    backing = f"{c.root}/backing"
    with loop_device(backing, 512 * MIB) as device:
        with device_osd(c, "thin", device):
            c.admin("pool", "create", "thin", "--class", "hdd", "--replicas", "1", "--groups", "8")
            c.cairn("layout", "set", c.mount, "--pool", "thin")
            for name, size in (("before", MIB), ("removed", 16 * MIB), ("after", MIB)):
                write(f"{c.mount}/{name}", os.urandom(size))
            full = allocated()
            os.remove(f"{c.mount}/removed")
            eventually(lambda: allocated() < full - 15 * MIB, "the device gets the space back")
        told = sh([CAIRN_OSD, "--check", f"{c.root}/thin"])
        check("512 blocks, 0 bad blocks" in told, f"the other files are intact: {told}")
    warnings = sh(["grep", "osd.discard", f"{c.data}/log/osd1.log"]).splitlines()
    check(len(warnings) == 1 and "is not a block device" in warnings[0], f"a store in a file warns once: {warnings}")
