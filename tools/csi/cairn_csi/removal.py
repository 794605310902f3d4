"""Removes a tree that pods have filled, and so cannot be trusted.

Each step names one entry of an open directory. So neither a symbolic link nor a mount leads out of the tree.
"""
import contextlib
import errno
import os
import uuid
from collections.abc import Callable

from .errors import Code, Failure
from .mounts import closing, open_below

_VIEW_MARK = "user.cairn.kind"  # kViewMark and kDeleteView of client/views/views.h
_DELETE_VIEW = b"delete"


def empty_tree(tree: int, remove_snapshots: Callable[[str], None]) -> None:
    """Also removes the views and the snapshots below `tree`. An interrupted removal can be repeated.

    `remove_snapshots` gets the name of a directory in `tree`. No pod can replace that with a symbolic link.
    """
    while names := os.listdir(tree):
        for name in names:
            with open_below(tree, name) as directory:
                _clear(tree, directory)
            if not _remove_if_empty(tree, name):
                remove_snapshots(name)
                os.rmdir(name, dir_fd=tree)


def _clear(tree: int, top: int) -> None:
    """Empties `top`. Moves directories with snapshots to `tree`, after it has emptied them.

    The walk returns through `..`, so that any depth needs the same few descriptors.
    """
    with closing(os.dup(top)) as here:
        # For each directory on the path: its inode, and its remaining subdirectories.
        levels = [(os.fstat(here).st_ino, _remove_files(here))]
        while levels[0][1]:
            if levels[-1][1]:
                with open_below(here, levels[-1][1][-1]) as child:
                    os.dup2(child, here, inheritable=False)
                levels.append((os.fstat(here).st_ino, _remove_files(here)))
                continue
            del levels[-1]
            return_to_parent(here, levels[-1][0])
            name = levels[-1][1].pop()
            if not _remove_if_empty(here, name):
                os.rename(name, uuid.uuid4().hex, src_dir_fd=here, dst_dir_fd=tree)


def _remove_files(directory: int) -> list[str]:
    """Returns the subdirectories."""
    if is_view(directory):
        os.setxattr(directory, _VIEW_MARK, _DELETE_VIEW)
    subdirectories = []
    with os.scandir(directory) as entries:
        for entry in entries:
            if entry.is_dir(follow_symlinks=False):
                subdirectories.append(entry.name)
                continue
            with contextlib.suppress(FileNotFoundError):  # it has expired meanwhile
                os.unlink(entry.name, dir_fd=directory)
    return subdirectories


def return_to_parent(here: int, inode: int) -> None:
    """Makes the descriptor `here` refer to its parent. Fails unless that is still the directory `inode`."""
    with closing(os.open("..", os.O_DIRECTORY, dir_fd=here)) as parent:
        os.dup2(parent, here, inheritable=False)
    if os.fstat(here).st_ino != inode:
        raise Failure(Code.ABORTED, "a program is moving directories in the volume; stop it")


def is_view(directory: int) -> bool:
    try:
        os.getxattr(directory, _VIEW_MARK)
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
        return False
    return True


def _remove_if_empty(parent: int, name: str) -> bool:
    """A directory with snapshots is not empty."""
    try:
        os.rmdir(name, dir_fd=parent)
    except OSError as error:
        if error.errno != errno.ENOTEMPTY:
            raise
        return False
    return True
