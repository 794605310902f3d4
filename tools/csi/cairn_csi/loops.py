"""Loop devices, set up as `cairn volume map` does; see loop(4). A device's name is like "loop3".

A container keeps the number of its device, even after the kubelet has released the volume. So that number must not get
another file. Other programs take the lowest free device, and the driver takes a random one far above those.
"""
import contextlib
import errno
import fcntl
import itertools
import mmap
import os
import random
import stat
import struct
from collections.abc import Container, Iterator
from dataclasses import dataclass
from pathlib import Path

from .disks import SECTOR_BYTES
from .errors import Code, Failure
from .mounts import closing

_SET_STATUS64, _GET_STATUS64, _SET_CAPACITY, _CONFIGURE = 0x4C04, 0x4C05, 0x4C07, 0x4C0A
_CTL_ADD, _CTL_REMOVE = 0x4C80, 0x4C81
_AUTOCLEAR, _DIRECT_IO = 4, 16
_INFO = struct.Struct("=8xQ16xQ12xI176x")  # of loop_info64: the file's inode, the size limit, the flags
_GONE = errno.ENOENT, errno.ENXIO, errno.ENODEV
_MINORS = 1 << 20
_SPARES = 32  # the kubelet takes a device for each pod, and starts pods in parallel
_TRIES = 64
_OWN_NODE = stat.S_ISVTX  # marks the paths in /dev that the driver has made


@dataclass(frozen=True)
class Loop:
    name: str
    file: str  # lacks the mount point after the mount namespace of its opener has ended
    size_limit: int


def _attribute(name: str, attribute: str) -> str:
    """Empty if the device has no file. Sends no request to the file's mount."""
    try:
        return os.fsdecode(Path("/sys/block", name, attribute).read_bytes()).removesuffix("\n")
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENODEV):
            raise
        return ""


def find(name: str) -> Loop | None:
    # The kernel also says "deleted" if the mount has only dropped the name from its cache.
    file, limit = _attribute(name, "loop/backing_file").removesuffix(" (deleted)"), _attribute(name, "loop/sizelimit")
    return Loop(name, file, int(limit)) if file and limit else None


def attached() -> list[Loop]:
    return [loop for path in Path("/sys/block").glob("loop*") if (loop := find(path.name))]


def size(loop: Loop) -> int:
    """0 if the device was released or removed."""
    return int(_attribute(loop.name, "size") or 0) * SECTOR_BYTES


def _open_control() -> contextlib.AbstractContextManager[int]:
    try:
        return closing(os.open("/dev/loop-control", os.O_RDWR))
    except FileNotFoundError as error:
        raise Failure(Code.FAILED_PRECONDITION, "/dev/loop-control is missing; run `modprobe loop` on the node, and "
                      "give the driver the node's /dev, as node.yaml does") from error


def _open(name: str, flags: int) -> contextlib.AbstractContextManager[int]:
    """Fails with one of _GONE if the device was removed."""
    path = "/dev/" + name
    if not os.path.exists(path) and (number := _attribute(name, "dev")):  # a node in a container has a copy of /dev
        with contextlib.suppress(FileExistsError):
            os.mknod(path, stat.S_IFBLK | _OWN_NODE | 0o600, os.makedev(*map(int, number.split(":"))))
    return closing(os.open(path, flags))


def _high_numbers() -> range:
    """The upper half of the possible devices. Each device reserves minor numbers for its partitions."""
    count = _MINORS // (int(Path("/sys/module/loop/parameters/max_part").read_bytes()) + 1)
    return range(count // 2, count)


def attach(file: int, size_limit: int) -> None:
    """The new device keeps the open file description with its locks. It is read-only if that description is."""
    config = struct.pack("II", file, SECTOR_BYTES) + _INFO.pack(0, size_limit, _DIRECT_IO) + bytes(64)
    with _open_control() as control:
        for number in random.sample(_high_numbers(), _TRIES):
            try:
                with _open(f"loop{fcntl.ioctl(control, _CTL_ADD, number)}", os.O_RDWR) as device:
                    fcntl.ioctl(device, _CONFIGURE, config)
                return
            except OSError as error:
                if error.errno not in (errno.EEXIST, errno.EBUSY, *_GONE):  # another call took or removed the device
                    raise
    raise Failure(Code.ABORTED, "other programs took each new loop device first; try again")


def add_spares() -> None:
    """Keeps low devices free, so that `losetup --find` does not reach a released one.

    Removal is not enough: an open device cannot be removed, and the kernel recreates a removed one when it is opened.
    """
    with _open_control() as control:
        unused = (number for number in range(_high_numbers().start) if not find(f"loop{number}"))
        for number in itertools.islice(unused, _SPARES):
            with contextlib.suppress(FileExistsError):
                fcntl.ioctl(control, _CTL_ADD, number)


def remove_free(keep: Container[str]) -> None:
    """Removes the high devices that have no file, so that `losetup --find` cannot return them."""
    with _open_control() as control:
        high = _high_numbers()
        for name in os.listdir("/sys/block"):
            if name.startswith("loop") and int(name[4:]) in high and name not in keep and not find(name):
                with contextlib.suppress(OSError):  # it is open or gone, or the kernel has removed the path
                    fcntl.ioctl(control, _CTL_REMOVE, int(name[4:]))
                    # A path of the kernel belongs to a recreated device. Without it, `losetup --find` would fail.
                    if os.stat("/dev/" + name).st_mode & _OWN_NODE:
                        os.unlink("/dev/" + name)


@dataclass(frozen=True)
class OpenLoop:
    """A device cannot lose its file while it is open. The methods wait while the cluster is down."""
    loop: Loop
    fd: int

    def works(self) -> bool:
        """False if the file has lost its locks or its mount."""
        with contextlib.suppress(OSError), mmap.mmap(-1, SECTOR_BYTES) as aligned:
            return os.preadv(self.fd, [aligned], 0) == SECTOR_BYTES
        return False

    def serves(self, inode: int) -> bool:
        """True if it works and has this file, also through an earlier mount. Makes the kernel fetch the file's size."""
        with contextlib.suppress(OSError):
            info = _INFO.unpack(fcntl.ioctl(self.fd, _GET_STATUS64, bytes(_INFO.size)))
            return info[0] == inode and self.works()
        return False

    def update_size(self) -> None:
        """Takes the size of the file that the kernel has fetched last."""
        fcntl.ioctl(self.fd, _SET_CAPACITY)

    def set_autoclear(self, on: bool) -> None:
        """If on, the last close writes the cache back and releases the file. LOOP_CLR_FD would lose those writes."""
        if _attribute(self.loop.name, "loop/autoclear") != str(int(on)):
            fcntl.ioctl(self.fd, _SET_STATUS64, _INFO.pack(0, self.loop.size_limit, _AUTOCLEAR if on else 0))


@contextlib.contextmanager
def open_loop(loop: Loop) -> Iterator[OpenLoop | None]:
    """None if the device has released its file meanwhile."""
    with contextlib.ExitStack() as stack:
        device = None
        try:
            device = OpenLoop(loop, stack.enter_context(_open(loop.name, os.O_RDONLY | os.O_DIRECT)))
        except OSError as error:
            if error.errno not in _GONE:
                raise
        yield device if find(loop.name) == loop else None
