"""Checks of the parts of requests."""
import re

from . import messages as m
from .disks import MOST_BYTES, SECTOR_BYTES
from .errors import Code, Failure, require
from .mounts import FLAGS
from .rules import RULE_NAMES, Rules, parse_rules

_DEFAULT_SIZE = 1 << 30
_ALL_WRITE = "ReadWriteMany (Nomad: multi-node-multi-writer)"


def wants_block(accesses: list[m.Access]) -> bool:
    return any(access.block for access in accesses)


def objection(accesses: list[m.Access]) -> str:
    """Why a volume cannot be used in all these ways; empty if it can."""
    for access in accesses:
        require(access_type=access.mount or access.block, access_mode=access.mode)
        if bool(access.mount) == wants_block(accesses):
            return "a volume cannot be both a directory and a block device; ask for one of them"
        if access.mode and access.mode.value not in list(m.Mode):
            return f"the access mode {access.mode.value} is not supported; use {_ALL_WRITE}"
        if not access.mount:
            if access.mode == m.Number(m.Mode.ALL_READ_ONE_WRITES):
                return f"a block volume cannot limit its writers to one of several nodes; use {_ALL_WRITE}"
            continue
        if access.mount.fs_type not in ("", "cairn"):
            return f"a volume cannot have the filesystem type {access.mount.fs_type!r}; leave it out"
        for flag in access.mount.flags:
            if flag not in FLAGS and flag != "rw":
                return f"the mount option {flag.split('=')[0]!r} cannot be set for one volume; give it to the node's mount"
    return ""


def check_access(accesses: list[m.Access]) -> None:
    if reason := objection(accesses):
        raise Failure(Code.INVALID_ARGUMENT, reason)


def parameters(pairs: list[m.Pair], *known: str) -> dict[str, str]:
    given = {pair.key: pair.value for pair in pairs if not pair.key.startswith("csi.storage.k8s.io/")}
    for key in given:
        if key not in known:
            raise Failure(Code.INVALID_ARGUMENT, f"unknown parameter {key!r}; the class takes {', '.join(known) or 'none'}")
    return given


def storage_class(pairs: list[m.Pair]) -> tuple[str, int, Rules]:
    """The pool, the most inodes, and the rules."""
    given = parameters(pairs, "pool", "inodes", *RULE_NAMES)
    if "inodes" in given and not re.fullmatch(r"[1-9][0-9]{0,17}", given["inodes"]):
        raise Failure(Code.INVALID_ARGUMENT, f"the parameter inodes is {given['inodes']!r}; give a number like 1000000")
    return given.get("pool", ""), int(given.get("inodes", 0)), parse_rules(given)


def fits(size: int, wanted: m.SizeRange) -> bool:
    return wanted.least <= size <= (wanted.most or size)


def choose_size(wanted: m.SizeRange, present: int, block: bool) -> int:
    """`present` is the size of the volume or of its source, or 0."""
    if wanted.least < 0 or not fits(wanted.least, wanted):
        raise Failure(Code.INVALID_ARGUMENT, f"{wanted.least} to {wanted.most} bytes is not a range of sizes")
    size = max(wanted.least, present) or min(_DEFAULT_SIZE, wanted.most or _DEFAULT_SIZE)
    if not fits(size, wanted):
        raise Failure(Code.OUT_OF_RANGE, f"a volume cannot shrink to {wanted.most} bytes; ask for at least {size}")
    return _in_sectors(size, wanted) if block else size


def _in_sectors(size: int, wanted: m.SizeRange) -> int:
    for rounded in (size + -size % SECTOR_BYTES, size - size % SECTOR_BYTES):
        if 0 < rounded <= MOST_BYTES and fits(rounded, wanted):
            return rounded
    raise Failure(Code.OUT_OF_RANGE, f"a block volume cannot have {size} bytes; ask for a multiple of {SECTOR_BYTES}, "
                  "up to 1Pi")
