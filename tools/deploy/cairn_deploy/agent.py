"""Runs on a host, as root: reads one call a line, as JSON, and answers it.

host.py sends this source over ssh, so it imports only Python's own modules. It makes no decisions.
It must run on Python 3.9.
"""
from __future__ import annotations

import base64
import contextlib
import fcntl
import glob
import grp
import json
import os
import pwd
import select
import shutil
import socket
import stat
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

HOLDS_STORE = "it holds the store of an OSD"
ETH_P_ARP = 0x0806
ARP_REQUEST = bytes.fromhex("0001 0800 06 04 0001")  # for IPv4 over Ethernet
CALLS: dict[str, Callable[..., Any]] = {}


def call(function: Callable[..., Any]) -> Callable[..., Any]:
    CALLS[function.__name__] = function
    return function


@call
def run(words: list[str], given: str = "") -> tuple[int, str, str]:
    done = subprocess.run(words, input=given, capture_output=True, encoding="utf-8", errors="replace", check=False)
    return done.returncode, done.stdout, done.stderr


@call
def lock() -> str:
    """Takes the lock until the agent ends, or returns the process id of its holder."""
    file = os.open("/run/cairn-deploy.lock", os.O_CREAT | os.O_RDWR, 0o600)
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return os.read(file, 10).decode().strip() or "unknown"
    os.write(file, b"%-10d" % os.getpid())
    return ""


@call
def read(patterns: list[str]) -> dict[str, str]:
    files = {}
    for path in (path for pattern in patterns for path in glob.glob(pattern) if os.path.isfile(path)):
        with open(path, encoding="utf-8-sig", errors="replace") as file:
            files[path] = file.read()
    return files


@call
def read_encoded(path: str) -> str:
    with open(path, "rb") as file:
        return base64.b64encode(file.read()).decode()


@call
def write(path: str, encoded: str, mode: int, group: str, owner: str) -> None:
    """Replaces the file atomically and durably."""
    directory, draft = os.path.dirname(path), path + ".cairn-deploy"
    os.makedirs(directory, exist_ok=True)
    remove(draft)
    with open(os.open(draft, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "wb") as file:
        file.write(base64.b64decode(encoded))
        file.flush()
        os.fchown(file.fileno(), pwd.getpwnam(owner).pw_uid, grp.getgrnam(group).gr_gid)
        os.fchmod(file.fileno(), mode)
        os.fsync(file.fileno())
    os.rename(draft, path)
    parent = os.open(directory, os.O_RDONLY)
    os.fsync(parent)
    os.close(parent)


@call
def make_data_directory(path: str) -> None:
    """Gives an empty directory to the user cairn. Follows no link in the last name, which that user may control."""
    os.makedirs(path, exist_ok=True)
    directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    if set(os.listdir(directory)) <= {"lost+found"}:
        user = pwd.getpwnam("cairn")
        os.fchown(directory, user.pw_uid, user.pw_gid)
        os.fchmod(directory, 0o700)
    os.close(directory)


@call
def remove(path: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)


@call
def entries(directory: str) -> list[str] | None:
    """None if the directory does not exist."""
    try:
        return [name for name in os.listdir(directory) if name != "lost+found"]
    except FileNotFoundError:
        return None


@call
def real_path(path: str) -> str:
    return os.path.realpath(path)


@call
def device_use(path: str) -> str:
    """Why the device is not free; empty if it is."""
    try:
        if not stat.S_ISBLK(os.stat(path).st_mode):
            return "it is not a block device"
        with open(path, "rb") as device:
            if device.read(8) == b"CairnOSD":  # osd/FORMAT.md; wipefs does not know it
                return HOLDS_STORE
        os.close(os.open(path, os.O_RDONLY | os.O_EXCL))
    except OSError as error:
        return str(error.strerror)
    code, found, complaint = run(["wipefs", "--no-act", "--noheadings", "--output", "TYPE", path])
    return str(complaint.strip() if code else found and "it holds " + ", ".join(sorted(set(found.split()))))


@call
def addresses(name: str) -> list[str]:
    try:
        return [str(found[4][0]) for found in socket.getaddrinfo(name, None)]
    except (OSError, UnicodeError):
        return []


@call
def arp_owner(interface: str, address: str) -> str:
    """The MAC address that answers one of three probes (RFC 5227) for this IPv4 address; empty if none does."""
    wanted = socket.inet_aton(address)
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as link:
        link.bind((interface, ETH_P_ARP))
        own = link.getsockname()[4]
        if len(own) != 6:  # not Ethernet
            return ""
        for _ in range(3):
            link.sendto(ARP_REQUEST + own + bytes(10) + wanted, (interface, ETH_P_ARP, 0, 0, b"\xff" * 6))
            end = time.monotonic() + 0.2
            while select.select([link], [], [], max(end - time.monotonic(), 0))[0]:
                packet = link.recv(64)
                if packet[14:18] == wanted:
                    return packet[8:14].hex(":")
    return ""


@call
def post(address: str, path: str, ca: str, certificate: str, key: str) -> tuple[int, str, str]:
    """Posts an empty JSON object over HTTPS. Answers like run()."""
    import http.client  # here, because these two take a third of the agent's start, and most runs need neither
    import ssl
    try:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(ca)
        context.load_cert_chain(certificate, key)
        with contextlib.closing(http.client.HTTPSConnection(address, timeout=2, context=context)) as connection:
            connection.request("POST", path, "{}")
            reply = connection.getresponse()
            body = reply.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        return 1, "", str(error)
    return (0, body, "") if reply.status == 200 else (1, "", body)


@call
def ill_health(address: str) -> str:
    """Why the daemon with this metrics_listen is unhealthy; empty if it is healthy."""
    import http.client
    try:
        with contextlib.closing(http.client.HTTPConnection(address, timeout=10)) as connection:
            connection.request("GET", "/healthz")
            reply = connection.getresponse()
            return "" if reply.status == 200 else reply.read().decode(errors="replace").strip() or reply.reason
    except (OSError, http.client.HTTPException) as error:
        return f"{address}/healthz: {error}"


@call
def outdated_units() -> list[str]:
    """The units with a process whose program was replaced after its start."""
    units = set()
    for process in glob.glob("/proc/[0-9]*"):
        with contextlib.suppress(OSError):  # it has ended, or is a thread of the kernel
            if os.readlink(process + "/exe").endswith(" (deleted)"):
                with open(process + "/cgroup", encoding="utf-8", errors="replace") as file:
                    units |= {os.path.basename(line.strip()) for line in file}
    return sorted(units)


@call
def system() -> dict[str, Any]:
    return {"hostname": socket.gethostname(), "systemd": os.path.isdir("/run/systemd/system"),
            "programs": [name for name in ("apt-get", "dpkg", "dnf") if shutil.which(name)]}


def serve() -> None:
    os.environ.update(PATH="/usr/sbin:/usr/bin:/sbin:/bin", LC_ALL="C.UTF-8", DEBIAN_FRONTEND="noninteractive",
                      NEEDRESTART_SUSPEND="1")  # needrestart(1) would restart the daemons of all hosts at once
    os.umask(0o022)
    os.chdir("/")
    print("\ncairn-deploy ready", flush=True)
    for line in sys.stdin:
        name, arguments = json.loads(line)
        try:
            answer = {"value": CALLS[name](*arguments)}
        except (OSError, KeyError) as error:
            answer = {"error": str(error)}
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    serve()
