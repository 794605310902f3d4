#!/usr/bin/env python3
"""The plugin under pvesm and PVE::Storage, on two hosts with systemd, QEMU and loop devices. Not part of tools/check.

usage: proxmox_storage.py BUILD SOURCES
SOURCES has the directories pve-common and pve-storage of one release of Proxmox VE. See tools/proxmox/README.md.
"""
# mypy: allow-untyped-calls
import json
import pathlib
import sys
import time
from typing import Any, Callable

from harness import check, eventually, need, say
from proxmox_nodes import Guest, Nodes, calling

MIB = 1 << 20
STORAGE = "my-vms"
ROOT = f"/mnt/pve/{STORAGE}"
ADD = f"pvesm add cairn {STORAGE} --server a --keyring /srv/admin"
MOUNT_PID = f"$(pgrep -f '^[^ ]*mount.cairn .* {ROOT} ')"


def status(n: Nodes, host: str) -> Any:
    began = time.monotonic()
    answer = json.loads(n.run(host, calling("storage_info")))[0]
    check(time.monotonic() - began < 12 and answer["local"]["active"], "the status comes in time, with the other storages")
    return answer[STORAGE]


def allocate(n: Nodes, guest: int, mib: int) -> tuple[str, str]:
    volume = n.call("a", "vdisk_alloc", STORAGE, guest, None, None, mib << 10)
    return volume, n.call("b", "path", volume)


def add(n: Nodes) -> None:
    n.run("b", "perl -wc /usr/share/perl5/PVE/Storage/Custom/CairnPlugin.pm")
    n.run("a", "mkdir /mnt/cairn/pve /mnt/cairn/other && cairn pool create two --replicas 2 && "
               "cairn key create admin /srv/admin --role admin && cairn key create old /srv/old && cairn key revoke old")
    for options, words in [("--port 7", "has not answered"), ("--subdir /none", "/none"), ("--subdir '/a b'", "absolute path"),
                           ("--pool two", "--subdir"), ("--subdir /other --pool none", "none"), ("--options wrong", "wrong"),
                           ("--keyring /etc/hosts", "no key of Cairn"), ("--keyring /srv/old", "revoked")]:
        n.refuses("a", f"{ADD} {options}", words)
        n.run("a", f"! grep {ROOT} /proc/mounts && test ! -e /etc/pve/priv/storage/{STORAGE}.cairn-key")
    n.run("a", f"{ADD} --subdir /pve/ --pool two --cairn-servers {n.machines.address('a')}:7700")
    check("cairnclient" not in (n.shared / "storage.cfg").read_text(), "the key is not among the settings")
    seen = status(n, "b")
    check(seen["active"] and seen["shared"] and seen["total"] > 0, f"the other node mounts by itself: {seen}")
    n.run("a", "cairn quota set /mnt/cairn/pve --size 50MiB")
    check(status(n, "b")["total"] == 50 * MIB, "a storage with a pool shows its quota")
    n.run("a", "cairn quota rm /mnt/cairn/pve")
    check(".mount\n" in n.run("b", f"cat /proc/{MOUNT_PID}/cgroup"), "the mount outlives its caller's service")


def files(n: Nodes) -> None:
    backup = "vzdump-qemu-100-2026_01_01-00_00_00.vma.zst"
    n.run("a", f"cd {ROOT} && echo x | tee template/iso/a.iso template/cache/a.tar.zst dump/{backup}")
    listed = n.run("b", f"pvesm list {STORAGE}")
    check(all(name in listed for name in ("iso/a.iso", "vztmpl/a.tar.zst", backup)), listed)
    volume = f"{STORAGE}:backup/{backup}"
    n.call("a", "update_volume_attribute", volume, "notes", "hello")
    check(n.call("b", "get_volume_attribute", volume, "notes") == "hello", "a backup has notes")
    n.call("a", "update_volume_attribute", volume, "protected", 1)
    n.refuses("b", calling("vdisk_free", volume), "protected")
    n.run("b", f"pvesm free {STORAGE}:iso/a.iso && test ! -e {ROOT}/template/iso/a.iso")
    damaged = "900/vm-900-cloudinit.qcow2"
    n.run("a", f"cd {ROOT}/images && mkdir 900 && echo x >{damaged}")
    check(damaged in n.run("b", f"pvesm list {STORAGE}"), "a damaged image is listed")
    check(n.call("b", "volume_has_feature", "copy", f"{STORAGE}:{damaged}", "one"), "cloud-init allows a clone of a snapshot")
    n.call("b", "vdisk_free", f"{STORAGE}:{damaged}")


