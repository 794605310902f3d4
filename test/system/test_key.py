#!/usr/bin/env python3
"""Without the cluster's key nothing gets in, and between machines nothing can be read on the way."""
import os
import shutil
import socket
import ssl
import stat
import struct
import subprocess
import sys
import threading

from harness import CAIRN, CAIRN_MDS, CAIRN_OSD, Cluster, check, eventually, need, say, sh, skip, write
from namespaces import Cable, Programs, setns

# A program of another user that speaks the protocol: it says hello as releases without keys do, and prints the answer.
STRANGER = r"""
import os, socket, struct, sys
socket.getaddrinfo("127.0.0.1", 1)  # what it imports is out of reach afterwards
os.setgroups([])
os.setgid(65534)
os.setuid(65534)
def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff
def struct_pointer(data, pointers):
    return struct.pack("<IHH", 0, data, pointers)
header = (struct_pointer(2, 2) + struct.pack("<QHHI", 1, 0, 0, 0) + bytes(8) +     # RpcHeader: id 1, kind hello
          struct_pointer(3, 0) + struct.pack("<HHIQQ", 2, 0, 0, 0, 0))             # Hello: protocol 2, role client
preamble = struct.pack("<III", 0x314e5243, len(header), 0)
host, port = sys.argv[1].rsplit(":", 1)
with socket.create_connection((host, int(port)), 10) as s:
    s.sendall(preamble + struct.pack("<I", crc32c(preamble + header)) + header)
    answer = b""
    while part := s.recv(65536):
        answer += part
print(struct.unpack_from("<H", answer, 16 + 8 + 10)[0], answer[16:])
"""


def refused(command, *words, **more):
    r = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, **more)
    check(r.returncode == 1 and all(word in r.stderr for word in words), f"{command}: {r}")


class Relay:
    """Takes connections at `listener` and passes them on to the socket that `connect()` gives.

    With `impostor`, an ssl.SSLContext, it answers TLS itself, and keeps in `stolen` the bytes that it can decrypt.
    """

    def __init__(self, listener, connect, impostor=None):
        self.listener, self.connect, self.impostor = listener, connect, impostor
        self.port = listener.getsockname()[1]
        self.tried, self.stolen = 0, b""
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            near, _ = self.listener.accept()
            if self.impostor and near.recv(1, socket.MSG_PEEK) == b"\x16":
                self.pose(near)
                continue
            far = self.connect()
            for a, b in ((near, far), (far, near)):
                threading.Thread(target=self.copy, args=(a, b), daemon=True).start()

    def pose(self, near):
        self.tried += 1
        try:
            with self.impostor.wrap_socket(near, server_side=True) as inside:
                self.stolen += inside.recv(65536)
        except OSError:
            pass  # the client has refused the certificate

    @staticmethod
    def copy(a, b):
        try:
            while part := a.recv(65536):
                b.sendall(part)
            b.shutdown(socket.SHUT_WR)
        except OSError:
            pass  # one end has closed the connection


def inside(machines, name, make):
    """The socket that `make()` opens on that machine."""
    with open("/proc/thread-self/ns/net", "rb") as home, open(f"/run/netns/{machines.ns(name)}", "rb") as there:
        setns(there)
        try:
            return make()
        finally:
            setns(home)


def packets(tap):
    try:
        while True:
            yield tap.recv(1 << 17)
    except BlockingIOError:
        pass


def one_machine():
    with Cluster("key", osds=1, replicas=1, osd_size="512MiB") as c:
        key = f"{c.data}/key"
        check(stat.S_IMODE(os.stat(key).st_mode) & 0o007 == 0, "others cannot read the key")
        check(stat.S_IMODE(os.stat(f"{c.data}/mds").st_mode) == 0o700, "nor the metadata")
        write(f"{c.mount}/file", b"x" * 100_000)
        status = c.status()
        check(status["connections"]["without_key"] == 0 and status["connections"]["with_key"] >= 3, f"{status['connections']}")
        mds = status["mds"][0]["addr"]

        say("a program of another user that speaks the protocol")
        for addr in (mds, status["osds"][0]["addr"]):
            answer = sh([sys.executable, "-c", STRANGER, addr], timeout=30)
            check(answer.startswith("7 ") and key in answer, f"{addr} says {answer}")

        say("a program between a client and the server")
        port = int(mds.rsplit(":", 1)[1])
        relay = Relay(socket.create_server(("::1", port), family=socket.AF_INET6), lambda: socket.create_connection(("127.0.0.1", port)))
        refused([CAIRN, "status", "--cluster", f"[::1]:{relay.port}"], "another program relays the connection")
        sh([CAIRN, "status", "--cluster", mds])  # finds the key

        say("a key file that others could have written")
        other = f"{c.root}/other"
        sh([CAIRN, "key", "new", other])
        refused([CAIRN, "key", "new", other], other, "exists")
        refused([CAIRN, "status", "--cluster", mds, "--key", other], other, "key differs")
        os.chmod(other, 0o644)
        refused([CAIRN, "status", "--cluster", mds, "--key", other], other, "chmod 640")

        say("a cluster without a key gets one")
        c.down()
        os.unlink(key)
        c.up()
        check("none: every user" in c.admin("status"), "the administrator is reminded")
        refused([CAIRN, "up", "--data", c.data, "--secure"], "without a key", "cairn down")
        c.down()
        sh([CAIRN, "up", "--data", c.data, "--secure"], timeout=180)
        check(os.path.exists(key) and c.status()["connections"]["without_key"] == 0, "it has one")
        check(os.path.getsize(f"{c.mount}/file") == 100_000, "and all its files")


