"""Translates the calls of cinder-volume. The manual is cairn-cinder(7)."""
import contextlib
from collections.abc import Iterator
from typing import Any, cast

from cinder import exception, utils
from cinder.image import image_utils
from cinder.volume import configuration, driver, volume_utils
from oslo_config import cfg
from oslo_log import log

from .disks import Copy, Disks, Failure

GIB = 1 << 30
LOG = log.getLogger(__name__)
OPTIONS = [cfg.StrOpt("cairn_directory", help="The directory for the volumes, on a mount of Cairn. "
                      "It must have the same path on all hosts that use volumes.")]
cfg.CONF.register_opts(OPTIONS, group=configuration.SHARED_CONF_GROUP)


def _in_threads(disks: Disks) -> Disks:
    """Under eventlet, a system call that waits for the cluster would stop all other calls, and the heartbeats."""
    if hasattr(utils, "tpool_wrap"):
        return cast(Disks, utils.tpool_wrap(disks))
    from eventlet import tpool
    return cast(Disks, tpool.Proxy(disks))


@contextlib.contextmanager
def _translated() -> Iterator[None]:
    try:
        yield
    except Failure as failure:
        raise exception.VolumeDriverException(str(failure)) from failure


def _name(volume: Any) -> str:
    """The name for a new disk."""
    if volume.encryption_key_id:
        raise Failure(f"volume {volume.id} has an encrypted type, which Cairn's driver does not support; choose another "
                      "type, and see cairn-encryption(7)")
    return str(volume.name)