def disks(n: Nodes) -> None:
    volume, path = allocate(n, 100, 200)
    check("pool two" in n.run("a", f"cairn layout get {path}"), "the disk is in the storage's pool")
    n.run("a", f"qemu-io -f raw -c 'write -P 1 60M 8M' {path} && cp {path} /etc/pve/one")
    n.call("b", "volume_snapshot", volume, "one")
    n.call("b", "volume_resize", volume, 300 * MIB, 0)
    n.run("b", f"qemu-io -f raw -c 'write -P 2 250M 1M' -c 'discard 61M 1M' {path} && cp {path} /etc/pve/two")
    n.call("a", "volume_snapshot", volume, "two")

    def equal(volume: str, name: str) -> None:
        n.run("b", f"qemu-img compare -f raw -F raw $(pvesm path {volume}) /etc/pve/{name}")
        check(n.call("b", "volume_size_info", volume) == (n.shared / name).stat().st_size, f"the size of {volume}")
    for name in ("one", "two"):
        n.call("a", "volume_snapshot_rollback", volume, name)
        equal(volume, name)
    n.refuses("a", calling("volume_snapshot_rollback", volume, "three"), "has no snapshot")
    n.refuses("a", calling("rename_volume", volume, 105), "has snapshots")
    n.refuses("a", calling("vdisk_clone", volume, 105), "clone a snapshot")
    n.refuses("a", f"pvesm alloc {STORAGE} 100 vm-100-disk-0.raw 1M", "exists already")
    template = n.call("a", "vdisk_create_base", n.call("b", "vdisk_clone", volume, 101, "one"))
    n.refuses("b", f"echo >>$(pvesm path {template})", "not permitted")
    clone = n.call("a", "rename_volume", n.call("b", "vdisk_clone", template, 102), 103)
    for gone in (volume, template):
        n.run("b", f"pvesm free {gone}")
    equal(clone, "one")

    n.run("a", f"pvesm export {clone} raw+size - | pvesm import local:103/vm-103-disk-0.raw raw+size -")
    export, receive = "pvesm export local:103/vm-103-disk-0.raw raw+size - 2>/dev/null", f"pvesm import {clone} raw+size -"
    n.refuses("a", f"{export} | {receive}", "exists already")
    n.refuses("a", f"{export} | head -c 62M | {receive} --allow-rename 1", "send it again")
    n.run("a", f"{export} | {receive} --allow-rename 1")
    equal(clone.replace("disk-0", "disk-1"), "one")
    n.call("a", "vdisk_alloc", STORAGE, 103, "qcow2", "vm-103-cloudinit.qcow2", 4096)
    listed = n.call("b", "vdisk_list", STORAGE)[STORAGE]
    check(len(listed) == 3 and all(disk["used"] < 9 * MIB for disk in listed), f"three thin disks: {listed}")
    for disk in listed:
        n.call("b", "vdisk_free", disk["volid"])
    check(n.run("a", f"cd {ROOT}; find images -type f; cairn snapshot ls --json").strip() == "[]", "nothing is left")


def container(n: Nodes) -> None:
    volume, path = allocate(n, 200, 80)
    tree = "/usr/include/linux/netfilter"
    n.run("a", f"mkfs.ext4 -q {path} && mount -m -o loop {path} /srv/ct && cp -r {tree} /srv/ct/tree")
    check(n.call("a", "volume_snapshot_needs_fsfreeze", volume), "Proxmox VE freezes the filesystem")
    n.run("a", f"fsfreeze -f /srv/ct; {calling('volume_snapshot', volume, 'vzdump')}; fsfreeze -u /srv/ct")
    n.run("a", "rm -r /srv/ct/tree")
    n.call("a", "activate_volumes", [volume], "vzdump")
    snapshot = n.call("a", "path", volume, "vzdump")
    n.run("a", f"device=$(losetup --show -f {snapshot}) && mount -m -o ro,noload $device /srv/was; losetup -d $device; "
               f"diff -r {tree} /srv/was/tree && umount /srv/was /srv/ct")
    n.call("a", "volume_snapshot_rollback", volume, "vzdump")
    n.call("a", "volume_snapshot_delete", volume, "vzdump")
    n.run("b", f"e2fsck -fn {path} && mount -m -o loop {path} /srv/ct && diff -r {tree} /srv/ct/tree && umount /srv/ct")


def start_guest(n: Nodes, host: str, number: int) -> tuple[Guest, str, str]:
    volume, path = allocate(n, number, 128)
    n.run(host, f"dd if=/etc/pve/guest of={path} conv=notrunc")
    guest = Guest(n, host, path)
    guest.check_writes()
    return guest, volume, path


