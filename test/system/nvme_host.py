"""A small NVMe/TCP host. test/torture/nvme_hosts.py uses Linux's own, which needs a virtual machine."""
import base64
import hmac
import socket
import struct
import subprocess
from typing import NamedTuple

COMMAND, RESPONSE, HOST_DATA, DATA, READY = 4, 5, 6, 7, 9
FLUSH, WRITE, READ, ZERO, TRIM = 0, 1, 2, 8, 9
LOG, IDENTIFY, SET_FEATURE, EVENT, KEEP_ALIVE, FABRICS = 2, 6, 9, 0xc, 0x18, 0x7f
SET_PROPERTY, CONNECT, AUTH_SEND, AUTH_RECEIVE = 0, 1, 5, 6
DISCOVERY = "nqn.2014-08.org.nvmexpress.discovery"
IN_CAPSULE_BYTES = 16384


def crc32c(data: bytes) -> bytes:
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return struct.pack("<I", crc ^ 0xffffffff)


class Key(NamedTuple):
    """A key of TLS, as a host derives it from a line of the file of keys."""
    identity: str
    secret: bytes

    @staticmethod
    def derive(text: str, nqn: str, host: str) -> "Key":
        def expand(key: bytes, label: str, context: str) -> bytes:
            info = f"\0\x20{chr(6 + len(label))}tls13 {label}{chr(len(context))}{context}\1"
            return hmac.digest(hmac.digest(bytes(32), key, "sha256"), info.encode(), "sha256")
        retained = expand(base64.b64decode(text.split(":")[2])[:-4], "HostNQN", host)
        digest = base64.b64encode(hmac.digest(retained, f"{host} {nqn} NVMe-over-Fabrics".encode(), "sha256")).decode()
        return Key(f"NVMe1R01 {host} {nqn} {digest}", expand(retained, "nvme-tls-psk", "01 " + digest))

    def connect(self, port: int) -> socket.socket:
        """Python's own TLS has no pre-shared keys before 3.13. The helper ends with the socket."""
        mine, its = socket.socketpair()
        mine.settimeout(120)
        with its:
            subprocess.Popen(["openssl", "s_client", "-quiet", "-no_ign_eof", "-nocommands", "-connect", f"127.0.0.1:{port}",
                              "-ciphersuites", "TLS_AES_128_GCM_SHA256", "-psk", self.secret.hex(), "-psk_identity", self.identity],
                             stdin=its, stdout=its, stderr=subprocess.DEVNULL)
        return mine


def hello_with(identities: list[str]) -> bytes:
    """The first record of a TLS 1.3 client that offers these identities, but has no keys."""
    def counted(width: int, data: bytes) -> bytes:
        return len(data).to_bytes(width, "big") + data
    offers = counted(2, b"".join(counted(2, name.encode()) + bytes(4) for name in identities))
    offers += counted(2, counted(1, bytes(32)) * len(identities))
    # The version, the group X25519, its key share, the mode with that share, and the offers.
    extensions = {43: b"\2\3\4", 10: b"\0\2\0\x1d", 51: counted(2, b"\0\x1d" + counted(2, b"\x09" * 32)), 45: b"\1\1", 41: offers}
    hello = b"\3\3" + bytes(33) + b"\0\2\x13\1\1\0" + counted(2, b"".join(bytes([0, n]) + counted(2, e) for n, e in extensions.items()))
    return b"\x16\3\1" + counted(2, b"\1" + counted(3, hello))


class Reply(NamedTuple):
    status: int  # without the bit "do not retry"
    result: int
    data: bytes


