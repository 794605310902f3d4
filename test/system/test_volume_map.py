#!/usr/bin/env python3
"""A mapped volume is a disk for ext4, has one owner, and is cut off when its mount loses the lock."""
import contextlib
import errno
import fcntl
import json
import mmap
import os
import signal
import socket
import subprocess
import threading

from harness import BUILD, CAIRN, SHORT_LEASE, Cluster, check, eventually, fingerprint, need, same, say, sh, skip, write

MIB = 1 << 20
HOST = socket.gethostname()
LOOP_CTL_GET_FREE = 0x4C82

try:
    with open("/dev/loop-control", "rb", buffering=0) as control:
        os.stat(f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}")
except OSError as problem:
    skip(f"no loop devices ({problem}): run as root, after modprobe loop")


def refused(*command, code=1):
    """What a command says that has to fail."""
    run = subprocess.run(command, text=True, capture_output=True, timeout=60, check=False)
    check(run.returncode == code, f"{command}: exit {run.returncode}\n{run.stdout}\n{run.stderr}")
    return run.stderr


def unmount(path):
    """Removing the directory also ends the mount's copies in the mount namespaces of other tests."""
    sh(["umount", path])
    os.rmdir(path)
    os.mkdir(path)


def about(device, name):
    """An attribute in /sys; empty if the device has no file."""
    with contextlib.suppress(FileNotFoundError), open(f"/sys/block/{os.path.basename(device)}/{name}", encoding="utf-8") as f:
        return f.read().strip()
    return ""


def directly(call, device, data=bytes(4096)):
    """os.preadv or os.pwritev of the first block, past the page cache. Returns the block, or the error's number."""
    fd = os.open(device, (os.O_RDONLY if call is os.preadv else os.O_WRONLY) | os.O_DIRECT)
    try:
        with mmap.mmap(-1, len(data)) as block:
            block[:] = data
            call(fd, [block], 0)
            return block[:]
    except OSError as error:
        return error.errno
    finally:
        os.close(fd)


def unmap_under_writer(device, data):
    """A program writes to the device's cache after unmap's first flush, and ends while unmap waits for it."""
    with open(device, "r+b", buffering=0) as f:
        writes = about(device, "stat").split()[4]
        os.pwrite(f.fileno(), bytes(len(data)), len(data))
        unmap = subprocess.Popen([CAIRN, "volume", "unmap", device], text=True, stderr=subprocess.PIPE)
        eventually(lambda: unmap.poll() is not None or about(device, "stat").split()[4] != writes, "unmap flushes")
        f.write(data)
    message = unmap.communicate(timeout=60)[1]
    if "in use" in message:  # a slow machine has missed the second that unmap waits
        sh([CAIRN, "volume", "unmap", device])
    else:
        check(unmap.returncode == 0, message)


