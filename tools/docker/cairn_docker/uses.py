"""Which hosts use which volumes. ../README.md describes the format.

Invariant: a use is on its host's disk before it is in the cluster, and leaves that disk last. So a host can always
withdraw its own uses, and never needs to judge those of another host.
"""
import hashlib
import threading
import time
from pathlib import Path
from typing import NamedTuple

from cairn_csi.errors import Code, Failure
from cairn_csi.store import Store

from .sets import NameSet


class Use(NamedTuple):
    """One call of Mount."""
    volume: str
    host: str
    boot: str
    caller: str
    serial: str

    def __str__(self) -> str:
        return ",".join(self)


def _parse(name: str) -> Use:
    fields = name.split(",")
    if len(fields) != len(Use._fields):
        raise Failure(Code.FAILED_PRECONDITION, f"the file uses/{name} has an unknown format; remove it, "
                      "or run the release that wrote it")
    return Use(*fields)


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:16]


class ClusterUses:
    """The uses of all hosts. Lives as long as its store."""

    def __init__(self, store: Store) -> None:
        self.names = NameSet(store.subdirectory("uses"))

    def hosts(self, volume: str) -> list[str]:
        return sorted({_parse(name).host for name in self.names.read() if name.startswith(volume + ",")})

    def release(self, host: str, volume: str | None) -> list[str]:
        """Returns the volumes that the host used."""
        uses = [use for use in map(_parse, self.names.read()) if use.host == host and volume in (None, use.volume)]
        self.names.discard(map(str, uses))
        return sorted({use.volume for use in uses})


class HostUses:
    """The uses of this host, on its own disk. Thread-safe."""

    def __init__(self, host: str, active: NameSet, ended: NameSet) -> None:
        self._host = host
        self._boot = _digest(Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii"))
        self._active = active
        self._ended = ended
        self._mutex = threading.Lock()
        for use in map(_parse, active.read()):
            # With another host name, this disk may be a copy of a host that still runs.
            if use.boot != self._boot and use.host == host:
                self.end(use)

    def begin(self, volume: str, caller: str) -> Use:
        with self._mutex:
            use = Use(volume, self._host, self._boot, _digest(caller), f"{time.monotonic_ns():016x}")
            self._active.add([str(use)])
        return use

    def end(self, use: Use) -> None:
        self._active.move(str(use), self._ended)

    def abandon(self, use: Use) -> None:
        """For a Mount that has failed for the engine, which may or may not send Unmount.

        If the caller has another use, this one stays, so that such an Unmount does not end the other.
        """
        with self._mutex:
            uses = self._of_caller(use.volume, use.caller)
            if use not in uses:  # the Unmount came first, and the Mount may have reached the cluster after it
                self._ended.add([str(use)])
            elif uses == [use]:
                self.end(use)

    def end_newest(self, volume: str, caller: str) -> None:
        """An administrator may have released the older uses of this caller."""
        with self._mutex:
            if uses := self._of_caller(volume, _digest(caller)):
                self.end(max(uses, key=lambda use: use.serial))

    def withdraw_ended(self, store: Store) -> None:
        if ended := self._ended.read():
            ClusterUses(store).names.discard(ended)
            self._ended.discard(ended)

    def _of_caller(self, volume: str, digest: str) -> list[Use]:
        wanted = (volume, self._boot, digest)
        return [use for use in map(_parse, self._active.read()) if (use.volume, use.boot, use.caller) == wanted]