def _in_gib(size: int) -> int:
    return max(1, -(-size // GIB))


class CairnDriver(driver.VolumeDriver):  # type: ignore[misc]
    VERSION = "1.0"
    SUPPORTS_ACTIVE_ACTIVE = True

    def __init__(self, *arguments: Any, **named: Any) -> None:
        super().__init__(*arguments, **named)
        self.configuration.append_config_values(OPTIONS)
        self._disks = _in_threads(Disks(self.configuration.cairn_directory or ""))

    @staticmethod
    def get_driver_options() -> list[Any]:
        return OPTIONS

    @_translated()
    def check_for_setup_error(self) -> None:
        if not (self.configuration.cairn_directory or "").startswith("/"):
            raise Failure(f"[{self.configuration.config_group}] of cinder.conf needs an absolute path as cairn_directory, "
                          "like /mnt/cairn/cinder")
        self._disks.set_up()

    def _update_volume_stats(self) -> None:
        try:
            total, free = self._disks.space()
        except Failure as failure:
            LOG.error("%s", failure)
            total = free = 0
        self._stats = {
            "volume_backend_name": self.configuration.safe_get("volume_backend_name") or "cairn",
            "vendor_name": "Cairn",
            "driver_version": self.VERSION,
            "storage_protocol": "cairn",
            "backend_state": "up" if total else "down",
            "total_capacity_gb": round(total / GIB, 2),
            "free_capacity_gb": round(free / GIB, 2),
            "reserved_percentage": self.configuration.reserved_percentage,
            "max_over_subscription_ratio": self.configuration.max_over_subscription_ratio,
            "thin_provisioning_support": True,
            "thick_provisioning_support": False,
            "consistent_group_snapshot_enabled": True,
            "multiattach": True,
            "online_extend_support": True,  # only after a reboot, but a boot volume cannot be detached
            "shared_targets": False,
            "sparse_copy_volume": True,
            "filter_function": self.get_filter_function(),
            "goodness_function": self.get_goodness_function(),
        }

    def secure_file_operations_enabled(self) -> bool:
        """So cinder-backup opens a disk as its own user, and does not change the owner."""
        return True

    # Volumes

    @_translated()
    def create_volume(self, volume: Any) -> None:
        self._disks.create(_name(volume), volume.size * GIB)

    @_translated()
    def create_cloned_volume(self, volume: Any, src_vref: Any) -> None:
        self._disks.clone([Copy(src_vref.name, _name(volume), volume.size * GIB)])

    @_translated()
    def extend_volume(self, volume: Any, new_size: int) -> None:
        self._disks.grow(volume.name, new_size * GIB)

    @_translated()
    def delete_volume(self, volume: Any) -> None:
        self._disks.remove(volume.name)

    def retype(self, context: Any, volume: Any, new_type: Any, diff: Any, host: Any) -> bool:
        """Cinder calls this only within the backend, where a type changes nothing in a disk."""
        return True

    # Snapshots

    @_translated()
    def create_snapshot(self, snapshot: Any) -> None:
        self._disks.take_snapshot(snapshot.volume_name, snapshot.name)

    @_translated()
    def delete_snapshot(self, snapshot: Any) -> None:
        self._disks.remove_snapshot(snapshot.volume_name, snapshot.name)

    @_translated()
    def create_volume_from_snapshot(self, volume: Any, snapshot: Any) -> None:
        self._disks.restore(snapshot.volume_name, snapshot.name, _name(volume), volume.size * GIB)

    @_translated()
    def revert_to_snapshot(self, context: Any, volume: Any, snapshot: Any) -> None:
        self._disks.restore(volume.name, snapshot.name, volume.name, volume.size * GIB)

    def snapshot_revert_use_temp_snapshot(self) -> bool:
        """A failed revert leaves the volume as it was."""
        return False

    @_translated()
    def create_group_snapshot(self, context: Any, group_snapshot: Any, snapshots: list[Any]) -> tuple[None, None]:
        if not snapshots or not volume_utils.is_group_a_cg_snapshot_type(group_snapshot):
            raise NotImplementedError()  # Cinder then takes the snapshots one by one
        self._disks.clone([Copy(snapshot.volume_name, snapshot.name, snapshot.volume_size * GIB) for snapshot in snapshots])
        return None, None

    # Images

    @_translated()
    def copy_image_to_volume(self, context: Any, volume: Any, image_service: Any, image_id: str,
                             disable_sparse: bool = False) -> None:
        """Writes a new file, so a reimaged volume has no old data in the image's holes."""
        draft = self._disks.begin(volume.name)
        try:
            image_utils.fetch_to_raw(context, image_service, image_id, draft, self.configuration.volume_dd_blocksize,
                                     size=volume.size, run_as_root=False)
            self._disks.finish(volume.name, volume.size * GIB)
        finally:
            self._disks.remove_draft(volume.name)

    @_translated()
    def copy_volume_to_image(self, context: Any, volume: Any, image_service: Any, image_meta: Any) -> None:
        path = self._disks.grow(volume.name, volume.size * GIB)
        volume_utils.upload_volume(context, image_service, image_meta, path, volume, run_as_root=False)

    # Attachments

    @_translated()
    def initialize_connection(self, volume: Any, connector: Any, **named: Any) -> dict[str, Any]:
        """Despite its name, the type gpfs only means a raw file on a filesystem that the host has mounted."""
        path = self._disks.grow(volume.name, volume.size * GIB)
        return {"driver_volume_type": "gpfs", "data": {"name": volume.name, "device_path": path, "discard": True}}

    def create_export(self, context: Any, volume: Any, connector: Any) -> None:
        """The hosts' mounts reach all disks."""

    def ensure_export(self, context: Any, volume: Any) -> None:
        """See create_export()."""

    def remove_export(self, context: Any, volume: Any) -> None:
        """See create_export()."""

    # Existing files

    @_translated()
    def manage_existing_get_size(self, volume: Any, existing_ref: dict[str, str]) -> int:
        return _in_gib(self._disks.check_offered(existing_ref.get("source-name", "")))

    @_translated()
    def manage_existing(self, volume: Any, existing_ref: dict[str, str]) -> None:
        size = self.manage_existing_get_size(volume, existing_ref)  # volume.size is still 0
        self._disks.adopt(existing_ref["source-name"], _name(volume), size * GIB)

    @_translated()
    def unmanage(self, volume: Any) -> None:
        self._disks.release(volume.name)

    def unmanage_snapshot(self, snapshot: Any) -> None:
        LOG.error("%s cannot exist without its volume; make a volume from it, and unmanage that", snapshot.name)
        raise exception.SnapshotIsBusy(snapshot_name=snapshot.name)  # with another error, it would not stay available

    @_translated()
    def get_manageable_volumes(self, cinder_volumes: Any, marker: Any, limit: Any, offset: Any, sort_keys: Any,
                               sort_dirs: Any) -> Any:
        entries = [{"reference": {"source-name": file}, "size": _in_gib(size), "safe_to_manage": True,
                    "reason_not_safe": None, "cinder_id": None, "extra_info": None}
                   for file, size in self._disks.offered().items()]
        return volume_utils.paginate_entries_list(entries, marker, limit, offset, sort_keys, sort_dirs)
