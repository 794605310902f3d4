"""Runs NFS-Ganesha, and changes its exports while it runs."""
import os
import queue
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Callable

from cairn_csi.errors import Code, Failure

from .access import client_blocks
from .exports import Export

# cairn-shares(7) gives the reasons for most settings. The lines of CONFIG at the level INFO confirm each export.
_SERVER = """\
NFS_CORE_PARAM {{
  Protocols = 4;
  Enable_UDP = false;
  Enable_NLM = false;
  Enable_RQUOTA = false;
  Clustered = false;
{more}}}
NFSV4 {{
  Only_Numeric_Owners = true;
  Server_Owner = "cairn-manila-{name}";
  Server_Scope = "cairn-manila-{name}";
  RecoveryBackend = fs;
  RecoveryRoot = "{state}/clients";
  Lease_Lifetime = 30;
  Grace_Period = 60;
}}
NFS_KRB5 {{
  Active_krb5 = false;
}}
MDCACHE {{
  Dir_Chunk = 0;
}}
LOG {{
  COMPONENTS {{ CONFIG = INFO; }}
}}
EXPORT_DEFAULTS {{
  Attr_Expiration_Time = 0;
  Access_Type = None;
  Protocols = 4;
  SecType = sys;
  NFS_Commit = true;
  Squash = {squash};
  Anonymous_Uid = 65534;
  Anonymous_Gid = 65534;
}}
"""
_EXPORT = """\
EXPORT {{
  Export_Id = {id};
  Path = "{top}/trees/{tree}/data";
  Pseudo = "/{key}";
  Filesystem_Id = {id}.1;
  FSAL {{ Name = VFS; fsid_type = Major64; }}
{clients}}}
"""
_CONFIRMED = re.compile(r" :CONFIG :INFO :Export (\d+) (created|updated) at pseudo ")
_LOADED = re.compile(r" :CONFIG :EVENT :Reread exports complete$| :EVENT : +NFS SERVER INITIALIZED$")
_LOAD_SECONDS = 120


class Ganesha:
    """`launch` starts a process whose standard error is a pipe. One thread calls serve()."""

    def __init__(self, name: str, top: str, state: str, address: str, root_squash: bool,
                 launch: Callable[[list[str]], subprocess.Popen[bytes]]) -> None:
        version = subprocess.run(["ganesha.nfsd", "-v"], capture_output=True, check=False).stdout
        # Later releases need this setting where root lacks CAP_SYS_RESOURCE.
        more = "" if b"= V4." in version else "  Allow_Set_Io_Flusher_Fail = true;\n"
        more += f"  Bind_Addr = {address};\n" if address else ""
        self._head = _SERVER.format(name=name, state=state, more=more, squash="Root_Squash" if root_squash else "No_Root_Squash")
        self._top, self._state, self._launch = top, state, launch
        self._process: subprocess.Popen[bytes] | None = None
        self._loads: queue.Queue[set[int]] = queue.Queue()  # for each load of the configuration: the confirmed ids
        self.served: dict[str, Export] = {}  # by key

    def serve(self, exports: dict[str, Export]) -> None:
        """Starts Ganesha, or replaces its exports. `served` then lacks those that Ganesha has refused."""
        old, new = ({(export.id, export.tree) for export in each.values()} for each in (self.served, exports))
        if old - new and new - old:  # Ganesha refuses an id or a path that the same load frees
            self.serve({key: export for key, export in exports.items() if (export.id, export.tree) in old})
        if exports != self.served or not self._process:
            confirmed = self._load(self._head + "".join(
                _EXPORT.format(id=export.id, top=self._top, tree=export.tree, key=key, clients=client_blocks(export.rules))
                for key, export in exports.items()))
            self.served = {key: export for key, export in exports.items() if export.id in confirmed}

    def _load(self, text: str) -> set[int]:
        path = f"{self._state}/ganesha.conf"
        with open(path + ".new", "w", encoding="utf-8") as file:
            file.write(text)
        os.rename(path + ".new", path)
        while not self._loads.empty():  # an administrator has sent SIGHUP
            self._loads.get()
        if self._process:
            self._process.send_signal(signal.SIGHUP)
        else:
            self._process = self._launch(["ganesha.nfsd", "-F", "-L", "STDERR", "-f", path, "-p", f"{self._state}/ganesha.pid"])
            threading.Thread(target=self._read_log, daemon=True).start()
        try:
            return self._loads.get(timeout=_LOAD_SECONDS)
        except queue.Empty:
            raise Failure(Code.UNAVAILABLE, f"Ganesha has not loaded {path} in {_LOAD_SECONDS} s; see its log above") from None

    def _read_log(self) -> None:
        assert self._process and self._process.stderr
        confirmed = set()
        for raw in self._process.stderr:
            line = raw.decode(errors="replace").rstrip()
            if match := _CONFIRMED.search(line):
                confirmed.add(int(match[1]))
            elif _LOADED.search(line):
                self._loads.put(confirmed)
                confirmed = set()
            if " :CONFIG :INFO :" not in line:
                print(line, file=sys.stderr, flush=True)
