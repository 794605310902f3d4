"""The calls of Docker's protocol for volume plugins."""
import contextlib
import errno
import logging
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import TypeVar

from cairn_csi.errors import Code, Failure, NotMounted
from cairn_csi.records import Record
from cairn_csi.site import Site
from cairn_csi.store import Store, open_store

from . import volumes
from .options import parse_name, parse_options
from .sets import NameSet
from .uses import HostUses

_PATIENCE_SECONDS = 3  # Podman gives up after 5
_T = TypeVar("_T")
Reply = dict[str, object]


@dataclass(frozen=True)
class Request:
    name: str
    caller: str
    options: dict[str, str]
    check_caller: Callable[[], None]  # raises a Failure if the engine has given up
    if_undelivered: list[Callable[[], None]] = field(default_factory=list)  # run if the engine misses a successful reply


@contextlib.contextmanager
def open_cluster(site: Site) -> Iterator[Store]:
    """Like open_store(), but each error is a Failure."""
    try:
        with open_store(site) as store:
            yield store
    except NotMounted as error:
        raise Failure(error.code, f"Cairn is not mounted at {site.mount}; mount it, "
                      "or give cairn-docker another --mount") from error
    except OSError as error:
        advice = {errno.ENOTCONN: f"; the mount at {site.mount} has ended, so unmount it and mount it again",
                  errno.EROFS: "; the mount or a directory is read-only, see `cairn readonly ls`",
                  errno.EACCES: "; run cairn-docker as root"}
        raise Failure(Code.UNAVAILABLE, str(error) + advice.get(error.errno or 0, "")) from error


class Plugin:
    """Thread-safe. `known` holds the names of the volumes that this host last saw in the cluster."""

    def __init__(self, site: Site, uses: HostUses, known: NameSet) -> None:
        self._site = site
        self._uses = uses
        self._known = known
        self._workers = ThreadPoolExecutor(16)
        self.calls: dict[str, Callable[[Request], Reply]] = {
            "/Plugin.Activate": lambda _: {"Implements": ["VolumeDriver"]},
            "/VolumeDriver.Capabilities": lambda _: {"Capabilities": {"Scope": "global"}},
            "/VolumeDriver.Create": self._create,
            "/VolumeDriver.Remove": self._remove,
            "/VolumeDriver.Mount": self._mount,
            "/VolumeDriver.Unmount": self._unmount,
            "/VolumeDriver.Path": self._path,
            "/VolumeDriver.Get": self._get,
            "/VolumeDriver.List": self._list,
        }

    def synchronize(self) -> None:
        """Withdraws the uses that have ended, and learns the names of the volumes. Only logs a failure."""
        try:
            self._run_briefly(lambda _: None)
        except Failure as failure:
            logging.warning("%s", failure)

    def _create(self, request: Request) -> Reply:
        name, options = parse_name(request.name), parse_options(request.options)
        self._run(lambda store: volumes.create(store, name, options))
        self._known.add([name])
        return {}

    def _remove(self, request: Request) -> Reply:
        name = parse_name(request.name)
        self._run(lambda store: volumes.remove(store, name, request.check_caller))
        self._known.discard([name])
        return {}

    def _mount(self, request: Request) -> Reply:
        use = self._uses.begin(parse_name(request.name), request.caller)
        request.if_undelivered.extend([lambda: self._uses.abandon(use), self.synchronize])
        try:
            return {"Mountpoint": self._directory(self._run(lambda store: volumes.acquire(store, use)))}
        except Failure:
            self._uses.abandon(use)
            raise

    def _unmount(self, request: Request) -> Reply:
        self._uses.end_newest(parse_name(request.name), request.caller)
        self.synchronize()
        return {}

    def _path(self, request: Request) -> Reply:
        name = parse_name(request.name)
        return {"Mountpoint": self._directory(self._run_briefly(lambda store: volumes.find(store, name)))}

    def _get(self, request: Request) -> Reply:
        def describe(store: Store) -> Reply:
            volume = volumes.find(store, name)
            # Podman shows Mountpoint only while the volume is in use.
            status: Reply = {**volumes.status(store, name, volume), "directory": self._directory(volume)}
            return {**self._summary(name, volume), "Status": status}

        name = parse_name(request.name)
        run = self._run_briefly if name in self._known.read() else self._run
        try:
            return {"Volume": run(describe)}
        except Failure as failure:
            if failure.code == Code.NOT_FOUND or name not in self._known.read():
                raise
            # Docker takes any error for "no such volume", and would make a local volume of this name.
            return {"Volume": {"Name": name, "Status": {"state": "unavailable", "reason": str(failure)}}}

    def _list(self, _: Request) -> Reply:
        def summaries(store: Store) -> list[Reply]:
            return [self._summary(name, volume) for name in store.volumes.keys() if (volume := store.volumes.read(name))]

        try:
            return {"Volumes": self._run_briefly(summaries)}
        except Failure as failure:
            logging.warning("listing only the known names: %s", failure)
            return {"Volumes": [{"Name": name} for name in sorted(self._known.read())]}

    def _directory(self, volume: Record) -> str:
        return self._site.mount + self._site.volume_path(volume.id)

    def _summary(self, name: str, volume: Record) -> Reply:
        created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(volume.time_ns // 10**9))
        return {"Name": name, "Mountpoint": self._directory(volume), "CreatedAt": created}

    def _run(self, work: Callable[[Store], _T]) -> _T:
        with open_cluster(self._site) as store:
            self._uses.withdraw_ended(store)
            known = self._known.read()  # first, so that a name which another thread adds meanwhile stays
            names = set(store.volumes.keys())
            self._known.add(names - known)
            self._known.discard(known - names)
            return work(store)

    def _run_briefly(self, work: Callable[[Store], _T]) -> _T:
        """Fails if the cluster does not answer in time. `work` may still run afterwards."""
        future = self._workers.submit(lambda: self._run(work))
        try:
            return future.result(_PATIENCE_SECONDS)
        except TimeoutError as error:
            future.cancel()
            raise Failure(Code.UNAVAILABLE, f"{self._site.mount} does not answer; see: cairn status") from error
