"""Compares the servers' checks for a user key with those of Linux, on two equal random trees.

In one tree the kernel checks the user. In the other, root works on a mount with the user's key, so only the servers check.
The test avoids the differences that cairn-user-keys(7) lists: owners have all rights, a file's writers may read it,
and set-group-ID directories get no new ACL.
"""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import errno
import os
import random
import stat
import struct
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

from harness import check

USER, OTHER = 5001, 5002
GROUPS = [6001, 6002]
ALL_GROUPS = [*GROUPS, 6003, 0]
ACL = "system.posix_acl_access"
Action = Callable[[], object]


@contextlib.contextmanager
def as_user() -> Iterator[None]:
    before = os.getgroups()
    os.setgroups(GROUPS)
    os.setegid(GROUPS[0])
    os.seteuid(USER)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)
        os.setgroups(before)


def random_rights(dice: random.Random, directory: bool) -> int:
    return dice.choice((*range(8), 5, 7, 7, 7, 7) if directory else (0, 4, 6))


def random_acl(dice: random.Random, directory: bool) -> bytes:
    named = ((0x02, dice.choice((USER, OTHER))), (0x04, -1), (0x08, dice.choice(ALL_GROUPS)), (0x10, -1), (0x20, -1))
    return struct.pack("<IHHi", 2, 0x01, 7, -1) + b"".join(
        struct.pack("<HHi", tag, random_rights(dice, directory), who) for tag, who in named)


def plant(dice: random.Random, at: str = ".", depth: int = 0) -> list[str]:
    """Fills the current directory, and returns the paths of all entries."""
    paths = []
    for n in range(6):
        path, directory = f"{at}/{n}", depth == 0 or (depth == 1 and n < 3)
        paths.append(path)
        if directory:
            os.mkdir(path)
            paths += plant(dice, path, depth + 1)
        else:
            Path(path).touch()
        os.setxattr(path, "user.x", b"1")
        os.chown(path, dice.choice((USER, OTHER, OTHER, 0)), dice.choice(ALL_GROUPS))
        special = dice.choice((0, 0, stat.S_ISVTX, stat.S_ISGID)) if directory else 0
        os.chmod(path, special | 0o700 | random_rights(dice, directory) << 3 | random_rights(dice, directory))
        if dice.random() < 0.4:
            os.setxattr(path, ACL, random_acl(dice, directory))
    return paths


def actions(dice: random.Random, paths: list[str]) -> dict[str, Action]:
    a, b = dice.choice(paths), dice.choice(paths)
    new = f"{os.path.dirname(b)}/{dice.randrange(9)}"
    uid, gid, acl = dice.choice((-1, -1, USER, OTHER)), dice.choice(ALL_GROUPS), random_acl(dice, False)
    return {
        f"stat {a}": lambda: os.stat(a).st_mode,
        f"list {a}/..": lambda: sorted(os.listdir(os.path.dirname(a))),
        f"read {a}": Path(a).read_bytes,
        f"write {a}": lambda: Path(a).write_bytes(b.encode()),
        f"create {new}": lambda: Path(new).touch(exist_ok=False),
        f"mkdir {new}": lambda: os.mkdir(new),
        f"symlink {new}": lambda: os.symlink("0", new + "l"),
        f"unlink {a}": lambda: os.unlink(a),
        f"rename {a} {new}": lambda: os.rename(a, new),
        f"truncate {a}": lambda: os.truncate(a, 2),
        f"chmod {a}": lambda: os.chmod(a, 0o750),
        f"chown {a} {uid} {gid}": lambda: os.chown(a, uid, gid),
        f"touch {a}": lambda: os.utime(a),
        f"utime {a}": lambda: os.utime(a, (1, 1)),
        f"setfacl {a}": lambda: None if os.stat(a).st_mode & stat.S_ISGID else os.setxattr(a, ACL, acl),
        f"setxattr {a}": lambda: os.setxattr(a, "user.x", b.encode()),
        f"getxattr {a}": lambda: os.getxattr(a, "user.x"),
    }


def outcome(top: Path, identity: contextlib.AbstractContextManager[None], action: Action) -> tuple[str, object]:
    with contextlib.chdir(top), identity:
        try:
            return "ok", action()
        except OSError as error:
            return errno.errorcode[error.errno], None


def owners(top: Path) -> dict[Path, tuple[int, ...]]:
    return {p.relative_to(top): ((s := p.lstat()).st_mode, s.st_uid, s.st_gid, s.st_size) for p in top.rglob("*")}


def compare(whole: Path, keyed: Path, seed: int, steps: int) -> Counter[str]:
    """`keyed` is a mount of `whole` with the key of USER. Returns how often each result occurred."""
    model, tried = f"model{seed}", f"tried{seed}"
    for name in (model, tried):
        (whole / name).mkdir()
        with contextlib.chdir(whole / name):
            paths = plant(random.Random(seed))
    dice = random.Random(seed)
    results: Counter[str] = Counter()
    for _ in range(steps):
        name, action = dice.choice(list(actions(dice, paths).items()))
        wanted, found = outcome(whole / model, as_user(), action), outcome(keyed / tried, contextlib.nullcontext(), action)
        # If a call has two faults, root's kernel reports the one that is not about permissions.
        other_fault = wanted[0] in ("EACCES", "EPERM") and found[0] in ("ENOENT", "EISDIR", "ENOTDIR")
        check(found == wanted or other_fault, f"seed {seed}: {name}: Linux gives {wanted}, the key {found}")
        results[wanted[0]] += 1
    check(owners(whole / model) == owners(whole / tried), f"seed {seed}: the trees differ")
    return results
