"""The Controller service. Methods have the names of their calls."""
import os
from collections.abc import Callable

from . import messages as m, requests
from .errors import Code, Failure, WrongMode, require
from .guard import check_unmounted
from .mounts import open_filesystem
from .records import Record, Records, key_of_id, key_of_name, new_id
from .site import Site, is_static
from .store import Store, open_store


def _volume(record: Record) -> m.OneVolume:
    source = None
    if record.from_snapshot:
        source = m.Source(snapshot=m.Id(record.from_snapshot))
    elif record.from_volume:
        source = m.Source(volume=m.Id(record.from_volume))
    return m.OneVolume(m.Volume(record.size, record.id, source))


def _snapshot(record: Record) -> m.OneSnapshot:
    time = m.Time(*divmod(record.time_ns, 10**9))
    return m.OneSnapshot(m.Snapshot(record.size, record.id, record.from_volume, time, ready=True))


def _lock(store: Store, records: Records, id_: str, shared: bool = False) -> None:
    if is_static(id_):
        raise Failure(Code.INVALID_ARGUMENT, f"{id_!r} is a static volume, which the driver only mounts; "
                      "manage its directory with cairn(1); in Nomad, drop it with `nomad volume deregister`")
    if key := key_of_id(id_):
        store.lock(records, key, shared)


def _source(store: Store, records: Records, id_: str) -> Record:
    _lock(store, records, id_, shared=True)
    return records.get(id_)


def _page(records: Records, limit: int, token: str, wanted: Callable[[Record], bool]) -> tuple[list[Record], str]:
    """A token is the id of the next record. It stays valid when that record is removed."""
    if limit < 0:
        raise Failure(Code.INVALID_ARGUMENT, "max_entries is negative")
    first = key_of_id(token)
    if token and not first:
        raise Failure(Code.ABORTED, f"{token!r} is not a token of this driver; list from the start")
    page: list[Record] = []
    for key in records.keys():
        if key >= first and (record := records.read(key)) and record.ready and wanted(record):
            if limit and len(page) == limit:
                return page, record.id
            page.append(record)
    return page, ""


