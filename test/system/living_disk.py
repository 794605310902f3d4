"""A verifying load on ext4 in a Linux guest, whose disk is the volume vm1. The guest needs fio and mke2fs."""
from harness import Cluster, eventually, sh
from linux_guest import Guest

FIO = ("/opt/fio --name=load --directory=/mnt --thread --numjobs=2 --size=24M --ioengine=libaio --direct=1 --iodepth=32 "
       "--rw=randwrite --bsrange=512-128k --verify=crc32c --verify_backlog=64 --verify_fatal=1 --time_based --runtime=1d")
FILES = "while cp -a /lib /mnt/lib && sync && echo 1 >/proc/sys/vm/drop_caches && diff -r /lib /mnt/lib; do rm -r /mnt/lib; done"


def start_load(guest: Guest, disk: str) -> None:
    # With an orphan file, which newer versions add, e2fsck would find fault with each snapshot of the mounted disk.
    guest.run(f"/opt/mke2fs -q -O ^orphan_file -t ext4 -b 4096 /dev/{disk} && mount -o discard /dev/{disk} /mnt")
    guest.run(f"({FIO}; touch /tmp/failed) >/tmp/fio.log 2>&1 & ({FILES}; touch /tmp/failed) >/tmp/files.log 2>&1 &")
    goes_on(guest)


def goes_on(guest: Guest) -> None:
    def writes() -> int:
        return int(guest.run("awk '{ sum += $8 } END { print sum }' /proc/diskstats"))
    before = writes()
    eventually(lambda: writes() > before + 1000, "the guest writes", 120)
    # Linux does not repeat read-ahead when NVMe reconnects, and logs an error. A read that a program needs would end the load.
    guest.run("cat /tmp/*.log; [ ! -e /tmp/failed ] && "
              "! dmesg | grep -v -E 'nvme0c.*(READ|Cmd.0x2)' | grep -i -E 'I/O error|not a head|EXT4-fs error'")


def check_snapshot(c: Cluster, name: str) -> None:
    c.cairn("snapshot", "create", f"{c.mount}/.volumes", name)
    sh(f"cp {c.mount}/.volumes/.snap/{name}/vm1 image && e2fsck -p -E journal_only image && e2fsck -fn image", cwd=c.root)
    c.cairn("snapshot", "rm", f"{c.mount}/.volumes", name)
