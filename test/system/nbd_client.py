"""A small NBD client that repeats what was not answered, as the clients of a guest do."""
import socket
import ssl
import struct
import time
from collections.abc import Callable

READ, WRITE, ZERO = 0, 1, 6
FLAGS = struct.pack(">I", 3)
LIST, STARTTLS, GO, STRUCTURED = 3, 5, 7, 8
ACK, TLS_REQUIRED = 1, 0x80000005


def option(number: int, data: bytes = b"") -> bytes:
    return b"IHAVEOPT" + struct.pack(">II", number, len(data)) + data


def request_bytes(command: int, offset: int, size: int, data: bytes = b"") -> bytes:
    return struct.pack(">IHHQQI", 0x25609513, 0, command, 1, offset, size) + data


class Client:
    """One request at a time. A lost connection is made anew for `patience` seconds."""

    def __init__(self, path, name, patience=180.0):
        self.path, self.name, self.patience = path, name, patience
        self.socket = None
        self.connections = 0

    def _take(self, size):
        data = b""
        while len(data) < size:
            more = self.socket.recv(size - len(data))
            if not more:
                raise ConnectionError("the server closed the connection")
            data += more
        return data

    def _greet(self) -> None:
        if self._take(18)[:16] != b"NBDMAGICIHAVEOPT":
            raise AssertionError("not an NBD server")
        self.socket.sendall(FLAGS)

    def open(self) -> None:
        """Connects, up to the first option."""
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(self.path)
        self._greet()

    def option_reply(self) -> tuple[int, bytes]:
        _, _, kind, size = struct.unpack(">QIII", self._take(20))
        return kind, self._take(size)

    def _connect(self):
        self.open()
        name = self.name.encode()
        self.socket.sendall(option(GO, struct.pack(">I", len(name)) + name + struct.pack(">H", 0)))
        while True:
            kind, _ = self.option_reply()
            if kind == ACK:
                break
            if kind & 0x80000000:
                raise AssertionError(f"the server refuses the export: {kind:#x}")
        self.connections += 1

    def _ask(self, command, offset, size, data):
        self.socket.sendall(request_bytes(command, offset, size, data))
        magic, error, _ = struct.unpack(">IIQ", self._take(16))
        if magic != 0x67446698 or error:
            raise AssertionError(f"request at {offset} failed: {error}")
        return self._take(size) if command == READ else b""

    def request(self, command, offset, size, data=b""):
        deadline = time.monotonic() + self.patience
        while True:
            try:
                if self.socket is None:
                    self._connect()
                return self._ask(command, offset, size, data)
            except OSError:
                self.close()
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.05)  # between two attempts to connect

    def read(self, offset, size):
        return self.request(READ, offset, size)

    def write(self, offset, data):
        self.request(WRITE, offset, len(data), data)

    def zero(self, offset, size):
        self.request(ZERO, offset, size)

    def close(self):
        if self.socket is not None:
            self.socket.close()
        self.socket = None


class TlsClient(Client):
    """With the certificates in a directory. `dial` makes the TCP connection. It does not connect anew."""

    def __init__(self, dial: Callable[[], socket.socket], name: str, directory: str) -> None:
        super().__init__(None, name, patience=0)
        self.dial = dial
        self.context = ssl.create_default_context(cafile=f"{directory}/ca-cert.pem")
        self.context.load_cert_chain(f"{directory}/client-cert.pem", f"{directory}/client-key.pem")

    def open_plain(self) -> None:
        self.socket = self.dial()
        self._greet()

    def start_tls(self, behind: bytes = b"") -> None:
        """`behind` is sent in plain text, in one piece with the option."""
        self.socket.sendall(option(STARTTLS) + behind)
        if self.option_reply()[0] != ACK:
            raise AssertionError("the server refuses TLS")
        self.socket = self.context.wrap_socket(self.socket, server_hostname=self.socket.getpeername()[0])

    def open(self) -> None:
        self.open_plain()
        self.start_tls()
