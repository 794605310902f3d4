"""The operations of the helper. A share is a volume of the store, and Manila's id of its instance is the key.

Each operation can be repeated after a kill, and waits for the locks that it needs.
"""
import contextlib
import dataclasses
import json
import os
import re
import time
from collections.abc import Callable
from typing import Any

from cairn_csi.errors import Code, Failure
from cairn_csi.mounts import closing, open_below
from cairn_csi.records import Record, Records, new_id
from cairn_csi.site import Site
from cairn_csi.store import Store

from .access import Rules, client_blocks
from .exports import Exports, await_servers
from .reverts import Reverts

OPERATIONS = ("capacity", "create", "delete", "resize", "set_access", "snapshot", "delete_snapshot", "revert", "manage",
              "unmanage", "usage", "missing", "has_snapshot")
_GIB = 1 << 30


def _checked(name: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,127}", name):
        raise Failure(Code.INVALID_ARGUMENT, f"{name!r} is no valid name; use up to 128 letters, digits and _.-")
    return name


def _bytes(gib: int) -> int:
    if not isinstance(gib, int) or not 0 < gib < 1 << 33:
        raise Failure(Code.INVALID_ARGUMENT, f"the size is {gib!r}; give a number of GiB from 1 to {(1 << 33) - 1}")
    return gib * _GIB


