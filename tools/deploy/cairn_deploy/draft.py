"""Writes a first cluster file for some hosts, with the empty disks that they have."""
import json
import os
import re

from .host import Host
from .service import literal
from .spec import SECTIONS, host_of
from .steps import in_parallel

STABLE_NAMES = ("/dev/disk/by-path", "/dev/disk/by-id")  # the last one is preferred


def empty_disks(host: Host) -> list[str]:
    """Lines for the list `disks`. They are comments: only an administrator knows that a disk is unused."""
    links = [f"{place}/{name}" for place in STABLE_NAMES
             for name in sorted(host.call("entries", place) or [], reverse=True)]
    stable = {host.call("real_path", link): link for link in links}
    devices = json.loads(host.run("lsblk", "--json", "--nodeps", "--output", "PATH,SIZE,ROTA"))["blockdevices"]
    return [f"  # {literal(stable.get(d['path'], d['path']))},  # {d['size']}, {'hdd' if d['rota'] else 'ssd'}"
            for d in devices if d["size"] != "0B" and not host.call("device_use", d["path"])]


def draft(logins: list[str], packages: str | None, ssh: list[str]) -> str:
    def section(position: int) -> str:
        login = logins[position]
        address = login.rpartition("@")[2]
        name = address.replace(":", "-").strip("-")
        host = Host(host_of(name, {"ssh": login, "address": address}, {section: {} for section in SECTIONS}), ssh)
        roles = ["mds"] if position < (3 if len(logins) >= 3 else 1) else []
        roles += ["tierd"] if position == 0 else ["backup"] if position == len(logins) - 1 else []
        return "\n".join([
            f"[hosts.{name if re.fullmatch(r'[A-Za-z0-9_-]+', name) else literal(name)}]",
            *([f"address = {literal(address)}"] if address != name else []),
            *([f"ssh = {literal(login)}"] if login != address else []),
            f"roles = {literal(roles)}", 'mount = "/mnt/cairn"', "disks = [", *empty_disks(host),
            '  # { data = "/srv/cairn", size = "100GiB" },', "]"])

    source = f"packages = {literal(os.path.abspath(packages))}" if packages else '# packages = "DIRECTORY"'
    return "\n\n".join([f"# See cairn-deploy(8). Remove the # before each disk that Cairn may overwrite.\n{source}",
                        f"[mds]\nreplicas = {min(len(logins), 3)}", *in_parallel(section, range(len(logins)))])
