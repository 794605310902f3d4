"""Writes a first cluster file for some hosts, with the empty disks that they have."""
import json
import os
import re

from .host import Host
from .service import literal
from .spec import SECTIONS, host_of
from .steps import Failure, in_parallel

STABLE_NAMES = ("/dev/disk/by-path", "/dev/disk/by-id")  # the last one is preferred


def empty_disks(host: Host) -> list[str]:
    """Lines for the list `disks`. They are comments: only an administrator knows that a disk is unused."""
    links = [f"{place}/{name}" for place in STABLE_NAMES
             for name in sorted(host.call("entries", place) or [], reverse=True)]
    stable = {host.call("real_path", link): link for link in links}
    devices = json.loads(host.run("lsblk", "--json", "--nodeps", "--output", "PATH,SIZE,ROTA"))["blockdevices"]
    return [f"  # {literal(stable.get(d['path'], d['path']))},  # {d['size']}, {'hdd' if d['rota'] else 'ssd'}"
            for d in devices if d["size"] != "0B" and not host.call("device_use", d["path"])]


def address_of(login: str) -> str:
    return login.rpartition("@")[2]


def section(login: str, roles: list[str], ssh: list[str]) -> str:
    address = address_of(login)
    name = address.replace(":", "-").strip("-")
    host = Host(host_of(name, {"ssh": login, "address": address}, {table: {} for table in SECTIONS}), ssh)
    lines = [f"[hosts.{name if re.fullmatch(r'[A-Za-z0-9_-]+', name) else literal(name)}]",
             *([f"address = {literal(address)}"] if address != name else []),
             *([f"ssh = {literal(login)}"] if login != address else []), f"roles = {literal(roles)}"]
    if "witness" not in roles:
        lines += ['mount = "/mnt/cairn"', "disks = [", *empty_disks(host),
                  '  # { data = "/srv/cairn", size = "100GiB" },', "]"]
    return "\n".join(lines)


def members_among(logins: list[str], witness: str | None) -> list[str]:
    if not witness:
        return logins[:3 if len(logins) >= 3 else 1]
    if address_of(witness) in map(address_of, logins):
        raise Failure(f"{witness} is named as a server and as the witness, so both would fail together; name another host")
    if len(logins) < 2:
        raise Failure("a witness decides between two servers; name a second server, or leave out --witness")
    each = 2 if len(logins) >= 4 else 1
    return logins[:each] + logins[-each:]  # the hosts are named site by site


def draft(logins: list[str], witness: str | None, packages: str | None, ssh: list[str]) -> str:
    members = members_among(logins, witness)
    roles = {login: ["mds"] if login in members else [] for login in logins}
    roles[logins[0]].append("tierd")
    if len(logins) > 1:
        roles[logins[-1]].append("backup")
    if witness:
        roles[witness] = ["witness"]
    source = f"packages = {literal(os.path.abspath(packages))}" if packages else '# packages = "DIRECTORY"'
    return "\n\n".join([f"# See cairn-deploy(8). Remove the # before each disk that Cairn may overwrite.\n{source}",
                        f"[mds]\nreplicas = {min(len(logins), 3)}",
                        *in_parallel(lambda login: section(login, roles[login], ssh), roles)])
