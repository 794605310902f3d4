"""Makes and removes volumes and snapshots.

Invariant: a record is written before its directory or snapshot is made, and removed after it. It is ready only while
that is whole. So the repetition of an interrupted call finds a record that is not ready, and removes what it names.
"""
import contextlib
import errno
import fcntl
import hashlib
import json
import logging
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

from . import disks
from .errors import Code, Failure
from .locks import set_lock
from .mounts import closing, open_below, open_filesystem
from .obstacles import Obstacles, check_unlocked, exact
from .protection import check_directory, check_unprotected
from .records import Record, Records
from .removal import empty_tree
from .rules import rule_commands, trash_commands
from .site import Site

_FOR_CLONE = "for_clone."  # begins the name of a temporary snapshot, and no id of a snapshot


class Store:
    """Serves one call, and holds that call's locks. A change requires the locks of its record and of its source."""

    def __init__(self, site: Site, stack: contextlib.ExitStack) -> None:
        root, mount = stack.enter_context(open_filesystem(site.mount))
        with contextlib.suppress(FileExistsError):
            os.mkdir(site.directory, 0o700, dir_fd=root)
        self._stack = stack
        self._home = stack.enter_context(site.open_home(root))
        self.volumes = Records("volume", self.subdirectory("volumes"), self.check_locks)
        self.snapshots = Records("snapshot", self.subdirectory("snapshots"), self.check_locks)
        self._site = site
        self._root = root
        self._servers = mount.source.partition(":/")[0]
        self._trees = self.subdirectory("trees")
        self._path = f"{site.mount}/{site.directory}/trees"  # only for cairn(1), which refuses an unmounted path
        self._locks = stack.enter_context(closing(os.open("locks", os.O_RDWR | os.O_CREAT, 0o600, dir_fd=self._home)))
        # A close would unlock in the background, which can be too late for the caller's next call.
        stack.callback(set_lock, self._locks, fcntl.F_UNLCK, 0, 0)

    def subdirectory(self, name: str) -> int:
        """Makes it if it is missing. The descriptor is closed with the store."""
        with contextlib.suppress(FileExistsError):
            os.mkdir(name, 0o700, dir_fd=self._home)
        return self._stack.enter_context(open_below(self._home, name))

    def open_data(self, volume: Record) -> int:
        """The directory with the volume's files. The descriptor is closed with the store."""
        return self._stack.enter_context(open_below(self._trees, volume.id + "/data"))

    def lock(self, records: Records, key: str, shared: bool = False, wait: bool = False) -> None:
        offset = int.from_bytes(hashlib.sha256(f"{records.kind}/{key}".encode()).digest()[:7], "big")
        try:
            set_lock(self._locks, fcntl.F_RDLCK if shared else fcntl.F_WRLCK, offset, 1, wait)
        except BlockingIOError as error:
            raise Failure(Code.ABORTED, f"another call is working on the {records.kind} {key}; try again") from error

    def check_locks(self) -> None:
        """Fails with EIO if the locks went with the mount's session: another controller may have replaced the record."""
        os.lockf(self._locks, os.F_TEST, 1)

    def free_bytes(self, pool: str) -> int:
        """Of the pool that volumes get by default, if `pool` is empty."""
        pool = pool or json.loads(self._cairn("layout", "get", self._path, "--json"))["pool"]
        report = self._ask_cluster("df")
        free: dict[str, int] = {each["name"]: each["bytes_free"] for each in report["pools"]}
        if pool not in free:
            raise Failure(Code.INVALID_ARGUMENT, f"there is no pool {pool!r}; the pools are: {', '.join(free)}")
        return free[pool]

    def make_volume(self, volume: Record, prepare: Callable[[], None] = lambda: None) -> None:
        """`prepare` runs when the files exist, before the volume is ready."""
        if volume.block:
            # Only the deletion would use the key. So a key that cannot delete, such as a confined one, must fail here.
            self._ask_cluster("readonly", "ls")
        self.volumes.write(volume)
        try:
            os.mkdir(volume.id, 0o700, dir_fd=self._trees)
            self._fill(volume)
            prepare()
            if volume.block:
                self._grow_disk(volume, 0 if volume.from_volume or volume.from_snapshot else os.O_CREAT)
            else:
                self._set_quota(volume, "--inodes", str(volume.inodes or "none"))
            for words in rule_commands(volume.rules, f"{self._path}/{volume.id}", 0 if volume.block else volume.size):
                self._cairn(*words)
        except (Failure, OSError):
            self.remove_volume(volume)
            raise
        volume.ready, volume.time_ns = True, time.time_ns()
        self.volumes.write(volume)

    def resize_volume(self, volume: Record, size: int) -> None:
        volume.size = size
        if volume.block:
            self._grow_disk(volume)
        else:
            self._set_quota(volume)
            for words in trash_commands(volume.rules, f"{self._path}/{volume.id}", size):
                self._cairn(*words)
        self.volumes.write(volume)

    def remove_volume(self, volume: Record, check_unused: Callable[[], None] = lambda: None) -> None:
        """If anything in the volume is protected, or a node uses its disk, fails and leaves the volume whole."""
        data = self._data_path(volume)
        check_unused()
        scheduled = self._check_removable(volume)
        check_unused()  # the search for protected files can take minutes
        if volume.block and volume.ready:
            with contextlib.suppress(FileNotFoundError), disks.unused(self.open_data(volume), data):
                volume.ready = False
                self.volumes.write(volume)
        if data in scheduled:
            self._cairn("snapshot", "schedule", "rm", data)  # a new snapshot could stop the removal of the directory
        try:
            self._remove_volume(volume)
        except OSError as error:
            if error.errno in (errno.EPERM, errno.EROFS, errno.EXDEV):
                self._check_removable(volume)  # names a protection that was set meanwhile
            if error.errno == errno.EXDEV:
                raise Failure(Code.FAILED_PRECONDITION,
                              f"{data!r} is partly deleted, but a key's directory in it has snapshots; "
                              "remove those with `cairn snapshot rm`, and repeat the call") from error
            raise

    def make_snapshot(self, snapshot: Record) -> None:
        self.snapshots.write(snapshot)
        try:
            self._cairn("snapshot", "create", f"{self._path}/{snapshot.from_volume}", snapshot.id)
        except (Failure, OSError):
            self.remove_snapshot(snapshot)
            raise
        snapshot.ready, snapshot.time_ns = True, time.time_ns()
        self.snapshots.write(snapshot)

    def remove_snapshot(self, snapshot: Record) -> None:
        if snapshot.ready:
            # An administrator may have removed the snapshot, and the tree has then gone with its volume.
            with contextlib.suppress(FileNotFoundError), open_below(self._trees, snapshot.from_volume):
                path = f"{self._path}/{snapshot.from_volume}"
                for each in json.loads(self._cairn("snapshot", "ls", "--json", path)):
                    if each["name"] == snapshot.id:
                        check_unlocked(path, each)
        snapshot.ready = False
        self.snapshots.write(snapshot)
        self._drop_snapshot(snapshot.from_volume, snapshot.id)
        self.snapshots.remove(snapshot)

    def _check_removable(self, volume: Record) -> list[str]:
        """Returns the result of Obstacles.check(). Needs no key for a volume that was never ready."""
        scheduled = []
        if volume.time_ns:  # before the flags, because a sealed file looks immutable
            tree = f"/{self._site.directory}/trees/{volume.id}"
            scheduled = Obstacles(self._ask_cluster, self._root, self._site.mount, tree).check()
        with contextlib.suppress(FileNotFoundError), open_below(self._trees, volume.id) as top:
            for name in ("trees", "volumes"):
                with open_below(self._home, name) as above:
                    check_directory(above, f"{os.path.dirname(self._path)}/{name}")
            check_unprotected(top, f"{self._path}/{volume.id}")
        return scheduled

    def _remove_volume(self, volume: Record) -> None:
        volume.ready = False
        self.volumes.write(volume)
        if volume.from_volume:
            self._drop_snapshot(volume.from_volume, _FOR_CLONE + volume.id)
        with contextlib.ExitStack() as stack:
            try:
                tree = stack.enter_context(open_below(self._trees, volume.id))
            except FileNotFoundError:
                pass
            else:
                self._remove_snapshots(volume.id, lambda name: name.startswith(_FOR_CLONE))
                empty_tree(tree, lambda name: self._remove_snapshots(f"{volume.id}/{name}", lambda _: True))
        self._remove_if_unused(volume.id)
        self.volumes.remove(volume)

    def _fill(self, volume: Record) -> None:
        if volume.from_snapshot:
            self._clone(self.snapshots.get(volume.from_snapshot).from_volume, volume.from_snapshot, volume.id)
        elif volume.from_volume:
            name = _FOR_CLONE + volume.id
            self._cairn("snapshot", "create", f"{self._path}/{volume.from_volume}", name)
            self._clone(volume.from_volume, name, volume.id)
            self._drop_snapshot(volume.from_volume, name)
        else:
            data = volume.id + "/data"
            os.mkdir(data, dir_fd=self._trees)
            os.chmod(data, 0o777, dir_fd=self._trees)  # a pod may run as any user
            if volume.pool:
                self._cairn("layout", "set", f"{self._path}/{data}", "--pool=" + volume.pool)

    def _clone(self, source: str, snapshot: str, tree: str) -> None:
        # The copy grows inside the new tree, so remove_volume() finds the remains of a killed command.
        self._cairn("snapshot", "clone", f"{self._path}/{source}@{snapshot}", f"{self._path}/{tree}/copy")
        os.rename(tree + "/copy/data", tree + "/data", src_dir_fd=self._trees, dst_dir_fd=self._trees)
        os.rmdir(tree + "/copy", dir_fd=self._trees)

    def _data_path(self, volume: Record) -> str:
        return f"{self._path}/{volume.id}/data"

    def _grow_disk(self, volume: Record, flags: int = 0) -> None:
        with disks.open_disk(self.open_data(volume), os.O_RDWR | flags) as disk:
            volume.size = disks.grow(disk, volume.size)

    def _set_quota(self, volume: Record, *more: str) -> None:
        self._cairn("quota", "set", self._data_path(volume), "--size", str(volume.size or "none"), *more)

    def _drop_snapshot(self, tree: str, name: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            self._remove_snapshots(tree, lambda each: each == name)
        if not os.access(tree + "/data", os.F_OK, dir_fd=self._trees):  # a tree in use may be read-only
            self._remove_if_unused(tree)

    def _remove_snapshots(self, directory: str, wanted: Callable[[str], bool]) -> None:
        """Falls back on the driver's key, because the mount's key may lack the right."""
        refused = False
        with open_below(self._trees, directory + "/.snap") as snapshots:
            for name in filter(wanted, os.listdir(snapshots)):
                try:
                    os.rmdir(name, dir_fd=snapshots)
                except (FileNotFoundError, PermissionError):
                    refused = True
        if not refused:
            return
        path = f"{self._path}/{directory}"
        # Unlike .snap, this list lacks the snapshots of the directories above.
        names = {exact(each, "name") for each in json.loads(self._cairn("snapshot", "ls", path, "--json"))}
        for name in filter(wanted, names):
            self._cairn("snapshot", "rm", path, operand=name)

    def _remove_if_unused(self, tree: str) -> None:
        """Needs no lock: the MDS refuses while the tree has data or snapshots."""
        try:
            os.rmdir(tree, dir_fd=self._trees)
        except OSError as error:
            if error.errno not in (errno.ENOTEMPTY, errno.ENOENT):
                raise

    def _ask_cluster(self, *words: str) -> Any:
        return json.loads(self._cairn(*words, "--json", "--cluster", self._servers))

    def _cairn(self, *words: str, operand: str = "") -> str:
        """`operand` may look like an option."""
        key = ["--key", self._site.key] if self._site.key else []
        command = [self._site.program, *words, *key, *(["--", operand] if operand else [])]
        # The command inherits the locks. If it outlives a killed driver, the next driver does not work beside it.
        done = subprocess.run(command, pass_fds=[self._locks], stdin=subprocess.DEVNULL,
                              capture_output=True, encoding="utf-8", errors="replace", check=False)
        remarks = done.stderr.strip()
        if done.returncode != 0:
            raise Failure(Code.UNAVAILABLE, remarks or f"cairn {' '.join(words)} ended with status {done.returncode}")
        if remarks:
            logging.warning("%s", remarks)
        return done.stdout


@contextlib.contextmanager
def open_store(site: Site) -> Iterator[Store]:
    with contextlib.ExitStack() as stack:
        yield Store(site, stack)
