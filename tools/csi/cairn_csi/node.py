"""The Node service. Methods have the names of their calls. Its only lasting state is the kernel's mount table."""
import contextlib
import errno
import os
import threading
from collections.abc import Iterator

from . import messages as m, mounts, requests
from .errors import Code, Failure, require
from .site import Site


class _Turns:
    """Admits one call for each path. So repeated calls do not use up the threads while the cluster is down."""

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._paths: set[str] = set()

    @contextlib.contextmanager
    def take(self, path: str) -> Iterator[None]:
        with self._mutex:
            if path in self._paths:
                raise Failure(Code.ABORTED, f"another call is working on {path}; if this lasts, see: cairn status")
            self._paths.add(path)
        try:
            yield
        finally:
            with self._mutex:
                self._paths.remove(path)


def _mount_point(path: str) -> str:
    """The path as the mount table spells it. Does not touch its last component."""
    parent, name = os.path.split(path.rstrip("/"))
    if not os.path.isabs(parent) or name in (".", "..") or "\0" in path:
        raise Failure(Code.INVALID_ARGUMENT, f"{path!r} cannot be a mount point; give an absolute path")
    return os.path.join(os.path.realpath(parent), name)


def _flags(request: m.Publish) -> set[str]:
    access = request.access
    requests.check_access([access])
    assert access.mount and access.mode
    flags = {"nosuid", "nodev", *access.mount.flags} - {"rw"}
    if request.read_only or access.mode.value in (m.Mode.ONE_NODE_READS, m.Mode.ALL_READ):
        flags.add("ro")
    return flags


class Node:
    def __init__(self, site: Site, name: str) -> None:
        self._site = site
        self._name = name
        self._changes = _Turns()
        self._queries = _Turns()

    def NodeGetInfo(self, request: m.Empty) -> m.Id:
        return m.Id(self._name)

    def NodeGetCapabilities(self, request: m.Empty) -> m.Features:
        return m.Features([m.Feature(m.Number(feature)) for feature in m.NodeFeature])

    def NodePublishVolume(self, request: m.Publish) -> m.Empty:
        require(volume_id=request.volume_id, target_path=request.path)
        flags = _flags(request)
        target = _mount_point(request.path)
        with (self._changes.take(target), mounts.open_filesystem(self._site.mount) as (root, whole),
              mounts.closing(self._site.open_volume(root, request.volume_id)) as directory):
            if "ro" in whole.flags - flags:
                raise Failure(Code.FAILED_PRECONDITION, f"{whole.point} is read-only on this node; remount it with rw")
            if old := mounts.mount_at(target):
                if not self._shows(old, request.volume_id) or old.flags - whole.flags != flags - whole.flags:
                    raise Failure(Code.ALREADY_EXISTS, f"{target} has another volume or other options; unpublish it")
                if old.device == whole.device:
                    return m.Empty()
                mounts.unbind(target)  # it belongs to an earlier mount of the node, which may be dead
            with contextlib.suppress(FileExistsError):
                os.mkdir(target, 0)
            mounts.bind(directory, target, flags)
        return m.Empty()

    def NodeUnpublishVolume(self, request: m.Published) -> m.Empty:
        require(volume_id=request.volume_id, target_path=request.path)
        target = _mount_point(request.path)
        with self._changes.take(target):
            while mount := mounts.mount_at(target):
                # The directory of a static volume may have been renamed, so its path is not compared.
                if not mount.is_cairn or mount.root == "/":
                    raise Failure(Code.FAILED_PRECONDITION, f"the mount at {target} is not a volume; unmount it by hand")
                mounts.unbind(target)
            with contextlib.suppress(FileNotFoundError):
                os.rmdir(target)
        return m.Empty()

    def NodeGetVolumeStats(self, request: m.Published) -> m.Stats:
        require(volume_id=request.volume_id, volume_path=request.path)
        mount = mounts.mount_at(_mount_point(request.path)) if os.path.isabs(request.path) else None
        if not mount or not self._shows(mount, request.volume_id):
            raise Failure(Code.NOT_FOUND, f"the volume {request.volume_id!r} is not mounted at {request.path!r}")
        try:
            with self._queries.take(mount.point):
                s = os.statvfs(mount.point)
        except OSError as error:
            if error.errno != errno.ENOTCONN:
                raise
            # The kubelet drops an answer without usage.
            return m.Stats([m.Usage(unit=m.Unit.BYTES)], m.Condition(
                True, f"the node's mount has ended; mount {self._site.mount} again, then delete the pod"))
        block = s.f_frsize
        return m.Stats([m.Usage(s.f_bavail * block, s.f_blocks * block, (s.f_blocks - s.f_bfree) * block, m.Unit.BYTES),
                        m.Usage(s.f_favail, s.f_files, s.f_files - s.f_ffree, m.Unit.INODES)],
                       m.Condition(False, "the volume is mounted"))

    def _shows(self, mount: mounts.Mount, volume_id: str) -> bool:
        return mount.is_cairn and mount.root == self._site.volume_path(volume_id)
