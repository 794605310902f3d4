"""The files, directories and keys that the exports and shares of a floating address need; file_server.py serves them."""
import re
import zlib
from collections.abc import Iterator
from functools import partial

from . import directories, keepalived, nfs, smb
from .address_spec import AddressSpec
from .cluster import Cluster
from .file_server import PORTS, is_key_of
from .host import KEY, Host
from .service import Service
from .steps import Failure, Step

OTHER_SERVERS = {"nfs": ("nfs-ganesha", "nfs-server"), "smb": ("smbd", "smb")}
PROGRAM, EARLIER_PROGRAM = "file_server.py", "nfs_server.py"


def files(cluster: Cluster, wanted: AddressSpec) -> dict[str, str]:
    if not wanted.paths:
        return {}
    own = (nfs.files(wanted) if wanted.exports else {}) | (smb.files(wanted, cluster.spec.accounts) if wanted.shares else {})
    directory = keepalived.directory_of(wanted.name)
    return {f"{directory}/{name}": text for name, text in own.items()} | keepalived.program(wanted.name, PROGRAM)


def secrets(cluster: Cluster, wanted: AddressSpec) -> dict[str, str]:
    path = f"{keepalived.directory_of(wanted.name)}/{smb.PASSWORDS}"
    return {path: smb.passwords(cluster.spec.accounts)} if wanted.shares else {}


def key_prefix(name: str, host: Host) -> str:
    """With the 8 digits of a term, a key's name has at most 63 characters. Earlier releases fence only keys "nfs.*"."""
    short = host.name if len(host.name) <= 32 else f"{host.name[:23]}-{zlib.crc32(host.name.encode()):08x}"
    return f"nfs.{name}.{short}."


def settings(cluster: Cluster, wanted: AddressSpec, host: Host) -> dict[str, str]:
    paths = {protocol: " ".join(paths) for protocol, paths in wanted.paths.items()}
    return paths and paths | {"cluster": cluster.spec.servers, "key": KEY, "key_prefix": key_prefix(wanted.name, host)}


def check_ports(wanted: AddressSpec, host: Host) -> None:
    """The server of another floating address is no obstacle: it listens only on that address."""
    for protocol in wanted.paths:
        units = OTHER_SERVERS[protocol]
        listens = re.search(rf"\s(\*|0\.0\.0\.0|\[::]):{PORTS[protocol]}\s", host.run("ss", "-Hlnt"))
        if listens or any(host.attempt("systemctl", "is-enabled", unit).output.strip() == "enabled" for unit in units):
            raise Failure(f"{wanted.where}: {host.name} runs an {protocol.upper()} server already; stop and disable "
                          f"{' or '.join(units)} there, or choose other hosts")


def directory_steps(cluster: Cluster, wanted: AddressSpec, installed: list[dict[str, str]]) -> Iterator[Step]:
    """`installed`: the address's settings on the hosts. If a served directory is missing, an empty one must not hide that."""
    served = {"/"} | {path for old in installed for protocol in PORTS for path in old.get(protocol, "").split()}
    owners = {export.path: "" for export in wanted.exports}
    owners |= {share.path: smb.owner_of(share, cluster.spec.accounts) for share in wanted.shares}
    if new := {path: owner for path, owner in sorted(owners.items()) if path not in served}:  # parents come first
        host = next(host for host in cluster.hosts if host.name in wanted.hosts)
        yield Step(host.name, f"create {', '.join(new)} for {wanted.protocols}, if missing",
                   partial(make_directories, cluster, host, new))


def make_directories(cluster: Cluster, host: Host, owners: dict[str, str]) -> None:
    cluster.ask("status")
    if complaint := directories.make(host, cluster.spec.servers, owners):
        raise Failure(f"{host.name}: cannot serve {', '.join(owners)}: {complaint}")


def revoke_keys(cluster: Cluster, name: str, host: Host) -> None:
    """Requires that the host does not serve the address."""
    for key in cluster.ask("key", "ls"):
        if not key["revoked"] and is_key_of(key_prefix(name, host), key["name"]):
            cluster.run("key", "revoke", key["name"])


def removals(cluster: Cluster, wanted: AddressSpec, service: Service) -> Iterator[Step]:
    """For an address that stays, but needs fewer files."""
    host, directory = service.host, keepalived.directory_of(wanted.name)
    paths = [path for name in (*nfs.FILES, *smb.FILES, PROGRAM, EARLIER_PROGRAM)
             if (path := f"{directory}/{name}") in host.files and path not in service.contents()]

    def remove() -> None:
        if not wanted.paths:
            revoke_keys(cluster, wanted.name, host)
        for path in paths:
            host.call("remove", path)

    if paths:
        revocation = "" if wanted.paths else ", and revoke its key"
        yield Step(host.name, f"remove unused files of the address {wanted.name}{revocation}", remove, paths)
