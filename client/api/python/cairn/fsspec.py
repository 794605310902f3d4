"""An fsspec filesystem for cairn://HOST:PORT/PATH. Only this module needs fsspec."""
import contextlib
import datetime
import errno
import functools
import io
import os
import shutil
import stat
import weakref
from collections.abc import Iterable
from typing import IO, Any

import fsspec  # type: ignore

from ._connection import ProcessLock
from ._filesystem import Filesystem
from ._options import NAMES, Value
from ._reads import Range

_SCHEME = "cairn://"


class _Client(Filesystem):
    """Connects at its first use, and again after close(), because fsspec keeps its instances in a cache."""

    def __init__(self, mds: str, key_file: str | None, timeout: float | None, options: dict[str, Value]) -> None:
        self._configure(mds, key_file, timeout, options)

    def close(self) -> None:
        self._disconnect()


# fsspec makes an instance for each thread, but a sync must cover all threads, and one disk cache is enough.
_clients: weakref.WeakValueDictionary[object, _Client] = weakref.WeakValueDictionary()
_clients_lock = ProcessLock()


class _Sharing(type(fsspec.AbstractFileSystem)):  # type: ignore[misc]
    """Passes skip_instance_cache on to __init__(). The metaclass of fsspec removes it."""

    def __call__(cls, *arguments: Any, **options: Any) -> Any:
        if not options.get("skip_instance_cache"):
            return super().__call__(*arguments, **options)
        instance = super().__call__(*arguments, _shared=False, **options)
        del instance.storage_options["_shared"]
        return instance


@functools.cache
def _base_returns_errors() -> bool:
    """In some releases, such as 2022.11, cat_ranges() raises in spite of on_error="return". Callers rely on that."""
    class Failing(fsspec.AbstractFileSystem):  # type: ignore[misc]
        def cat_file(self, *arguments: Any, **options: Any) -> bytes:
            raise FileNotFoundError

    try:
        Failing().cat_ranges(["file"], [0], [1], on_error="return")
    except FileNotFoundError:
        return False
    return True


def _path_in(mds: str | None, path: Any) -> Any:
    """Strips the scheme and the servers. If `mds` is given, a URL must name one of its servers, or none."""
    if isinstance(path, list):
        return [_path_in(mds, one) for one in path]
    text = os.fsdecode(path)
    if text.startswith(_SCHEME):
        servers, _, text = text.removeprefix(_SCHEME).partition("/")
        # Otherwise "cairn://runs/*" would be "/*".
        if servers and mds and set(servers.split(",")).isdisjoint(mds.split(",")):
            raise ValueError(f'{path}: "{servers}" is no server of this filesystem; write cairn://{mds}/PATH or /PATH')
    return "/" + text.strip("/")


class _Compressor(io.BufferedIOBase):
    """Closes the file too. The writers of gzip and others leave that to a finalizer, which discards errors."""

    def __init__(self, writer: IO[bytes], file: IO[bytes]) -> None:
        self._writer, self._file = writer, file

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        return self._writer.write(data)

    def tell(self) -> int:
        return self._writer.tell()

    def flush(self) -> None:
        self._writer.flush()

    def close(self) -> None:
        if not self.closed:
            with self._file, self._writer:
                super().close()


