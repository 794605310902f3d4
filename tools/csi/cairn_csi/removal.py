"""Removes a tree that pods have filled, and so cannot be trusted.

Each step names one entry of an open directory. So neither a symbolic link nor a mount leads out of the tree.
"""
import contextlib
import errno
import os
import uuid

from .mounts import open_below

_MAX_DEPTH = 16
_VIEW_MARK = "user.cairn.kind"  # kViewMark and kDeleteView of client/views/views.h
_DELETE_VIEW = b"delete"


def remove_tree(parent: int, name: str) -> None:
    """Also removes the views and the snapshots in the tree. An interrupted removal can be repeated."""
    with open_below(parent, name) as top:
        while _clear(top, top, 0):
            pass
    _remove_directory(parent, name)


def remove_snapshots(directory: int, prefix: str = "") -> None:
    with open_below(directory, ".snap") as snapshots:
        for name in os.listdir(snapshots):
            if name.startswith(prefix):
                # The list includes the snapshots of the directories above, which rmdir refuses.
                with contextlib.suppress(FileNotFoundError, PermissionError):
                    os.rmdir(name, dir_fd=snapshots)


def _clear(top: int, directory: int, depth: int) -> bool:
    """Returns whether it has moved deep directories to `top`. That bounds the stack and the open descriptors."""
    _delete_view(directory)
    moved = False
    with os.scandir(directory) as entries:
        for entry in entries:
            if not entry.is_dir(follow_symlinks=False):
                os.unlink(entry.name, dir_fd=directory)
            elif depth == _MAX_DEPTH:
                os.rename(entry.name, uuid.uuid4().hex, src_dir_fd=directory, dst_dir_fd=top)
                moved = True
            else:
                with open_below(directory, entry.name) as child:
                    moved |= _clear(top, child, depth + 1)
                _remove_directory(directory, entry.name)
    return moved


def _delete_view(directory: int) -> None:
    try:
        os.getxattr(directory, _VIEW_MARK)
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
    else:
        os.setxattr(directory, _VIEW_MARK, _DELETE_VIEW)


def _remove_directory(parent: int, name: str) -> None:
    try:
        os.rmdir(name, dir_fd=parent)
    except OSError as error:
        if error.errno != errno.ENOTEMPTY:
            raise
        with open_below(parent, name) as directory:
            remove_snapshots(directory)
        os.rmdir(name, dir_fd=parent)
