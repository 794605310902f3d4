"""Reads the tables [exports.NAME] of the cluster file."""
import itertools
import os
import re
import zlib
from collections.abc import Collection
from dataclasses import dataclass
from ipaddress import IPv4Network
from typing import Any

from .file_server import STATE
from .steps import Failure
from .values import check_known, path_of, value_of

ACCESS = {"clients": "RW", "read_only_clients": "RO"}


@dataclass
class ExportSpec:
    name: str
    address: str  # the name of a floating address
    path: str
    clients: dict[IPv4Network, str]  # the values of ACCESS
    root_squash: bool
    privileged_ports: bool

    @property
    def where(self) -> str:
        return f"[exports.{self.name}]"

    @property
    def id(self) -> int:
        """File handles contain it. So it must depend neither on the other exports nor on the release."""
        return zlib.crc32(f"{self.name}:{self.path}".encode()) % 65000 + 1


def clients_of(where: str, table: dict[str, Any]) -> dict[IPv4Network, str]:
    clients: dict[IPv4Network, str] = {}
    for key, access in ACCESS.items():
        for entry in value_of(where, table, key, list[object]()):
            try:
                network = IPv4Network(entry if isinstance(entry, str) else "")
            except ValueError:
                raise Failure(f'{where}: {entry!r} in {key} is no IPv4 address or network; write it like "192.0.2.7" '
                              'or "192.0.2.0/24"') from None
            if network.network_address.is_unspecified and network.prefixlen:  # Ganesha takes 0.0.0.0 for all clients
                raise Failure(f'{where}: no client is in {entry}; to admit all machines, write "0.0.0.0/0"')
            if clients.setdefault(network, access) != access:
                raise Failure(f"{where}: {entry} is in both lists of clients; remove it from one")
    if not clients:
        raise Failure(f'{where}: no client may use it; add for example clients = ["192.0.2.0/24"]')
    return clients


def place_of(where: str, name: str, table: dict[str, Any], addresses: Collection[str]) -> tuple[str, str]:
    """The address and the path of an export or a share."""
    if (address := value_of(where, table, "address", "")) not in addresses:
        raise Failure(f'{where}: set address = "NAME", where NAME is that of a table [addresses.NAME]')
    path = "/" if table.get("path") == "/" else path_of(where, table.get("path", f"/{name}"))
    if path.split("/")[1] == STATE:
        raise Failure(f"{where}: /{STATE} holds the state of the file servers; choose another directory")
    return address, path


def export_of(name: str, table: dict[str, Any], addresses: Collection[str]) -> ExportSpec:
    where = f"[exports.{name}]"
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", name):
        raise Failure(f"{where}: the name has at most 64 letters, digits and ._-; clients mount ADDRESS:/NAME")
    check_known(where, table, ("address", "path", *ACCESS, "root_squash", "privileged_ports"))
    address, path = place_of(where, name, table, addresses)
    return ExportSpec(name, address, path, clients_of(where, table), value_of(where, table, "root_squash", True),
                      value_of(where, table, "privileged_ports", True))


def exports_of(tables: dict[str, Any], addresses: Collection[str]) -> list[ExportSpec]:
    exports = [export_of(name, value_of("[exports]", tables, name, dict[str, Any]()), addresses) for name in tables]
    for first, second in itertools.combinations(exports, 2):
        if first.address == second.address:
            if os.path.commonpath([first.path, second.path]) in (first.path, second.path):
                raise Failure(f"{first.where} and {second.where} overlap; export only one, or give them different addresses")
            if first.id == second.id:
                raise Failure(f"{first.where} and {second.where} would get the same id; rename the newer one")
    return exports
