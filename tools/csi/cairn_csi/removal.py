"""Removes a tree that pods have filled, and so cannot be trusted.

Each step names one entry of an open directory. So neither a symbolic link nor a mount leads out of the tree.
"""
import contextlib
import errno
import os
import uuid
from collections.abc import Callable

from .mounts import open_below

_MAX_DEPTH = 16
_VIEW_MARK = "user.cairn.kind"  # kViewMark and kDeleteView of client/views/views.h
_DELETE_VIEW = b"delete"


def empty_tree(tree: int, remove_snapshots: Callable[[str], None]) -> None:
    """Also removes the views and the snapshots below `tree`. An interrupted removal can be repeated.

    `remove_snapshots` gets the name of a directory in `tree`. No pod can replace that with a symbolic link.
    """
    while names := os.listdir(tree):
        for name in names:
            with open_below(tree, name) as directory:
                _clear(tree, directory, 0)
            if not _remove_if_empty(tree, name):
                remove_snapshots(name)
                os.rmdir(name, dir_fd=tree)


def _clear(tree: int, directory: int, depth: int) -> None:
    """Moves directories with snapshots to `tree`. Also moves deep ones, to bound the stack and the open descriptors."""
    if is_view(directory):
        os.setxattr(directory, _VIEW_MARK, _DELETE_VIEW)
    with os.scandir(directory) as entries:
        for entry in entries:
            if not entry.is_dir(follow_symlinks=False):
                with contextlib.suppress(FileNotFoundError):  # it has expired meanwhile
                    os.unlink(entry.name, dir_fd=directory)
                continue
            if depth < _MAX_DEPTH:
                with open_below(directory, entry.name) as child:
                    _clear(tree, child, depth + 1)
                if _remove_if_empty(directory, entry.name):
                    continue
            os.rename(entry.name, uuid.uuid4().hex, src_dir_fd=directory, dst_dir_fd=tree)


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
