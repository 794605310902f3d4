#!/usr/bin/python3
"""The volume plugin for Docker and Podman. Two mounts with a plugin each are two hosts; the test acts as their engines."""
# mypy: allow-untyped-calls
import atexit
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness import CAIRN, Cluster, check, eventually, fingerprint, same, say, sh, skip, write
from view_tools import another_mount

SOURCE = Path(__file__).resolve().parents[2]
PROGRAM = ["/usr/bin/python3", "-BS", str(SOURCE / "tools/docker/cairn-docker")]  # -S: only the standard library
MIB = 1 << 20


class Refusal(Exception):
    pass


class Host:
    def __init__(self, name: str, mount: str) -> None:
        self.top = mount
        self.state = tempfile.TemporaryDirectory()  # the path of a socket must be short
        self.socket = self.state.name + "/cairn.sock"
        self.serve = ["serve", "--socket", self.socket, "--state", self.state.name, "--host", name]
        self.start()
        atexit.register(self.kill)

    def start(self, program: str = CAIRN) -> None:
        def listens() -> bool:
            with socket.socket(socket.AF_UNIX) as probe:
                return probe.connect_ex(self.socket) == 0

        self.process = subprocess.Popen([*PROGRAM, *self.serve, "--mount", self.top, "--cairn", program])
        eventually(listens, "the plugin listens")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def command(self, *words: str) -> str:
        done = subprocess.run([*PROGRAM, *words, "--mount", self.top, "--cairn", CAIRN],
                              capture_output=True, text=True, timeout=60, check=False)
        if done.returncode != 0:
            raise Refusal(done.stderr)
        return done.stdout

    def send(self, call: str, **fields: object) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection("plugin")
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(60)
        connection.sock.connect(self.socket)
        connection.request("POST", call if "/" in call else "/VolumeDriver." + call, json.dumps(fields) if fields else None)
        return connection

    def call(self, call: str, **fields: object) -> Any:
        with self.send(call, **fields).getresponse() as response:
            reply = json.load(response)
        if response.status != 200:
            raise Refusal(reply["Err"])
        return reply

    def create(self, name: str, options: str = "") -> str:
        self.call("Create", Name=name, Opts=dict(each.split("=") for each in options.split()) or None)
        return str(self.call("Path", Name=name)["Mountpoint"])

    def remove(self, name: str) -> None:
        self.call("Remove", Name=name)

    def mount(self, name: str, caller: str = "1") -> str:
        return str(self.call("Mount", Name=name, ID=caller)["Mountpoint"])

    def unmount(self, name: str, caller: str = "1") -> None:
        self.call("Unmount", Name=name, ID=caller)

    def status(self, name: str) -> Any:
        return self.call("Get", Name=name)["Volume"]["Status"]

    def names(self) -> list[str]:
        return [volume["Name"] for volume in self.call("List")["Volumes"]]


def fails(expected: str, call: Callable[[], object]) -> None:
    try:
        call()
    except (Refusal, OSError) as error:
        check(expected in str(error), f"expected {expected!r}, got {error}")
    else:
        check(False, f"expected {expected!r}, but the call succeeded")


def permissions(path: str) -> tuple[int, int, int]:
    status = os.stat(path)
    return status.st_uid, status.st_gid, status.st_mode & 0o7777


def volumes_are_shared_and_limited() -> None:
    check(a.call("/Plugin.Activate") == {"Implements": ["VolumeDriver"]}, "the handshake")
    check(a.call("Capabilities") == {"Capabilities": {"Scope": "global"}}, "the scope")
    c.admin("pool", "create", "other", "--replicas", "1")
    name, options = "App_data.1", "size=1MiB inodes=50 pool=other owner=7:8 mode=2750 trash=1h"
    with ThreadPoolExecutor() as pool:
        here, there = sorted(set(pool.map(Host.create, [a, b] * 2, [name] * 4, [options] * 4)))
    check([a.mount(name), b.mount(name)] == [here, there] and b.names() == [name], "the hosts differ")
    check(permissions(there) == (7, 8, 0o2750), "the owner or the mode")
    fails("Disk quota", lambda: write(here + "/f", bytes(2 * MIB)))
    b.command("resize", name, "2.5m")
    b.create(name, options)
    write(here + "/f", bytes(2 * MIB))
    check(json.loads(c.cairn("layout", "get", there + "/f", "--json"))["pool"] == "other", "the pool is not used")
    status = {"state": "ready", "size": "2.5MiB", "used": "2MiB", "inodes": 50, "pool": "other", "hosts": ["a", "b"]}
    eventually(lambda: b.status(name) == dict(status, directory=there, trash="1h"), "the status is complete")
    os.unlink(here + "/f")
    c.cairn("trash", "restore", there + "/f")
    c.cairn("snapshot", "create", here, "monday")
    clone = b.create("c" * 128, "from=" + name)
    same(fingerprint(here), fingerprint(clone), "the clone")
    fails("Disk quota", lambda: write(clone + "/more", bytes(MIB)))
    a.unmount(name)
    b.unmount(name)


