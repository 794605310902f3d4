"""Runs `cairn snapshot`, and makes streams for it."""
import ctypes
import struct
import subprocess

from harness import CAIRN, check


def snapshot(words: str, stream: bytes = b"", fails: str = "") -> bytes:
    done = subprocess.run([CAIRN, "snapshot", *words.split()], input=stream, capture_output=True, timeout=120, check=False)
    check(done.returncode == bool(fails) and fails.encode() in done.stderr, f"{words}: {done.returncode} {done.stderr}")
    return done.stdout


def handmade(*steps: bytes, version: int = 1, name: bytes = b"a") -> bytes:
    """A stream as FORMAT.md describes it."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
    xxh3.argtypes, xxh3.restype = [ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64], ctypes.c_uint64
    stream, checksum = b"CAIRNSND" + struct.pack("<Q", version), 0
    for step in (b"\1" + bytes([len(name)]) + name + b"\1i", *steps, b"\x0d"):
        checksum = xxh3(step, len(step), checksum)
        stream += struct.pack("<QQ", len(step), checksum) + step
    return stream
