"""Many reads in one call."""
import ctypes
import os
import sys
from collections.abc import Iterable

from . import _native
from ._connection import Connection
from ._native import Path, encode

Range = tuple[Path, int, int | None]  # the path, the offset and the length

# ctypes.string_at() cuts the length to 32 bits.
_bytes_at = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_ssize_t)(
    ("PyBytes_FromStringAndSize", ctypes.pythonapi))


def _prepare(ranges: list[Range]) -> ctypes.Array[_native.Read]:
    reads = (_native.Read * len(ranges))()
    for read, (path, offset, length) in zip(reads, ranges):
        size = sys.maxsize if length is None else length
        if size < 0:
            raise ValueError(f"{path!r}: the length is negative; give None to read to the end")
        read.path, read.offset, read.size = encode(path), offset, size
        if read.offset != offset or read.size != size:
            raise OverflowError(f"{path!r}: the offset or the length is out of range")
    return reads


def _release(read: _native.Read) -> None:
    data, read.data = read.data, None
    _native.free(data)


def read_many(connection: Connection, wanted: Iterable[Path | Range], concurrency: int,
              return_errors: bool) -> list[bytes | OSError]:
    if isinstance(wanted, (str, bytes)):
        raise TypeError("read_many takes a list, not one path")
    ranges = [(one, 0, None) if isinstance(one, (str, bytes, os.PathLike)) else one for one in wanted]
    reads = _prepare(ranges)
    results: list[bytes | OSError] = []
    try:
        failures = _native.call("read_many", connection.handle, reads, len(reads), concurrency)
        cause = _native.last_error() if failures else ""  # of the first failure only
        for read, (path, _, _) in zip(reads, ranges):
            if read.result >= 0:
                results.append(_bytes_at(read.data, read.result))
                _release(read)
                continue
            error = OSError(-read.result, cause or os.strerror(-read.result), os.fspath(path))
            if not return_errors:
                raise error
            results.append(error)
            cause = ""
    except BaseException:
        for read in reads:
            _release(read)
        raise
    return results
