"""Checks, renews and removes the hosts' copies (copies.py). A unit that starts or restarts gets them in that step."""
import re
from collections.abc import Iterator
from functools import partial

from . import gateway
from .copies import COPIES, COPYABLE, check_certificates
from .host import Host
from .packages import Packages
from .service import Service
from .steps import Failure, Step


def disk_keys(text: str) -> list[str]:
    """The first one is the current key."""
    return re.findall(r"(?m)^[ \t]*(cairndisk1:\S+)", text)


def check(service: Service) -> None:
    host = service.host
    for path, copy in service.copies.items():
        old, new = disk_keys(host.files.get(path, "")), disk_keys(copy.text)
        if copy.setting in ("disk_key", "disk_cache_key") and not new:
            raise Failure(f"{copy.setting}: {copy.source} has no disk key; `cairn key new --disk FILE` creates one")
        if copy.setting == "disk_key" and old and old[0] not in new:
            raise Failure(f"{host.name}: {copy.source} lacks the first key of {path}, which the data may need; put "
                          "that line back, and use `cairn key rotate`. If no data needs it, remove the host's file")
    check_certificates(list(service.copies.values()))


def filesystem_of(host: Host, path: str) -> str:
    """The path need not exist yet."""
    done = host.attempt("stat", "-L", "-c%d", path or "/")
    return filesystem_of(host, path.rpartition("/")[0]) if done.code and path else done.output


def warnings(services: list[Service]) -> Iterator[str]:
    for service in services:
        host, data = service.host, service.settings.get("data", "")
        is_new = any(copy.setting == "disk_key" and path not in host.files for path, copy in service.copies.items())
        if is_new and "device" not in service.settings and filesystem_of(host, data) == filesystem_of(host, COPIES):
            yield (f"{host.name}: the disk key will be on the same disk as {data}, so a thief of that disk can read "
                   "it; see ENCRYPTION in cairn-deploy(8)")


def renew(service: Service) -> None:
    host = service.host
    host.write(service.renewal_note, "")
    service.write_files()
    if complaint := gateway.refusal_of_copies(service):
        if not service.changed_files():  # an interrupted run has written them
            raise Failure(f"{host.name}: {complaint}")
        service.restore_files()
        if service.renewal_note not in host.files:
            host.call("remove", service.renewal_note)
        raise Failure(f"{host.name}: {complaint}\n{service.unit} has its previous files again.")
    host.call("remove", service.renewal_note)


def renewals(services: list[Service], packages: Packages) -> Iterator[Step]:
    for service in services:
        if service.live_files() & set(service.changed_files()) or service.renewal_note in service.host.files:
            if service.runs() and not service.restart_reason(packages.names(service.host)):
                yield service.step(f"renew the files of {service.unit}, without a restart", partial(renew, service))


def is_disposable(path: str) -> bool:
    """Disk keys stay, like the data of a removed daemon."""
    setting = path.rpartition(".")[2]
    return path.startswith(COPIES + "/") and setting in COPYABLE and setting != "disk_key"


def removals(hosts: list[Host], services: list[Service]) -> Iterator[Step]:
    for host in hosts:
        named = "".join(text for service in services if service.host is host for text in service.files.values())
        for path in sorted(host.files):
            if is_disposable(path) and path not in named:
                yield Step(host.name, f"remove {path}", partial(host.call, "remove", path))
