"""The functions of the module os, on a cluster."""
from __future__ import annotations

import contextlib
import ctypes
import errno
import io
import math
import os
import weakref
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from stat import S_ISDIR, S_ISREG
from typing import IO, Any, Literal, NamedTuple, overload

from . import _native
from ._connection import Connection, ProcessLock
from ._file import RawFile, buffered, flags_of, raw_of
from ._native import Path, encode
from ._options import Value, option_text
from ._reads import Range, read_many

_PAGE_ENTRIES = 1024
_MAX_VALUE_BYTES = 64 * 1024  # of an extended attribute, and of the list of their names


@dataclass(frozen=True)
class DirEntry:
    name: str
    path: str
    lstat: os.stat_result


class Capacity(NamedTuple):
    bytes_total: int
    bytes_free: int
    inodes_used: int
    inodes_free: int


class Filesystem:
    """A connection to a cluster. Threads may share it. In a forked child, and when unpickled, it connects again."""

    def __init__(self, mds: str, key_file: Path | None = None, timeout: float | None = None, **options: Value) -> None:
        """`mds` is "HOST:PORT[,HOST:PORT...][:/PATH]". `timeout` limits the wait for unreachable servers, in seconds.

        `options` are those of libcairn(3), such as ro=True or cache_bytes="1GiB".
        """
        self._configure(mds, key_file, timeout, options)
        self._connection()

    def _configure(self, mds: str, key_file: Path | None, timeout: float | None, options: dict[str, Value]) -> None:
        if timeout is not None and timeout <= 0:
            raise ValueError("the timeout must be positive, or None")
        self._arguments = (encode(mds), os.path.abspath(encode(key_file)) if key_file else None,
                           math.ceil((timeout or 0) * 1000), option_text(options))
        self._umask: int | None = None
        self._closed = False
        self._connections: dict[int, Connection] = {}  # by process id
        self._lock = ProcessLock()

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "_connections": {}, "_lock": None}

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state, _lock=ProcessLock())

    def __enter__(self) -> Filesystem:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes all files, and disconnects."""
        self._closed = True
        self._disconnect()

    def _disconnect(self) -> None:
        with self._lock.held():
            if connection := self._connections.pop(os.getpid(), None):
                connection.close()

    def _connection(self) -> Connection:
        if known := self._connections.get(os.getpid()):
            return known
        with self._lock.held():  # a second connection would reserve a second disk cache
            if self._closed:
                raise ValueError("operation on a closed Filesystem")
            if os.getpid() not in self._connections:
                connection = Connection(*self._arguments)
                if self._umask is not None:
                    _native.call("umask", connection.handle, self._umask)
                self._connections[os.getpid()] = connection
            return self._connections[os.getpid()]

    def _call(self, name: str, path: Path, *arguments: object, path2: Path | None = None) -> int:
        return _native.call(name, self._connection().handle, encode(path), *arguments, path=path, path2=path2)

    def _fetch(self, name: str, path: Path, *arguments: object) -> bytes:
        buffer = ctypes.create_string_buffer(_MAX_VALUE_BYTES)
        return ctypes.string_at(buffer, self._call(name, path, *arguments, buffer, len(buffer)))

    def umask(self, mask: int) -> int:
        previous = _native.call("umask", self._connection().handle, mask)
        self._umask = mask
        return previous

    def sync(self) -> None:
        """Makes this process's earlier changes durable. Like os.sync(), does not flush the buffers of file objects."""
        _native.call("sync", self._connection().handle)

    def counters(self) -> dict[str, int]:
        """The counters of this process's connection."""
        text = ctypes.create_string_buffer(_MAX_VALUE_BYTES)
        _native.call("counters", self._connection().handle, text, len(text))
        return {name: int(number) for name, number in map(str.split, text.value.decode().splitlines())}

    @overload
    def open(self, path: Path, mode: Literal["r", "w", "x", "a", "r+", "w+", "x+", "a+"] = ..., buffering: int = ...,
             encoding: str | None = ..., errors: str | None = ..., newline: str | None = ...) -> IO[str]: ...

    @overload
    def open(self, path: Path, mode: Literal["rb", "wb", "xb", "ab", "r+b", "w+b", "x+b", "a+b"],
             buffering: int = ...) -> IO[bytes]: ...

    @overload
    def open(self, path: Path, mode: str, buffering: int = ...,
             encoding: str | None = ..., errors: str | None = ..., newline: str | None = ...) -> IO[Any]: ...

    def open(self, path: Path, mode: str = "r", buffering: int = -1,
             encoding: str | None = None, errors: str | None = None, newline: str | None = None) -> Any:
        """Like the built-in open()."""
        if "b" in mode and (encoding, errors, newline) != (None, None, None):
            raise ValueError("binary mode takes no encoding, errors or newline")
        if "b" not in mode and buffering == 0:
            raise ValueError("text mode needs a buffer")
        with contextlib.ExitStack() as on_failure:
            raw = on_failure.enter_context(self.open_raw(path, flags_of(mode)))
            if not raw.writable() and S_ISDIR(raw.stat().st_mode):
                raise OSError(errno.EISDIR, os.strerror(errno.EISDIR), raw.name)
            file: io.IOBase = raw
            if "b" not in mode:
                file = io.TextIOWrapper(buffered(raw, buffering), encoding, errors, newline, buffering == 1)
                setattr(file, "mode", mode)
            elif buffering != 0:
                file = buffered(raw, buffering)
            if file is not raw:  # in a reference cycle, the collector must not close the lower layer first
                weakref.finalize(file, id, getattr(file, "buffer", raw))
            self._connection().files[id(raw)] = file
            on_failure.pop_all()
        return file

    def open_raw(self, path: Path, flags: int, mode: int = 0o666) -> RawFile:
        """Like os.open()."""
        connection = self._connection()
        raw = RawFile(connection, path, flags, mode)
        connection.files[id(raw)] = raw
        return raw

    @overload
    def read_many(self, reads: Iterable[Path | Range], *, concurrency: int = ...,
                  return_errors: Literal[False] = ...) -> list[bytes]: ...

    @overload
    def read_many(self, reads: Iterable[Path | Range], *, concurrency: int = ...,
                  return_errors: bool) -> Sequence[bytes | OSError]: ...

    def read_many(self, reads: Iterable[Path | Range], *, concurrency: int = 0, return_errors: bool = False) -> Any:
        """Reads whole files, or ranges (path, offset, length), concurrently. Returns their data in the same order.

        A negative offset counts from the end. A length of None reads to the end. The first failed read raises its
        OSError; with `return_errors`, each error takes the place of its data.
        """
        return read_many(self._connection(), reads, concurrency, return_errors)

    def fsync(self, file: IO[Any] | RawFile) -> None:
        """Flushes the file's buffer, and makes its data durable."""
        file.flush()
        raw_of(file).fsync()

    def flock(self, file: IO[Any] | RawFile, operation: int) -> None:
        """Flushes the file's buffer, and then acts like fcntl.flock()."""
        file.flush()
        raw_of(file).flock(operation)

    def fstat(self, file: IO[Any] | RawFile) -> os.stat_result:
        return raw_of(file).stat()

    def stat(self, path: Path, *, follow_symlinks: bool = True) -> os.stat_result:
        attr = _native.Attr()
        self._call("stat" if follow_symlinks else "lstat", path, attr)
        return attr.stat_result()

    def lstat(self, path: Path) -> os.stat_result:
        return self.stat(path, follow_symlinks=False)

    def _mode(self, path: Path) -> int:
        """0 if there is no such file. Unlike in os.path, an unreachable cluster is an error."""
        try:
            return self.stat(path).st_mode
        except OSError as error:
            if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG):
                return 0
            raise

    def exists(self, path: Path) -> bool:
        return self._mode(path) != 0

    def isdir(self, path: Path) -> bool:
        return S_ISDIR(self._mode(path))

    def isfile(self, path: Path) -> bool:
        return S_ISREG(self._mode(path))

    def scandir(self, path: Path = "/") -> Iterator[DirEntry]:
        page = (_native.Dirent * _PAGE_ENTRIES)()
        prefix = os.path.join(os.fsdecode(path), "")
        with self.open_raw(path, os.O_RDONLY | os.O_DIRECTORY) as directory:
            while count := directory._call("readdir", page, len(page)):
                for entry in page[:count]:
                    name = os.fsdecode(entry.name)
                    yield DirEntry(name, prefix + name, entry.attr.stat_result())

    def listdir(self, path: Path = "/") -> list[str]:
        return [entry.name for entry in self.scandir(path)]

    def mkdir(self, path: Path, mode: int = 0o777) -> None:
        self._call("mkdir", path, mode)

    def makedirs(self, path: Path, mode: int = 0o777, exist_ok: bool = False) -> None:
        parent = os.path.dirname(os.fsdecode(path).rstrip("/"))
        if parent and not self.exists(parent):
            self.makedirs(parent, exist_ok=True)
        try:
            self.mkdir(path, mode)
        except FileExistsError:
            if not exist_ok or not self.isdir(path):
                raise

    def rmdir(self, path: Path) -> None:
        self._call("rmdir", path)

    def unlink(self, path: Path) -> None:
        self._call("unlink", path)

    def rename(self, src: Path, dst: Path, *, replace: bool = True) -> None:
        self._call("rename", src, encode(dst), 0 if replace else _native.NOREPLACE, path2=dst)

    remove = unlink
    replace = rename

    def link(self, src: Path, dst: Path) -> None:
        self._call("link", src, encode(dst), path2=dst)

    def symlink(self, src: Path, dst: Path) -> None:
        self._call("symlink", src, encode(dst), path2=dst)

    def readlink(self, path: Path) -> str:
        return os.fsdecode(self._fetch("readlink", path))

    def truncate(self, path: Path, length: int) -> None:
        self._call("truncate", path, length)

    def chmod(self, path: Path, mode: int) -> None:
        self._call("chmod", path, mode)

    def chown(self, path: Path, uid: int, gid: int, *, follow_symlinks: bool = True) -> None:
        ids = (_native.KEEP_ID if number == -1 else number for number in (uid, gid))
        self._call("chown", path, *ids, 0 if follow_symlinks else _native.NOFOLLOW)

    def utime(self, path: Path, times: tuple[float, float] | None = None, *, ns: tuple[int, int] | None = None,
              follow_symlinks: bool = True) -> None:
        if times is not None:
            if ns is not None:
                raise ValueError("give either times or ns")
            ns = int(times[0] * 10**9), int(times[1] * 10**9)
        atime, mtime = ns or (_native.NOW, _native.NOW)
        self._call("utimens", path, atime, mtime, 0 if follow_symlinks else _native.NOFOLLOW)

    def getxattr(self, path: Path, attribute: str) -> bytes:
        return self._fetch("getxattr", path, encode(attribute))

    def listxattr(self, path: Path) -> list[str]:
        return os.fsdecode(self._fetch("listxattr", path)).split("\0")[:-1]

    def setxattr(self, path: Path, attribute: str, value: bytes, flags: int = 0) -> None:
        data = memoryview(value).tobytes()
        self._call("setxattr", path, encode(attribute), data, len(data), flags)

    def removexattr(self, path: Path, attribute: str) -> None:
        self._call("removexattr", path, encode(attribute))

    def statfs(self, path: Path = "/") -> Capacity:
        """The capacity of the cluster, or of the quota that applies to `path`."""
        fields = (ctypes.c_uint64 * len(Capacity._fields))()
        self._call("statfs", path, fields)
        return Capacity(*fields)
