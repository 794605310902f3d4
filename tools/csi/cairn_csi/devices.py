"""The block volumes of a node: loop devices on disks, and their bind mounts.

Invariant: a device keeps its disk while it is bound anywhere. Otherwise the path would show the device's next file.
So an interrupted call can leave only a device that is not bound. Its repetition or the next driver finds that device.
"""
import hashlib
import logging
import os
import re
from pathlib import Path

from . import disks, loops, messages as m, mounts
from .errors import Code, Failure
from .site import Site
from .turns import Turns

_READ_ONLY, _EXCLUSIVE = 1, 2  # the low bits of a mark


def _hash(*words: str) -> int:
    return int.from_bytes(hashlib.sha256(os.fsencode("/".join(words))).digest()[:7], "big")


def _volume_of(loop: loops.Loop) -> str:
    """Empty if the file does not have the path of a disk."""
    match = re.search(rf"/trees/([^/]+)/data/{re.escape(disks.NAME)}$", loop.file)
    return match[1] if match else ""


def bound_name(mount: mounts.Mount) -> str:
    """The name of the loop device whose node the mount shows; empty for other mounts."""
    return mount.root[1:] if not mount.is_cairn and re.fullmatch(r"/loop[0-9]+", mount.root) else ""


def _bound_names() -> set[str]:
    return set(map(bound_name, mounts.table()))


class Devices:
    """Thread-safe. The caller admits one change for each target."""

    def __init__(self, site: Site, driver: str, node: str) -> None:
        self._site = site
        self._mark = 1 << 62 | _hash(driver, node) << 2
        self._node = _hash(driver, node, Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii"))
        self._turns = Turns()

    def of(self, volume_id: str) -> list[loops.Loop]:
        return [loop for loop in self._own() if _volume_of(loop) == volume_id]

    def at(self, mount: mounts.Mount, volume_id: str) -> loops.Loop | None:
        name = bound_name(mount)
        return next((loop for loop in self.of(volume_id) if loop.name == name), None) if name else None

    def publish(self, root: int, volume_id: str, target: str, read_only: bool, exclusive: bool) -> None:
        mark = self._mark | read_only * _READ_ONLY | exclusive * _EXCLUSIVE
        if not os.path.isdir(parent := os.path.dirname(target)):
            raise Failure(Code.FAILED_PRECONDITION, f"the driver does not see {parent}; give it the kubelet's "
                          "directory volumeDevices, as node.yaml does")
        with self._turns.take(volume_id):
            if old := mounts.mount_at(target):
                loop = self.at(old, volume_id)
                if not loop or loop.size_limit != mark:
                    raise Failure(Code.ALREADY_EXISTS, f"{target} has another volume or other options; unpublish it")
                return  # also if the device is cut off: its pod must not resume after another node
            try:
                self._publish(root, volume_id, target, mark)
            finally:
                self._release(volume_id)

    def unbind(self, mount: mounts.Mount) -> None:
        """Releases the device with its last mount, even if its file was renamed or now belongs to another volume."""
        loop = loops.find(bound_name(mount))
        volume_id = _volume_of(loop) if loop else ""
        with self._turns.take(volume_id or mount.point):
            mounts.unbind(mount.point)
            self._release(volume_id)

    def release(self, volume_id: str) -> None:
        """Removes the volume's devices that are not bound. A device that is still open goes with its last close."""
        if self.of(volume_id):
            with self._turns.take(volume_id):
                self._release(volume_id)

    def release_leftovers(self) -> None:
        """Releases the devices that a killed driver has left. Requires: no other driver serves this node."""
        for loop in self._unbound():
            try:
                self.release(_volume_of(loop))
            except (Failure, OSError) as error:
                logging.warning("cannot release /dev/%s: %s", loop.name, error)

    def grow(self, volume_id: str, least: int) -> int:
        """Gives the working devices of the volume the size of its disk, and returns that size."""
        with (self._turns.take(volume_id), mounts.open_filesystem(self._site.mount) as (root, _),
              mounts.closing(self._site.open_volume(root, volume_id, block=True)) as data):
            status = os.stat(disks.NAME, dir_fd=data)
            if status.st_size < least:
                raise Failure(Code.OUT_OF_RANGE, f"the volume has only {status.st_size} bytes; expand its claim first")
            for loop in self.of(volume_id):
                with loops.open_loop(loop) as device:
                    if device and device.serves(status.st_ino):
                        self._grow(device, status.st_size)
        return status.st_size

    def stats(self, loop: loops.Loop) -> m.Stats:
        with loops.open_loop(loop) as device:
            condition = m.Condition(False, f"the volume is attached as /dev/{loop.name}")
            if not device or not device.works():
                condition = m.Condition(True, f"/dev/{loop.name} cannot be read, as after the node's mount has ended "
                                        "or lost its session; see `cairn history`, then delete the pod")
            return m.Stats([m.Usage(total=loops.size(loop), unit=m.Unit.BYTES)], condition)

    def _own(self) -> list[loops.Loop]:
        return [loop for loop in loops.attached() if loop.size_limit & ~(_READ_ONLY | _EXCLUSIVE) == self._mark]

    def _unbound(self) -> list[loops.Loop]:
        bound = _bound_names()
        return [loop for loop in self._own() if loop.name not in bound]

    def _publish(self, root: int, volume_id: str, target: str, mark: int) -> None:
        with (mounts.closing(self._site.open_volume(root, volume_id, block=True)) as data,
              disks.open_disk(data, os.O_DIRECT | (os.O_RDONLY if mark & _READ_ONLY else os.O_RDWR)) as disk):
            if self._bind(volume_id, disk, target, mark):
                return
            disks.claim(disk, self._node, bool(mark & _EXCLUSIVE), self._site.mount + self._site.volume_path(volume_id))
            os.close(self._site.open_volume(root, volume_id, block=True))  # a deletion may have begun before the claim
            loops.attach(disk, mark)
            if not self._bind(volume_id, disk, target, mark):
                raise Failure(Code.UNAVAILABLE, f"the first sector of {volume_id} cannot be read; see: cairn status")

    def _bind(self, volume_id: str, disk: int, target: str, mark: int) -> bool:
        """False if the disk has no working device with this mark."""
        status = os.fstat(disk)
        for loop in self.of(volume_id):
            with loops.open_loop(loop) as device:
                if device and loop.size_limit == mark and device.serves(status.st_ino):
                    device.set_autoclear(False)
                    self._grow(device, status.st_size)
                    os.close(os.open(target, os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK, 0))
                    mounts.bind(device.fd, target, set())
                    return True
        return False

    def _grow(self, device: loops.OpenLoop, size: int) -> None:
        if loops.size(device.loop) < size:
            device.update_size()
        if loops.size(device.loop) < size:
            raise Failure(Code.UNAVAILABLE, f"the kernel has not given /dev/{device.loop.name} its new size; try again")

    def _release(self, volume_id: str) -> None:
        for loop in (each for each in self._unbound() if _volume_of(each) == volume_id):
            with loops.open_loop(loop) as device:
                if device:
                    device.set_autoclear(True)
                    try:
                        os.fsync(device.fd)
                    except OSError as error:
                        logging.warning("%s: the last flush failed, so recent writes may be lost: %s", volume_id, error)
        loops.add_spares()
        loops.remove_free(keep=_bound_names())
