#!/usr/bin/env python3
"""A host with systemd reboots while a loop device uses an image on a mount. Takes minutes; not part of tools/check.

usage: shutdown_images.py BUILD [CASE...]
"""
# mypy: allow-untyped-calls
import atexit
import fcntl
import os
import pathlib
import subprocess
import sys
import time

from booted_hosts import BootedHosts, make_packages
from harness import check, eventually, say, sh
from test_deploy import SETTINGS, Site, attach

LOOP_CTL_ADD, LOOP_CTL_REMOVE = 0x4C80, 0x4C81
CLUSTER = SETTINGS.replace("[mds]", "[mds]\nreplicas = 1") + """\
[hosts.a]
mount = "/mnt/cairn"
roles = ["mds"]
disks = [{ data = "/srv/1" }]
"""
TREE = "/usr/include/linux/netfilter"
WRITE = f"cp -r {TREE} '/srv/my image/tree'"


def new_loop_device(number: int) -> str:
    """Other programs take the free device with the lowest number, so they leave this one alone."""
    control = os.open("/dev/loop-control", os.O_RDWR)
    fcntl.ioctl(control, LOOP_CTL_ADD, number)
    atexit.register(fcntl.ioctl, control, LOOP_CTL_REMOVE, number)
    atexit.register(subprocess.run, ["losetup", "--detach", f"/dev/loop{number}"], capture_output=True)
    return f"/dev/loop{number}"


class Host(BootedHosts):
    def __init__(self) -> None:
        self.device, self.local_device = new_loop_device(900), new_loop_device(901)
        super().__init__("shutdown", ["a"])
        make_packages(self.root / "packages", "first")
        Site(self, CLUSTER).deploy("apply", "--yes")
        self.run("a", "systemctl start cairn-unmount; truncate -s 1M /srv/local")
        sh(["losetup", self.local_device, self.path("a", "srv/local")])
        self.make_nodes()

    def make_nodes(self) -> None:
        """Not by bind mounts, which a shutdown removes at its start."""
        for device in (self.device, self.local_device):
            attach(self, device)

    def mount_image(self, mount: str = "/mnt/cairn") -> None:
        self.run("a", f"cd {mount} && rm -f image && mkfs.ext4 -q image 32M && "
                      f"mount -m -o loop={self.device} image '/srv/my image'")

    def reboot(self, seconds: int) -> None:
        self.run("a", "touch /run/old; systemd-run --on-active=1 --timer-property=AccuracySec=1ms systemctl reboot")
        began = time.monotonic()
        back = self.ssh("a", "test ! -e /run/old && test -e /mnt/cairn/image")
        eventually(lambda: subprocess.run(back, capture_output=True, check=False).returncode == 0, "the host is back", seconds)
        say(f"back after {time.monotonic() - began:.0f} s")
        check(pathlib.Path(self.local_device.replace("/dev", "/sys/block"), "loop").exists(), "other devices stay attached")
        self.make_nodes()

    def check_image(self, unmounted: bool = True) -> None:
        check(("needs_recovery" not in self.run("a", "dumpe2fs -h /mnt/cairn/image")) == unmounted, "the state of the journal")
        self.run("a", f"mount -m -o loop={self.device} /mnt/cairn/image /srv/is && diff -r {TREE} /srv/is/tree && umount /srv/is")


def plain(h: Host) -> None:
    h.mount_image()
    h.run("a", f"systemctl restart cairn-unmount && mountpoint '/srv/my image' && {WRITE}")
    h.reboot(40)
    h.check_image()


def lazy_mount(h: Host) -> None:
    """As with Proxmox VE, the mount has left the table of mounts when the unit stops."""
    h.path("a", "etc/systemd/system/mnt-lazy.mount").write_text(
        "[Mount]\nWhat=a:7700\nWhere=/mnt/lazy\nType=cairn\nOptions=_netdev\nLazyUnmount=yes\n")
    h.run("a", "systemctl start mnt-lazy.mount")
    h.mount_image("/mnt/lazy")
    h.run("a", WRITE)
    h.reboot(40)
    h.check_image()


def partition(h: Host) -> None:
    """The partition covers the whole image, so that the check needs no table."""
    h.run("a", f"cd /mnt/cairn && rm -f image && mkfs.ext4 -q image 32M && losetup -P {h.device} image && "
               f"addpart {h.device} 1 0 65536")
    attach(h, h.device + "p1")
    h.run("a", f"mount -m {h.device}p1 '/srv/my image' && {WRITE}")
    h.reboot(40)
    h.check_image()


def raw_device(h: Host) -> None:
    h.run("a", f"mkdir -p '/srv/my image' && {WRITE} && mkfs.ext4 -q -d '/srv/my image' /srv/made 32M && "
               f"rm -rf '/srv/my image' /mnt/cairn/image && truncate -s 32M /mnt/cairn/image && "
               f"losetup {h.device} /mnt/cairn/image && cat /srv/made >{h.device}")
    h.reboot(40)
    h.check_image()


def slow_service(h: Host) -> None:
    """The service writes when the unit has already begun to stop."""
    h.mount_image()
    h.path("a", "srv/stop").write_text(f"timeout 3 tail -f /dev/null; {WRITE}")
    h.run("a", "systemd-run -p WorkingDirectory='/srv/my image' -p ExecStop='/bin/sh /srv/stop' tail -f /dev/null")
    h.reboot(40)
    h.check_image()


def stays_busy(h: Host) -> None:
    h.mount_image()
    h.run("a", f"{WRITE} && systemd-run -p WorkingDirectory='/srv/my image' -p Before=cairn-mds.service tail -f /dev/null")
    h.reboot(130)
    h.check_image(unmounted=False)


def cluster_is_down(h: Host) -> None:
    h.mount_image()
    h.run("a", f"{WRITE} && sync -f '/srv/my image' && systemctl stop cairn-osd@0 cairn-mds")
    h.reboot(240)
    h.check_image(unmounted=False)


def main() -> None:
    host = Host()
    for case in (plain, lazy_mount, partition, raw_device, slow_service, stays_busy, cluster_is_down):
        if case.__name__ in sys.argv[2:] or not sys.argv[2:]:
            say(case.__name__)
            case(host)
    say("passed")


if __name__ == "__main__":
    main()
