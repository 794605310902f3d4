"""Operations on volumes. A volume's name is its key in the store. Each change waits for the locks that it needs."""
import contextlib
import os
from collections.abc import Callable

from cairn_csi.errors import Code, Failure
from cairn_csi.records import Record, key_of_id, new_id
from cairn_csi.store import Store

from .options import Options, format_size
from .uses import ClusterUses, Use


def find(store: Store, name: str) -> Record:
    if volume := store.volumes.read(name):
        return volume
    raise Failure(Code.NOT_FOUND, f"no such volume: {name}; check the name, or create the volume")


def _find_ready(store: Store, name: str) -> Record:
    volume = find(store, name)
    if not volume.ready:
        raise Failure(Code.FAILED_PRECONDITION, f"the creation or removal of the volume {name} was interrupted; "
                      "remove the volume, and create it again")
    if volume.block:
        raise Failure(Code.FAILED_PRECONDITION, f"{name} is a block volume of cairn-csi; "
                      "give cairn-docker a --directory of its own")
    return volume


def _used_bytes(store: Store, volume: Record) -> int:
    """Requires: the volume has a size."""
    space = os.statvfs(store.open_data(volume))
    return (space.f_blocks - space.f_bfree) * space.f_frsize


def _plan(store: Store, name: str, options: Options) -> Record:
    volume = Record(new_id(name), 0, options.pool)
    if options.source:
        source = _find_ready(store, options.source)
        if options.pool not in ("", source.pool):
            raise Failure(Code.INVALID_ARGUMENT, f"a clone shares the blocks of {options.source}, so it cannot change "
                          "the pool; leave out the option pool")
        volume = Record(volume.id, source.size, source.pool, source.inodes, from_volume=source.id)
    elif options.pool:
        store.free_bytes(options.pool)  # refuses an unknown pool
    if options.size is not None:
        volume.size = options.size
    if options.inodes is not None:
        volume.inodes = options.inodes
    volume.rules = options.rules
    return volume


def create(store: Store, name: str, options: Options) -> None:
    """Leaves an existing volume as it is, as the engines do."""
    def set_permissions() -> None:
        data = store.open_data(volume)
        os.chown(data, options.uid, options.gid)
        if options.mode is not None:
            os.chmod(data, options.mode)
        elif not options.source:
            os.chmod(data, 0o755)

    for key in sorted({name, options.source or name}):  # one order on all hosts prevents a deadlock
        store.lock(store.volumes, key, shared=key != name, wait=True)
    if old := store.volumes.read(name):
        if old.ready:
            return
        _remove_unused(store, name, old)
    volume = _plan(store, name, options)
    store.make_volume(volume, set_permissions)


def _remove_unused(store: Store, name: str, volume: Record) -> None:
    if hosts := ClusterUses(store).hosts(name):
        raise Failure(Code.FAILED_PRECONDITION, f"the volume {name} is in use on {', '.join(hosts)}; stop its containers "
                      f"there. If none runs, or the host is gone for good, run: cairn-docker release {hosts[0]} {name}")
    store.remove_volume(volume)


def _incomplete_clone(store: Store, source: Record) -> str:
    """Empty if there is none."""
    for name in store.volumes.keys():
        with contextlib.suppress(Failure):  # one damaged record must not prevent all removals
            if (other := store.volumes.read(name)) and other.from_volume == source.id and not other.time_ns:
                return name
    return ""


def remove(store: Store, name: str, check_caller: Callable[[], None]) -> None:
    store.lock(store.volumes, name, wait=True)
    check_caller()  # after a long wait, the name may belong to a new volume
    if volume := store.volumes.read(name):
        # If a user repeats an interrupted clone, Docker reports success without asking the plugin to create it.
        if clone := _incomplete_clone(store, volume):
            raise Failure(Code.FAILED_PRECONDITION, f"the volume {clone} is an incomplete clone of {name}; "
                          f"remove {clone} first, and create it again if you need it")
        _remove_unused(store, name, volume)


def acquire(store: Store, use: Use) -> Record:
    """After it returns, no host can remove the volume until the use is withdrawn."""
    store.lock(store.volumes, use.volume, shared=True, wait=True)
    volume = _find_ready(store, use.volume)
    store.open_data(volume)  # the engine would follow a symbolic link
    ClusterUses(store).names.add([str(use)])
    store.check_locks()  # without the lock, a removal may have missed the use
    return volume


def resize(store: Store, name: str, size: int) -> None:
    store.lock(store.volumes, name, wait=True)
    store.resize_volume(_find_ready(store, name), size)


def status(store: Store, name: str, volume: Record) -> dict[str, object]:
    if not volume.ready:
        return {"state": "incomplete"}
    optional = {"used": volume.size and format_size(_used_bytes(store, volume)), "inodes": volume.inodes,
                "pool": volume.pool, "from": key_of_id(volume.from_volume), **volume.rules}
    return {"state": "ready", "size": format_size(volume.size) if volume.size else "none",
            "hosts": ClusterUses(store).hosts(name), **{key: value for key, value in optional.items() if value}}
