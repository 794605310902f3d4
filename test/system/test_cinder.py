#!/usr/bin/python3
"""The driver for OpenStack Cinder, with Cinder's classes, as a user without privileges. No service of Cinder runs."""
# mypy: allow-untyped-calls
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, BinaryIO

from harness import Cluster, check, eventually, need, say, sh, skip

SOURCES = Path(__file__).resolve().parents[2] / "tools/cinder"
sys.path.insert(0, str(SOURCES))
os.environ["EVENTLET_NO_GREENDNS"] = "yes"  # its copy of the logging module fails at exit
try:
    import eventlet
    from cinder import context, exception, objects
    from oslo_config import cfg
except ImportError:
    skip("needs python3-cinder")
objects.register_all()
from cairn_cinder.disks import Disks  # noqa: E402
from cairn_cinder.driver import OPTIONS, CairnDriver  # noqa: E402
from cinder.volume import configuration, volume_utils  # noqa: E402

MIB, GIB = 1 << 20, 1 << 30
CINDER, QEMU = 65534, 64055


@contextlib.contextmanager
def as_user(user: int) -> Iterator[None]:
    os.setegid(user)
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


class Backend:
    """Calls the driver as the user of cinder-volume."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        settings = configuration.Configuration(OPTIONS, config_group="cairn")
        cfg.CONF.set_override("cairn_directory", str(directory), "cairn")
        self.driver = CairnDriver(configuration=settings)

    def __getattr__(self, method: str) -> Callable[..., Any]:
        def call(*arguments: Any) -> Any:
            with as_user(CINDER):
                return getattr(self.driver, method)(*arguments)
        return call

    def attach(self, volume: Any) -> Path:
        return Path(self.initialize_connection(volume, {})["data"]["device_path"])

    def holding(self, data: bytes) -> Any:
        volume = new_volume()
        self.create_volume(volume)
        put(self.attach(volume), data)
        return volume


def new_volume(size: int = 1, **fields: Any) -> Any:
    return objects.Volume(**{"id": str(uuid.uuid4()), "_name_id": None, "size": size, "encryption_key_id": None, **fields})


def new_snapshot(volume: Any) -> Any:
    return objects.Snapshot(id=str(uuid.uuid4()), volume=volume, volume_size=volume.size)


def put(disk: Path, data: bytes) -> None:
    with disk.open("r+b") as file:
        file.write(data)


def start_of(disk: Path, size: int) -> bytes:
    with disk.open("rb") as file:
        return file.read(size)


def refuses(words: str, method: Callable[..., Any], *arguments: Any) -> None:
    try:
        method(*arguments)
    except exception.CinderException as error:
        check(words in str(error), f"the error says '{words}': {error}")
    else:
        check(False, f"the call fails with '{words}'")


@contextlib.contextmanager
def open_in_qemu(disk: Path) -> Iterator[None]:
    with subprocess.Popen(["qemu-io", "-f", "raw", disk], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as qemu:
        assert qemu.stdout
        check(qemu.stdout.read(8) == b"qemu-io>", "QEMU opens the disk")
        yield


def setting_up(mount: Path) -> Backend:
    say("each mistake of the setup is named")
    for wrong in (mount.parent, mount / "cinder"):
        backend = Backend(wrong)
        refuses("no directory on a mount of Cairn", backend.check_for_setup_error)
        refuses("no directory on a mount of Cairn", backend.delete_volume, new_volume())
        check(backend.get_volume_stats(True)["backend_state"] == "down", "the scheduler avoids the backend")
    backend.directory.mkdir(0o711)
    refuses("run: chown", backend.check_for_setup_error)
    os.chown(backend.directory, CINDER, CINDER)
    refuses("run: setfacl", backend.check_for_setup_error)
    sh(["setfacl", "-d", "-m", f"u:{CINDER}:rw,o:rwx", backend.directory])
    backend.check_for_setup_error()
    stats = backend.get_volume_stats(True)
    check(stats["backend_state"] == "up" and 0.25 < stats["free_capacity_gb"] <= 0.5, f"the pool's space: {stats}")
    refuses("encrypted type", backend.create_volume, new_volume(encryption_key_id=str(uuid.uuid4())))
    return backend


def volumes(backend: Backend) -> None:
    say("clones, snapshots and a revert of a disk that libvirt has taken over")
    one = os.urandom(32 * MIB)
    volume, clone, restored = backend.holding(one), new_volume(2), new_volume(3)
    disk, snapshot = backend.attach(volume), new_snapshot(volume)
    check(disk.stat().st_mode & 0o777 == 0o660, "other users cannot open a disk")
    os.chown(disk, QEMU, QEMU)
    with as_user(QEMU):
        check(start_of(disk, 9) == one[:9], "QEMU reaches its disk")
    with open_in_qemu(disk):
        for _ in range(2):
            backend.create_snapshot(snapshot)
        put(disk, b"two")
        backend.create_cloned_volume(clone, volume)
        refuses("is in use", backend.revert_to_snapshot, None, volume, snapshot)
        refuses("is in use", backend.unmanage, volume)
        refuses("is in use", backend.delete_volume, volume)
    backend.create_volume_from_snapshot(restored, snapshot)
    check(start_of(disk, 3) == b"two", "the refusals have changed nothing")
    backend.revert_to_snapshot(None, volume, snapshot)
    backend.extend_volume(volume, 4)
    check(disk.stat().st_size == 4 * GIB and start_of(disk, len(one)) == one, "the reverted volume grows")
    many = [new_volume() for _ in range(20)]  # full copies would not fit into the pool
    for copy in many:
        backend.create_volume_from_snapshot(copy, snapshot)
    for copy in many:
        backend.delete_volume(copy)
    refuses("deleting snapshot", backend.unmanage_snapshot, snapshot)
    for _ in range(2):
        backend.delete_volume(volume)
        backend.delete_snapshot(snapshot)
    refuses("has no snapshot", backend.create_volume_from_snapshot, new_volume(), snapshot)
    for copy, data in ((clone, b"two" + one[3:]), (restored, one)):
        path = backend.directory / copy.name / "disk"
        check(path.stat().st_size == copy.size * GIB and start_of(path, len(one)) == data, "a copy outlives its source")

    backend.attach(clone).write_bytes(b"short")  # as cinder-backup restores a smaller volume
    check(backend.attach(clone).stat().st_size == 2 * GIB, "the next attachment has the volume's size")
    backend.delete_volume(clone)
    backend.delete_volume(restored)


def groups(backend: Backend) -> None:
    say("a group's snapshot shows one moment")
    volume_utils.is_group_a_cg_snapshot_type = lambda group: True  # would ask Cinder's database
    members = [backend.holding(bytes(8)) for _ in range(2)]
    snapshots, copies = [new_snapshot(member) for member in members], [new_volume() for _ in members]
    disks = [os.open(backend.attach(member), os.O_WRONLY | os.O_DSYNC) for member in members]
    done = threading.Event()

    def count() -> None:
        number = 0
        while not done.is_set():
            number += 1
            for disk in disks:
                os.pwrite(disk, number.to_bytes(8), 0)

    def number_in(volume: Any) -> int:
        return int.from_bytes(start_of(backend.attach(volume), 8))

    writer = threading.Thread(target=count)
    writer.start()
    try:
        eventually(lambda: number_in(members[1]), "the writer counts")
        backend.create_group_snapshot(None, None, snapshots)
    finally:
        done.set()
        writer.join()
    for disk in disks:
        os.close(disk)
    for copy, snapshot in zip(copies, snapshots):
        backend.create_volume_from_snapshot(copy, snapshot)
        backend.delete_snapshot(snapshot)
    first, second = map(number_in, copies)
    check(0 < second <= first <= second + 1, f"the disks have {first} and {second}")
    for volume in (*members, *copies):
        backend.delete_volume(volume)


class Glance:
    """Has one qcow2 image, which begins with 64 KiB of sevens."""
    temp_images = None

    def __init__(self, scratch: Path, size: str) -> None:
        image = scratch / "image.qcow2"
        sh(["qemu-img", "create", "-f", "qcow2", image, size])
        sh(["qemu-io", "-c", "write -P 7 0 64k", image])
        self.data = image.read_bytes()

    def show(self, caller: object, image_id: str) -> dict[str, Any]:
        return {"disk_format": "qcow2", "container_format": "bare", "size": len(self.data)}

    def download(self, caller: object, image_id: str, file: BinaryIO) -> None:
        file.write(self.data)


def images(backend: Backend, scratch: Path) -> None:
    say("an image replaces all data, or none")
    old, caller = os.urandom(MIB), context.get_admin_context()
    volume = backend.holding(old)
    disk = backend.attach(volume)
    refuses("doesn't fit", backend.copy_image_to_volume, caller, volume, Glance(scratch, "2G"), "image")
    check(start_of(disk, MIB) == old and os.listdir(disk.parent) == ["disk"], "the volume is unchanged")
    backend.copy_image_to_volume(caller, volume, Glance(scratch, "4M"), "image")
    check(start_of(disk, MIB) == (b"\7" * 65536).ljust(MIB, b"\0") and disk.stat().st_size == GIB, "the volume has the image")
    backend.delete_volume(volume)


def existing_files(backend: Backend) -> None:
    say("manage and unmanage")
    unmanaged, volume = backend.directory / "unmanaged", new_volume(0)
    sh(["qemu-img", "create", "-f", "qcow2", unmanaged / "old.qcow2", "1M"])
    (unmanaged / "link").symlink_to("old.qcow2")
    for name, words in (("old.qcow2", "qemu-img convert"), ("link", "there is no file"), ("../x", "there is no file")):
        refuses(words, backend.manage_existing_get_size, volume, {"source-name": name})
    (unmanaged / "old.qcow2").unlink()
    (unmanaged / "old.raw").write_bytes(b"old".ljust(512, b"\0"))
    listed, = backend.get_manageable_volumes([], None, 10, 0, ["size"], ["asc"])
    check(backend.manage_existing_get_size(volume, listed["reference"]) == listed["size"] == 1, "sizes are rounded up")
    with open_in_qemu(unmanaged / "old.raw"):
        refuses("is in use", backend.manage_existing, volume, listed["reference"])
    backend.manage_existing(volume, listed["reference"])
    (unmanaged / volume.name).touch()
    refuses("exists already", backend.unmanage, volume)
    (unmanaged / volume.name).unlink()
    backend.unmanage(volume)
    check((unmanaged / volume.name).stat().st_size == GIB, "the disk has the size that Cinder was told")
    check(sorted(os.listdir(unmanaged)) == ["link", volume.name], "only the released disk is new")
    check(start_of(unmanaged / volume.name, 4) == b"old\0", "it has the old data")


def kills(c: Cluster, backend: Backend) -> None:
    say("a killed call leaves the old disk, and no snapshot after the usual deletions")
    volume, clone = backend.holding(b"one"), new_volume()
    snapshot = new_snapshot(volume)
    backend.create_snapshot(snapshot)
    put(backend.attach(volume), b"two")
    copy = f"Copy('{volume.name}', '{clone.name}', 9)"
    program = (f"import os, sys; sys.path[0] = '{SOURCES}'; from cairn_cinder.disks import *; os.setuid({CINDER}); "
               f"Disks('{backend.directory}').")
    for call in (f"restore('{volume.name}', '{snapshot.name}', '{volume.name}', 9)", f"clone([{copy}])", f"clone([{copy}] * 2)"):
        for step in ("copy_file_range", "/^rename"):
            done = subprocess.run(["strace", f"--inject={step}:signal=KILL", sys.executable, "-Bc", program + call],
                                  capture_output=True, text=True, check=False)
            check(done.returncode == -signal.SIGKILL, f"{call} is killed at {step}: {done.stderr[-300:]}")
            refuses("is missing", backend.attach, clone)
            backend.delete_volume(clone)
            names = [entry["name"] for entry in json.loads(c.admin("snapshot", "ls", "--json"))]
            check(names == ["cairn_cinder." + snapshot.name] and start_of(backend.attach(volume), 3) == b"two", f"left: {names}")
    backend.delete_snapshot(snapshot)
    backend.delete_volume(volume)


def weak_key(c: Cluster, scratch: Path) -> None:
    say("a key that cannot remove snapshots is refused at the start")
    weak = scratch / "weak"
    weak.mkdir()
    c.admin("key", "create", "weak", str(scratch / "key"), "--role", "mount")
    c.cairn("mount", "-o", f"key={scratch}/key", "--log", scratch / "log", c.status()["mds"][0]["addr"], weak)
    try:
        refuses("lacks the role admin", Backend(weak / "cinder").check_for_setup_error)
    finally:
        sh(["umount", weak])


def two_hosts(scratch: Path) -> None:
    say("hosts of one backend can start at the same moment")
    (scratch / "mnt/shared").mkdir()
    hosts = [Disks(str(scratch / "mnt/shared")) for _ in range(4)]
    with ThreadPoolExecutor(len(hosts)) as pool:
        list(pool.map(Disks.set_up, hosts * 10))
    check(not os.listdir(scratch / "mnt/shared/.probe/.snap"), "a start leaves no snapshot")


def outage(c: Cluster, backend: Backend) -> None:
    say("a call that waits for the cluster does not stop the service")
    volume = new_volume()
    c.kill("mds", signal.SIGSTOP)
    try:
        call = eventlet.spawn(backend.create_volume, volume)
        eventlet.sleep(0.2)  # returns only if the call has yielded
        check(not call.dead, "the call waits")
    finally:
        os.kill(c.pid("mds"), signal.SIGCONT)
    call.wait()
    backend.delete_volume(volume)


def main() -> None:
    need("qemu-io", "setfacl", "strace")
    if os.geteuid():
        skip("needs root, to act as several users")
    # The build directory may be closed to other users.
    with Cluster("cinder", osd_size="512MiB") as c, tempfile.TemporaryDirectory() as name:
        scratch = Path(name)
        scratch.chmod(0o777)
        cfg.CONF([], default_config_files=[], default_config_dirs=[])
        cfg.CONF.set_override("image_conversion_dir", name)
        (scratch / "mnt").mkdir()
        sh(["mount", "--bind", c.mount, scratch / "mnt"])
        try:
            backend = setting_up(scratch / "mnt")
            volumes(backend)
            groups(backend)
            images(backend, scratch)
            existing_files(backend)
            kills(c, backend)
            outage(c, backend)
            weak_key(c, scratch)
            two_hosts(scratch)
            check(sorted(os.listdir(backend.directory)) == [".probe", "unmanaged"], "nothing is left")
        finally:
            sh(["umount", "-l", scratch / "mnt"])


main()
