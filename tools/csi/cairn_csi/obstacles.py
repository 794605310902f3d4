"""Finds the settings of the cluster that would stop the removal of a volume halfway."""
import base64
import contextlib
import errno
import os
import shlex
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from .errors import Code, Failure
from .mounts import open_below

_ROOT_INODE = 1  # kRootInode of common/base/ids.h
# An MDS that is older than `cairn worm` answers with these words: to the cluster's key, and to a client key.
_NO_WORM = ("has no write-once directories", "the request needs the cluster's key")


def exact(row: Any, field: str) -> str:
    """A name in the JSON of cairn(1), even if it is not UTF-8."""
    return os.fsdecode(base64.b64decode(row.get(field + "_base64", "")) or row[field].encode())


def _word(text: str) -> str:
    """For a command in a message. Pods choose the names."""
    if text.isprintable():
        return shlex.quote(text)
    return "$'" + "".join(chr(b) if 0x2d <= b < 0x7b and b != 0x5c else f"\\x{b:02x}" for b in os.fsencode(text)) + "'"


def check_unlocked(path: str, snapshot: Any) -> None:
    """`snapshot` is a row of `cairn snapshot ls`."""
    if until := snapshot.get("locked_until"):
        name = exact(snapshot, "name")
        wait = "" if until == "forever" else f"wait until {until}, or "
        raise Failure(Code.FAILED_PRECONDITION, f"the snapshot {name!r} of {path!r} is locked; {wait}lift the lock "
                      f"with the cluster's key: cairn snapshot unlock {_word(path)} -- {_word(name)}")


def _refusal(path: str, cause: str, advice: str) -> Failure:
    return Failure(Code.FAILED_PRECONDITION, f"{path!r} {cause}, so the volume cannot be deleted; {advice}")


@dataclass
class Obstacles:
    """The MDS has no lists for a subtree, and scans all snapshots for each .snap. So lists of all are cheapest."""
    list_all: Callable[..., Any]  # runs a command of cairn(1) for the cluster, and returns its JSON
    root: int  # the open mount
    mount: str  # its path
    tree: str  # of the volume, from the mount, with a leading slash

    def check(self) -> list[str]:
        """Fails with the first obstacle. Returns the paths in the volume that have a schedule of snapshots."""
        self._check_writable()
        self._check_write_once()
        schedules = dict(self._inside(self.list_all("snapshot", "schedule", "ls")))
        for path, schedule in schedules.items():
            if schedule.get("lock_seconds"):
                raise _refusal(path, "has a schedule that takes locked snapshots",
                               f"end it with: cairn snapshot schedule rm {_word(path)}")
        for path, snapshot in self._inside(self.list_all("snapshot", "ls")):
            check_unlocked(path, snapshot)
        return list(schedules)

    def _inside(self, rows: Any) -> Iterator[tuple[str, Any]]:
        """The rows for paths below the tree, each with its path on the mount.

        A mount of a subdirectory may not know its own path. There, the rows of a copy of the tree match too.
        """
        in_subdirectory = os.fstat(self.root).st_ino != _ROOT_INODE
        for row in rows:
            above, _, rest = exact(row, "dir").partition(self.tree + "/")
            if rest and (in_subdirectory or not above):
                yield f"{self.mount}{self.tree}/{rest}", row

    def _check_writable(self) -> None:
        rows = self.list_all("readonly", "ls")
        paths = [path for path, _ in self._inside(rows)]
        # If a directory further up is read-only, the store does not open.
        paths += [self.mount + above for above in (self.tree, os.path.dirname(self.tree))
                  if any(row["dir"].endswith(above) for row in rows) and self._is_read_only(above)]
        if paths:
            raise _refusal(paths[0], "is read-only", f"lift that with: cairn readonly unset {_word(paths[0])}")

    def _is_read_only(self, directory: str) -> bool:
        """Listed paths begin at the filesystem's root, which may lie above the mount. So a match may be a namesake."""
        try:
            os.utime("." + directory, dir_fd=self.root)
        except OSError as error:
            return error.errno == errno.EROFS
        return False

    def _check_write_once(self) -> None:
        """Any entry counts: a file can be sealed during the removal, and empty_tree() cannot move a directory out."""
        try:
            rows = self.list_all("worm", "status")
        except Failure as failure:
            if any(words in str(failure) for words in _NO_WORM):
                return
            raise
        for path, _ in self._inside(rows):
            below = path.removeprefix(self.mount + "/")
            with contextlib.suppress(FileNotFoundError), open_below(self.root, below) as top, os.scandir(top) as names:
                if any(names):
                    raise _refusal(path, "is write-once and not empty",
                                   f"wait for the times in `cairn worm ls {_word(path)}`, or run `cairn worm release` "
                                   "on it with the cluster's key; then empty it")
