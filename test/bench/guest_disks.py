#!/usr/bin/env python3
"""`fio` in one Linux guest, on four volumes: over vhost-user, NBD and NVMe/TCP, and as a file on the mount with O_DIRECT.

Prints the medians of the rounds, and the medians of each round's ratios of vhost-user to NBD and to the mount.
Needs the package nvme-cli. linux_guest.py says how to get KERNEL-DIR.

usage: test/bench/guest_disks.py BUILD-DIR KERNEL-DIR [ROUNDS]
"""
import os
import random
import statistics
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster  # noqa: E402
from linux_guest import NVME_MODULES, Guest, boot_options, private_network  # noqa: E402
from qemu import vhost_options  # noqa: E402

if len(sys.argv) < 3:
    sys.exit(__doc__)
ROUNDS = int(sys.argv[3]) if len(sys.argv) > 3 else 9
LOADS = [*((rw, "4k", depth) for rw in ("randread", "randwrite") for depth in (1, 64)), ("read", "1M", 1), ("write", "1M", 1)]
DISKS = {"vhost-user": "vda", "NBD": "vdb", "mount": "vdc", "NVMe/TCP": "nvme0n1"}
network = private_network()


def iops(guest: Guest, load: str) -> list[float]:
    """One job for each disk, in a random order; an emulated guest needs long to start `fio`."""
    jobs = " ".join(f"--name={disk} --filename=/dev/{disk} --stonewall" for disk in random.sample(list(DISKS.values()), len(DISKS)))
    out = guest.run(f"/opt/fio --minimal --thread --ioengine=libaio --direct=1 --gtod_reduce=1 --randrepeat=0 {load} {jobs}")
    rows = [line.split(";") for line in out.splitlines() if line.startswith("3;")]
    rates = {row[2]: float(row[7]) + float(row[48]) for row in rows}
    return [rates[disk] for disk in DISKS.values()]


with Cluster("guest_disks", replicas=2, osd_size="3GiB") as c:
    for name in ("a", "b", "c", "d"):
        c.admin("volume", "create", name, "512MiB")
    over_nbd = c.admin("volume", "export", "b").splitlines()[1].split()[1:]
    on_mount = f"driver=file,node-name=c,filename={c.mount}/.volumes/c,cache.direct=on,aio=native"
    guest = Guest([*boot_options(sys.argv[2], c.root, ["fio", "nvme"], NVME_MODULES),
                   *vhost_options(c.admin("volume", "export", "a", "--vhost")),
                   *over_nbd, "-blockdev", on_mount, "-device", "virtio-blk-pci,drive=c", *network])
    guest.connect_nvme(c.admin("volume", "export", "d", "--nvme", "--listen", "192.0.2.1:4420", "--from", "192.0.2.2"))
    iops(guest, "--rw=write --bs=1M --iodepth=8")
    print(f"{'IOPS':24}" + "".join(f"{name:>12}" for name in (*DISKS, "to NBD", "to mount")))
    for rw, block, depth in LOADS:
        rounds = [iops(guest, f"--rw={rw} --bs={block} --iodepth={depth} --runtime=1 --time_based") for _ in range(ROUNDS)]
        print(f"{f'{rw} {block} depth {depth}':24}" + "".join(f"{statistics.median(v):12.0f}" for v in zip(*rounds))
              + "".join(f"{statistics.median(r[0] / r[other] for r in rounds):12.2f}" for other in (1, 2)), flush=True)
    guest.kill()