def bad_requests_change_nothing() -> None:
    check(permissions(a.create("v")) == (0, 0, 0o755) and a.status("v")["size"] == "none", "the defaults")
    for options, text in {"sise=1G": "unknown option 'sise'", "size=10": "valid size", "size=big": "valid size",
                          "inodes=-1": "inodes", "owner=ann": "owner", "owner=4294967296": "owner", "mode=999": "mode",
                          "pool=missing": "the pools are", "from=bad": "no such volume", "from=../v": "to clone from",
                          "from=v pool=other": "cannot change the pool", "expire=soon": "give a time"}.items():
        fails(text, lambda: a.create("bad", options))
    for call in ("Create", "Remove", "Mount", "Unmount", "Path", "Get"):
        for name in ("", "../locks", "v,a", "n" * 129):
            fails("volume name", lambda: a.call(call, Name=name))
    fails("no such volume", lambda: a.mount("bad"))
    fails("no such volume", lambda: a.status("bad"))
    fails("malformed", lambda: a.call("Create", Name="bad", Opts={"size": 1}))
    fails("not a call", lambda: a.call("Grow"))
    fails("another plugin", lambda: a.command(*a.serve))
    check(a.names() == ["v"], "a refused call has made a volume")


def a_backup_does_not_protect_its_volume() -> None:
    os.makedirs(copy := c.mount + "/backup" + a.create("v").removeprefix(c.mount))
    c.cairn("snapshot", "schedule", copy, "--every", "1d")
    c.cairn("readonly", "set", copy)
    a.remove("v")
    c.cairn("snapshot", "schedule", "rm", copy)


def a_volume_in_use_stays() -> None:
    a.create("v")
    with open(b.mount("v") + "/f", "wb", buffering=0) as file:
        b.mount("v")  # as `docker cp` does, with the ID of the container's mount
        b.kill()
        fails("in use on b", lambda: a.remove("v"))
        file.write(b"no plugin runs")
        os.fsync(file)
    b.start()
    b.unmount("v")
    b.unmount("v", "unknown")
    a.unmount("v")
    fails("in use on b", lambda: a.remove("v"))
    b.unmount("v")


def either_mount_or_remove_wins() -> None:
    for _ in range(5):
        a.create("v")
        with ThreadPoolExecutor() as pool:
            removal, mount = pool.submit(a.remove, "v"), pool.submit(b.mount, "v")
        check(bool(removal.exception()) != bool(mount.exception()), "both or neither have succeeded")
        b.unmount("v")


def a_host_can_be_released() -> None:
    for name in ("v", "w"):
        a.create(name)
        b.mount(name)
    a.mount("v")
    check(a.command("release", "b", "v") == "v\n" and a.command("release", "b") == "w\n", "the released volumes")
    b.mount("v")
    b.unmount("v")
    check(a.status("v")["hosts"] == ["a"], "the remaining uses")
    a.unmount("v")


def a_reboot_ends_the_uses_of_its_host() -> None:
    a.create("v")
    a.mount("v")
    b.mount("v")
    b.process.terminate()
    check(b.process.wait() == 0, "the exit status after SIGTERM")
    for use in [*Path(b.state.name).glob("uses/*"), *home.glob("uses/v,b,*")]:
        use.rename(use.with_name(re.sub(",b,[^,]*", ",b,earlier", use.name)))
    b.start()
    eventually(lambda: a.status("v")["hosts"] == ["a"], "the use is withdrawn")
    a.unmount("v")


