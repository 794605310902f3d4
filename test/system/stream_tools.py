"""Runs `cairn snapshot`, and makes streams for it."""
import ctypes
import struct
import subprocess

from harness import CAIRN, check


def snapshot(words: str, stream: bytes = b"", fails: str = "") -> bytes:
    done = subprocess.run([CAIRN, "snapshot", *words.split()], input=stream, capture_output=True, timeout=120, check=False)
    check(done.returncode == bool(fails) and fails.encode() in done.stderr, f"{words}: {done.returncode} {done.stderr}")
    return done.stdout


def xxh3(data: bytes, seed: int = 0) -> int:
    function = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
    function.argtypes, function.restype = [ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64], ctypes.c_uint64
    return int(function(data, len(data), seed))


def framed(bodies: list[bytes], version: int) -> bytes:
    stream, checksum = b"CAIRNSND" + struct.pack("<Q", version), 0
    for body in bodies:
        checksum = xxh3(body, checksum)
        stream += struct.pack("<QQ", len(body), checksum) + body
    return stream


def handmade(*steps: bytes, version: int = 1, name: bytes = b"a") -> bytes:
    """A stream as FORMAT.md describes it."""
    return framed([b"\1" + bytes([len(name)]) + name + b"\1i", *steps, b"\x0d"], version)


def bodies_of(stream: bytes) -> list[bytes]:
    bodies, at = [], 16
    while at < len(stream):
        length, = struct.unpack_from("<Q", stream, at)
        bodies.append(stream[at + 16:at + 16 + length])
        at += 16 + length
    return bodies


def without_flags(stream: bytes) -> bytes:
    """A full stream as a sender from before version 2 writes it."""
    return framed([body for body in bodies_of(stream) if body[0] <= 13], 1)