def migration(n: Nodes) -> None:
    guest, volume, path = start_guest(n, "a", 300)
    count = 0
    for turn, target in enumerate("baba"):
        n.call("a", "volume_snapshot", volume, f"s{turn}")
        snapshot = n.call("b", "path", volume, f"s{turn}")
        first, second = (int(n.run("b", f"od -An -tu4 -N4 -j{at} {snapshot}")) for at in (512, 65 * MIB))
        check(first - second in (0, 1) and first > count, f"the snapshot is one moment after {count}: {first}, {second}")
        count = first
        n.refuses(target, calling("volume_snapshot_rollback", volume, "s0"), "is in use")
        address = f"tcp:{n.machines.address(target)}:{6000 + turn}"
        source, guest = guest, Guest(n, target, path, f"-incoming {address}")
        source.ask("migrate", uri=address)
        eventually(lambda: source.ask("query-migrate")["status"] == "completed", "the migration ends")
        guest.check_writes()
        source.quit()
    n.call("a", "volume_resize", volume, 256 * MIB, 1)
    guest.ask("block_resize", device="disk", size=256 * MIB)
    check(n.call("b", "volume_size_info", volume) == 256 * MIB, "a running guest's disk grows")
    guest.quit()
    n.call("b", "volume_snapshot_rollback", volume, "s0")


def outages(n: Nodes) -> None:
    guest, _, path = start_guest(n, "b", 400)

    def outage(begin: Callable[[], object], end: Callable[[], object]) -> None:
        begin()
        for _ in range(3):
            check(not status(n, "b")["active"], "the storage is inactive")
        end()
        eventually(lambda: status(n, "b")["active"], "the storage is back", 60)
        guest.check_writes()
    outage(lambda: n.run("a", "systemctl stop cairn-mds"), lambda: n.run("a", "systemctl start cairn-mds"))
    outage(lambda: n.run("b", f"kill -STOP {MOUNT_PID}"), lambda: n.run("b", f"kill -CONT {MOUNT_PID}"))
    # A read of the disk ends the session of the node that is cut off, so the guest needs the mount's `relock`.
    outage(lambda: n.machines.cut_one_way("b", "a"),
           lambda: (status(n, "a"), n.run("a", f"od -N1 {path}"), n.machines.heal_one_way("b", "a")))
    check(guest.ask("query-blockstats")[0]["stats"]["failed_wr_operations"] == 0, "the guest saw no error")
    n.run("b", f"kill -KILL {MOUNT_PID}")
    check(status(n, "b")["active"], "a dead mount is replaced")
    guest.quit()
    guest = Guest(n, "a", path)
    guest.check_writes()
    guest.quit()


def reboot(n: Nodes) -> None:
    """The service that stops the guests starts before the mount, and writes last."""
    n.run("a", f"umount {ROOT}; systemd-run -u pve-guests -r -p ExecStop='/bin/cp /etc/hosts {ROOT}/last' true")
    check(status(n, "a")["active"], "the storage is mounted again")
    n.run("a", "systemd-run --on-active=1 --timer-property=AccuracySec=1ms systemctl reboot")

    def back() -> bool:
        try:
            return bool(n.run("a", f"! systemctl -q is-active pve-guests && pvesm status && cmp /etc/hosts {ROOT}/last && "
                                   "! systemctl is-system-running | grep stopping"))
        except AssertionError:
            return False
    try:
        eventually(back, "the node is back, with the last write", 80)
    except AssertionError:
        print((n.root / "a.log").read_text()[-5000:])
        print(n.run("a", f"exec 2>&1; systemctl list-jobs; pvesm status; ls -l {ROOT}; journalctl -n 40"))
        raise


def remove(n: Nodes) -> None:
    guest, _, _ = start_guest(n, "a", 500)
    n.run("a", f"pvesm remove {STORAGE} && ! grep {ROOT} /proc/mounts && test -d /mnt/cairn/pve/images/500")
    guest.check_writes()
    guest.quit()


def confined_key(n: Nodes) -> None:
    n.run("a", f"mkdir /mnt/cairn/realm && cairn key create realm /srv/realm --dir /realm && {ADD} --keyring /srv/realm")
    n.refuses("b", calling("activate_storage", STORAGE), "is a mount of")
    n.run("b", f"umount {ROOT}")
    volume, _ = allocate(n, 600, 1)
    n.refuses("b", calling("volume_snapshot", volume, "one"), "role admin")
    n.call("b", "vdisk_free", n.call("b", "vdisk_clone", n.call("b", "vdisk_create_base", volume), 601))
    volume, _ = allocate(n, 602, 10)
    n.run("a", "cairn quota set /mnt/cairn/realm --size 5MiB")
    seen = status(n, "b")
    check(seen["active"] and seen["avail"] == 0, f"a full storage stays active: {seen}")
    n.refuses("b", f"pvesm alloc {STORAGE} 603 '' 100M", "quota exceeded")
    n.call("b", "vdisk_free", volume)
    n.run("a", "cairn key revoke realm && cairn key create new /srv/new --dir /realm && "
               f"pvesm set {STORAGE} --keyring /srv/new")
    n.run("b", f"umount -l {ROOT}")
    check(status(n, "b")["active"], "the storage works with a new key")


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    need("qemu-system-x86_64", "qemu-img", "as", "ld")
    nodes = Nodes(pathlib.Path(sys.argv[2]))
    for step in (add, files, disks, container, migration, outages, reboot, remove, confined_key):
        say(step.__name__)
        step(nodes)
    say("passed")


if __name__ == "__main__":
    main()
