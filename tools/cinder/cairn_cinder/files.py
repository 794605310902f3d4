"""System calls on the files of a Cairn mount."""
import contextlib
import errno
import fcntl
import os
import struct
from collections.abc import Iterator
from pathlib import Path

_ACL_USER = 2
_READ_WRITE = 6


@contextlib.contextmanager
def opened(path: Path, flags: int) -> Iterator[int]:
    """Adds `path` to the errors of calls that take the descriptor."""
    fd = os.open(path, flags | os.O_NOFOLLOW, 0o660)
    try:
        yield fd
    except OSError as error:
        error.filename = error.filename or str(path)
        raise
    finally:
        os.close(fd)


def exists(path: Path) -> bool:
    """Raises if the mount has failed."""
    try:
        path.lstat()
    except FileNotFoundError:
        return False
    return True


def sync(path: Path) -> None:
    with opened(path, os.O_RDONLY) as fd:
        os.fsync(fd)


def is_on_cairn(fd: int) -> bool:
    number = os.fstat(fd).st_dev
    device = f"{os.major(number)}:{os.minor(number)}".encode()
    mounts = (line.split(b" ") for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n")[:-1])
    return any(words[2] == device and words[words.index(b"-") + 1] == b"fuse.cairn" for words in mounts)


def default_acl_admits(directory: Path, user: int) -> bool:
    """True if `user` may read and write the new files of `directory`, whoever owns them."""
    try:
        acl = os.getxattr(directory, "system.posix_acl_default")
    except OSError as error:
        if error.errno == errno.ENODATA:
            return False
        raise
    return any(tag == _ACL_USER and named == user and rights & _READ_WRITE == _READ_WRITE
               for tag, rights, named in struct.iter_unpack("<HHI", acl[4:]))


def is_locked(path: Path) -> bool:
    """QEMU holds fcntl(2) locks on each image that it has open, and all mounts see them."""
    with opened(path, os.O_RDONLY) as fd:
        lock = fcntl.fcntl(fd, fcntl.F_OFD_GETLK, struct.pack("h30x", fcntl.F_WRLCK))
    return bool(struct.unpack_from("h", lock)[0] != fcntl.F_UNLCK)


def grow(path: Path, size: int) -> None:
    if path.lstat().st_size < size:
        with opened(path, os.O_WRONLY) as fd:
            os.ftruncate(fd, size)
            os.fsync(fd)


def share_blocks(source: Path, target: Path) -> None:
    """Requires: no program writes to `source`. cp(1) would copy extent by extent, and Cairn does not share small ranges."""
    with opened(source, os.O_RDONLY) as reader, opened(target, os.O_WRONLY) as writer:
        rest = os.fstat(reader).st_size
        while rest:
            copied = os.copy_file_range(reader, writer, rest)
            if not copied:
                raise OSError(errno.EIO, "the file has shrunk during the copy", str(source))
            rest -= copied
