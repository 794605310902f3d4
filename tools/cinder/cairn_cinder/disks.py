"""The disks of one backend, in a directory of a mount. Uses no code of Cinder.

Each change is durable when its method returns. A killed method leaves the old disk or the whole new one, and can be
repeated. Methods wait while the cluster is down. Any thread may call them, but only one at a time for the same disk.
"""
from __future__ import annotations

import contextlib
import errno
import os
import pwd
import stat
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from . import files

# .snap also lists the snapshots of the directories above, which an administrator names.
_OWN = "cairn_cinder."
_MOMENT_OF_ALL = "cairn_cinder-group."
_QCOW_MAGIC = b"QFI\xfb"
_REMEDIES = {
    errno.ENOSPC: "see: cairn df",
    errno.EDQUOT: "a quota counts each volume and clone with its full size; see: cairn quota ls",
    errno.EACCES: "the driver's user must own the directory, and be in the ACL of each disk; see cairn-cinder(7)",
    errno.ENOTCONN: "the process of the mount has ended; mount Cairn again",
    errno.ENOTEMPTY: "remove the files and snapshots that Cinder did not make there; see: cairn snapshot ls",
}


class Failure(Exception):
    """The text names the file, the reason and the remedy."""


class Copy(NamedTuple):
    source: str
    name: str
    size: int


