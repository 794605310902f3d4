"""The files, directories and keys that the exports of a floating address need; nfs_server.py serves them."""
import re
import zlib
from collections.abc import Iterator
from functools import partial

from . import directories, keepalived
from .address_spec import AddressSpec
from .cluster import Cluster
from .export_spec import ExportSpec
from .host import KEY, Host
from .nfs_server import PORT, STATE, is_key_of
from .steps import Failure, Step

# Beyond the example of cairn-shares(7):
# - Each host claims to be the same server, and reads the same record of clients. So these may reclaim their state.
#   The backend fs_ng would not do: in Ganesha 4.3, it keeps expired clients, which could reclaim locks that they lost.
# - With NFS_Commit, a write is durable when it is acknowledged. Ganesha would not notice if the mount lost buffered data.
SERVER = """\
NFS_CORE_PARAM {{
  Bind_Addr = {ip};
  Protocols = 4;
  Enable_UDP = false;
  Enable_NLM = false;
  Enable_RQUOTA = false;
  Clustered = false;
}}
NFSV4 {{
  Only_Numeric_Owners = true;
  Server_Owner = "cairn-{ip}";
  Server_Scope = "cairn-{ip}";
  RecoveryBackend = fs;
  RecoveryRoot = "{state}";
  RecoveryDir = "clients";
  RecoveryOldDir = "reclaiming";
  Lease_Lifetime = 30;
  Grace_Period = 60;
}}
NFS_KRB5 {{
  Active_krb5 = false;
}}
MDCACHE {{
  Dir_Chunk = 0;
}}
EXPORT_DEFAULTS {{
  Attr_Expiration_Time = 0;
  Access_Type = None;
  Protocols = 4;
  SecType = sys;
  NFS_Commit = true;
  Anonymous_Uid = 65534;
  Anonymous_Gid = 65534;
}}
"""
EXPORT = """\
EXPORT {{
  Export_Id = {id};
  Path = "{path}";
  Pseudo = "/{name}";
  Filesystem_Id = {id}.1;
  Squash = {squash};
  PrivilegedPort = {privileged};
  FSAL {{ Name = VFS; fsid_type = Major64; }}
{clients}}}
"""
OTHER_SERVERS = ("nfs-ganesha", "nfs-server")
FILES = ("ganesha", "nfs_server.py")


def export_text(export: ExportSpec, top: str) -> str:
    """Ganesha takes the first entry that matches, so smaller networks come first."""
    clients = ""
    for network in sorted(export.clients, key=lambda network: (-network.prefixlen, network)):
        entry = {0: "*", 32: str(network.network_address)}.get(network.prefixlen, str(network))
        clients += f"  CLIENT {{ Clients = {entry}; Protocols = 4; Access_Type = {export.clients[network]}; }}  # {export.name}\n"
    return EXPORT.format(id=export.id, path=(top + export.path).rstrip("/"), name=export.name, clients=clients,
                         squash="Root_Squash" if export.root_squash else "No_Root_Squash",
                         privileged=str(export.privileged_ports).lower())


def files(wanted: AddressSpec) -> dict[str, str]:
    if not wanted.exports:
        return {}
    top = keepalived.run_directory_of(wanted.name) + "/cairn"
    text = SERVER.format(ip=wanted.address.ip, state=f"{top}/{STATE}/{wanted.name}")
    return {f"{keepalived.directory_of(wanted.name)}/ganesha": text + "".join(export_text(e, top) for e in wanted.exports),
            **keepalived.program(wanted.name, "nfs_server.py")}


def key_prefix(name: str, host: Host) -> str:
    """With the 8 digits of a term, a key's name has at most 63 characters."""
    short = host.name if len(host.name) <= 32 else f"{host.name[:23]}-{zlib.crc32(host.name.encode()):08x}"
    return f"nfs.{name}.{short}."


def settings(cluster: Cluster, wanted: AddressSpec, host: Host) -> dict[str, str]:
    return {"nfs": " ".join(export.path for export in wanted.exports), "cluster": cluster.spec.servers, "key": KEY,
            "key_prefix": key_prefix(wanted.name, host)}


def check_port(wanted: AddressSpec, host: Host) -> None:
    """The server of another floating address is no obstacle: it listens only on that address."""
    listens = re.search(rf"\s(\*|0\.0\.0\.0|\[::]):{PORT}\s", host.run("ss", "-Hlnt"))
    if listens or any(host.attempt("systemctl", "is-enabled", unit).output.strip() == "enabled" for unit in OTHER_SERVERS):
        raise Failure(f"{wanted.where}: {host.name} runs an NFS server already; stop and disable "
                      f"{' or '.join(OTHER_SERVERS)} there, or choose other hosts")


def directory_steps(cluster: Cluster, wanted: AddressSpec, served: set[str]) -> Iterator[Step]:
    """If a directory that was `served` is missing, an empty one must not hide the loss."""
    if new := [export.path for export in wanted.exports if export.path not in served and export.path != "/"]:
        host = next(host for host in cluster.hosts if host.name in wanted.hosts)
        yield Step(host.name, f"create {', '.join(new)} for NFS, if missing", partial(make_directories, cluster, host, new))


def make_directories(cluster: Cluster, host: Host, paths: list[str]) -> None:
    cluster.ask("status")
    if complaint := directories.make(host, cluster.spec.servers, dict.fromkeys(paths, "")):
        raise Failure(f"{host.name}: cannot export {', '.join(paths)}: {complaint}")


def revoke_keys(cluster: Cluster, name: str, host: Host) -> None:
    """Requires that the host does not serve the address."""
    for key in cluster.ask("key", "ls"):
        if not key["revoked"] and is_key_of(key_prefix(name, host), key["name"]):
            cluster.run("key", "revoke", key["name"])


def removals(cluster: Cluster, wanted: AddressSpec, host: Host) -> Iterator[Step]:
    """For an address that stays without its exports."""
    paths = [f"{keepalived.directory_of(wanted.name)}/{file}" for file in FILES]

    def remove() -> None:
        revoke_keys(cluster, wanted.name, host)
        for path in paths:
            host.call("remove", path)

    if not wanted.exports and any(path in host.files for path in paths):
        yield Step(host.name, f"remove the NFS server of the address {wanted.name}, and revoke its key", remove)
