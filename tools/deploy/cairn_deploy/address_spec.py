"""Reads the tables [addresses.NAME] of the cluster file."""
import itertools
import re
from collections.abc import Collection
from dataclasses import dataclass, field
from ipaddress import IPv4Interface
from typing import Any

from .export_spec import ExportSpec
from .share_spec import ShareSpec
from .steps import Failure
from .values import check_known, value_of

# Each is also a role.
SERVICES = ("gateway", "web")
MAX_HOSTS = 9


@dataclass
class AddressSpec:
    name: str
    address: IPv4Interface
    hosts: list[str]
    services: list[str]
    router_id: int
    exports: list[ExportSpec] = field(default_factory=list)
    shares: list[ShareSpec] = field(default_factory=list)

    @property
    def where(self) -> str:
        return f"[addresses.{self.name}]"

    @property
    def paths(self) -> dict[str, list[str]]:
        """The served directories, for each protocol that has some."""
        paths = {"nfs": [export.path for export in self.exports], "smb": [share.path for share in self.shares]}
        return {protocol: served for protocol, served in paths.items() if served}

    @property
    def protocols(self) -> str:
        return " and ".join(map(str.upper, self.paths))


def interface_of(where: str, text: str) -> IPv4Interface:
    if re.search(":.*:", text):
        raise Failure(f"{where}: {text} is an IPv6 address; floating addresses need IPv4")
    try:
        address = IPv4Interface(text if "/" in text else "")
    except ValueError:
        raise Failure(f'{where}: write the address with the prefix of its network, like address = "192.0.2.100/24"') from None
    ip, network = address.ip, address.network
    if ip in (network.network_address, network.broadcast_address) or ip.is_loopback or ip.is_multicast:
        raise Failure(f"{where}: no host can have the address {address}; choose a free one in the hosts' network")
    return address


def address_of(name: str, table: dict[str, Any], hosts: Collection[str]) -> AddressSpec:
    where = f"[addresses.{name}]"
    if not re.fullmatch(r"[a-z0-9][a-z0-9_-]{0,15}", name):
        raise Failure(f"{where}: the name has at most 16 small letters, digits, _ and -; write for example [addresses.s3]")
    check_known(where, table, ("address", "hosts", "services", "router_id"))
    address = interface_of(where, value_of(where, table, "address", ""))
    holders, services = (value_of(where, table, key, list[str]()) for key in ("hosts", "services"))
    check_known(f"{where} hosts", holders, list(hosts))
    check_known(f"{where} services", services, SERVICES)
    if not 2 <= len(holders) <= MAX_HOSTS or len(set(holders)) < len(holders):
        raise Failure(f"{where}: hosts must name 2 to {MAX_HOSTS} hosts that may hold the address, each once")
    router_id = table.get("router_id", address.ip.packed[-1] or 255)
    if type(router_id) is not int or not 1 <= router_id <= 255:
        raise Failure(f"{where}: router_id must be a number from 1 to 255")
    return AddressSpec(name, address, holders, sorted(set(services)), router_id)


def addresses_of(tables: dict[str, Any], hosts: Collection[str]) -> list[AddressSpec]:
    addresses = [address_of(name, value_of("[addresses]", tables, name, dict[str, Any]()), hosts) for name in tables]
    for first, second in itertools.combinations(addresses, 2):
        if first.address.ip == second.address.ip:
            raise Failure(f"{first.where} and {second.where} are both {first.address.ip}; merge them, or correct one")
        if first.router_id == second.router_id and set(first.hosts) & set(second.hosts):
            raise Failure(f"{first.where} and {second.where} both have the VRRP id {first.router_id}; "
                          "set another router_id in the newer one")
    return addresses