class Disks:
    def __init__(self, directory: str) -> None:
        self._directory = Path(directory)
        self._unmanaged = self._directory / "unmanaged"

    @contextlib.contextmanager
    def _mounted(self) -> Iterator[None]:
        """Without the mount, a removal would find its disk missing, and succeed. The descriptor prevents an unmount."""
        absent = Failure(f"{self._directory} is no directory on a mount of Cairn; mount Cairn, or correct cairn_directory")
        try:
            if not files.exists(self._directory):
                raise absent
            with files.opened(self._directory.resolve(), os.O_PATH | os.O_DIRECTORY) as fd:
                if not files.is_on_cairn(fd):
                    raise absent
                yield
        except OSError as error:
            remedy = _REMEDIES.get(error.errno or 0, f"see the log of the mount, or: cairn why {self._directory}")
            raise Failure(f"{error.filename}: {error.strerror}; {remedy}") from error

    def set_up(self) -> None:
        with self._mounted():
            user = os.geteuid()
            name = pwd.getpwuid(user).pw_name
            if self._directory.stat().st_uid != user:
                raise Failure(f"{self._directory} belongs to another user; run: chown {name} {self._directory}")
            if user and not files.default_acl_admits(self._directory, user):
                raise Failure(f"{self._directory} has no default ACL for {name}, so the driver would lose the disks that "
                              f"libvirt takes over; run: setfacl -d -m u:{name}:rw {self._directory}")
            self._unmanaged.mkdir(0o700, exist_ok=True)
            # With too weak a key, each clone would leave a snapshot. Another host may use the same probe meanwhile.
            probe = self._make_home(".probe") / ".snap" / (_OWN + "probe")
            try:
                with contextlib.suppress(FileExistsError):
                    probe.mkdir()
            except OSError as error:
                if error.errno != errno.ENOSPC:  # the backend must start, so that volumes can be deleted
                    raise
            with contextlib.suppress(FileNotFoundError):
                _remove_snapshot(probe)

    @contextlib.contextmanager
    def _creating(self, *names: str) -> Iterator[None]:
        """After a failure, removes the directories that are new. Cinder does not delete its failed temporary volumes."""
        with self._mounted():
            new = [name for name in names if not files.exists(self._directory / name)]
            try:
                yield
            except (Failure, OSError):
                for name in new:
                    self._remove(name)
                raise

    def space(self) -> tuple[int, int]:
        """Total and free bytes."""
        with self._mounted():
            status = os.statvfs(self._directory)
        return status.f_blocks * status.f_frsize, status.f_bavail * status.f_frsize

    def _disk(self, name: str) -> Path:
        return self._directory / name / "disk"

    def _existing(self, name: str) -> Path:
        if not files.exists(self._disk(name)):
            raise Failure(f"the disk {self._disk(name)} is missing; check cairn_directory, or delete the volume")
        return self._disk(name)

    def _frozen(self, name: str, snapshot: str) -> Path:
        for path in (self._directory / name / ".snap" / (_OWN + snapshot) / "disk", self._disk(snapshot)):
            if files.exists(path):
                return path
        raise Failure(f"{self._directory / name} has no snapshot {_OWN}{snapshot}; delete that snapshot in Cinder")

    def _make_home(self, name: str) -> Path:
        home = self._directory / name
        home.mkdir(0o711, exist_ok=True)
        home.chmod(0o711)  # QEMU must pass, whatever the umask or the default ACL
        return home

    def _begin(self, name: str) -> Path:
        draft = self._make_home(name) / "next"
        draft.unlink(missing_ok=True)
        draft.touch(0o660)
        draft.chmod(0o660)  # a default ACL may admit others
        return draft

    def _finish(self, name: str, size: int) -> None:
        disk = self._disk(name)
        draft = disk.with_name("next")
        files.grow(draft, size)
        files.sync(draft)
        _check_unused(disk)
        draft.rename(disk)
        files.sync(disk.parent)

    def _store(self, name: str, size: int, source: Path | None) -> None:
        draft = self._begin(name)
        try:
            if source:
                files.share_blocks(source, draft)
            self._finish(name, size)
        finally:
            draft.unlink(missing_ok=True)

    def create(self, name: str, size: int) -> None:
        with self._creating(name):
            self._store(name, size, None)

    def begin(self, name: str) -> str:
        """Returns the path of an empty file. Fill it; then finish() makes it the disk."""
        with self._mounted():
            return str(self._begin(name))

    def finish(self, name: str, size: int) -> None:
        with self._mounted():
            self._finish(name, size)

    def remove_draft(self, name: str) -> None:
        """Removes the file of begin(), unless it has become the disk."""
        with self._mounted():
            self._disk(name).with_name("next").unlink(missing_ok=True)

    def grow(self, name: str, size: int) -> str:
        """Makes the disk at least this large, and returns its path."""
        with self._mounted():
            files.grow(self._existing(name), size)
        return str(self._disk(name))

    def clone(self, copies: Sequence[Copy]) -> None:
        """All copies show the same moment, also while guests write."""
        with self._creating(*(copy.name for copy in copies)):
            for copy in copies:
                self._existing(copy.source)
            first = copies[0]
            alone = len(copies) == 1
            moment = Path(first.source, ".snap", _OWN + first.name) if alone else Path(".snap", _MOMENT_OF_ALL + first.name)
            # After a kill, the removal of the first copy finds the snapshot by this link.
            link = self._make_home(first.name) / "moment"
            self._end_moment(link)
            link.symlink_to(".." / moment)
            files.sync(link.parent)
            try:
                (self._directory / moment).mkdir()
                for source, name, size in copies:
                    self._store(name, size, self._directory / moment / ("" if alone else source) / "disk")
            finally:
                self._end_moment(link)

    def _end_moment(self, link: Path) -> None:
        if files.exists(link):
            _remove_snapshot(self._directory / link.readlink().relative_to(".."))
            link.unlink()

    def remove(self, name: str) -> None:
        with self._mounted():
            self._remove(name)

    def _remove(self, name: str) -> None:
        home = self._directory / name
        if not files.exists(home):
            return
        _check_unused(self._disk(name))
        self._end_moment(home / "moment")
        for snapshot in (home / ".snap").iterdir():
            if snapshot.name.startswith(_OWN):
                _remove_snapshot(snapshot)
        for file in ("next", "disk"):
            (home / file).unlink(missing_ok=True)
        home.rmdir()
        files.sync(self._directory.resolve())

    def take_snapshot(self, name: str, snapshot: str) -> None:
        with self._mounted():
            (self._existing(name).with_name(".snap") / (_OWN + snapshot)).mkdir(exist_ok=True)

    def remove_snapshot(self, name: str, snapshot: str) -> None:
        """Also for a snapshot that clone() has made as a disk of its own."""
        with self._mounted():
            _remove_snapshot(self._directory / name / ".snap" / (_OWN + snapshot))
            self._remove(snapshot)

    def restore(self, source: str, snapshot: str, name: str, size: int) -> None:
        """Makes the disk `name` from a snapshot. If that is `source` itself, all its snapshots stay."""
        with self._creating(name):
            self._store(name, size, self._frozen(source, snapshot))

    def offered(self) -> dict[str, int]:
        """The files that adopt() can take, with their sizes."""
        with self._mounted():
            found = {path.name: path.lstat() for path in self._unmanaged.iterdir()}
        return {file: status.st_size for file, status in found.items() if stat.S_ISREG(status.st_mode)}

    def check_offered(self, file: str) -> int:
        """Returns the size of a file that adopt() accepts."""
        size = self.offered().get(file)
        if size is None:
            raise Failure(f"there is no file {file!r} in {self._unmanaged}; move the raw image there, and give its name")
        path = self._unmanaged / file
        with self._mounted(), files.opened(path, os.O_RDONLY) as fd:
            _check_unused(path)
            if os.pread(fd, len(_QCOW_MAGIC), 0) == _QCOW_MAGIC:
                raise Failure(f"{path} is a qcow2 image, but volumes are raw; use: qemu-img convert -O raw")
        return size

    def adopt(self, file: str, name: str, size: int) -> None:
        """A copy, unlike a rename, gets the owner, the ACL and the pool of the backend."""
        self.check_offered(file)
        with self._creating(name):
            self._store(name, size, self._unmanaged / file)
        with self._mounted():
            (self._unmanaged / file).unlink()
            files.sync(self._unmanaged)

    def release(self, name: str) -> None:
        """Moves the disk to the files that adopt() can take."""
        with self._mounted():
            disk, target = self._disk(name), self._unmanaged / name
            if files.exists(disk):
                _check_unused(disk)
                if files.exists(target):
                    raise Failure(f"{target} exists already; rename that file")
                disk.rename(target)
                files.sync(self._unmanaged)
            self._remove(name)


def _check_unused(path: Path) -> None:
    if files.exists(path) and files.is_locked(path):
        raise Failure(f"{path} is in use; stop the program that this command shows: cairn client files {path}")


def _remove_snapshot(path: Path) -> None:
    if not files.exists(path):
        return
    try:
        path.rmdir()
    except PermissionError as error:
        raise Failure(f"cannot remove the snapshot {path}: it is locked (see: cairn snapshot ls), or the mount's key "
                      "lacks the role admin") from error