def an_interrupted_clone_is_not_mounted() -> None:
    write(a.create("v") + "/f", b"contents")
    wrapper = Path(c.root, "killer")
    wrapper.write_text(f'#!/bin/sh\n"{CAIRN}" "$@" || exit\nif [ "$2" = clone ]; then kill -9 $PPID; fi\n')
    wrapper.chmod(0o755)
    b.kill()
    b.start(str(wrapper))
    fails("closed connection", lambda: b.create("clone", "from=v"))
    b.kill()
    b.start()
    check(a.status("clone")["state"] == "incomplete", "the engine cannot see the remains")
    fails("was interrupted", lambda: a.mount("clone"))
    fails("incomplete clone", lambda: a.remove("v"))
    check(Path(a.create("clone", "from=v"), "f").read_bytes() == b"contents", "the repeated clone")


def a_waiting_mount_hides_no_volume() -> None:
    a.create("v")
    c.kill("mount", signal.SIGSTOP)
    try:
        a.send("Mount", Name="v", ID="impatient").close()
        check("does not answer" in a.status("v")["reason"], "the status")
    finally:
        c.kill("mount", signal.SIGCONT)
    eventually(lambda: not [*Path(a.state.name).glob("uses/*"), *home.glob("uses/*")], "the abandoned use ends")


def abandon(call: str, **fields: object) -> None:
    """The engine gives up while the mount of host a does not answer. Returns after the plugin has ended the call."""
    c.kill("mount", signal.SIGSTOP)
    try:
        a.send(call, **fields).close()
        a.call("Capabilities")  # the plugin accepts connections in order
    finally:
        c.kill("mount", signal.SIGCONT)
    a.process.terminate()
    a.process.wait()
    a.start()


def an_abandoned_removal_gives_up() -> None:
    a.create("v")
    abandon("Remove", Name="v")
    check(b.names() == ["v"], "an old request takes effect")


def a_failed_copy_leaves_the_use_of_its_container() -> None:
    """`docker cp` repeats the container's ID, and sends Unmount even if its Mount has failed."""
    a.create("v")
    data = a.mount("v")
    os.rename(data, data + ".away")
    fails("No such file", lambda: a.mount("v"))
    os.rename(data + ".away", data)
    a.unmount("v")
    fails("in use on a", lambda: b.remove("v"))
    abandon("Mount", Name="v", ID="1")
    a.unmount("v")
    fails("in use on a", lambda: b.remove("v"))
    a.unmount("v")


def nothing_goes_to_the_local_disk() -> None:
    b.create("v")
    b.create("w")
    a.mount("v")
    c.kill("mount")
    fails("mount it again", lambda: a.mount("v", "2"))
    sh(["umount", "-l", c.mount])
    a.kill()
    a.start()
    for call in ("Create", "Remove", "Mount"):
        fails("Cairn is not mounted", lambda: a.call(call, Name="v"))
    check(a.status("w")["state"] == "unavailable" and a.names() == ["v", "w"], "Docker would make a local volume")
    fails("Cairn is not mounted", lambda: a.status("local"))
    fails("in use on a", lambda: b.remove("v"))
    a.unmount("v")
    check(not os.listdir(c.mount), "the bare mount point is used")
    c.up()


def options_are_documented() -> None:
    page = (SOURCE / "man/cairn-docker.8").read_text().replace("\\-", "-").split(".SH OPTIONS")[1].split(".SH")[0]
    check(set(re.findall("--[a-z]+", page)) == set(re.findall("--[a-z]+", a.command("serve", "--help"))), "they differ")


if os.geteuid() != 0:
    skip("the plugin needs root")
with Cluster("docker", osds=1, replicas=1) as c, another_mount(c, "second") as second:
    home = Path(c.mount, "docker")
    a, b = Host("a", c.mount), Host("b", second)
    for case in (volumes_are_shared_and_limited, bad_requests_change_nothing, a_volume_in_use_stays,
                 either_mount_or_remove_wins, a_host_can_be_released, a_reboot_ends_the_uses_of_its_host,
                 an_interrupted_clone_is_not_mounted, a_waiting_mount_hides_no_volume, an_abandoned_removal_gives_up,
                 a_failed_copy_leaves_the_use_of_its_container, nothing_goes_to_the_local_disk,
                 a_backup_does_not_protect_its_volume, options_are_documented):
        say(case.__name__.replace("_", " "))
        case()
        for each in a.names() * 2:
            a.remove(each)
        left = list(home.glob("*/*"))
        check(not left, f"left behind: {left}")
    a.kill()
    b.kill()
