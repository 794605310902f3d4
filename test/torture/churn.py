"""Random changes of a tree, made alike through several mounts and in a twin on a local filesystem."""
import ctypes
import errno
import mmap
import os
import random
import stat
import struct
from collections.abc import Callable

Change = Callable[[str], object]  # gets the top of a tree
NAMES = ["a", "b", "c", "d", "e", "f", "a b", "a.b", "é\n", os.fsdecode(b"\xff"), "n" * 120]
CHUNK_BYTES = 64 << 20
MOST_ENTRIES, LONGEST_PATH = 150, 1000
AT_FDCWD, RENAME_EXCHANGE, PUNCH_HOLE = -100, 2, 3
libc = ctypes.CDLL(None, use_errno=True)


def call(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def entries(top: str) -> dict[str, os.stat_result]:
    """The entries below `top`, in order. Each path begins with a slash."""
    paths = (f"{parent}/{name}" for parent, dirs, files in os.walk(top) for name in dirs + files)
    return {path.removeprefix(top): os.lstat(path) for path in sorted(paths)}


def opened(path: str, action: Callable[[int], object], flags: int = 0) -> None:
    fd = os.open(path, os.O_RDWR | flags, 0o644)
    try:
        action(fd)
    finally:
        os.close(fd)


def store(fd: int, data: bytes, offset: int) -> None:
    if offset + len(data) <= os.fstat(fd).st_size:
        with mmap.mmap(fd, 0) as memory:
            memory[offset:offset + len(data)] = data


def copy(source: str, fd: int) -> None:
    with open(source, "rb") as file:
        while os.copy_file_range(file.fileno(), fd, 1 << 30):
            pass


def acl(rights: int) -> bytes:
    """An ACL that gives user 1000 these rights, in the kernel's format."""
    rows = [(1, 7, -1), (2, rights, 1000), (4, 5, -1), (16, 7, -1), (32, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *row) for row in rows)


def outcome(change: Change, top: str) -> str:
    try:
        change(top)
    except OSError as error:
        return errno.errorcode[error.errno]
    return "ok"


def step(rng: random.Random, twin: str, tops: list[str], links: bool) -> str:
    """Makes one change in `twin`, and through one of `tops`. Returns its description."""
    tree = entries(twin)
    dirs = ["", *(p for p, st in tree.items() if stat.S_ISDIR(st.st_mode) and len(p) < LONGEST_PATH)]
    new = f"{rng.choice(dirs)}/{rng.choice(NAMES)}"
    file = rng.choice([p for p, st in tree.items() if stat.S_ISREG(st.st_mode)] or ["/none"])
    one, other = rng.choices(list(tree) or ["/none"], k=2)
    plain = rng.choice([file, rng.choice(dirs)])
    # Few seeds give duplicates, and repeated bytes can be compressed.
    length = rng.choice([1, 100, 4096, 20_000, 200_000, 1_200_000])
    data = rng.choice([random.Random(rng.randrange(3)).randbytes(length), bytes([rng.randrange(3)]) * length])
    offset = rng.choice([0, 4096 * rng.randrange(80), rng.randrange(300_000)])
    if rng.random() < 0.003:
        offset = CHUNK_BYTES - length // 2
    number, create = rng.randrange(4), os.O_CREAT | os.O_EXCL
    acl_name = "system.posix_acl_" + rng.choice(["access", "default"])

    changes: dict[str, Change] = {
        "write": lambda t: opened(t + file, lambda fd: os.pwrite(fd, data, offset)),
        "append": lambda t: opened(t + file, lambda fd: os.write(fd, data), os.O_APPEND),
        "rewrite": lambda t: opened(t + file, lambda fd: os.write(fd, data), os.O_TRUNC),
        "store": lambda t: opened(t + file, lambda fd: store(fd, data, offset)),
        "truncate": lambda t: os.truncate(t + file, offset),
        "allocate": lambda t: opened(t + file, lambda fd: os.posix_fallocate(fd, offset, length)),
        "punch": lambda t: opened(t + file, lambda fd: call(
            libc.fallocate(fd, PUNCH_HOLE, ctypes.c_int64(offset), ctypes.c_int64(length)))),
        "move": lambda t: os.rename(t + one, t + new),
        "replace": lambda t: os.rename(t + one, t + other),
        "exchange": lambda t: call(
            libc.renameat2(AT_FDCWD, os.fsencode(t + one), AT_FDCWD, os.fsencode(t + other), RENAME_EXCHANGE)),
        "unlink": lambda t: os.unlink(t + one),
        "rmdir": lambda t: os.rmdir(t + one),
        "chown": lambda t: os.lchown(t + one, 1000 + number, 2000 + number // 2),
        "chmod": lambda t: os.chmod(t + plain, [0o600, 0o755, 0o2775, 0o4711][number]),
        "setxattr": lambda t: os.setxattr(t + plain, f"user.{number}", data[:offset % 50]),
        "setacl": lambda t: os.setxattr(t + plain, acl_name, acl(number)),
        "removeacl": lambda t: os.setxattr(t + plain, acl_name, acl(0)[:4]),
        "removexattr": lambda t: os.removexattr(t + plain, f"user.{number}"),
    }
    if len(tree) < MOST_ENTRIES:
        changes |= {
            "create": lambda t: opened(t + new, lambda fd: os.write(fd, data), create),
            "create sparse": lambda t: opened(t + new, lambda fd: os.pwrite(fd, data, offset), create),
            "copy": lambda t: opened(t + new, lambda fd: copy(t + file, fd), create),
            "mkdir": lambda t: os.mkdir(t + new),
            "special": lambda t: os.symlink(f"none{number}", t + new) if number else os.mkfifo(t + new),
        }
        if links:
            changes["link"] = lambda t: os.link(t + one, t + new, follow_symlinks=False)
    name, top = rng.choice(list(changes)), rng.choice(tops)
    for path in (one, other, new, file, plain):  # Known: the kernel uses cached parents and attributes
        os.path.lexists(top + path)
    wanted, found = outcome(changes[name], twin), outcome(changes[name], top)
    text = f"{name} in {top}: {found}; {file=} {one=} {other=} {new=} {plain=} {offset=} {length=} {number=}"
    if found != wanted:
        raise AssertionError(f"expected {wanted} from {text}")
    return text