need("strace")
with Cluster("volume_map", osds=3, replicas=2, settings=SHORT_LEASE) as c, contextlib.ExitStack() as cleanup:
    here = ["--data", c.data]
    disk, far, directory = f"{c.root}/disk", f"{c.root}/far", f"{c.mount}/.volumes"
    os.mkdir(disk)
    os.mkdir(far)

    def release(device):
        """After a failure. The device may belong to another test by now."""
        if about(device, "loop/backing_file").startswith(os.path.realpath(c.root) + "/"):
            subprocess.run(["losetup", "-d", device], check=False)

    def unmount_later(path):
        cleanup.callback(subprocess.run, ["umount", "-l", path], capture_output=True, check=False)

    def mapped(*words, target=tuple(here)):
        device = c.cairn("volume", "map", *words, *target).removesuffix("\n")
        cleanup.callback(release, device)
        return device

    def listed(*key):
        return next(v for v in json.loads(c.admin("volume", "ls", "--json", *key)) if v["name"] == "db")

    def stored():
        """The bytes of the volume that the OSDs hold."""
        total = end = 0
        with open(f"{directory}/db", "rb", buffering=0) as f:
            try:
                while True:
                    start = f.seek(end, os.SEEK_DATA)
                    end = f.seek(start, os.SEEK_HOLE)
                    total += end - start
            except OSError as error:
                check(error.errno == errno.ENXIO, str(error))
        return total

    # The other host spells the cluster's address differently, so the two do not see each other's devices.
    address = c.status()["mds"][0]["addr"].replace("127.0.0.1", "localhost")
    there = ["--cluster", address]

    say("a mapping needs a volume and a mount")
    check("no such volume" in refused(CAIRN, "volume", "map", "db", *here), "a missing volume is named")
    c.admin("volume", "create", "db", "128MiB")
    check("cairn mount" in refused(CAIRN, "volume", "map", "db", *there), "a missing mount is named")
    check("not mapped" in refused(CAIRN, "volume", "unmap", "db", *here), "nothing is unmapped")
    check("not the device of" in refused(CAIRN, "volume", "unmap", f"{c.data}/cairn.conf"), "nor is any other file")
    sh(["unshare", "--uts", "sh", "-c", 'hostname elsewhere && exec "$@"', "sh", CAIRN, "mount", address, far,
        "--log", f"{c.data}/log/far.log"])
    unmount_later(far)

    say("a volume that is removed just before the lock is not mapped")
    c.admin("volume", "create", "brief", "1MiB")
    with subprocess.Popen(["strace", "-f", "-ELSAN_OPTIONS=detect_leaks=0", "-P", "/dev/loop-control",
                           "--inject=ioctl:signal=STOP:when=1", CAIRN, "volume", "map", "brief",
                           *here], text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True) as late:
        next(line for line in late.stderr if "stopped by SIGSTOP" in line)
        try:
            c.admin("volume", "rm", "brief")
        finally:  # each thread stops once
            eventually(lambda: late.poll() is not None or os.killpg(late.pid, signal.SIGCONT), "the command ends")
        device, told = late.communicate(timeout=60)
    cleanup.callback(release, device.strip())
    check(late.returncode == 1 and "removed or replaced" in told, f"the removal is noticed: {device}")

    say("an exported volume is not mapped, and its guest does not resume after a mapping")
    c.admin("volume", "export", "db")
    check(f"host {HOST}, process {c.pid('nbd-db')}" in refused(CAIRN, "volume", "map", "db", *here), "the export is named")
    c.kill("nbd-db", signal.SIGTERM)
    device = mapped("db", target=there)
    for words in (["map", "db"], ["map", "db", "--read-only"], ["export", "db"], ["rm", "db"], ["resize", "db", "1MiB"], ["clone", "db", "b"]):
        told = refused(CAIRN, "volume", *words, *here)
        check(f"mapped as {device} on host elsewhere" in told, f"{words} names the mapping: {told}")
    check([(a["host"], a["device"]) for a in listed()["attached"]] == [("elsewhere", device)], "ls shows it")
    c.admin("key", "create", "laptop", f"{c.root}/laptop.key", "--role", "mount")
    check([a["device"] for a in listed("--key", f"{c.root}/laptop.key")["attached"]] == [device], "also to a key that is no administrator's")
    check(f"write lock by {device}" in c.admin("client", "files"), "the device is the lock's holder")
    c.cairn("volume", "unmap", "db", *there)
    told = refused(f"{BUILD}/tools/nbd/cairn-nbd", "--config", f"{c.data}/nbd/db.conf", code=3)
    check("has mapped the volume" in told, f"the export does not restart by itself: {told}")
    c.admin("volume", "unexport", "db")

    say("the holes of an unmapped volume take no blocks")
    c.admin("volume", "create", "thin", "1GiB", "--pool", "default")
    sh(f"dd if=/dev/zero of={mapped('thin')} bs=4K seek=9 count=1 oflag=direct")
    c.admin("volume", "unmap", "thin")
    eventually(lambda: os.stat(f"{directory}/thin").st_blocks == 8, "the blocks are counted")
    c.admin("volume", "rm", "thin")

    say("unmap stores the writes of a program that ends while it waits")
    unmap_under_writer(mapped("db"), b"0" * 4096)
    with open(f"{directory}/db", "rb") as volume:
        check(volume.read(4096) == b"0" * 4096, "the volume has the write")

    say("a name stands for the volume of the given key")
    tenants = {}
    for team in ("red", "blue"):
        key, point = f"{c.root}/{team}.key", f"{c.root}/{team}"
        os.mkdir(f"{c.mount}/{team}")
        os.mkdir(point)
        c.admin("key", "create", team, key, "--dir", f"/{team}")
        c.cairn("mount", "--log", "/dev/null", "-o", f"key={key}", c.status()["mds"][0]["addr"], point)
        unmount_later(point)
        c.admin("volume", "create", "db", "1MiB", "--key", key)
        tenants[team] = mapped("db", "--key", key)
    check(not listed()["lost_devices"], "the tenants' devices are not those of the administrator's volume")
    check("not mapped through" in refused(CAIRN, "volume", "unmap", "db", *here), "nor does it unmap them")
    for team in ("blue", "red"):
        check(about(tenants[team], "loop/backing_file") == f"{os.path.realpath(c.root)}/{team}/.volumes/db", "it is mapped")
        c.admin("volume", "unmap", "db", "--key", f"{c.root}/{team}.key")
        unmount(f"{c.root}/{team}")

    say("several hosts map it read-only")
    readers = [mapped("db", "--read-only"), mapped("db", "--read-only", target=there)]
    check(directly(os.pwritev, readers[0]) == errno.EPERM, "the device refuses writes")
    check("on this machine already" in refused(CAIRN, "volume", "map", "db", "--read-only", *here), "once on each")
    told = refused(CAIRN, "volume", "rm", "db", *here)
    check(f"host {HOST}" in told and "host elsewhere" in told and "volume unmap db" in told, f"both are named: {told}")
    for device in readers:
        c.cairn("volume", "unmap", device)

    say("a host that stood still does not go on after another one")
    old = mapped("db")
    directly(os.pwritev, old, b"1" * 4096)
    c.kill("mount", signal.SIGSTOP)
    outcome = []
    late = threading.Thread(target=lambda: outcome.append(directly(os.pwritev, old, b"2" * 4096)), daemon=True)
    try:
        late.start()
        new = mapped("db", target=there)
        check(directly(os.preadv, new) == b"1" * 4096, "the other host has the acknowledged write")
        directly(os.pwritev, new, b"3" * 4096)
    finally:
        c.kill("mount", signal.SIGCONT)
    late.join()
    check(outcome == [errno.EIO], f"the write that waited fails: {outcome}")
    check(listed()["lost_devices"] == [old], "ls shows the device that was cut off")
    c.cairn("volume", "unmap", new)
    check(directly(os.pwritev, old) == directly(os.preadv, old) == errno.EIO, "it stays cut off")
    check(subprocess.run(["blkdiscard", "-f", old], capture_output=True, check=False).returncode != 0, "also for discards")
    c.admin("volume", "unmap", "db")
    unmount(far)
    device = mapped("db")
    check(directly(os.preadv, device) == b"3" * 4096, "the other host's data is unharmed")

    say("ext4 keeps its files while an OSD is killed")
    check(about(device, "loop/dio") == "1" and about(device, "size") == str(128 * MIB // 512), "the device is direct, and of the volume's size")
    sh(["mkfs.ext4", "-q", "-F", device])
    sh(["mount", device, disk])
    unmount_later(disk)
    os.mkdir(f"{disk}/files")

    def work():
        number = 0
        while not over.is_set() or number < 20:
            write(f"{disk}/files/{number % 20}", os.urandom(100_000))
            number += 1
        outcome.append("done")

    writer, over = threading.Thread(target=work, daemon=True), threading.Event()
    writer.start()
    eventually(lambda: os.listdir(f"{disk}/files"), "files are written")
    c.kill("osd1")
    c.up()
    over.set()
    writer.join()
    check("done" in outcome, "no write fails")
    files = fingerprint(f"{disk}/files")

    say("what fsync has acknowledged is in a snapshot, which is not rolled back under the mapping")
    c.cairn("snapshot", "create", directory, "first")
    c.admin("volume", "clone", "db@first", "copy")
    write(f"{disk}/large", os.urandom(16 * MIB))
    check("locked" in refused(CAIRN, "snapshot", "rollback", directory, "first"), "the rollback is refused")
    c.cairn("snapshot", "rm", directory, "first")
    copy = mapped("copy")
    sh(["mount", copy, far])
    same(files, fingerprint(f"{far}/files"), "the snapshot")
    unmount(far)
    sh(["e2fsck", "-fn", copy])
    c.admin("volume", "unmap", "copy")

    say("fstrim frees space, and the device grows")
    before = stored()
    os.remove(f"{disk}/large")
    sh(["sync", "-f", disk])
    sh(["fstrim", disk])
    check(stored() < before - 6 * MIB, "the space comes back")
    check(device in c.admin("volume", "resize", "db", "256MiB") and about(device, "size") == str(256 * MIB // 512), "it has the new size")

    say("what is in use stays")
    check("in use" in refused(CAIRN, "volume", "unmap", "db", *here), "a mounted device")
    unmount(disk)
    with open(device, "rb"):
        check("in use" in refused(CAIRN, "volume", "unmap", device), "an open device")
    check(about(device, "loop/autoclear") == "0", "also after it is closed")
    check(f"db as {device}" in refused(CAIRN, "down", *here), "down names the mapping")
    os.symlink(CAIRN, f"{c.root}/umount.fuse.cairn")
    check(f"db as {device}" in refused(f"{c.root}/umount.fuse.cairn", os.path.realpath(c.mount), code=32), "so does umount")
    sh(["e2fsck", "-fn", device])

    say("a mapping is removed after its mount has died")
    c.kill("mount")
    check("flush failed" in refused(CAIRN, "volume", "unmap", "db", *here), "the failed flush is reported")
    check(not about(device, "loop/backing_file").startswith(os.path.realpath(c.root) + "/"), "the device has let go of the file")
