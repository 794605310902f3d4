#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""An erasure code on few hosts loses a host, and a cluster of two sites loses a site."""
import json
import os
import pathlib

from harness import CAIRN, check, say, sh, write
from stretched_cluster import StretchedCluster


def store(directory: str, prefix: str) -> dict[str, bytes]:
    files = {f"{prefix}{n}": os.urandom(300_000 + n) for n in range(24)}
    for name, data in files.items():
        write(f"{directory}/{name}", data)
    return files


def verify(directory: str, files: dict[str, bytes]) -> None:
    for name, data in files.items():
        check(pathlib.Path(directory, name).read_bytes() == data, f"{directory}/{name} is whole")


def check_refusals(c: StretchedCluster) -> None:
    for command, reason in (("create x --ec 4+2 --per-domain 3", "the loss of one host would lose data"),
                            ("create x --per-domain 2 --failure-domain osd", "needs the failure domain host or rack"),
                            ("set default primary-domain=north", "no OSD whose rack is 'north'"),
                            ("set default per-domain=1", "needs 4 racks and has 2: start more cairn-osd, or set per-domain=2"),
                            ("set default replicas=2", "a per-domain of at most 1"),
                            ("set default per-domain=many", "not 'per-domain=many'"),
                            ("show x", "there is no pool 'x'")):
        told = c.attempt("pool", *command.split())
        check(told.returncode != 0 and reason in told.stderr, f"pool {command}: {told}")


def lose_host(c: StretchedCluster) -> None:
    """A host with two OSDs cannot exceed the limit, so per_domain_test.cc checks that with three."""
    say("4+2 on four hosts")
    made = c.attempt("pool", "create", "ec", "--ec", "4+2", "--groups", "16")
    check("at most 2 shards on each host" in made.stdout and "cairn pool set ec min-size=4" in made.stderr, f"{made}")
    east, west = (mount + "/ec" for mount in c.mounts.values())
    os.mkdir(east)
    sh([*c.machines.on("user"), CAIRN, "layout", "set", east, "--pool", "ec"])
    files = store(east, "before")
    c.settle()
    check(c.pool("ec")["may_fail_without_loss"] == {"osd": 2, "host": 1, "rack": 0}, "it survives a host")
    check(c.pool("ec")["may_fail_without_stall"] == {"osd": 1, "host": 0, "rack": 0}, "but waits for it")
    for osd in ("west1-1", "west1-2"):
        c.kill(osd)
    c.admin("pool", "set", "ec", "min-size=4")
    files |= store(east, "after")
    verify(west, files)
    check(c.pool("ec")["may_fail_without_loss"]["osd"] == 0, "the report follows the failure")
    check(c.attempt("scrub", "start", "--light").returncode == 1, "a scrub misses the OSDs that are down")
    down = [str(osd["id"]) for osd in json.loads(c.admin("osd", "ls", "--json")) if not osd["up"]]
    for number in down:
        c.admin("osd", "out", number)
    c.settle()
    check(c.pool("ec")["may_fail_without_stall"]["host"] == 1, "the report follows the rebuild")
    c.admin("scrub", "start", "--light")
    for osd in ("west1-1", "west1-2"):
        c.start_osd(osd)
    for number in down:
        c.admin("osd", "in", number)


def lose_site(c: StretchedCluster) -> None:
    say("the site with the leader and all primaries is lost")
    active, other = c.settle()
    c.admin("pool", "set", "default", "primary-domain=" + active)
    files = store(c.mounts[active], "before")
    c.settle()
    pool = c.pool("default")
    check(pool["may_fail_without_stall"] == {"osd": 2, "host": 2, "rack": 1}, f"the copies are spread: {pool}")
    check({d["name"]: d["primaries"] for d in pool["domains"]} == {active: 128, other: 0}, f"one site leads: {pool}")
    at_risk = sh([*c.machines.on("user"), CAIRN, "find", c.mounts[other], "--without-rack", active]).splitlines()
    check(at_risk and all("/ec/" in path for path in at_risk), f"only the other pool needs that site: {at_risk}")
    c.kill_site(active)
    verify(c.mounts[other], files)
    verify(c.mounts[other], store(c.mounts[other], "after"))


with StretchedCluster("placement", timeout="2s") as cluster:
    check_refusals(cluster)
    lose_host(cluster)
    lose_site(cluster)
