"""Reads the cluster file, and checks all that can be checked without the hosts."""
import codecs
import difflib
import ipaddress
import os
import re
import tomllib
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import Any

from .address_spec import AddressSpec, addresses_of
from .copies import COPYABLE, Copy, copy_of
from .export_spec import exports_of
from .share_spec import Accounts, accounts_of, shares_of
from .steps import Failure
from .values import PATH, check_known, path_of, value_of

Settings = dict[str, Any]

ROLES = ("mds", "witness", "backup", "tierd", "gateway", "web")
SECTIONS = ("mds", "osd", "client", "tierd", "gateway")
HOST_KEYS = ("address", "ssh", "rack", "roles", "disks", "mount", "mount_options", *SECTIONS)
RECEIVERS = ("mail", "webhook", "webhook_file", "exec")
NOTIFY_KEYS = ("host", *RECEIVERS, "token_file", "ca_file", "name", "delay", "repeat", "ignore")
# These settings follow from the rest of the file.
DERIVED = ("mds", "key", "advertise", "host", "rack", "create")
PER_DISK = ("device", "data", "bucket", "listen", "metrics_listen")
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")


@dataclass
class HostSpec:
    name: str
    address: str
    ssh: str
    rack: str
    roles: list[str]
    disks: list[Settings]
    mount: str
    mount_options: str
    settings: dict[str, Settings]  # by section; includes the settings for all hosts
    protocols: set[str] = field(default_factory=set)  # those of its floating addresses: "nfs" and "smb"

    def endpoint(self, port: int) -> str:
        return f"[{self.address}]:{port}" if ":" in self.address else f"{self.address}:{port}"

    def listen(self, port: int) -> str:
        return f"[::]:{port}" if ":" in self.address else f"0.0.0.0:{port}"

    @property
    def mds_endpoint(self) -> str:
        return self.endpoint(port_of(self.settings["mds"], 7700))

    @property
    def is_server(self) -> bool:
        """Whether the host needs the cluster's key. A file server creates and revokes client keys."""
        return self.has_server_daemons or bool(self.protocols)

    @property
    def has_server_daemons(self) -> bool:
        return bool(self.disks or set(self.roles) - {"gateway", "web", "witness"})

    @property
    def is_witness(self) -> bool:
        return "witness" in self.roles

    @property
    def daemons_need_key(self) -> bool:
        return self.has_server_daemons or "gateway" in self.roles


@dataclass
class Spec:
    packages: str  # a directory; empty if the hosts' repositories have the packages
    metrics: bool
    hosts: list[HostSpec]
    notify: Settings  # empty without the table
    addresses: list[AddressSpec]
    accounts: Accounts

    @property
    def mds_hosts(self) -> list[HostSpec]:
        return [host for host in self.hosts if "mds" in host.roles]

    @property
    def servers(self) -> str:
        return ",".join(sorted(host.mds_endpoint for host in self.mds_hosts))

    @property
    def runs_etcd(self) -> bool:
        return len(self.mds_hosts) > 1 and "etcd" not in self.mds_hosts[0].settings["mds"]

    @property
    def witnesses(self) -> list[HostSpec]:
        return [host for host in self.hosts if host.is_witness]

    @property
    def etcd_hosts(self) -> list[HostSpec]:
        return self.mds_hosts + self.witnesses if self.runs_etcd else []

    @property
    def is_pair(self) -> bool:
        """Whether two hosts hold all data, and a witness lets each go on without the other."""
        return bool(self.witnesses) and sum(bool(host.disks) for host in self.hosts) == 2


def port_of(settings: Settings, default: int) -> int:
    return int(settings["listen"].rpartition(":")[2]) if "listen" in settings else default


def public_port(endpoint: object) -> int:
    """The port of a HOST:PORT to listen on; 0 if other machines cannot connect to it."""
    address, _, port = str(endpoint).rpartition(":")
    return int(port) if port.isdecimal() and not re.fullmatch(r"localhost|127\.[\d.]+|\[::1]", address) else 0


def is_wildcard(endpoint: object) -> bool:
    return str(endpoint).startswith(("0.0.0.0:", "[::]:"))


def settings_of(where: str, table: Settings, directory: str) -> Settings:
    table = {key: copy_of(where, key, value, directory) if key in COPYABLE and isinstance(value, dict) else value
             for key, value in table.items()}
    for key, value in table.items():
        if key in DERIVED:
            raise Failure(f"{where}: cairn-deploy sets {key} from the hosts' names, addresses, racks and roles; remove it")
        if isinstance(value, dict) and "copy" in value:
            check_known(f"{where}, among the settings with copy", [key], COPYABLE)
        if not re.fullmatch(r"\w+", key, re.ASCII) or not isinstance(value, str | int | float | Copy):
            raise Failure(f"{where}: {key!r} is no setting with text, a number or a flag; see cairn.conf(5)")
        if key == "listen" and not re.fullmatch(r".+:[1-9][0-9]*", str(value)):
            raise Failure(f"{where}: listen must be HOST:PORT")
    return {key: path_of(where, value) if key in ("data", "device") else value for key, value in table.items()}


