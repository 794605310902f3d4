"""Runs Samba and NFS-Ganesha with the example configurations, and connects clients to them.

Each server has a network namespace, and its own /run, /var/lib and /etc/samba. So it meets no service of this machine.
"""
import contextlib
import ctypes
import ctypes.util
import os
import socket
import subprocess
from collections.abc import Iterator
from typing import Self

from samba import credentials
from samba.samba3 import libsmb_samba_internal as libsmb
from samba.samba3 import param

from harness import check, eventually, sh
from namespaces import Namespaces, setns

EXAMPLES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../packaging/example/shares")
USERS = ("daemon", "bin")  # accounts that every Debian has
PASSWORD = "secret"
NFS4_F_TLOCK = 1

# Arguments: the mount, a directory for the server's state, the example configurations.
# The copies of other mounts are removed, because they would keep those mounts alive.
PRIVATE = """
cd "$2"
mkdir -p etc lib/samba/private lib/nfs/ganesha log/samba cache/samba
cp "$3"/*.conf etc
exec 3<"$1"
mount --bind etc /etc/samba
for d in lib log cache; do mount --bind $d /var/$d; done
for d in /run /mnt; do mount -t tmpfs -o mode=755 tmpfs $d; done
mkdir /mnt/cairn /run/samba /run/ganesha /run/rpcbind
mount --no-canonicalize --bind /proc/self/fd/3 /mnt/cairn
exec 3<&-
findmnt -lnt fuse.cairn -o TARGET | grep -vx /mnt/cairn | xargs -rd '\\n' umount -lcq || true
"""
# Windows ACLs name users by SID, so all servers get the same one.
SAMBA = f"""
net setlocalsid S-1-5-21-1-2-3
for user in {" ".join(USERS)}; do printf '%s\\n' {PASSWORD} {PASSWORD} | smbpasswd -s -a $user; done
smbd --foreground --debug-stdout </dev/null &
"""
# Ganesha 6 needs that setting where root lacks CAP_SYS_RESOURCE. Ganesha 4 does not know it.
GANESHA = """
ganesha.nfsd -v | grep -q V4 || sed -i '/^NFS_CORE_PARAM/a Allow_Set_Io_Flusher_Fail = true;' /etc/samba/ganesha.conf
rpcbind
ganesha.nfsd -F -L STDOUT -f /etc/samba/ganesha.conf </dev/null &
"""


class Server:
    """One server program on the machine `name`, where `mount` appears as /mnt/cairn. Runs inside a `with` block."""

    def __init__(self, machines: Namespaces, name: str, mount: str, state: str, script: str, port: int) -> None:
        self.machines, self.name, self.mount, self.state, self.script, self.port = machines, name, mount, state, script, port
        os.makedirs(state, exist_ok=True)

    def start(self) -> None:
        # The shell is the first process of a PID namespace. It ends with its input, and the kernel then kills the server.
        with open(f"{self.state}/output", "ab") as log:
            self.process = subprocess.Popen(
                [*self.machines.on(self.name), "unshare", "--mount", "--pid", "--fork", "--mount-proc", "sh", "-ec",
                 PRIVATE + self.script + "read end", "sh", self.mount, self.state, EXAMPLES],
                stdin=subprocess.PIPE, stdout=log, stderr=log)
        eventually(self.listens, f"the server in {self.state} listens")

    def kill(self) -> None:
        self.process.communicate(timeout=60)

    def listens(self) -> bool:
        check(self.process.poll() is None, f"the server does not start:\n{self.output()}")
        with self.network(), socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.port)) == 0

    def output(self) -> str:
        with open(f"{self.state}/output", errors="replace", encoding="utf-8") as f:
            return f.read()[-3000:]

    @contextlib.contextmanager
    def network(self) -> Iterator[None]:
        """Sockets that this thread makes in the block lie on the server's machine."""
        with open("/proc/thread-self/ns/net", "rb") as home, open(f"/run/netns/{self.machines.ns(self.name)}", "rb") as there:
            setns(there)
            try:
                yield
            finally:
                setns(home)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, kind: type | None, value: object, trace: object) -> None:
        self.kill()
        if kind is not None:
            print(f"--- {self.state}\n{self.output()}", flush=True)


class Samba(Server):
    def __init__(self, machines: Namespaces, name: str, mount: str, root: str, module: str = "") -> None:
        add_module = f"sed -i 's/^vfs objects.*/& {module}/' /etc/samba/smb.conf"
        super().__init__(machines, name, mount, f"{root}/samba-{name}", add_module + SAMBA, 445)

    def smbclient(self, commands: str, user: str = USERS[0]) -> str:
        return sh([*self.machines.on(self.name), "smbclient", "//127.0.0.1/files", "-s", "/dev/null", "-U", f"{user}%{PASSWORD}",
                   "-c", commands], timeout=60)

    def connect(self, user: str = USERS[0]) -> libsmb.Conn:
        settings = param.get_context()
        settings.load("/dev/null")
        who = credentials.Credentials()
        who.guess(settings)
        who.set_username(user)
        who.set_password(PASSWORD)
        who.set_kerberos_state(credentials.DONT_USE_KERBEROS)
        with self.network():
            return libsmb.Conn("127.0.0.1", "files", settings, who)


class Ganesha(Server):
    def __init__(self, machines: Namespaces, name: str, mount: str, root: str) -> None:
        super().__init__(machines, name, mount, f"{root}/ganesha-{name}", GANESHA, 2049)

    def url(self, path: str, version: int) -> str:
        return f"nfs://127.0.0.1/files/{path}?version={version}&uid=1&gid=1"

    def run(self, *command: str) -> str:
        return sh([*self.machines.on(self.name), *command], timeout=60)

    def sizes(self, path: str) -> dict[str, int]:
        """Lists a directory with NFS 3."""
        return {line.split()[5]: int(line.split()[4]) for line in self.run("nfs-ls", self.url(path, 3)).splitlines()}


class NfsClient:
    """A client of libnfs. It reconnects when the server restarts, and keeps its file handles. Raises OSError."""

    library = ctypes.CDLL(ctypes.util.find_library("nfs"))
    library.nfs_init_context.restype = ctypes.c_void_p

    def __init__(self, server: Ganesha, version: int) -> None:
        self.server = server
        self.context = ctypes.c_void_p(self.library.nfs_init_context())
        self.library.nfs_set_version(self.context, version)
        self.library.nfs_set_uid(self.context, 1)
        self.library.nfs_set_gid(self.context, 1)
        self.call("mount", b"127.0.0.1", b"/files")

    def call(self, name: str, *arguments: object) -> int:
        with self.server.network():
            result = getattr(self.library, "nfs_" + name)(self.context, *arguments)
        if result < 0:
            raise OSError(-result, f"nfs_{name}: {os.strerror(-result)}")
        return result

    def open(self, path: str, flags: int = os.O_RDONLY) -> ctypes.c_void_p:
        handle = ctypes.c_void_p()
        self.call("open", path.encode(), flags, ctypes.byref(handle))
        return handle

    def read(self, handle: ctypes.c_void_p, size: int = 4096) -> bytes:
        data = ctypes.create_string_buffer(size)
        count = self.call("pread", handle, ctypes.c_uint64(0), ctypes.c_uint64(size), data)
        return data.raw[:count]

    def lock(self, handle: ctypes.c_void_p, size: int) -> None:
        """Locks the first `size` bytes for writing. Requires NFS 4."""
        self.call("lockf", handle, NFS4_F_TLOCK, ctypes.c_uint64(size))
