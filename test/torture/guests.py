#!/usr/bin/env python3
"""A Linux guest lives on a vhost-user volume while daemons are killed, and while it migrates between two daemons.

`fio` verifies what the guest writes to ext4. A snapshot of each round must pass `e2fsck` after its journal is replayed.
linux_guest.py says how to get KERNEL-DIR.

usage: test/torture/guests.py BUILD-DIR KERNEL-DIR [ROUNDS]
"""
import os
import signal
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import BUILD, Cluster, check, eventually, say  # noqa: E402
from linux_guest import Guest, boot_options  # noqa: E402
from living_disk import check_snapshot, goes_on, start_load  # noqa: E402
from qemu import vhost_options  # noqa: E402

if len(sys.argv) < 3:
    sys.exit(__doc__)
ROUNDS = int(sys.argv[3]) if len(sys.argv) > 3 else 2


def migrate(source: Guest, printed: str) -> Guest:
    target = Guest([*boot, *vhost_options(printed), "-incoming", f"unix:{c.root}/move.sock"])
    source.ask("migrate-set-parameters", **{"max-bandwidth": 1 << 30, "downtime-limit": 1000})
    source.ask("migrate", uri=f"unix:{c.root}/move.sock")
    source.await_migration()
    eventually(lambda: target.ask("query-status")["running"], "the target runs")
    source.kill()
    return target


with Cluster("guests", replicas=2, osd_size="2GiB") as c:
    c.admin("volume", "create", "vm1", "384MiB")
    here, socket = c.admin("volume", "export", "vm1", "--vhost", "--shared"), f"{c.root}/there.sock"
    boot = [*boot_options(sys.argv[2], c.root, ["fio", "mke2fs", "resize2fs"]), "-smp", "2"]
    guest = Guest([*boot, *vhost_options(here)])
    say(guest.run("cd /sys/block/vda; grep . serial size queue/physical_block_size queue/discard_granularity; ls mq"))
    start_load(guest, "vda")

    say("the volume grows")
    c.admin("volume", "resize", "vm1", "512MiB")
    eventually(lambda: int(guest.run("cat /sys/block/vda/size")) == 1 << 20, "the guest sees it")
    guest.run("/opt/resize2fs /dev/vda")

    for number in range(ROUNDS):
        for name, how in (("nbd-vm1", signal.SIGKILL), ("nbd-vm1", signal.SIGTERM), ("mds", signal.SIGKILL), ("osd1", signal.SIGKILL)):
            say(f"round {number}: {how.name} for {name}")
            c.kill(name, how)
            c.up()
            goes_on(guest)
        say("the guest is paused")
        guest.ask("stop")
        guest.ask("cont")
        goes_on(guest)
        say("it migrates to another daemon, and back")
        with subprocess.Popen([os.path.join(BUILD, "tools/nbd/cairn-nbd"), "--config", f"{c.data}/nbd/vm1.conf",
                               "--set", f"nbd.socket={socket}"], stdout=subprocess.PIPE) as other:
            try:
                check(other.stdout and other.stdout.readline().startswith(b"ready"), "a second daemon shares the volume")
                for printed in (here.replace(here.splitlines()[0], socket), here):
                    guest = migrate(guest, printed)
                    goes_on(guest)
            finally:
                other.terminate()
        check_snapshot(c, f"round{number}")
    guest.kill()
    say("all is well")
