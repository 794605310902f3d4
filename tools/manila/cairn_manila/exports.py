"""The exports that the NFS servers must serve, and the servers' reports. ../README.md has the protocol and the format."""
import contextlib
import dataclasses
import errno
import fcntl
import json
import os
import time
from collections.abc import Iterator
from typing import Any

from cairn_csi.errors import Code, Failure
from cairn_csi.locks import is_locked, set_lock
from cairn_csi.mounts import closing
from cairn_csi.records import key_of_id

from .access import Rules, client_blocks

_ATTRIBUTE = "user.cairn.manila"
_FORMAT = 1
_SERIAL = ".serial"
_MOST_IDS = 65535
_MOST_BYTES = 60000  # an extended attribute holds 64 KiB
_POLL_SECONDS = 0.02


@dataclasses.dataclass
class Export:
    id: int  # file handles contain it
    tree: str
    rules: Rules


def _open(directory: int, name: str, flags: int = 0) -> contextlib.AbstractContextManager[int]:
    return closing(os.open(name, flags | os.O_NOFOLLOW, 0o600, dir_fd=directory))


def read_fields(file: int) -> dict[str, Any]:
    """Empty if nothing was written yet. Errors: ValueError, TypeError."""
    try:
        fields = dict(json.loads(os.getxattr(file, _ATTRIBUTE)))
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
        return {}
    if fields.pop("format", None) != _FORMAT:
        raise ValueError("unknown format")
    return fields


def write_fields(file: int, **fields: object) -> None:
    os.setxattr(file, _ATTRIBUTE, json.dumps({"format": _FORMAT, **fields}).encode())
    os.fsync(file)


class Exports:
    """The directory `exports`. A change is durable on return."""

    def __init__(self, directory: int) -> None:
        self._directory = directory

    def keys(self) -> list[str]:
        return sorted(name for name in os.listdir(self._directory) if name != _SERIAL)

    def read(self, key: str) -> Export | None:
        """The result is safe to put into Ganesha's configuration."""
        try:
            with _open(self._directory, key) as file:
                if not (fields := read_fields(file)):
                    return None
            export = Export(**fields)
            if key_of_id(export.tree) != key or export.id not in range(1, _MOST_IDS + 1):
                raise ValueError("wrong id")
            client_blocks(export.rules)
            return export
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ESTALE):
                raise
            return None
        except (ValueError, TypeError, LookupError) as error:
            raise Failure(Code.FAILED_PRECONDITION, f"the record exports/{key} cannot be read ({error}); run the release "
                          "that wrote it, or remove it and change an access rule of the share") from error

    def serial(self) -> int:
        with contextlib.suppress(FileNotFoundError), _open(self._directory, _SERIAL) as file:
            return int(read_fields(file).get("serial", 0))
        return 0

    def put(self, tree: str, rules: Rules) -> int:
        """Returns the serial number that includes the change."""
        if len(json.dumps(rules)) > _MOST_BYTES:
            raise Failure(Code.OUT_OF_RANGE, f"{len(rules)} access rules are too many; join addresses into networks")
        key = key_of_id(tree)
        with self._changing() as serial:
            old = self.read(key)
            export = Export(old.id if old else self._free_id(serial), tree, rules)
            with _open(self._directory, key, os.O_CREAT) as file:
                write_fields(file, **vars(export))
        return serial

    def remove(self, key: str) -> int:
        """Returns the serial number that includes the change."""
        with self._changing() as serial, contextlib.suppress(FileNotFoundError):
            os.unlink(key, dir_fd=self._directory)
            os.fsync(self._directory)
        return serial

    @contextlib.contextmanager
    def _changing(self) -> Iterator[int]:
        with _open(self._directory, _SERIAL, os.O_RDWR | os.O_CREAT) as file:
            set_lock(file, fcntl.F_WRLCK, 0, 0, wait=True)
            serial = self.serial() + 1
            yield serial
            is_locked(file, 0, 1)  # fails if the lock went with the mount's session
            write_fields(file, serial=serial)

    def _free_id(self, serial: int) -> int:
        """The search begins at the serial number, so that the id of a removed export is not soon used again."""
        used = set()
        for key in self.keys():
            with contextlib.suppress(Failure):  # no server serves a damaged record
                if export := self.read(key):
                    used.add(export.id)
        for number in range(serial, serial + _MOST_IDS):
            if (id_ := number % _MOST_IDS + 1) not in used:
                return id_
        raise Failure(Code.OUT_OF_RANGE, f"the backend has {_MOST_IDS} exports; delete shares, or add a backend")


def report(file: int, serial: int, failed: list[str]) -> None:
    """`file` is the server's file in `servers`. `failed` has the keys of the exports that it does not serve."""
    write_fields(file, serial=serial, failed=failed)


def await_servers(servers: int, serial: int, seconds: float) -> dict[str, list[str]]:
    """Waits until each running server has applied `serial`. Returns their failed exports, by the server's name."""
    end = time.monotonic() + seconds
    failed = {}
    for name in sorted(os.listdir(servers)):
        with contextlib.suppress(FileNotFoundError), _open(servers, name, os.O_RDWR) as file:
            while is_locked(file, 0, 1):
                if (fields := read_fields(file)).get("serial", -1) >= serial:
                    failed[name] = fields["failed"]
                    break
                if time.monotonic() > end:
                    raise Failure(Code.UNAVAILABLE, f"the NFS server {name} has not applied the change within {seconds:g} s; "
                                  "restart or stop `cairn-manila serve` there, and repeat the request")
                time.sleep(_POLL_SECONDS)
    return failed
