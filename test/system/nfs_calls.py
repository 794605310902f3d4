"""Single requests of NFS 4.0 (RFC 7530), for what libnfs hides: file handles, and the client's address."""
import socket
import struct

OK, NOENT, ACCESS, ROFS, STALE = 0, 2, 13, 30, 70


def _numbers(*values: int) -> bytes:
    return struct.pack(f">{len(values)}I", *values)


def _opaque(data: bytes) -> bytes:
    return _numbers(len(data)) + data + bytes(-len(data) % 4)


ROOT, PARENT = _numbers(24), _numbers(16)
LIST = _numbers(26) + bytes(16) + _numbers(4096, 8192, 1, 1 << 1)  # with each entry's type


def at(handle: bytes) -> bytes:
    return _numbers(22) + _opaque(handle)


def lookup(name: str) -> bytes:
    return _numbers(15) + _opaque(name.encode())


def mkdir(name: str) -> bytes:
    return _numbers(6, 2) + _opaque(name.encode()) + _numbers(2, 0, 1 << 1) + _opaque(_numbers(0o755))


def remove(name: str) -> bytes:
    return _numbers(28) + _opaque(name.encode())


def call(server: str, client: str, *operations: bytes, uid: int = 0) -> tuple[int, bytes]:
    """Returns the status of the last operation that ran, and the results of all."""
    credentials = _numbers(0) + _opaque(b"test") + _numbers(uid, uid, 0)
    request = _numbers(1, 0, 2, 100003, 4, 1, 1) + _opaque(credentials) + _numbers(0, 0, 0, 0, len(operations))
    request += b"".join(operations)
    with socket.create_connection((server, 2049), 30, (client, 0)) as connection, connection.makefile("rb") as replies:
        connection.sendall(_numbers(1 << 31 | len(request)) + request)
        reply = replies.read(int.from_bytes(replies.read(4), "big") & ~(1 << 31))
    assert reply[8:24] == bytes(16), f"the server rejects the request: {reply.hex()}"
    return int.from_bytes(reply[24:28], "big"), reply[36:]


def handle_of(server: str, client: str, *operations: bytes) -> bytes:
    """Requires: the results of the operations have no fields."""
    status, results = call(server, client, *operations, _numbers(10))
    assert status == OK, status
    length, = struct.unpack_from(">I", results, start := 8 * len(operations) + 8)
    return results[start + 4:start + 4 + length]
