"""Reads the tables [shares.NAME], [smb_users.NAME] and [smb_groups] of the cluster file. No message shows a password."""
import itertools
import os
import re
from collections.abc import Collection
from dataclasses import dataclass
from typing import Any

from .copies import Copy, copy_of
from .export_spec import place_of
from .steps import Failure
from .values import check_known, value_of

# The primary group of all users. Files and stored ACLs contain its id, so that must never change.
ALL_USERS, ALL_USERS_GID = "smb-users", 64445
NOBODY = 65534
# Samba computes a user's RID as 2 * uid + 1000, in 32 bits.
MAX_ID = 2_000_000_000
# "None" is Samba's name for the group with the RID 513.
RESERVED_ACCOUNTS = ("root", "nobody", "nogroup", "everyone", "none", ALL_USERS)
RESERVED_SHARES = ("global", "globals", "homes", "printers")


@dataclass
class UserSpec:
    name: str
    uid: int
    groups: list[str]
    password: Copy


@dataclass
class Accounts:
    users: dict[str, UserSpec]
    groups: dict[str, int]

    def members(self, group: str) -> list[str]:
        return sorted(user.name for user in self.users.values() if group in user.groups)


@dataclass
class ShareSpec:
    name: str
    address: str  # the name of a floating address
    path: str
    writers: list[str]  # names of users, in the order of the file
    readers: list[str]

    @property
    def where(self) -> str:
        return f"[shares.{self.name}]"


def check_name(where: str, name: str) -> None:
    if not re.fullmatch(r"[a-z][a-z0-9._-]{0,19}", name):
        raise Failure(f"{where}: write {name!r} with at most 20 small letters, digits and ._-, and begin with a letter")
    if name in RESERVED_ACCOUNTS:
        raise Failure(f"{where}: the server needs the name {name} itself; choose another one")


def id_of(what: str, number: object) -> int:
    if type(number) is not int or not 1 <= number <= MAX_ID or number in (ALL_USERS_GID, NOBODY, NOBODY + 1):
        raise Failure(f"{what} must be a number from 1 to {MAX_ID}, except {ALL_USERS_GID}, {NOBODY} and {NOBODY + 1}")
    return number


def user_of(name: str, table: dict[str, Any], groups: Collection[str], directory: str) -> UserSpec:
    where = f"[smb_users.{name}]"
    check_name(where, name)
    check_known(where, table, ("uid", "groups", "password"))
    if name in groups:
        raise Failure(f"{where}: a group has this name too, and Windows cannot tell them apart; rename one")
    own = value_of(where, table, "groups", list[str]())
    if unknown := [group for group in own if not isinstance(group, str) or group not in groups]:
        raise Failure(f"{where}: the group {unknown[0]!r} is unknown; add it to [smb_groups], with its gid")
    password = table.get("password")
    if not isinstance(password, dict) or list(password) != ["copy"]:
        raise Failure(f'{where}: put the password into a file on this machine, and write password = {{ copy = "FILE" }}')
    return UserSpec(name, id_of(f"{where}: uid", table.get("uid")), own, copy_of(where, "password", password, directory))


def accounts_of(users: dict[str, Any], groups: dict[str, Any], directory: str) -> Accounts:
    for name, gid in groups.items():
        check_name("[smb_groups]", name)
        id_of(f"[smb_groups]: {name}", gid)
    accounts = Accounts({name: user_of(name, value_of("[smb_users]", users, name, dict[str, Any]()), groups, directory)
                         for name in sorted(users)}, dict(sorted(groups.items())))
    for kind, ids in (("uid", {name: user.uid for name, user in accounts.users.items()}), ("gid", groups)):
        names: dict[int, str] = {}
        for name, number in ids.items():
            if names.setdefault(number, name) != name:
                raise Failure(f"{names[number]} and {name} both have the {kind} {number}; give the newer one another")
    return accounts


def users_in(where: str, table: dict[str, Any], key: str, accounts: Accounts) -> list[str]:
    entries = value_of(where, table, key, list[str]())
    if entries and not accounts.users:
        raise Failure(f"{where}: the file has no users; add a table [smb_users.NAME] for each")
    check_known(f"{where} {key}", entries, [*accounts.users, *(f"@{group}" for group in accounts.groups)])
    return list(dict.fromkeys(name for entry in entries
                              for name in (accounts.members(entry[1:]) if entry.startswith("@") else [entry])))


def share_of(name: str, table: dict[str, Any], addresses: Collection[str], accounts: Accounts) -> ShareSpec:
    where = f"[shares.{name}]"
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", name):
        raise Failure(f"{where}: the name has at most 64 letters, digits and ._-; clients open \\\\ADDRESS\\NAME")
    if name.lower() in RESERVED_SHARES:
        raise Failure(f"{where}: this name has a special meaning in Samba; choose another one")
    check_known(where, table, ("address", "path", "users", "read_only_users"))
    address, path = place_of(where, name, table, addresses)
    writers = users_in(where, table, "users", accounts)
    readers = [user for user in users_in(where, table, "read_only_users", accounts) if user not in writers]
    if not writers and not readers:  # Samba would admit all users
        raise Failure(f'{where}: no user may use it; add for example users = ["ann"]')
    return ShareSpec(name, address, path, writers, readers)


def check_overlap(outer: ShareSpec, inner: ShareSpec) -> None:
    """The two may have the same path."""
    if outer.address != inner.address and outer.writers + inner.writers:
        raise Failure(f"{outer.where} and {inner.where} overlap, so two users could edit one document at once; "
                      "give them the same address")
    for action, allowed, reaching in (("change", inner.writers, outer.writers),
                                      ("read", inner.writers + inner.readers, outer.readers)):
        if outer.path != inner.path and (others := [user for user in reaching if user not in allowed]):
            raise Failure(f"{inner.where} lies in {outer.where}, through which {others[0]} could {action} its files; "
                          f"give that user the same access in {inner.where}, or choose another path")


def shares_of(tables: dict[str, Any], addresses: Collection[str], accounts: Accounts) -> list[ShareSpec]:
    shares = [share_of(name, value_of("[shares]", tables, name, dict[str, Any]()), addresses, accounts)
              for name in sorted(tables)]
    for first, second in itertools.permutations(shares, 2):
        if first.address == second.address and first.name.lower() == second.name.lower():
            raise Failure(f"{first.where} and {second.where} are the same name for SMB; rename one")
        if os.path.commonpath([first.path, second.path]) == first.path:
            check_overlap(first, second)
    return shares
