"""Random operations through the library and on a local directory. Results and errnos must be equal."""
import errno
import os
import random
import stat
from collections.abc import Callable
from typing import Any

from library_tools import cairn

FLAGS = (os.O_CREAT, os.O_CREAT, os.O_CREAT, os.O_EXCL, os.O_TRUNC, os.O_APPEND, os.O_NOFOLLOW, os.O_DIRECTORY)
XATTRS = ("user.a", "user.a", "user.b", "unknown.a")


def outcome(function: Callable[..., Any], *arguments: Any) -> Any:
    """The comparable part of a result, or the name of the errno."""
    try:
        value = function(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno or 0]
    if isinstance(value, os.stat_result):
        sizes = () if stat.S_ISDIR(value.st_mode) else (value.st_size, value.st_nlink)
        given_mtime = value.st_mtime if value.st_mtime < 1000 else None
        return oct(value.st_mode), value.st_uid, value.st_gid, sizes, given_mtime
    return sorted(value) if isinstance(value, list) else value


def ftruncate(fd: int, size: int) -> int:
    os.ftruncate(fd, size)
    return size


class Comparison:
    """Requires: `top` is a relative path that is free in the working directory and in the cluster."""

    def __init__(self, fs: cairn.Filesystem, top: str, seed: int) -> None:
        self.fs, self.top, self.seed = fs, top, seed
        self.random = random.Random(seed)
        self.fds: list[int] = []
        self.files: list[cairn.RawFile] = []

    def same(self, what: object, local: object, library: object) -> None:
        if local != library:
            raise AssertionError(f"CAIRN_SEED={self.seed}: {what!r:.300}: "
                                 f"Linux {local!r:.200}, Cairn {library!r:.200}")

    def names(self) -> str:
        return "/".join(self.random.choices("abcd", k=self.random.choice((1, 1, 1, 2, 2, 3))))

    def path(self) -> str:
        # Links lead only downwards, so one ".." cannot leave `top`.
        ending = self.random.choice(["/", "//", "/.", "/..", "/../a", "/./b"] + [""] * 20)
        return f"{self.top}/{self.names()}{ending}"

    def by_path(self) -> None:
        r, path = self.random, self.path()
        calls: list[tuple[Any, ...]] = [
            *((name, path) for name in ("stat", "lstat", "listdir", "readlink", "rmdir", "unlink", "listxattr")),
            ("mkdir", path, r.randrange(0o10000)), ("chmod", path, r.randrange(0o10000)),
            ("rename", path, self.path()), ("rename", path, self.path()), ("link", path, self.path()),
            ("symlink", self.names() + r.choice(("", "", "/")), path), ("mkdir", f"{path}/{'n' * 256}"),
            ("truncate", path, r.randrange(-500, 9000)), ("utime", path, (1, r.randrange(1000))),
            ("chown", path, r.randrange(-1, 3), r.randrange(-1, 3)),
            ("setxattr", path, r.choice(XATTRS), r.randbytes(r.randrange(9)), r.randrange(3)),
            ("getxattr", path, r.choice(XATTRS)), ("removexattr", path, r.choice(XATTRS)),
        ]
        name, *arguments = call = r.choice(calls)
        local, library = (outcome(getattr(side, name), *arguments) for side in (os, self.fs))
        # Both errors apply to rename("dir/file/", "dir"), and POSIX allows either.
        if name == "rename" and any(p.endswith("/") for p in arguments) and local == "ENOTEMPTY":
            library = "ENOTEMPTY" if library == "ENOTDIR" else library
        self.same(call, local, library)

    def open(self) -> None:
        flags = self.random.randrange(3) | sum(set(self.random.sample(FLAGS, self.random.randrange(4))))
        if flags & os.O_CREAT:
            flags &= ~os.O_DIRECTORY  # the result of both depends on the kernel's version
        call = self.path(), flags, self.random.randrange(0o10000)
        self.same(("open", call), outcome(lambda: self.fds.append(os.open(*call))),
                  outcome(lambda: self.files.append(self.fs.open_raw(*call))))
        if self.fds and stat.S_ISDIR(os.fstat(self.fds[-1]).st_mode):
            self.close(-1)  # an open directory does not outlive its removal
        if len(self.fds) > 4:
            self.close(0)

    def close(self, index: int) -> None:
        os.close(self.fds.pop(index))
        self.files.pop(index).close()

    def by_descriptor(self) -> None:
        if not self.fds:
            return
        r = self.random
        fd, file = r.choice(list(zip(self.fds, self.files)))
        size, offset = r.randrange(9000), r.randrange(-500, 9000)
        calls: list[tuple[Any, ...]] = [
            (os.pread, file.pread, size, offset), (os.pwrite, file.pwrite, r.randbytes(size), offset),
            (os.fstat, file.stat), (os.fsync, file.fsync),
            (ftruncate, file.truncate, offset),
        ]
        local, library, *arguments = call = r.choice(calls)
        self.same(call, outcome(local, fd, *arguments), outcome(library, *arguments))

    def run(self, steps: int) -> None:
        os.mkdir(self.top)
        self.fs.mkdir(self.top)
        for step in self.random.choices((self.by_path, self.open, self.by_descriptor), (7, 1, 2), k=steps):
            step()
        while self.fds:
            self.close(0)