class CairnFileSystem(fsspec.AbstractFileSystem, metaclass=_Sharing):  # type: ignore[misc]
    """Takes the arguments of cairn.Filesystem. `mds` defaults to $CAIRN_CLUSTER."""

    protocol = "cairn"
    root_marker = "/"

    def __init__(self, mds: str | None = None, key_file: str | None = None, timeout: float | None = None,
                 *, _shared: bool = True, **options: Any) -> None:
        super().__init__(**options)
        mds = mds or os.environ.get("CAIRN_CLUSTER")
        if not mds:
            raise ValueError("no cluster is named: use cairn://HOST:PORT/PATH, or set CAIRN_CLUSTER")
        # fsspec also calls this method on the class, which knows no servers.
        setattr(self, "_strip_protocol", functools.partial(_path_in, mds))
        # fsspec and its callers add keywords of their own.
        self.client = _Client(mds, key_file, timeout, {name: options[name] for name in options if name in NAMES})
        if _shared:
            *server, words = self.client._arguments
            with _clients_lock.held():
                self.client = _clients.setdefault((*server, frozenset(words.split(b","))), self.client)
        self.client._connection()

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        return _path_in(None, path)

    @staticmethod
    def _get_kwargs_from_urls(path: str) -> dict[str, str]:
        mds = path.removeprefix(_SCHEME).partition("/")[0]
        return {"mds": mds} if mds and path.startswith(_SCHEME) else {}

    def _describe(self, path: str, st: os.stat_result) -> dict[str, Any]:
        # A link to a directory stays "other", so that a walk neither loops nor leaves its tree.
        link = stat.S_ISLNK(st.st_mode)
        if link and self.client.isfile(path):
            st = self.client.stat(path)
        kind = "directory" if stat.S_ISDIR(st.st_mode) else "file" if stat.S_ISREG(st.st_mode) else "other"
        return {"name": path, "type": kind, "size": st.st_size, "islink": link, "mtime": st.st_mtime,
                "mode": st.st_mode, "uid": st.st_uid, "gid": st.st_gid, "ino": st.st_ino}

    def info(self, path: str, **options: Any) -> dict[str, Any]:
        path = self._strip_protocol(path)
        st = self.client.lstat(path)
        if stat.S_ISLNK(st.st_mode) and self.client.isdir(path):
            return self._describe(path, self.client.stat(path)) | {"islink": True}
        return self._describe(path, st)

    def exists(self, path: str, **options: Any) -> bool:
        """Unlike the base class, does not take a timeout for a missing file."""
        try:
            self.client.lstat(self._strip_protocol(path))
        except (FileNotFoundError, NotADirectoryError):
            return False
        return True

    def ls(self, path: str, detail: bool = True, **options: Any) -> list[Any]:
        path = self._strip_protocol(path)
        if self.client.isdir(path):
            found = [self._describe(entry.path, entry.lstat) for entry in self.client.scandir(path)]
        else:
            found = [self.info(path)]
        found.sort(key=lambda entry: str(entry["name"]))
        return found if detail else [entry["name"] for entry in found]

    def modified(self, path: str) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.info(path)["mtime"], datetime.timezone.utc)

    def open(self, path: Any, mode: str = "rb", block_size: int | None = None, cache_options: Any = None,
             compression: str | None = None, **options: Any) -> Any:
        compression = fsspec.core.get_compression(os.fsdecode(path), compression)
        if compression and "b" in mode and "r" not in mode:
            plain = super().open(path, mode, block_size, cache_options, **options)
            file = _Compressor(fsspec.compression.compr[compression](plain, mode=mode[0]), plain)
        else:
            file = super().open(path, mode, block_size, cache_options, compression, **options)
        self.client._connection().files[id(file)] = file  # a wrapper for text has its own buffer to flush at exit
        return file

    def _open(self, path: str, mode: str = "rb", autocommit: bool = True, **options: Any) -> IO[bytes]:
        if not autocommit and mode != "rb":
            raise NotImplementedError("transactions are not supported")
        file = self.client.open(self._strip_protocol(path), mode)
        setattr(file, "size", self.client.fstat(file).st_size)  # the base class reads it
        return file

    def cat(self, path: Any, recursive: bool = False, on_error: str = "raise", **options: Any) -> Any:
        if options.keys() - {"start", "end"}:  # options of open(), such as compression
            return super().cat(path, recursive, on_error, **options)
        paths = self.expand_path(path, recursive=recursive)
        if not isinstance(path, list) and paths == [self._strip_protocol(path)]:
            return self.cat_file(paths[0], **options)
        found = self._read_ranges(paths, options.get("start"), options.get("end"), on_error != "raise")
        # Also with "return", because fsspec's mapper asks for that and then omits the errors itself.
        for one, data in zip(paths, found):
            if isinstance(data, OSError) and data.errno == errno.ECANCELED:
                raise OSError(data.errno, "not read, because earlier reads timed out; check the cluster", one)
        return {one: data for one, data in zip(paths, found) if on_error == "return" or isinstance(data, bytes)}

    def cat_ranges(self, paths: list[str], starts: Any, ends: Any, max_gap: int | None = None,
                   on_error: str = "return", **options: Any) -> list[bytes | OSError]:
        if options or max_gap is not None:
            return list(super().cat_ranges(paths, starts, ends, max_gap, on_error=on_error, **options))
        if not isinstance(paths, list):
            raise TypeError("cat_ranges takes a list of paths")
        return self._read_ranges(paths, starts, ends, on_error == "return" and _base_returns_errors())

    def _read_ranges(self, paths: list[str], starts: Any, ends: Any, return_errors: bool) -> list[bytes | OSError]:
        starts, ends = (list(each) if isinstance(each, Iterable) else [each] * len(paths) for each in (starts, ends))
        if not len(paths) == len(starts) == len(ends):
            raise ValueError("cat_ranges needs one start and one end for each path")
        ranges: dict[int, Range] = {}
        results: dict[int, bytes | OSError] = {}
        for index, path in enumerate(paths):
            try:
                ranges[index] = self._range(self._strip_protocol(path), starts[index] or 0, ends[index])
            except OSError as error:
                if not return_errors:
                    raise
                results[index] = error
        results.update(zip(ranges, self.client.read_many(ranges.values(), return_errors=return_errors)))
        return [results[index] for index in range(len(paths))]

    def _range(self, path: str, start: int, end: int | None) -> Range:
        if end is None:
            return path, start, None
        if start < 0 or end < 0:
            start, end, _ = slice(start, end).indices(self.client.stat(path).st_size)
        return path, start, max(end - start, 0)

    def mkdir(self, path: str, create_parents: bool = True, **options: Any) -> None:
        if create_parents:
            self.makedirs(path)
        else:
            self.client.mkdir(self._strip_protocol(path))

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        self.client.makedirs(self._strip_protocol(path), exist_ok=exist_ok)

    def rmdir(self, path: str) -> None:
        self.client.rmdir(self._strip_protocol(path))

    def rm_file(self, path: str) -> None:
        self.client.unlink(self._strip_protocol(path))

    def rm(self, path: str | list[str], recursive: bool = False, maxdepth: int | None = None) -> None:
        """Unlike the base class, removes a link to a directory without emptying that directory."""
        if maxdepth is not None:
            raise NotImplementedError("maxdepth is not supported")
        paths = self.expand_path(path)
        if any(os.path.basename(one) in ("", ".", "..") for one in paths):
            raise ValueError(f'{path}: "/", "." and ".." cannot be removed; name their entries')
        for one in reversed(paths):
            self._remove(one, recursive)

    def _remove(self, path: str, recursive: bool) -> None:
        if not recursive or not stat.S_ISDIR(self.client.lstat(path).st_mode):
            return self.client.unlink(path)
        for entry in self.client.scandir(path):
            self._remove(entry.path, recursive)
        self.client.rmdir(path)

    def cp_file(self, path1: str, path2: str, **options: Any) -> None:
        source = self.info(path1)
        if source["type"] == "directory":
            return self.makedirs(path2, exist_ok=True)
        with contextlib.suppress(FileNotFoundError):
            if self.info(path2)["ino"] == source["ino"]:
                raise shutil.SameFileError(f"{path1} and {path2} are the same file")
        self.makedirs(self._parent(path2), exist_ok=True)
        with self._open(path1) as reader, self._open(path2, "wb") as writer:
            shutil.copyfileobj(reader, writer, 1 << 20)

    def mv(self, path1: str, path2: str, recursive: bool = False, maxdepth: int | None = None, **options: Any) -> None:
        """Moves one file or directory atomically, like mv(1). For a file, a target that ends in "/" is a directory."""
        source, target = self._strip_protocol([path1, path2])
        if os.fsdecode(path2).endswith("/") and not stat.S_ISDIR(self.client.lstat(source).st_mode):
            self.makedirs(target, exist_ok=True)
        if source != target and self.client.isdir(target):
            target = os.path.join(target, os.path.basename(source))
        self.client.rename(source, target)


fsspec.register_implementation("cairn", CairnFileSystem, clobber=True)