class Shares(Store):
    """Serves one call. `check_caller` raises if the caller has ended."""

    def __init__(self, site: Site, stack: contextlib.ExitStack, wait_seconds: float, check_caller: Callable[[], None]) -> None:
        super().__init__(site, stack)
        self._exports = Exports(self.subdirectory("exports"))
        self._reports = self.subdirectory("servers")
        self._unmanaged = self.subdirectory("unmanaged")
        self._wait_seconds = wait_seconds
        self._check_caller = check_caller

    def capacity(self, pools: list[str]) -> dict[str, tuple[int, int]]:
        """The total and the free bytes of each pool. Without `pools`, those of the directory's pool."""
        known = {each["name"]: (each["bytes_total"], each["bytes_free"]) for each in self._ask_cluster("df")["pools"]}
        for pool in pools:
            if pool not in known:
                raise Failure(Code.INVALID_ARGUMENT, f"there is no pool {pool!r}; set cairn_pools to some of: {', '.join(known)}")
        return {pool: known[pool] for pool in pools or [self._pool_of(self._path)]}

    def create(self, share: str, gib: int, pool: str, snapshot: str = "") -> None:
        volume = Record(new_id(share), _bytes(gib), pool)
        if old := self._take(self.volumes, share):
            if old.ready:
                return
            self.remove_volume(old)
        if snapshot:
            source = self._take_ready(self.snapshots, snapshot, shared=True)
            if source.pool != pool:
                raise Failure(Code.INVALID_ARGUMENT, f"the snapshot {snapshot} is in the pool {source.pool}, and a share from it "
                              f"cannot be in {pool}; use the share type of its source")
            volume.from_snapshot = source.id
        self.make_volume(volume)

    def delete(self, share: str) -> None:
        if volume := self._take(self.volumes, share):
            self._withdraw(share)
            self.remove_volume(volume)

    def resize(self, share: str, gib: int, shrink: bool) -> None:
        volume = self._take_ready(self.volumes, share)
        if shrink and (used := self._counted_quota(volume)["used"]) > _bytes(gib):
            raise Failure(Code.OUT_OF_RANGE, f"the share {share} holds {used} bytes, which is more than {gib} GiB; "
                          "remove files first")
        self.resize_volume(volume, _bytes(gib))

    def set_access(self, share: str, rules: Rules) -> None:
        """The rules are in force on all running servers when it returns. After a failure, no rule is added."""
        client_blocks(rules)
        volume = self._take(self.volumes, share)
        old = self._exports.read(share)
        if not rules and not old:
            self._withdraw(share)  # the servers may have missed the removal of the record
            return
        tree = old.tree if old and not rules else self._ready(self.volumes, share, volume).id
        kept = [rule for rule in rules if old and rule in old.rules]
        self.check_locks()
        try:
            servers = await_servers(self._reports, self._exports.put(tree, rules), self._wait_seconds)
            if kept != rules and not servers:
                raise Failure(Code.UNAVAILABLE, f"no NFS server runs for {os.path.dirname(self._path)}; "
                              "start `cairn-manila serve`, and add the rule again")
            if rules and (names := [name for name, failed in servers.items() if share in failed]):
                raise Failure(Code.UNAVAILABLE, f"the NFS server {names[0]} cannot export the share {share}; "
                              "see the log of `cairn-manila serve` there")
        except Failure:
            self._exports.put(tree, kept)  # Manila takes a rule in error for absent
            raise

    def snapshot(self, share: str, snapshot: str) -> None:
        volume = self._take_ready(self.volumes, share)
        if old := self._take(self.snapshots, snapshot):
            if old.ready:
                return
            self.remove_snapshot(old)
        self.make_snapshot(Record(new_id(snapshot), volume.size, volume.pool, from_volume=volume.id))

    def delete_snapshot(self, snapshot: str) -> None:
        if record := self._take(self.snapshots, snapshot):
            self.remove_snapshot(record)

    def has_snapshot(self, snapshot: str) -> bool:
        return bool(self._take(self.snapshots, snapshot, shared=True))

    def revert(self, share: str, snapshot: str) -> None:
        """The share gets the size of the snapshot, as in Manila's database."""
        volume = self._take_ready(self.volumes, share)
        source = self._take_ready(self.snapshots, snapshot, shared=True)
        if source.from_volume != volume.id:
            raise Failure(Code.INVALID_ARGUMENT, f"{snapshot} is no snapshot of the share {share}; choose one of its own")
        record = self._stack.enter_context(closing(os.open(share, os.O_NOFOLLOW, dir_fd=self.subdirectory("volumes"))))
        reverts = Reverts(record, self.open_data(volume))
        # The snapshot can hold more than its size; see LIMITS in cairn-quota(7).
        self._set_quota(dataclasses.replace(volume, size=max(volume.size, 2 * source.size)))
        try:
            with reverts.attempt():
                self._cairn("snapshot", "rollback", self._data_path(volume), source.id)
        except Failure:
            self._set_quota(volume)
            raise
        own = reverts.own()  # Manila does not know these snapshots, so they would hold space for good
        self._remove_snapshots(volume.id + "/data", lambda name: name in own)
        reverts.forget()
        self.resize_volume(volume, source.size)

    def manage(self, share: str, name: str, pool: str) -> int:
        """Takes the directory unmanaged/NAME. Returns its size in GiB: its quota or its usage, whichever is larger."""
        volume = self._take(self.volumes, share)
        if not volume or not self._has_data(volume):
            path = self._unmanaged_path(_checked(name))
            try:
                self._stack.enter_context(open_below(self._unmanaged, name))
            except (FileNotFoundError, NotADirectoryError) as error:
                raise Failure(Code.NOT_FOUND, f"{path} is no directory; move the files there, or correct the path") from error
            if (found := self._pool_of(path)) != pool:
                raise Failure(Code.INVALID_ARGUMENT, f"{path} is in the pool {found}, not in {pool}; end the host with #{found}")
            # Ready from the start, because the remains of a record that is not ready may be removed.
            volume = volume or Record(new_id(share), 0, pool, time_ns=time.time_ns(), ready=True)
            self.volumes.write(volume)
            with contextlib.suppress(FileExistsError):
                os.mkdir(volume.id, 0o700, dir_fd=self._trees)
            os.rename(name, volume.id + "/data", src_dir_fd=self._unmanaged, dst_dir_fd=self._trees)
        self._cairn("quota", "set", self._data_path(volume), "--inodes", "none")  # starts a count, and keeps the size
        quota = self._counted_quota(volume)
        gib: int = -(-max(quota["hard"] or 1, quota["used"]) // _GIB)
        self.resize_volume(volume, gib * _GIB)
        return gib

    def unmanage(self, share: str) -> None:
        """Ends the export, and moves the files to unmanaged/SHARE, also those that an interrupted deletion has left."""
        if volume := self._take(self.volumes, share):
            self._withdraw(share)
            if self._has_data(volume):
                os.rename(volume.id + "/data", share, src_dir_fd=self._trees, dst_dir_fd=self._unmanaged)
                os.fsync(self._unmanaged)
            self.remove_volume(volume)

    def usage(self, shares: list[str]) -> dict[str, int]:
        """In bytes. Leaves out the shares that are missing."""
        used = {}
        for share in shares:
            with contextlib.suppress(FileNotFoundError, NotADirectoryError, Failure):
                volume = self._ready(self.volumes, share, self.volumes.read(_checked(share)))
                with open_below(self._trees, volume.id + "/data") as data:
                    space = os.statvfs(data)
                used[share] = (space.f_blocks - space.f_bfree) * space.f_frsize
        return used

    def missing(self, shares: list[str]) -> list[str]:
        return sorted(set(shares) - set(self.usage(shares)))

    def _take(self, records: Records, key: str, shared: bool = False) -> Record | None:
        self.lock(records, _checked(key), shared, wait=True)
        self._check_caller()  # a killed manila-share has a successor, whose calls may have come first
        return records.read(key)

    def _take_ready(self, records: Records, key: str, shared: bool = False) -> Record:
        return self._ready(records, key, self._take(records, key, shared))

    def _ready(self, records: Records, key: str, record: Record | None) -> Record:
        if not record or not record.ready:
            kind = "share" if records is self.volumes else "snapshot"
            raise Failure(Code.NOT_FOUND, f"the {kind} {key} is missing or incomplete in {os.path.dirname(self._path)}; "
                          "check that cairn_helper names the right directory, or delete it in Manila")
        return record

    def _withdraw(self, share: str) -> None:
        self.check_locks()
        await_servers(self._reports, self._exports.remove(share), self._wait_seconds)

    def _has_data(self, volume: Record) -> bool:
        with contextlib.suppress(FileNotFoundError), open_below(self._trees, volume.id + "/data"):
            return True
        return False

    def _unmanaged_path(self, name: str) -> str:
        return f"{os.path.dirname(self._path)}/unmanaged/{name}"

    def _pool_of(self, path: str) -> str:
        return str(json.loads(self._cairn("layout", "get", path, "--json"))["pool"])

    def _counted_quota(self, volume: Record) -> Any:
        """The fields "hard" and "used", in bytes. Waits for the count of a new quota, which ends by itself."""
        path = self._data_path(volume)
        while True:
            rows = json.loads(self._cairn("quota", "ls", path, "--json"))
            own = [row for row in rows if row["dir"].endswith(volume.id + "/data")]
            if not own:
                raise Failure(Code.FAILED_PRECONDITION, f"the share has lost its quota; run: cairn quota set {path} "
                              f"--size {volume.size}")
            if not own[0]["counting"]:
                return own[0]["bytes"]
            time.sleep(0.2)
