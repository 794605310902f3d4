"""Installs smartmontools on the hosts with disks (cairn-disks(7)). The cluster also works without it."""
from collections.abc import Iterator

from .host import NOTES, Host
from .managers import manager_of
from .packages import Packages
from .steps import Step, in_parallel, say

PACKAGE = "smartmontools"
# Without this note, a host whose repositories lack the package would never match the file.
FAILED = f"{NOTES}/{PACKAGE}"


def is_missing(host: Host) -> bool:
    wanted = any(disk.get("smart") != "" and "bucket" not in disk for disk in host.spec.disks)
    return wanted and host.attempt("test", "-x", "/usr/sbin/smartctl").code != 0


def install_on(host: Host) -> str:
    """Returns a warning; empty after a success."""
    if complaint := manager_of(host).install(host, [PACKAGE], []).complaint:
        host.write(FAILED, "")
        return f"{host.name} has no SMART data until you install {PACKAGE} there: {complaint.splitlines()[-1]}"
    host.call("remove", FAILED)
    host.attempt("systemctl", "start", "--no-block", "cairn-smart.service")  # its timer can take 10 minutes
    return ""


def steps(hosts: list[Host], packages: Packages) -> Iterator[Step]:
    def install() -> None:
        for warning in filter(None, in_parallel(install_on, lacking)):
            say(f"    warning: {warning}")

    if lacking := [host for host in hosts if (FAILED not in host.files or packages.names(host)) and is_missing(host)]:
        yield Step("cluster", f"install {PACKAGE}, if it is available", install, [host.name for host in lacking])
