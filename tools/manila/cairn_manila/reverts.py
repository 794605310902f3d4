"""Tells the snapshots that reverts have made from those of an administrator's rollbacks. ../README.md has the format."""
import contextlib
import os
from collections.abc import Iterator

from cairn_csi.mounts import open_below

from .exports import read_fields, write_fields


class Reverts:
    """`record` is the share's file in `volumes`, and `data` its directory. Requires: the share's lock is held."""

    def __init__(self, record: int, data: int) -> None:
        self._record = record
        self._data = data

    @contextlib.contextmanager
    def attempt(self) -> Iterator[None]:
        """Encloses one rollback. After a kill, the next call of own() finds its snapshot."""
        write_fields(self._record, own=self.own(), before=sorted(self._present()))
        try:
            yield
        finally:
            write_fields(self._record, own=self.own())

    def own(self) -> list[str]:
        """The snapshots that attempts have made, and that still exist."""
        note, present = read_fields(self._record), self._present()
        # A rollback makes at most one snapshot, and the names sort by time.
        new = sorted(present.difference(note.get("before", present)))[:1]
        return sorted(present.intersection(note.get("own", []))) + new

    def forget(self) -> None:
        """A later rollback in the same second can use the name of a removed snapshot again."""
        write_fields(self._record)

    def _present(self) -> set[str]:
        with open_below(self._data, ".snap") as snapshots:
            return {name for name in os.listdir(snapshots) if name.startswith("before-rollback-")}
