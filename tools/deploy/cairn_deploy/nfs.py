"""The file with which Ganesha serves the exports of a floating address."""
from . import keepalived
from .address_spec import AddressSpec
from .export_spec import ExportSpec
from .file_server import STATE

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
FILES = ("ganesha",)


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
    """By their names."""
    top = keepalived.run_directory_of(wanted.name) + "/cairn"
    text = SERVER.format(ip=wanted.address.ip, state=f"{top}/{STATE}/{wanted.name}")
    return {"ganesha": text + "".join(export_text(export, top) for export in wanted.exports)}
