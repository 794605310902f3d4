"""The file of a block volume, its *disk*, and the locks on it. ../README.md describes the locks."""
import contextlib
import fcntl
import os
from collections.abc import Iterator

from .errors import Code, Failure
from .locks import is_locked, set_lock
from .mounts import closing

NAME = ".cairn-disk"  # a name with this prefix never expires
SECTOR_BYTES = 512
MOST_BYTES = 1 << 50  # the largest file
_REGION = 1 << 60
_USERS, _OWNERS = _REGION, 2 * _REGION  # the first bytes of the two regions


def open_disk(data: int, flags: int) -> contextlib.AbstractContextManager[int]:
    """`data` is the volume's directory."""
    return closing(os.open(NAME, flags | os.O_NOFOLLOW, 0o600, dir_fd=data))


def grow(disk: int, size: int) -> int:
    """Returns the new size. That can be larger than `size`, if an earlier growth was interrupted."""
    # A controller that is cut off here loses the lock. So it cannot cut the disk after another one has grown it.
    try:
        set_lock(disk, fcntl.F_WRLCK, 0, 1)
    except BlockingIOError as error:
        raise Failure(Code.ABORTED, f"another program has locked the volume's file {NAME}; try again") from error
    size = max(size, os.fstat(disk).st_size)
    os.ftruncate(disk, size)
    os.fsync(disk)
    return size


def _find_users(path: str) -> str:
    return f"to find the node, run with an admin key: cairn client files {path}/{NAME}"


def claim(disk: int, node: int, exclusive: bool, path: str) -> None:
    """Locks the disk for `node`, a hash, until the description is closed. `path` is only for the message.

    Each node locks first and tests afterwards. So of two nodes that conflict, at least one sees the other.
    """
    slot = 1 + node % (_REGION - 2)
    try:
        for region in (_USERS, _OWNERS) if exclusive else (_USERS,):
            set_lock(disk, fcntl.F_RDLCK, region + slot, 1)
    except BlockingIOError as error:
        raise Failure(Code.FAILED_PRECONDITION, "a deletion or another program has locked the volume; "
                      + _find_users(path)) from error

    def has_others(region: int) -> bool:
        return is_locked(disk, region, slot) | is_locked(disk, region + slot + 1, _REGION - slot - 1)

    # A shared claim tests all users too, because the test fences the nodes that are cut off.
    if has_others(_USERS) and (exclusive or has_others(_OWNERS)):
        raise Failure(Code.FAILED_PRECONDITION, "another node uses the volume, and the access mode allows only one; "
                      f"stop the pod there; {_find_users(path)}")


@contextlib.contextmanager
def unused(data: int, path: str) -> Iterator[None]:
    """Fails if a node has claimed the disk. Claims fail until the context ends. `path` is only for the message."""
    with open_disk(data, os.O_RDWR) as disk:
        try:
            set_lock(disk, fcntl.F_WRLCK, 0, 0)
        except BlockingIOError as error:
            raise Failure(Code.FAILED_PRECONDITION, "a node uses the volume, so it cannot be deleted; "
                          f"stop the pod there; {_find_users(path)}") from error
        yield
