"""File objects."""
from __future__ import annotations

import ctypes
import errno
import fcntl
import io
import operator
import os
import time
from typing import TYPE_CHECKING

from . import _native
from ._connection import Connection

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

_BUFFER_BYTES = 128 * 1024
_LOCK_POLL_SECONDS = 0.02
_MODE_FLAGS = {"r": 0, "w": os.O_CREAT | os.O_TRUNC, "x": os.O_CREAT | os.O_EXCL, "a": os.O_CREAT | os.O_APPEND}

# The connection of each open file. The garbage collector would otherwise be free to end a connection before it
# flushes the file.
_in_use: dict[int, Connection] = {}


class RawFile(io.RawIOBase):
    """An unbuffered file, like io.FileIO. Threads that share one should use pread() and pwrite()."""

    _fd = -1

    def __init__(self, connection: Connection, path: _native.Path, flags: int, mode: int) -> None:
        self.name = os.fspath(path)
        self._connection = connection
        self._flags = flags
        self._position: int | None = None if flags & os.O_APPEND else 0  # None: the end of the file
        self._fd = _native.call("open", connection.handle, _native.encode(path), flags, mode, path=path)
        _in_use[id(self)] = connection

    def _check_open(self) -> None:
        if self.closed:
            raise ValueError("I/O operation on closed file")

    def _call(self, name: str, *arguments: object) -> int:
        self._check_open()
        return _native.call(name, self._connection.handle, self._fd, *arguments, path=self.name)

    @property
    def mode(self) -> str:
        kind = "ab" if self._flags & os.O_APPEND else "rb" if self.readable() else "wb"
        return kind + "+" if self.readable() and self.writable() else kind

    def readable(self) -> bool:
        return self._flags & os.O_ACCMODE != os.O_WRONLY

    def writable(self) -> bool:
        return self._flags & os.O_ACCMODE != os.O_RDONLY

    def seekable(self) -> bool:
        return True

    def close(self) -> None:
        """The written data is durable when this returns, unless the connection has the option batch."""
        try:
            if not self.closed and self._fd >= 0 and self._connection.usable:
                self._call("close")
        finally:
            _in_use.pop(id(self), None)
            super().close()

    def tell(self) -> int:
        self._check_open()
        if self._position is None:
            self._position = self.stat().st_size
        return self._position

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        self._check_open()
        position = operator.index(offset)
        if whence == os.SEEK_CUR:
            position += self.tell()
        elif whence == os.SEEK_END:
            position += self.stat().st_size
        if position < 0 or whence not in (os.SEEK_SET, os.SEEK_CUR, os.SEEK_END):
            raise OSError(errno.EINVAL, os.strerror(errno.EINVAL), self.name)
        self._position = position
        return position

    def readinto(self, buffer: WriteableBuffer) -> int:
        position = self.tell()
        done = self._read_at(memoryview(buffer), position)
        self._position = position + done
        return done

    def readall(self) -> bytes:
        position = self.tell()
        data = self.pread(max(self.stat().st_size - position, 0), position)
        self._position = position + len(data)
        return data

    def write(self, data: ReadableBuffer) -> int:
        position = self._position or 0
        done = self.pwrite(data, position)
        if done:
            self._position = None if self._flags & os.O_APPEND else position + done
        return done

    def pread(self, size: int, offset: int) -> bytes:
        view = memoryview(bytearray(size))
        return bytes(view[:self._read_at(view, offset)])

    def pwrite(self, data: ReadableBuffer, offset: int) -> int:
        # ctypes takes the address of no read-only buffer but bytes.
        whole = data if isinstance(data, bytes) else memoryview(data).tobytes()
        return self._call("pwrite", whole, len(whole), offset)

    def _read_at(self, view: memoryview, offset: int) -> int:
        address = ctypes.byref(ctypes.c_char.from_buffer(view)) if view.nbytes else None
        return self._call("pread", address, view.nbytes, offset)

    def truncate(self, size: int | None = None) -> int:
        size = self.tell() if size is None else size
        self._call("ftruncate", size)
        return size

    def stat(self) -> os.stat_result:
        attr = _native.Attr()
        self._call("fstat", attr)
        return attr.stat_result()

    def fsync(self) -> None:
        self._call("fsync")

    def flock(self, operation: int) -> None:
        """Like fcntl.flock(). Waits by polling, because Ctrl-C cannot interrupt the C library."""
        while True:
            try:
                self._call("flock", operation | fcntl.LOCK_NB)
                return
            except BlockingIOError:
                if operation & fcntl.LOCK_NB:
                    raise
            time.sleep(_LOCK_POLL_SECONDS)


def flags_of(mode: str) -> int:
    """The flags of open(2) for a mode of open()."""
    letters = set(mode)
    kind = "".join(letters - set("bt+"))
    if kind not in _MODE_FLAGS or len(letters) != len(mode) or letters >= set("bt"):
        raise ValueError(f"invalid mode: {mode!r}")
    return _MODE_FLAGS[kind] | (os.O_RDWR if "+" in mode else os.O_RDONLY if kind == "r" else os.O_WRONLY)


def buffered(raw: RawFile, buffering: int) -> io.BufferedReader | io.BufferedWriter | io.BufferedRandom:
    size = buffering if buffering > 1 else _BUFFER_BYTES
    if not raw.writable():
        return io.BufferedReader(raw, size)
    return io.BufferedRandom(raw, size) if raw.readable() else io.BufferedWriter(raw, size)


def raw_of(file: object) -> RawFile:
    """The RawFile below a text or buffered file."""
    file = getattr(file, "buffer", file)
    file = getattr(file, "raw", file)
    if not isinstance(file, RawFile):
        raise TypeError("not a file from Filesystem.open()")
    return file
