"""Finds the files and directories that chattr(1) protects, in a tree that pods have filled."""
import contextlib
import errno
import fcntl
import os
import stat
import struct
from collections.abc import Generator, Iterator

from .errors import Code, Failure
from .mounts import closing, mount_id, open_below
from .removal import is_view, return_to_parent

_FS_IOC_GETFLAGS = 0x80006601 | struct.calcsize("l") << 16
_NAMES = {0x10: "immutable", 0x20: "append-only"}  # FS_IMMUTABLE_FL and FS_APPEND_FL
_DERIVED = 1 << 63  # kDerivedBit of client/views/mounted_views.h


def check_unprotected(tree: int, path: str) -> None:
    """Fails if a flag would stop the removal of `tree`. Changes nothing. `path` is only for the message."""
    with contextlib.closing(_walk(tree)) as entries:
        for names, fd in entries:
            if protection := _protection(fd):
                raise Failure(Code.FAILED_PRECONDITION,
                              f"{'/'.join([path, *names])!r} is {protection}, so the volume cannot be deleted; "
                              f"list such files with `lsattr -Ra {path}`, and lift their flags with `chattr -i -a`")


def check_directory(fd: int, path: str) -> None:
    """Fails if a flag would stop the removal of an entry of this directory."""
    if protection := _protection(fd):
        raise Failure(Code.FAILED_PRECONDITION,
                      f"{path!r} is {protection}, so the volume cannot be deleted; lift that with `chattr -i -a`")


def _protection(fd: int) -> str:
    try:
        flags, = struct.unpack_from("I", fcntl.ioctl(fd, _FS_IOC_GETFLAGS, bytes(8)))
    except OSError as error:
        if error.errno not in (errno.ENOTTY, errno.ENOSYS):  # a mount that is older than the flags
            raise
        return ""
    return " and ".join(name for bit, name in _NAMES.items() if flags & bit)


def _walk(tree: int) -> Generator[tuple[list[str], int], None, None]:
    """Yields each directory and regular file, open. Skips other mounts, and the entries that a view derives.

    The walk returns through `..`, so that any depth needs the same few descriptors.
    """
    names: list[str] = []
    levels: list[tuple[int, list[str]]] = []  # for each directory on the path: its inode, and its unvisited directories
    here = os.dup(tree)
    try:
        while True:
            if len(levels) == len(names):
                yield names, here
                levels.append((os.fstat(here).st_ino, []))
                # A view that is too damaged to be read can still be deleted.
                with contextlib.suppress(OSError) if is_view(here) else contextlib.nullcontext():
                    for entry in [each for each in os.scandir(here) if not each.inode() & _DERIVED]:
                        if entry.is_dir(follow_symlinks=False):
                            levels[-1][1].append(entry.name)
                        elif entry.is_file(follow_symlinks=False):
                            yield from (([*names, entry.name], fd) for fd in _open_file(here, entry.name))
            if levels[-1][1]:
                name = levels[-1][1].pop()
                with contextlib.suppress(FileNotFoundError, Failure), open_below(here, name) as child:
                    os.dup2(child, here, inheritable=False)
                    names.append(name)
            elif names:
                del names[-1], levels[-1]
                return_to_parent(here, levels[-1][0])
            else:
                return
    finally:
        os.close(here)


def _open_file(directory: int, name: str) -> Iterator[int]:
    """Yields nothing unless the entry is still a regular file of this mount: opening a device could have effects."""
    with contextlib.suppress(FileNotFoundError), closing(os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=directory)) as entry:
        if mount_id(entry) == mount_id(directory) and stat.S_ISREG(os.fstat(entry).st_mode):
            with closing(os.open(f"/proc/self/fd/{entry}", os.O_RDONLY | os.O_NONBLOCK)) as fd:
                yield fd
