"""Checks, renews and removes the hosts' copies (copies.py). A unit that starts or restarts gets them in that step."""
from collections.abc import Iterator
from functools import partial

from . import encryption, gateway
from .copies import COPIES, COPYABLE, check_certificates
from .host import Host
from .packages import Packages
from .service import Service
from .steps import Failure, Step


def check(service: Service) -> None:
    service.contents()  # fails if a file is unreadable
    encryption.check(service)
    check_certificates(list(service.copies.values()))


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


def holders(services: list[Service], hosts: list[Host]) -> set[Host]:
    """The hosts that have copies after the last step."""
    kept = {host for host in hosts for path in host.files if path.startswith(COPIES + "/") and not is_disposable(path)}
    return kept | {service.host for service in services if service.copies}


def removals(hosts: list[Host], services: list[Service]) -> Iterator[Step]:
    for host in hosts:
        named = "".join(text for service in services if service.host is host for text in service.files.values())
        for path in sorted(host.files):
            if is_disposable(path) and path not in named:
                yield Step(host.name, f"remove {path}", partial(host.call, "remove", path))