def sections_of(prefix: str, table: Settings, directory: str) -> dict[str, Settings]:
    sections = {name: settings_of(f"[{prefix}{name}]", value_of(prefix + name, table, name, {}), directory)
                for name in SECTIONS}
    for key in PER_DISK:
        if key in sections["osd"]:
            raise Failure(f"[{prefix}osd]: each disk needs its own {key}; move it to an entry of disks")
    return sections


def disk_of(where: str, entry: object, shared: Settings, directory: str) -> Settings:
    if isinstance(entry, str) and entry.startswith("/dev/"):
        entry = {"device": entry}
    if not isinstance(entry, dict) or not ("device" in entry or ("data" in entry and "size" in shared | entry)):
        raise Failure(f'{where}: {entry!r} is no disk; write "/dev/disk/by-id/NAME" for a whole device, '
                      'or { data = "/srv/cairn", size = "200GiB" } for a directory')
    return shared | settings_of(where, entry, directory)


def is_address(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return bool(NAME.fullmatch(text))
    return "%" not in text


def host_of(name: str, table: Settings, shared: dict[str, Settings], directory: str = "") -> HostSpec:
    where = f"[hosts.{name}]"
    if not NAME.fullmatch(name):
        raise Failure(f"{where}: a host's name consists of letters, digits and ._-")
    if any(isinstance(value, dict) and not difflib.get_close_matches(key, HOST_KEYS) for key, value in table.items()):
        raise Failure(f'{where}: only {", ".join(SECTIONS)} are tables; put a name with dots in quotes: [hosts."a.b"]')
    check_known(where, table, HOST_KEYS)
    settings = {section: shared[section] | own
                for section, own in sections_of(f"hosts.{name}.", table, directory).items()}
    address = value_of(where, table, "address", name)
    host = HostSpec(
        name=name, address=address, ssh=value_of(where, table, "ssh", address),
        rack=value_of(where, table, "rack", ""), roles=value_of(where, table, "roles", list[str]()),
        disks=[disk_of(where, entry, settings["osd"], directory)
               for entry in value_of(where, table, "disks", list[object]())],
        mount=path_of(where, table["mount"]) if "mount" in table else "",
        mount_options=value_of(where, table, "mount_options", ""), settings=settings)
    check_known(f"{where} roles", host.roles, ROLES)
    if not is_address(address):
        raise Failure(f"{where}: the address {address!r} must be a host name or an IP address, without a port")
    if re.search(r"[\s%\\]", host.mount_options):
        raise Failure(f"{where}: separate mount_options by commas, without blanks, '%' or backslashes")
    if table.get("mds", {}).get("preferred") and "mds" not in host.roles:
        raise Failure(f"{where}: mds.preferred has no effect without the role mds; move it to a host with that role")
    if host.is_witness and "mds" in host.roles:
        raise Failure(f"{where}: a host with the role mds already has a vote in etcd; give the role witness to another host")
    return host


def notify_of(table: Settings, hosts: Collection[str]) -> Settings:
    """No message repeats a value that may be a secret."""
    where = "[notify]"
    check_known(where, table, NOTIFY_KEYS)
    for key, value in table.items():
        for item in value if key in ("mail", "ignore") and isinstance(value, list) else [value]:
            if not isinstance(item, str) or not item or not (item.isprintable() or key == "exec"):
                raise Failure(f"{where}: {key} must be one line of text in quotes, and not empty")
        if key.endswith("_file") and not PATH.fullmatch(value):
            raise Failure(f"{where}: {key} names a file on the host; give an absolute path of letters, digits and ._-:+=@,")
    if "host" not in table:
        raise Failure(f'{where}: no host sends the messages; add host = "NAME", preferably one without the role mds')
    check_known(f"{where} host", [table["host"]], hosts)
    if not any(table.get(key) for key in RECEIVERS):
        raise Failure(f"{where}: the messages have no receiver; set one of {', '.join(RECEIVERS)}")
    if "webhook" in table and "webhook_file" in table:
        raise Failure(f"{where}: webhook and webhook_file both give the URL; remove one")
    if "webhook" in table and not re.fullmatch(r"https?://\S+", table["webhook"]):
        raise Failure(f"{where}: webhook is no URL; write it like https://HOST/PATH")
    return table


def check_cluster(spec: Spec) -> None:
    members = spec.mds_hosts
    if not members:
        raise Failure('no host keeps the metadata; add roles = ["mds"] to one host, or to three')
    if len(members) > 9:
        raise Failure(f"{len(members)} hosts have the role mds, but a group has at most nine members; give it to fewer")
    if len(spec.etcd_hosts) == 2:
        raise Failure('2 hosts have the role mds, but a takeover needs a majority; add a host with roles = ["witness"], '
                      "or give the role mds to one host or to three")
    if spec.witnesses and not spec.runs_etcd:
        reason = ("a single metadata server needs no etcd; give the role mds to a second host" if len(members) == 1 else
                  "mds.etcd names another etcd; remove that setting")
        raise Failure(f"{spec.witnesses[0].name} is a witness, but {reason}, or remove the role witness")
    if len({("etcd" in host.settings["mds"], host.settings["mds"].get("group")) for host in members}) > 1:
        raise Failure("the metadata servers differ in group or etcd; set these in [mds], for all hosts")
    if not NAME.fullmatch(str(members[0].settings["mds"].get("group", "main"))):
        raise Failure("mds.group must be a name of letters, digits and ._-")
    names: dict[str, str] = {}
    for host in spec.hosts:
        if names.setdefault(host.address, host.name) != host.name:
            raise Failure(f"{names[host.address]} and {host.name} have the address {host.address}; correct one")


def add_directories(spec: Spec, export_tables: Settings, share_tables: Settings) -> None:
    names = [address.name for address in spec.addresses]
    exports, shares = exports_of(export_tables, names), shares_of(share_tables, names, spec.accounts)
    for address in spec.addresses:
        address.exports = sorted((export for export in exports if export.address == address.name), key=lambda e: e.name)
        address.shares = [share for share in shares if share.address == address.name]
    for host in spec.hosts:
        host.protocols = {protocol for address in spec.addresses if host.name in address.hosts for protocol in address.paths}


def check_addresses(spec: Spec) -> None:
    for address in spec.addresses:
        if not address.services and not address.paths:
            raise Failure(f'{address.where}: nothing is served there; add services = ["gateway"], an export or a share')
        for host in spec.hosts:
            if host.address == str(address.address.ip):
                raise Failure(f"{address.where}: {host.address} is the address of {host.name}; choose a free address")
            if host.name in address.hosts and (lacking := [role for role in address.services if role not in host.roles]):
                raise Failure(f"{address.where}: {host.name} lacks the role {lacking[0]}; add it, or name other hosts")


def parse(content: bytes, directory: str) -> Spec:
    try:
        wide = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
        table = tomllib.loads(re.sub(r"\r\n?", "\n", content.decode("utf-16" if wide else "utf-8-sig")))
    except UnicodeDecodeError:
        raise Failure("the encoding is unknown; save the file as UTF-8") from None
    except tomllib.TOMLDecodeError as error:
        remedy = "replace its no-break spaces by blanks" if b"\xc2\xa0" in content else "cairn-deploy(8) has an example"
        raise Failure(f"this is not TOML in UTF-8: {error}; {remedy}") from None
    where = "before the first table"
    check_known("at the top level", table, ("packages", "metrics", "hosts", "notify", "addresses", "exports", "shares",
                                            "smb_users", "smb_groups", *SECTIONS))
    shared = sections_of("", table, directory)
    hosts: Settings = value_of(where, table, "hosts", Settings())
    packages = os.path.expanduser(value_of(where, table, "packages", ""))
    spec = Spec(packages=packages and os.path.join(directory, packages), metrics=value_of(where, table, "metrics", False),
                hosts=[host_of(name, value_of("[hosts]", hosts, name, Settings()), shared, directory)
                       for name in hosts],
                notify=notify_of(value_of(where, table, "notify", Settings()), hosts) if "notify" in table else {},
                addresses=addresses_of(value_of(where, table, "addresses", Settings()), hosts),
                accounts=accounts_of(value_of(where, table, "smb_users", Settings()),
                                     value_of(where, table, "smb_groups", Settings()), directory))
    add_directories(spec, value_of(where, table, "exports", Settings()), value_of(where, table, "shares", Settings()))
    check_cluster(spec)
    check_addresses(spec)
    return spec


def load(path: str) -> Spec:
    try:
        with open(path, "rb") as file:
            return parse(file.read(), os.path.dirname(os.path.abspath(path)))
    except OSError as error:
        raise Failure(f"{path}: {error.strerror}; `cairn-deploy init HOST...` prints a cluster file") from None
    except Failure as failure:
        raise Failure(f"{path}: {failure}") from None
