#!/usr/bin/env python3
"""osd.discard on a thin device: a loop device over a sparse file."""
# mypy: allow-untyped-calls
import contextlib
import os
import subprocess
from collections.abc import Iterator

from harness import CAIRN_OSD, SETTINGS, Cluster, check, eventually, need, sh, skip, write

MIB = 1 << 20


@contextlib.contextmanager
def loop_device() -> Iterator[str]:
    write(backing, b"")
    os.truncate(backing, 512 * MIB)
    made = subprocess.run(["losetup", "--find", "--show", backing], capture_output=True, text=True, check=False)
    if made.returncode != 0:
        skip(f"no loop device: {made.stderr.strip()}")
    try:
        yield made.stdout.strip()
    finally:
        sh(["losetup", "--detach", made.stdout.strip()])


@contextlib.contextmanager
def thin_osd() -> Iterator[None]:
    """`cairn up` makes no OSD on a device, so this one borrows the arguments of osd1. It ends with SIGKILL."""
    with open(f"/proc/{c.pid('osd1')}/cmdline", encoding="utf-8") as f:
        words = f.read().split("\0")
    own = [f"--set=osd.{setting}"
           for setting in (f"data={c.root}/thin", f"device={device}", "listen=127.0.0.1:0", "class=hdd")]
    with subprocess.Popen(words[:words.index("--ready-fd")] + own, stdout=subprocess.PIPE, text=True) as process:
        try:
            check(process.stdout and process.stdout.readline().startswith("ready"), "the OSD starts")
            yield
        finally:
            process.kill()


def allocated() -> int:
    return os.stat(backing).st_blocks * 512


need("losetup")
with Cluster("discard", osds=1, replicas=1, settings=SETTINGS.replace("[osd]", "[osd]\ndiscard = true")) as c:
    backing = f"{c.root}/backing"
    with loop_device() as device:
        with thin_osd():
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
