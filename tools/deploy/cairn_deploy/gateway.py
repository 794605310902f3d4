"""The needs of the role gateway beyond its unit, which clients.py runs."""
import os
from collections.abc import Iterator

from . import directories
from .service import Service
from .spec import is_wildcard
from .steps import Failure, say

UNIT = "cairn-gateway.service"
# The settings of each protocol's directory, and of its accounts.
ACCOUNTS = {"s3_root": "s3_keys", "dav_root": "dav_users", "hdfs_root": "hdfs_users", "sftp_root": "sftp_users"}


def new_roots(service: Service) -> list[str]:
    """If a directory that was served is missing, an empty one must not hide the loss."""
    old = service.host.settings("/etc/cairn/gateway.conf", "gateway") if service.unit == UNIT else {}
    return sorted({os.path.normpath("/" + str(root).lstrip("/")) for key, root in service.settings.items()
                   if key in ACCOUNTS and root and root != old.get(key)} - {"/"})


def make_roots(service: Service) -> None:
    """Uses the gateway's own key, which may see only a part of the filesystem."""
    if roots := new_roots(service):
        # This only warns, because a gateway needs no FUSE, and the directories may exist.
        if complaint := directories.make(service.host, service.settings["mds"], dict.fromkeys(roots, "")):
            say(f"    warning: cannot make sure that {', '.join(roots)} exists: {complaint}")


def warnings(services: list[Service]) -> Iterator[str]:
    for root, accounts in ACCOUNTS.items():
        serving = [service for service in services if service.settings.get(root)]
        for service in serving:
            path = service.settings.get(accounts)
            shared = sum(other.settings[root] == service.settings[root] for other in serving) > 1
            if shared and isinstance(path, str) and service.host.attempt("test", "-e", path).code:
                yield (f"{service.host.name} will create its own {accounts}, which the other gateways do not accept; "
                       f'to share one file, write {accounts} = {{ copy = "FILE" }}')


def refusal_of_copies(service: Service) -> str:
    """Why a running gateway is unhealthy with its new files; empty if it is healthy, or cannot be asked."""
    address = service.settings.get("metrics_listen")
    if service.unit != UNIT or not address:
        return ""
    return str(service.host.call("ill_health", address))


def health_address(service: Service, where: str) -> str:
    """For a floating address, which `where` names."""
    name, settings = service.host.name, service.settings
    if not any(is_wildcard(value) for key, value in settings.items() if key.endswith("listen") and key != "metrics_listen"):
        raise Failure(f"{where}: the gateway of {name} does not listen on all addresses; "
                      'set for example s3_listen = "0.0.0.0:7712" in [gateway]')
    if not settings["metrics_listen"]:
        raise Failure(f"{where}: the health of the gateway on {name} cannot be checked; remove its empty metrics_listen")
    return str(settings["metrics_listen"])
