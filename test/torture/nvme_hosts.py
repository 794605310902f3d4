#!/usr/bin/env python3
"""Linux's own NVMe/TCP driver, in a guest, lives on a volume while daemons are killed or paused and its cable is pulled.

`fio` verifies what the guest writes to ext4. A snapshot of each round must pass `e2fsck` after its journal is replayed.
A kernel that can authenticate uses secrets; another one is admitted by its address. Needs the package nvme-cli.
If the kernel can use TLS, and the guest's system has tlshd (ktls-utils of Debian 13), the export requires TLS too.
linux_guest.py says how to get KERNEL-DIR, and another system.

usage: test/torture/nvme_hosts.py BUILD-DIR KERNEL-DIR [ROUNDS]
"""
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, check, eventually, need, say, sh, write  # noqa: E402
from linux_guest import NVME_MODULES, TLS_MODULES, Guest, boot_options, private_network, program_path  # noqa: E402
from living_disk import check_snapshot, goes_on, start_load  # noqa: E402
from nvme_host import DISCOVERY  # noqa: E402

if len(sys.argv) < 3:
    sys.exit(__doc__)
need("nvme")
ROUNDS = int(sys.argv[3]) if len(sys.argv) > 3 else 1
AUTHENTICATES = sh(f"grep -hE 'CONFIG_NVME_(HOST_)?AUTH=y' {sys.argv[2]}/boot/config-* || true") != ""
ENCRYPTS = sh(f"grep -h CONFIG_NVME_TCP_TLS=y {sys.argv[2]}/boot/config-* || true") and program_path("tlshd")
TARGET = "--transport=tcp --traddr=192.0.2.1 --trsvcid=4420"
network = private_network()


def await_state(state: str) -> None:
    eventually(lambda: guest.run("cat /sys/class/nvme/nvme0/state") == state, f"the controller is {state}", 120)


with Cluster("nvme_hosts", replicas=2, osd_size="2GiB") as c:
    c.admin("volume", "create", "vm1", "384MiB")
    mine, its = (sh(["nvme", "gen-dhchap-key", f"--hmac={hmac}", "--nqn=nqn.2026-01.test"]).strip() for hmac in (1, 3))
    write(f"{c.root}/secrets", f"{mine} {its}\n".encode())
    os.chmod(f"{c.root}/secrets", 0o600)
    guard = ["--secrets", f"{c.root}/secrets"] if AUTHENTICATES else ["--from", "192.0.2.2"]
    programs, key = ["fio", "mke2fs", "resize2fs", "nvme"], ""
    if ENCRYPTS:
        guard += ["--tls-psk", f"{c.root}/keys"]
        programs.append("tlshd")
    printed = c.admin("volume", "export", "vm1", "--nvme", "--listen", "192.0.2.1:4420", *guard)
    if ENCRYPTS:
        key = sh(["cat", f"{c.root}/keys"]).strip()
        TARGET += " --tls"
    guest = Guest([*boot_options(sys.argv[2], c.root, programs, NVME_MODULES + TLS_MODULES), "-smp", "2", *network])
    guest.connect_nvme(printed, f"{mine} --dhchap-ctrl-secret={its}", key)
    say(f"secrets: {AUTHENTICATES}, TLS: {bool(ENCRYPTS)}")
    say(guest.run("uname -r; dmesg | grep nvme; /opt/nvme list; cd /sys/block/nvme0n1; grep . wwid queue/write_cache queue/*_size"))
    if ENCRYPTS:
        guest.run(f"/opt/nvme check-tls-key --insert --identity=1 --keydata={key} --subsysnqn={DISCOVERY}")
    check(printed.split()[0].split("/")[-1] in guest.run(f"/opt/nvme discover {TARGET}"), "discovery names the subsystem")

    say("zeros and trims")
    guest.run("head -c 8388608 /dev/urandom >/tmp/data && dd if=/tmp/data of=/dev/nvme0n1 bs=4M oflag=direct")
    guest.run("blkdiscard -o 1536 -l 2097152 /dev/nvme0n1 && /opt/nvme write-zeroes /dev/nvme0n1 --start-block=8195 --block-count=2")
    guest.run("for part in 'seek=3 count=4096' 'seek=8195 count=3'; do dd if=/dev/zero of=/tmp/data conv=notrunc $part; done")
    guest.run("head -c 8388608 /dev/nvme0n1 | cmp - /tmp/data")
    check(guest.run("md5sum </tmp/data") == sh(f"head -c 8M {c.mount}/.volumes/vm1 | md5sum").strip(), "the mount agrees")
    say(guest.run("/opt/nvme smart-log /dev/nvme0 | grep -i -E 'units|commands'; /opt/nvme fw-log /dev/nvme0"))

    start_load(guest, "nvme0n1")
    say("the volume grows")
    c.admin("volume", "resize", "vm1", "512MiB")
    eventually(lambda: int(guest.run("cat /sys/block/nvme0n1/size")) == 1 << 20, "the guest sees it")
    guest.run("/opt/resize2fs /dev/nvme0n1")

    for number in range(ROUNDS):
        for name, how in (("nbd-vm1", signal.SIGKILL), ("nbd-vm1", signal.SIGTERM), ("mds", signal.SIGKILL), ("osd1", signal.SIGKILL)):
            say(f"round {number}: {how.name} for {name}")
            c.kill(name, how)
            c.up()
            goes_on(guest)
        say("the host resets the controller")
        guest.run("/opt/nvme reset /dev/nvme0")
        goes_on(guest)
        say("the cable is pulled until the host gives the connection up")
        guest.ask("set_link", name="net", up=False)
        await_state("connecting")
        guest.ask("set_link", name="net", up=True)
        goes_on(guest)
        say("the daemon is paused until it has lost its session")
        c.kill("nbd-vm1", signal.SIGSTOP)
        sh(["head", "-c", "1", f"{c.mount}/.volumes/vm1"])
        c.kill("nbd-vm1", signal.SIGCONT)
        goes_on(guest)
        say("the OSDs are paused until the host's requests time out")
        guest.run("for path in /sys/block/nvme0c*; do echo 3000 >$path/queue/io_timeout; done")
        for name in c.osd_names():
            c.kill(name, signal.SIGSTOP)
        await_state("connecting")
        for name in c.osd_names():
            c.kill(name, signal.SIGCONT)
        goes_on(guest)
        guest.run("for path in /sys/block/nvme0c*; do echo 30000 >$path/queue/io_timeout; done")
        check_snapshot(c, f"round{number}")
    say(guest.run("dmesg | grep nvme | cut -c16- | sort | uniq -c | sort -rn | head -n 30"))
    guest.kill()
    say("all is well")