class Queue:
    """One connection. A call raises ConnectionError if the target has closed it."""

    def __init__(self, port: int, digests: bool = False, source: str = "127.0.0.1", key: Key | None = None) -> None:
        if key:
            self.socket = key.connect(port)
        else:
            self.socket = socket.create_connection(("127.0.0.1", port), 120, (source, 0))
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.digests, self.commands = digests, 0
        self.unsent: dict[int, bytes] = {}
        self.socket.sendall(struct.pack("<BBBBIHBB116x", 0, 0, 128, 0, 128, 0, 0, 3 * digests))
        self.take(128)

    def take(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            if not (more := self.socket.recv(size - len(data))):
                raise ConnectionError("the target closed the connection")
            data += more
        return data

    def digest(self, data: bytes) -> bytes:
        return crc32c(data) if self.digests and data else b""

    def pdu(self, kind: int, fields: bytes, data: bytes = b"") -> bytes:
        end, tail = 8 + len(fields) + 4 * self.digests, data + self.digest(data)
        flags = (3 if data else 1) * self.digests
        head = struct.pack("<BBBBI", kind, flags, 8 + len(fields), end if data else 0, end + len(tail)) + fields
        return head + self.digest(head) + tail

    def command(self, opcode: int, nsid: int, *words: int, data: bytes = b"", wants: int = 0) -> bytes:
        """The bytes of a command. `words` begin with the tenth."""
        self.commands += 1
        inside = data if len(data) <= IN_CAPSULE_BYTES else b""
        self.unsent[self.commands] = data
        fields = struct.pack("<BBHI24xI3xB6I", opcode, 0x40, self.commands, nsid, len(data) or wants,
                             1 if inside else 0x5a, *words, *[0] * (6 - len(words)))
        return self.pdu(COMMAND, fields, inside)

    def reply(self) -> Reply:
        """Waits for the next reply, and meanwhile sends the data that the target asks for."""
        data = b""
        while True:
            pdu = self.take(8)
            kind, _, head, offset, total = struct.unpack("<BBBBI", pdu)
            pdu += self.take(total - 8)
            assert pdu[head:].startswith(self.digest(pdu[:head])), "the header matches its digest"
            if kind == RESPONSE:
                result, status = struct.unpack_from("<Q6xH", pdu, 8)
                return Reply(status >> 1 & 0x7ff, result, data)
            command, tag, _, length = struct.unpack_from("<HHII", pdu, 8)
            if kind == DATA:
                data = pdu[offset:offset + length]
                assert pdu[offset + length:] == self.digest(data), "the data matches its digest"
                continue
            for at in range(0, length, 20480):
                piece = self.unsent[command][at:at + 20480]
                self.socket.sendall(self.pdu(HOST_DATA, struct.pack("<HHII4x", command, tag, at, len(piece)), piece))

    def ask(self, opcode: int, nsid: int, *words: int, data: bytes = b"", wants: int = 0) -> Reply:
        self.socket.sendall(self.command(opcode, nsid, *words, data=data, wants=wants))
        return self.reply()

    def connect(self, nqn: str, host: str, number: int = 0, controller: int = 0xffff, keep_alive_ms: int = 0) -> Reply:
        data = struct.pack("<16sH238x256s256s256x", b"id", controller, nqn.encode(), host.encode())
        return self.ask(FABRICS, CONNECT, number << 16, 127, keep_alive_ms, data=data)

    def send_proof(self, nqn: str, host: str, secret: str) -> None:
        """DH-HMAC-CHAP with SHA-256 and an untransformed secret. Does not wait for the proof's reply."""
        offer = struct.pack("<BBxxHBB4B30s30s", 0, 0, 7, 0, 1, 1, 0, 1, 1, b"\1", b"\0")
        self.ask(FABRICS, AUTH_SEND, 0, len(offer), data=offer)
        challenge = self.ask(FABRICS, AUTH_RECEIVE, 0, 4096, wants=4096).data
        text = challenge[16:48] + challenge[12:16] + f"\7\0\0HostHost{host}\0{nqn}".encode()
        proof = hmac.digest(base64.b64decode(secret.split(":")[2])[:-4], text, "sha256")
        answer = struct.pack("<BBxxHB9x64s", 1, 2, 7, 32, proof)
        self.socket.sendall(self.command(FABRICS, AUTH_SEND, 0, len(answer), data=answer))

    def prove(self, nqn: str, host: str, secret: str) -> bool:
        self.send_proof(nqn, host, secret)
        self.reply()
        return self.ask(FABRICS, AUTH_RECEIVE, 0, 4096, wants=4096).data[:2] == b"\1\3"

    def enable(self) -> None:
        assert self.ask(FABRICS, SET_PROPERTY, 0, 0x14, 1).status == 0, "the controller is enabled"

    def closed(self) -> bool:
        """Waits for the next byte; true if the connection ends instead."""
        try:
            return self.socket.recv(1) == b""
        except ConnectionError:
            return True


class Host:
    """A controller with one I/O queue."""

    def __init__(self, port: int, nqn: str, secret: str, name: str = "nqn.host", digests: bool = False, keep_alive_ms: int = 0,
                 key: Key | None = None) -> None:
        self.admin, self.io = Queue(port, digests, key=key), Queue(port, digests, key=key)
        self.controller = self.admin.connect(nqn, name, keep_alive_ms=keep_alive_ms).result & 0xffff
        assert not secret or self.admin.prove(nqn, name, secret), "the secret is accepted"
        self.admin.enable()
        assert self.io.connect(nqn, name, 1, self.controller).status == 0, "the I/O queue is connected"
        assert not secret or self.io.prove(nqn, name, secret), "the secret is accepted again"

    def write_command(self, sector: int, data: bytes) -> bytes:
        return self.io.command(WRITE, 1, sector, 0, len(data) // 512 - 1, data=data)

    def write(self, sector: int, data: bytes) -> int:
        self.io.socket.sendall(self.write_command(sector, data))
        return self.io.reply().status

    def read(self, sector: int, size: int) -> bytes:
        return self.io.ask(READ, 1, sector, 0, size // 512 - 1, wants=size).data

    def sectors(self) -> int:
        return int.from_bytes(self.admin.ask(IDENTIFY, 1, 0, wants=4096).data[:8], "little")
