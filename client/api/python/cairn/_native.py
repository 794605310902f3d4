"""The declarations of cairn.h, for ctypes."""
import ctypes
import os
from ctypes import c_char_p, c_int, c_int64, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any

Path = str | bytes | os.PathLike[str] | os.PathLike[bytes]

NOREPLACE = 1
NOFOLLOW = 0x100
KEEP_ID = 2**32 - 1
NOW = -2**63 + 1


class Attr(ctypes.Structure):
    _fields_ = [*((name, c_uint64) for name in ("ino", "size", "blocks", "rdev")),
                *((name, c_int64) for name in ("atime_ns", "mtime_ns", "ctime_ns", "btime_ns")),
                *((name, c_uint32) for name in ("mode", "nlink", "uid", "gid"))]

    def stat_result(self) -> os.stat_result:
        times = self.atime_ns, self.mtime_ns, self.ctime_ns
        # The times appear three times: as whole seconds, as floats and as nanoseconds.
        return os.stat_result((self.mode, self.ino, 0, self.nlink, self.uid, self.gid, self.size,
                               *(ns // 10**9 for ns in times), *(ns / 10**9 for ns in times), *times),
                              {"st_blksize": 1 << 20, "st_blocks": self.blocks, "st_rdev": self.rdev})


class Dirent(ctypes.Structure):
    _fields_ = [("attr", Attr), ("name", ctypes.c_char * 256)]


class Read(ctypes.Structure):
    _fields_ = [("path", c_char_p), ("offset", c_int64), ("size", c_size_t), ("data", c_void_p), ("result", c_int64)]


# The arguments of each function, after the connection.
_ARGUMENTS: dict[str, list[Any]] = {
    "disconnect": [],
    "umask": [c_uint32],
    "sync": [],
    "counters": [c_void_p, c_size_t],
    "open": [c_char_p, c_int, c_uint32],
    "close": [c_int],
    "pread": [c_int, c_void_p, c_size_t, c_int64],
    "pwrite": [c_int, c_void_p, c_size_t, c_int64],
    "fsync": [c_int],
    "ftruncate": [c_int, c_int64],
    "fstat": [c_int, ctypes.POINTER(Attr)],
    "flock": [c_int, c_int],
    "readdir": [c_int, ctypes.POINTER(Dirent), c_size_t],
    "read_many": [ctypes.POINTER(Read), c_size_t, c_uint32],
    "mkdir": [c_char_p, c_uint32],
    "rmdir": [c_char_p],
    "unlink": [c_char_p],
    "rename": [c_char_p, c_char_p, c_int],
    "link": [c_char_p, c_char_p],
    "symlink": [c_char_p, c_char_p],
    "stat": [c_char_p, ctypes.POINTER(Attr)],
    "lstat": [c_char_p, ctypes.POINTER(Attr)],
    "truncate": [c_char_p, c_int64],
    "chmod": [c_char_p, c_uint32],
    "chown": [c_char_p, c_uint32, c_uint32, c_int],
    "utimens": [c_char_p, c_int64, c_int64, c_int],
    "statfs": [c_char_p, c_void_p],
    "readlink": [c_char_p, c_void_p, c_size_t],
    "getxattr": [c_char_p, c_char_p, c_void_p, c_size_t],
    "listxattr": [c_char_p, c_void_p, c_size_t],
    "setxattr": [c_char_p, c_char_p, c_void_p, c_size_t, c_int],
    "removexattr": [c_char_p, c_char_p],
}

try:
    _library = ctypes.CDLL("libcairn.so.0")
except OSError as error:
    raise ImportError(f"{error}; install libcairn0, or add its directory to LD_LIBRARY_PATH") from error
_library.cairn_last_error.restype = c_char_p
_library.cairn_connect_with.argtypes = [c_char_p, c_char_p, c_uint32, c_char_p, ctypes.POINTER(c_void_p)]
_library.cairn_pread.restype = _library.cairn_pwrite.restype = _library.cairn_read_many.restype = c_int64
for _name, _types in _ARGUMENTS.items():
    getattr(_library, "cairn_" + _name).argtypes = [c_void_p, *_types]
# PyDLL keeps the interpreter's lock. Beside a busy thread, getting it back would take 5 ms for each buffer.
free = ctypes.PyDLL(_library._name).cairn_free
free.argtypes, free.restype = [c_void_p], None


def last_error() -> str:
    return str(_library.cairn_last_error(), errors="replace")


def encode(path: Path) -> bytes:
    encoded = os.fsencode(path)
    if b"\0" in encoded:
        raise ValueError("embedded null byte")
    return encoded


def call(name: str, *arguments: object, path: Path | None = None, path2: Path | None = None) -> int:
    """Calls cairn_NAME. On failure, raises the matching subclass of OSError, which names the paths."""
    function = getattr(_library, "cairn_" + name)
    for kind, value in zip(function.argtypes, arguments):
        # ctypes drops high bits silently: a size of 2**64 would empty a file.
        if isinstance(value, int) and kind(value).value != value:
            raise OverflowError(f"{name}: {value} is out of range")
    result: int = function(*arguments)
    if result < 0:
        raise OSError(-result, last_error(), path and os.fspath(path), None, path2 and os.fspath(path2))
    return result