class Controller:
    def __init__(self, site: Site) -> None:
        self._site = site

    def ControllerGetCapabilities(self, request: m.Empty) -> m.Features:
        return m.Features([m.Feature(m.Number(feature)) for feature in m.ControllerFeature])

    def CreateVolume(self, request: m.CreateVolume) -> m.OneVolume:
        require(name=request.name, volume_capabilities=request.access)
        requests.check_access(request.access)
        key = key_of_name(request.name)
        pool, inodes, rules = requests.storage_class(request.parameters)
        if block := requests.wants_block(request.access):  # a class serves both modes
            inodes = 0
            rules.pop("expire", None)
        new = Record(new_id(key), requests.choose_size(request.size, 0, block), pool, inodes, rules=rules, block=block)
        if request.source:
            if request.source.snapshot:
                new.from_snapshot = request.source.snapshot.id
            elif request.source.volume:
                new.from_volume = request.source.volume.id
            require(source_id=new.from_snapshot or new.from_volume)
        with open_store(self._site) as store:
            store.lock(store.volumes, key)
            old = store.volumes.read(key)
            if old and old.ready:
                same = (old.pool, old.inodes, _volume(old).volume.source) == (new.pool, new.inodes, request.source)
                if not same or (old.rules, old.block) != (rules, block) or not requests.fits(old.size, request.size):
                    raise Failure(Code.ALREADY_EXISTS, f"the volume {request.name!r} exists with another size, mode, "
                                  "source or parameters; choose another name")
                return _volume(old)
            if old:
                store.remove_volume(old)
            if request.source:
                records = store.snapshots if new.from_snapshot else store.volumes
                source = _source(store, records, new.from_snapshot or new.from_volume)
                if source.block != block:
                    raise WrongMode(source.id, source.block)
                if new.pool != source.pool:
                    raise Failure(Code.INVALID_ARGUMENT, f"a copy shares the blocks of {source.id}, so it cannot "
                                  "change the pool; give it the parameter pool of the source")
                new.size = requests.choose_size(request.size, source.size, block)
            elif new.pool:
                store.free_bytes(new.pool)  # refuses an unknown pool
            store.make_volume(new)
        return _volume(new)

    def DeleteVolume(self, request: m.Id) -> m.Empty:
        require(volume_id=request.id)
        with open_store(self._site) as store:
            _lock(store, store.volumes, request.id)
            if volume := store.volumes.find(request.id):
                store.remove_volume(volume, lambda: check_unmounted(self._site, request.id))
        return m.Empty()

    def ControllerExpandVolume(self, request: m.ExpandVolume) -> m.Expanded:
        require(volume_id=request.volume_id, capacity_range=request.size.least or request.size.most)
        with open_store(self._site) as store:
            _lock(store, store.volumes, request.volume_id)
            volume = store.volumes.get(request.volume_id)
            store.resize_volume(volume, requests.choose_size(request.size, volume.size, volume.block))
        return m.Expanded(volume.size, needs_node=volume.block)

    def ValidateVolumeCapabilities(self, request: m.Validate) -> m.Validation:
        require(volume_id=request.volume_id, volume_capabilities=request.access)
        with open_filesystem(self._site.mount) as (root, _):
            try:
                os.close(self._site.open_volume(root, request.volume_id, requests.wants_block(request.access)))
            except WrongMode as failure:
                return m.Validation(None, str(failure))
        reason = requests.objection(request.access)
        return m.Validation(None if reason else m.Confirmed(request.access), reason)

    def ListVolumes(self, request: m.ListVolumes) -> m.VolumePage:
        with open_store(self._site) as store:
            page, token = _page(store.volumes, request.limit, request.token, lambda _: True)
        return m.VolumePage([_volume(record) for record in page], token)

    def GetCapacity(self, request: m.GetCapacity) -> m.Number:
        pool, _, _ = requests.storage_class(request.parameters)
        with open_store(self._site) as store:
            return m.Number(store.free_bytes(pool))

    def CreateSnapshot(self, request: m.CreateSnapshot) -> m.OneSnapshot:
        require(name=request.name, source_volume_id=request.volume_id)
        requests.parameters(request.parameters)
        key = key_of_name(request.name)
        with open_store(self._site) as store:
            store.lock(store.snapshots, key)
            old = store.snapshots.read(key)
            if old and old.ready:
                if old.from_volume != request.volume_id:
                    raise Failure(Code.ALREADY_EXISTS, f"{request.name!r} is a snapshot of {old.from_volume}; "
                                  "choose another name")
                return _snapshot(old)
            if old:
                store.remove_snapshot(old)
            volume = _source(store, store.volumes, request.volume_id)
            new = Record(new_id(key), volume.size, volume.pool, from_volume=volume.id, block=volume.block)
            store.make_snapshot(new)
        return _snapshot(new)

    def DeleteSnapshot(self, request: m.Id) -> m.Empty:
        require(snapshot_id=request.id)
        with open_store(self._site) as store:
            _lock(store, store.snapshots, request.id)
            if snapshot := store.snapshots.find(request.id):
                store.remove_snapshot(snapshot)
        return m.Empty()

    def ListSnapshots(self, request: m.ListSnapshots) -> m.SnapshotPage:
        def wanted(record: Record) -> bool:
            return request.volume_id in ("", record.from_volume)

        with open_store(self._site) as store:
            if request.snapshot_id:
                one = store.snapshots.find(request.snapshot_id)
                return m.SnapshotPage([_snapshot(one)] if one and one.ready and wanted(one) else [])
            page, token = _page(store.snapshots, request.limit, request.token, wanted)
        return m.SnapshotPage([_snapshot(record) for record in page], token)
