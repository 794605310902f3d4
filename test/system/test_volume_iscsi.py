#!/usr/bin/env python3
"""An iSCSI gateway requires CHAP, keeps acknowledged writes, owns its volume, and is fenced when another takes over."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import ctypes
import json
import os
import signal
import subprocess
from typing import Any

from harness import CAIRN, SHORT_LEASE, Cluster, alive, check, eventually, need, say, sh, skip, write

need("tgtd", "iscsi-inq", "qemu-io", "ip")
CLONE_NEWNET = 0x40000000
if not os.access("/dev/loop-control", os.W_OK) or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
    skip("needs loop devices and a network namespace: run as root, after modprobe loop")
sh(["ip", "link", "set", "lo", "up"])


def refused(reason: str, *command: str) -> None:
    done = subprocess.run(command, text=True, capture_output=True, timeout=60, check=False)
    check(done.returncode != 0 and reason in done.stdout + done.stderr, str(done))


def qemu_io(url: str, *requests: str) -> list[str]:
    """The cache mode keeps qemu-io from sending flushes."""
    return ["qemu-io", "-f", "raw", "-t", "unsafe", "-d", "unmap", *(f"-c{r}" for r in requests), url]


def identity(url: str) -> bytes:
    return subprocess.check_output(["iscsi-inq", "-e", "1", "-c", "131", url], timeout=60)


def tgtd_of(process: subprocess.Popen[str]) -> int:
    return int(sh(["pgrep", "-P", str(process.pid)]))


with Cluster("volume_iscsi", osds=1, replicas=1, settings=SHORT_LEASE) as c, contextlib.ExitStack() as cleanup:
    chap, far = f"{c.root}/chap", f"{c.root}/far"
    # The other gateway spells the cluster's address differently, so it uses its own mount.
    address = c.status()["mds"][0]["addr"].replace("127.0.0.1", "localhost")
    here, there = ["--data", c.data], ["--cluster", address]
    os.mkdir(far)
    c.cairn("mount", address, far, "--log", f"{c.data}/log/far.log")
    cleanup.callback(lambda: subprocess.run(["umount", "-l", far], capture_output=True, check=False))

    def command(port: int, *options: str, name: str = "Disk_1") -> list[str]:
        return [CAIRN, "volume", "iscsi", name, "--listen", f"127.0.0.1:{port}", "--chap", chap, *options]

    def start(port: int, *options: str, **more: str) -> tuple[subprocess.Popen[str], str]:
        process = cleanup.enter_context(subprocess.Popen(command(port, *options, **more), text=True, stdout=subprocess.PIPE))
        cleanup.callback(process.kill)
        url = process.stdout.readline().strip() if process.stdout else ""
        check(url, "the gateway starts")
        with open(chap, encoding="utf-8-sig") as f:
            return process, url.replace("//", f"//{'%'.join(f.read().split())}@")

    def owners() -> list[Any]:
        return [owner for v in json.loads(c.admin("volume", "ls", "--json")) for owner in v["attached"]]

    say("a gateway listens only where it is told to, and requires the secret")
    c.admin("volume", "create", "Disk_1", "256MiB")
    c.admin("volume", "clone", "Disk_1", "copy")
    first, old = start(3261, "--thin", *there)
    check([s.split()[3] for s in sh(["ss", "-ltnp"]).splitlines() if "tgtd" in s] == ["127.0.0.1:3261"], "one port")
    refused("Authentication", "iscsi-inq", "iscsi://" + old.split("@")[1])
    refused("Authentication", "iscsi-inq", old.replace("%", "%x"))
    refused("cannot listen", *command(3261, *here, name="copy"))
    known = identity(old)

    say("it owns the volume")
    owner, = owners()
    refused("mapped as", *command(3262, *here))
    refused("mapped as", CAIRN, "volume", "rm", "Disk_1", *here)
    refused("in use", CAIRN, "volume", "unmap", owner["device"])

    say("a second gateway takes over with the same disk and all writes, and the first cannot write")
    sh(qemu_io(old, "write -P 1 0 2M", "write -P 2 100M 512", "discard 1M 1M"))
    first.send_signal(signal.SIGSTOP)  # so that its tgtd goes on
    os.kill(owner["pid"], signal.SIGSTOP)
    try:
        second, new = start(3262, *here)
    finally:
        os.kill(owner["pid"], signal.SIGCONT)
    for request in ("write -P 9 0 4k", "write -z -u 0 1M", "read 0 4k"):
        refused("failed", *qemu_io(old, request))
    first.send_signal(signal.SIGCONT)
    check(first.wait(60) == 1, "the first gateway gives up")
    check(new == old.replace(":3261", ":3262") and identity(new) == known, "the same disk")
    sh(qemu_io(new, "read -P 1 0 1M", "read -P 0 1M 1M", "read -P 2 100M 512"))
    with open(f"{c.mount}/.volumes/Disk_1", "rb", buffering=0) as file:
        check(file.seek(0, os.SEEK_HOLE) == 1 << 20, "the discard has freed its space")
    check("LBPME:0 LBPRZ:0" in sh(["iscsi-readcapacity16", new]), "without --thin, the disk promises no zeros")

    say("a killed gateway leaves no tgtd and no lock")
    tgtd = tgtd_of(second)
    second.kill()
    eventually(lambda: not alive(tgtd) and not owners(), "the volume is free")
    gateway, _ = start(3262, *here)
    os.kill(tgtd_of(gateway), signal.SIGKILL)
    check(gateway.wait(60) == 1, "a gateway ends with its tgtd")

    say("a clone is another disk, here a read-only one")
    write(chap, "windows from-an-editor\r\n".encode("utf-8-sig"))
    gateway, new = start(3262, "--read-only", *here, name="copy")
    check(identity(new) != known, "another disk")
    refused("write protected", *qemu_io(new, "write 0 4k"))
    gateway.terminate()
    check(gateway.wait(60) == 0, "a requested stop")
    eventually(lambda: not owners(), "the volumes are free")

    for text, why in ((b"# none\n", "has no secret"), (b"me short\n", "line 1"), (b"me long,enough,secret\n", "line 1")):
        write(chap, text)
        refused(why, *command(3262, *here))
