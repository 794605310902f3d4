#!/usr/bin/env python3
"""Copies cross the OSDs' second cable while it works, and the main one while it does not."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import json
import os
from pathlib import Path

from harness import check, eventually, need, say, sh, write
from two_sites import TwoSites

SIZE, FILES = 64 << 10, 8
files: dict[str, bytes] = {}
need("ip", "nsenter")


def ip(machine: str, words: str) -> str:
    return str(sh(f"ip -n {c.machines.ns(machine)} {words}"))


def received() -> int:
    return sum(json.loads(ip(end, "-json -stats link show eth1"))[0]["stats64"]["rx"]["bytes"] for end in ("here", "there"))


def share_of_second_cable() -> float:
    """Writes some files. Each has one copy that an OSD sends to the other."""
    before = received()
    for number in range(len(files), len(files) + FILES):
        files[str(number)] = os.urandom(SIZE)
        write(f"{c.mounts['plain']}/{number}", files[str(number)])
    return (received() - before) / (FILES * SIZE)


def notice() -> str:
    return "".join(text for text in c.status()["notices"] if "peer_network" in text)


with TwoSites("peer_network", "size=512MiB", "wal_bytes=32MiB", "peer_network=198.51.100.0/24") as c:
    say("the OSDs start without the second network")
    eventually(lambda: "no address" in notice(), "the status names the cause")

    say("it appears, but drops large packets in one direction")
    ip("here", f"link add eth1 mtu 9000 gso_max_segs 1 type veth peer name eth1 mtu 1500 netns {c.machines.ns('there')}")
    for host, end in enumerate(("here", "there"), 1):
        ip(end, "link set eth1 up")
        ip(end, f"route add 198.51.100.{3 - host} dev eth1 advmss 8960")
        ip(end, f"address add 198.51.100.{host}/24 dev eth1")
    eventually(lambda: share_of_second_cable() < 1 and "not reachable" in notice(), "the test of the route fails")
    check(c.whole(), "a wrong MTU has cost a copy")

    say("it is repaired")
    ip("there", "link set eth1 mtu 9000")
    eventually(lambda: not notice() and share_of_second_cable() >= 1, "all copies use it", 90)

    say("it is cut")
    ip("there", "link set eth1 down")
    check(share_of_second_cable() == 0, "the cable is not cut")
    eventually(lambda: c.whole() and "not reachable" in notice(), "all copies are in sync over the main network", 90)
    check(all(Path(c.mounts["near"], name).read_bytes() == data for name, data in files.items()), "wrong contents")
