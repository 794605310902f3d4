"""Tells the controller which volumes a node has mounted, by read locks on their records."""
import contextlib
import fcntl
import logging
import os
import select
from typing import NoReturn

from . import mounts
from .errors import Code, Failure
from .locks import is_locked, set_lock
from .records import key_of_id
from .site import Site

_CHECK_MS = 1000


def _open_record(site: Site, volume_id: str) -> int:
    with (mounts.open_filesystem(site.mount) as (root, _), site.open_home(root) as home,
          mounts.open_below(home, "volumes") as volumes):
        return os.open(key_of_id(volume_id), os.O_NOFOLLOW, dir_fd=volumes)


def _byte(volume_id: str) -> int:
    """The id's random part. So the mount of a deleted volume does not guard a new one with the same name."""
    return int(volume_id.rpartition(".")[2], 16)


def check_unmounted(site: Site, volume_id: str) -> None:
    """Requires: the volume has a record."""
    with mounts.closing(_open_record(site, volume_id)) as record:
        if is_locked(record, _byte(volume_id), 1):
            path = f"{site.mount}/{site.directory}/volumes/{key_of_id(volume_id)}"
            raise Failure(Code.FAILED_PRECONDITION, "a node has mounted the volume, so nothing was deleted; to find "
                          f"the node, run with an admin key: cairn client files {path}")


class Guard:
    """Follows the mount table in a thread of its own, so that no call of the node waits for a lock."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._locks: dict[str, int] = {}  # the descriptor for each volume id, the oldest first
        self._failed: set[str] = set()  # the ids that the last pass could not lock

    def run(self) -> NoReturn:
        """Ends the process after an unexpected error. With strictlocks, a forgotten lock could stop the whole mount."""
        try:
            with open("/proc/self/mountinfo", "rb") as table:
                changes = select.poll()
                changes.register(table, select.POLLPRI)
                mounted = self._mounted()
                while True:
                    self._update(mounted)
                    if changes.poll(_CHECK_MS):
                        mounted = self._mounted()
        except Exception:
            logging.exception("the guard has failed, so the driver exits")
        os._exit(1)

    def _mounted(self) -> set[str]:
        roots = {mount.root for mount in mounts.table() if mount.is_cairn}
        ids = {os.path.basename(os.path.dirname(root)) for root in roots}
        return {id_ for id_ in ids if key_of_id(id_) and self._site.volume_path(id_) in roots}

    def _update(self, mounted: set[str]) -> None:
        for id_ in self._locks.keys() - mounted:
            self._release(id_)
        # A mount loses all its locks at once. With strictlocks, it then refuses changes until the files are closed.
        for id_, record in list(self._locks.items()):
            try:
                set_lock(record, fcntl.F_RDLCK, _byte(id_), 1)
                break  # the newer locks are intact too
            except OSError as error:
                logging.warning("the lock that guards the volume %s is lost: %s", id_, error)
                self._release(id_)
        known, self._failed = self._failed, set()
        for id_ in mounted - self._locks.keys():
            try:
                self._locks[id_] = _open_record(self._site, id_)
                set_lock(self._locks[id_], fcntl.F_RDLCK, _byte(id_), 1)
            except (Failure, OSError) as error:  # the mount or the volume is gone
                if id_ not in known:
                    logging.warning("cannot guard the volume %s: %s", id_, error)
                self._failed.add(id_)
                self._release(id_)

    def _release(self, id_: str) -> None:
        if id_ in self._locks:
            with contextlib.suppress(OSError):  # the descriptor is closed even so
                os.close(self._locks.pop(id_))