class Secure(Programs):
    """Servers at one end of a cable, a mount at the other."""

    def __init__(self):
        super().__init__("key-far", Cable("near", "far"), ("mount",), {"mds": "near", "osd": "near", "mount": "far"})
        self.key = f"{self.root}/key"
        sh([CAIRN, "key", "new", self.key])

    def start_mds(self, key=True):
        self.start("mds", CAIRN_MDS, "--set", f"mds.data={self.root}/mds", "--set", f"mds.listen={self.mds}", "--set", "mds.replicas=1",
                   "--set", "mds.metrics_listen=", *(["--set", f"mds.key={self.key}"] if key else []))

    def up(self):
        self.start_mds()
        self.start("osd", CAIRN_OSD, "--set", f"osd.data={self.root}/osd", "--set", f"osd.mds={self.mds}", "--set", "osd.size=512MiB",
                   "--set", f"osd.listen={self.machines.address('near')}:7410", "--set", "osd.metrics_listen=",
                   "--set", f"osd.key={self.key}")
        eventually(self.whole, "the cluster is healthy", 60)
        self.mount("mount")

    def down(self):
        self.umount("mount")
        self.stop("osd")
        self.stop("mds")

    def listen(self, machine, device):
        """A socket that gets every packet of the device."""
        s = inside(self.machines, machine, lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)))  # ETH_P_ALL
        s.bind((device, 0))
        s.setsockopt(socket.SOL_SOCKET, 33, 64 << 20)  # SO_RCVBUFFORCE
        s.setblocking(False)
        return s

    def connect(self, machine, port=7400):
        return inside(self.machines, machine, lambda: socket.create_connection((self.machines.address("near"), port), 10))


def old_proofs(c):
    say("a proof that was heard on the servers' machine is said again")
    with c.listen("near", "lo") as tap:
        c.cairn("fsck")
        hellos = {}  # (port of the server, of the client): {sequence number: frame}
        for packet in packets(tap):
            tcp = packet[34:]
            source, target, sequence = struct.unpack_from("!HHI", tcp)
            frame = tcp[(tcp[12] >> 4) * 4:]
            if frame.startswith(b"CRN1") and frame[32:34] == bytes(2):  # RpcHeader.kind: hello
                hellos.setdefault((target, source), {})[sequence] = frame
    for port in (7400, 7410):
        frames = next(f for (target, _), f in hellos.items() if target == port and len(f) == 2)
        with c.connect("near", port) as s:
            statuses = []
            for frame in frames.values():
                s.sendall(frame)
                answer = s.recv(65536)
                statuses.append(struct.unpack_from("<H", answer, 34)[0])
        check(statuses[0] == 0 and statuses[1] != 0 and c.key.encode() in answer, f"port {port} says {statuses} {answer}")


def false_servers(c):
    say("a false server passes the first hello on, and answers TLS with a certificate")
    sh(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=false", "-keyout", f"{c.root}/false.key",
        "-out", f"{c.root}/false.pem"])
    impostor = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    impostor.load_cert_chain(f"{c.root}/false.pem", f"{c.root}/false.key")
    near = c.machines.address("near")
    relay = Relay(inside(c.machines, "near", lambda: socket.create_server((near, 0))), lambda: c.connect("far"), impostor)
    r = subprocess.run([*c.machines.on("far"), CAIRN, "status", "--cluster", f"{near}:{relay.port}"], capture_output=True,
                       text=True, timeout=60, check=False)
    check(relay.tried and not relay.stolen, f"{relay.tried} handshakes gave away {relay.stolen[:40]}")
    check(r.returncode == 1 and "key" in r.stderr, f"{r}")

    say("a server without the key takes the address under a running mount")
    c.stop("mds")
    c.start_mds(key=False)
    with subprocess.Popen(["mkdir", c.mounts["mount"] + "/waits"]) as waiting:
        eventually(lambda: "does not have the cluster's key" in sh(["cat", f"{c.root}/mount.log"]), "the mount refuses it")
        check(waiting.poll() is None, "programs wait")
        c.stop("mds")
        c.start_mds()
        check(waiting.wait(60) == 0, "and go on with the true server")


def two_machines():
    with Secure() as c:
        say("what goes between two machines")
        cable = c.listen("far", "eth0")
        name, text = b"a-name-that-is-told", b"text that is written and read again; "
        write(os.path.join(c.mounts["mount"], name.decode()), text * 10_000)
        with open(os.path.join(c.mounts["mount"], name.decode()), "rb") as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            check(f.read() == text * 10_000, "it is read again")
        heard = b"".join(packets(cable))
        check(len(heard) > len(text) * 10_000, f"{len(heard)} bytes were heard")
        check(name not in heard and text not in heard, "neither names nor contents can be read")
        connections = c.status()["connections"]
        check(connections["with_tls"] >= 1 and connections["without_key"] == 0, f"{connections}")

        say("a machine without the key, or with another one")
        far = [*c.machines.on("far"), CAIRN, "status", "--cluster", c.mds]
        sh([CAIRN, "key", "new", c.key + ".other"])
        refused([*far, "--key", c.key + ".other"], "key differs", c.key)
        shutil.move(c.key, c.key + ".away")
        refused(far, c.key, "No such file", "--key FILE")
        sh([*c.machines.on("far"), CAIRN, "mds", "dump", f"{c.root}/dump", "--cluster", c.mds, "--key", c.key + ".away"])
        shutil.move(c.key + ".away", c.key)
        sh(far)
        old_proofs(c)
        false_servers(c)


need("ip", "nsenter", "openssl")
if os.geteuid() != 0:
    skip("other users and other machines are played here: run as root")
one_machine()
two_machines()
say("ok")
