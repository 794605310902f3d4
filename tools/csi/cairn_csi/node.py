"""The Node service. Methods have the names of their calls. Its only lasting state is in the kernel."""
import contextlib
import errno
import os
import stat

from . import messages as m, mounts, requests
from .devices import Devices, bound_name
from .errors import Code, Failure, require
from .site import Site
from .turns import Turns


def _mount_point(path: str) -> str:
    """The path as the mount table spells it. Does not touch its last component."""
    parent, name = os.path.split(path.rstrip("/"))
    if not os.path.isabs(parent) or name in (".", "..") or "\0" in path:
        raise Failure(Code.INVALID_ARGUMENT, f"{path!r} cannot be a mount point; give an absolute path")
    return os.path.join(os.path.realpath(parent), name)


def _flags(request: m.Publish) -> set[str]:
    access = request.access
    requests.check_access([access])
    assert access.mode
    flags = {"nosuid", "nodev", *(access.mount.flags if access.mount else [])} - {"rw"}
    if request.read_only or access.mode.value in (m.Mode.ONE_NODE_READS, m.Mode.ALL_READ):
        flags.add("ro")
    return flags


def _remove_target(target: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        status = os.lstat(target)
        if stat.S_ISREG(status.st_mode) and status.st_size == 0:
            os.unlink(target)
        else:
            os.rmdir(target)


class Node:
    def __init__(self, site: Site, name: str, devices: Devices) -> None:
        self._site = site
        self._name = name
        self._devices = devices
        self._changes = Turns()
        self._queries = Turns()

    def NodeGetInfo(self, request: m.Empty) -> m.Id:
        return m.Id(self._name)

    def NodeGetCapabilities(self, request: m.Empty) -> m.Features:
        return m.Features([m.Feature(m.Number(feature)) for feature in m.NodeFeature])

    def NodePublishVolume(self, request: m.Publish) -> m.Empty:
        require(volume_id=request.volume_id, target_path=request.path)
        flags, block = _flags(request), bool(request.access.block)
        target = _mount_point(request.path)
        if not block and not os.path.isdir(parent := os.path.dirname(target)):
            raise Failure(Code.INVALID_ARGUMENT, f"the driver does not see {parent}; check the kubelet's directory "
                          "in node.yaml, or stage_publish_base_dir in Nomad's job")
        with (self._changes.take(target), mounts.open_filesystem(self._site.mount) as (root, whole),
              mounts.closing(self._site.open_volume(root, request.volume_id, block)) as directory):
            if "ro" in whole.flags - flags:
                raise Failure(Code.FAILED_PRECONDITION, f"{whole.point} is read-only on this node; remount it with rw")
            if block:
                exclusive = request.access.mode in (m.Number(m.Mode.ONE_NODE_WRITES), m.Number(m.Mode.ONE_NODE_READS))
                self._devices.publish(root, request.volume_id, target, "ro" in flags, exclusive)
                return m.Empty()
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
                if bound_name(mount):
                    self._devices.unbind(mount)
                elif mount.is_cairn and mount.root != "/":  # any directory, because a static one may have been renamed
                    mounts.unbind(target)
                else:
                    raise Failure(Code.FAILED_PRECONDITION, f"the mount at {target} is not a volume; unmount it by hand")
            self._devices.release(request.volume_id)  # an earlier call may have failed after the unmount
            _remove_target(target)
        return m.Empty()

    def NodeExpandVolume(self, request: m.ExpandOnNode) -> m.Number:
        require(volume_id=request.volume_id, volume_path=request.path)
        if self._devices.of(request.volume_id):  # the path may be that of a pod which has ended
            return m.Number(self._devices.grow(request.volume_id, request.size.least))
        self._published(request.volume_id, request.path)
        return m.Number(request.size.least)  # a directory has grown with its quota

    def NodeGetVolumeStats(self, request: m.Published) -> m.Stats:
        require(volume_id=request.volume_id, volume_path=request.path)
        mount = self._published(request.volume_id, request.path)
        if loop := self._devices.at(mount, request.volume_id):
            with self._queries.take(mount.point):
                return self._devices.stats(loop)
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

    def _published(self, volume_id: str, path: str) -> mounts.Mount:
        mount = mounts.mount_at(_mount_point(path)) if os.path.isabs(path) else None
        if not mount or not (self._shows(mount, volume_id) or self._devices.at(mount, volume_id)):
            raise Failure(Code.NOT_FOUND, f"the volume {volume_id!r} is not mounted at {path!r}")
        return mount

    def _shows(self, mount: mounts.Mount, volume_id: str) -> bool:
        return mount.is_cairn and mount.root == self._site.volume_path(volume_id)
