#!/usr/bin/env python3
"""A mirror with several targets, and a chain, through a failover and back. Their sides a to d lie in one cluster."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import glob
import os
import subprocess

from harness import CAIRN, check, eventually, fingerprint, same, say, sh, write
from mirrors import mirror, quick_cluster, running, snapshots, status

KIB = 1 << 10


def route(source: str, target: str) -> list[str]:
    return [source, target] + ([] if target == "b" else [f"--name={target}"])


def sync(source: str, target: str, new_file: str = "") -> None:
    if new_file:
        write(f"{source}/{new_file}", b"new")
    mirror("run", "--once", *route(source, target))
    same(fingerprint(source), fingerprint(target), f"{source} and {target}")


def second_target() -> None:
    os.mkdir("a")
    mirror("set", "a", "b", "--keep=1")
    sync("a", "b", "first")
    check("targets" not in status("a"), "one target has a list")
    mirror("set", "a", "c", "--name=x/y", fails="is not valid", code=2)
    mirror("set", "a", "b", "--name=c", fails="is a target already")
    for command in ("set", "status", "rm"):
        mirror(command, "a", "--name=c", fails="has no target with the name")
    mirror("set", *route("a", "c"), "--keep=1")
    told = status("a")
    health = {target["name"]: target["healthy"] for target in told["targets"]}
    check(health == {"default": True, "c": False} and not told["healthy"], f"wrong health: {told}")
    mirror("status", "a", "--name=default")
    sync("a", "c")
    check(snapshots("a") == snapshots("b") == snapshots("c"), "the targets get different snapshots")


def slow_target() -> None:
    write("a/large", os.urandom(256 * KIB))
    mirror("set", *route("a", "c"), "--bwlimit=1KiB")
    with running(*route("a", "c")) as slow:
        eventually(lambda: len(snapshots("a")) == 2, "the slow round takes its snapshot")
        held = set(snapshots("a"))
        for name in "12":
            sync("a", "b", name)
        slow.terminate()
        slow.wait(60)
    check(held < set(snapshots("a")) and held < set(snapshots("b")), "a snapshot of the slow target is pruned")
    check(len(snapshots("a")) == 3, f"too much is held: {snapshots('a')}")
    mirror("set", *route("a", "c"), "--bwlimit=0")
    sync("a", "c", "only-on-c")


def failover() -> None:
    mirror("promote", "b")
    mirror("set", *route("b", "c"), "--keep=1")
    mirror("run", "--once", *route("b", "c"), fails="the source lacks its snapshot")
    mirror("resync", "c")
    sync("b", "c", "after")
    check(glob.glob("c/.snap/before-rollback-*/only-on-c"), "the newer target has lost its file")
    mirror("run", "--once", *route("a", "c"), fails="promoted later")
    check(status("b")["held_snapshots"], "the old source's base is not held")


def failback() -> None:
    mirror("demote", "a")
    mirror("resync", "a")
    mirror("set", *route("b", "a"), "--keep=1")
    sync("b", "a")
    check("held_snapshots" not in status("b"), "the hold does not end")
    mirror("demote", "b")
    mirror("promote", "a")
    sync("a", "c", "back")
    sync("a", "b")  # its second round ends the inherited hold


def removal() -> None:
    mirror("rm", "a", "--name=c")
    mirror("set", *route("a", "c"), "--keep=1")
    sync("a", "c")  # the count of promotions has survived
    with running("a", "b") as runner:
        eventually(lambda: status("a")["running"], "the runner starts")
        mirror("rm", "a", "--name=default")
        check(runner.wait(60) == 0, "the runner of a removed target fails")
    sync("a", "c", "last")
    check(snapshots("a", "mirror-") == snapshots("c", "mirror-") == [status("a")["snapshot"]], "holds are left")


def moved_target() -> None:
    """The first target is down while a second one is added, and returns with a new address."""
    mirror("rm", "a", "--name=c")
    mirror("set", "a", "c", "--keep=1")
    mirror("run", "--once", "a", "c")
    mirror("set", *route("a", "d"), "--keep=1")
    os.rename("b", "removed")
    os.rename("c", "b")
    mirror("set", "a", "b")
    sync("a", "d", "moved")
    sync("a", "b")


def third_target() -> None:
    """The first copy of an idle source is interrupted."""
    mirror("set", *route("a", "c"), "--keep=1", "--bwlimit=1KiB")
    with running(*route("a", "c")) as slow:
        eventually(lambda: status("a")["targets"][-1]["bytes_sent"], "the first copy begins")
        slow.terminate()
        slow.wait(60)
    mirror("set", *route("a", "c"), "--bwlimit=0")
    for target in "cbd":
        sync("a", target)
    check(len({status(target)["snapshot"] for target in "bcd"}) == 1, "the targets end at different snapshots")


def busy_demotion() -> None:
    write("a/large", os.urandom(256 * KIB))
    before = set(snapshots("a"))
    mirror("set", *route("a", "c"), "--bwlimit=1KiB")
    with running(*route("a", "c")):
        eventually(lambda: set(snapshots("a")) - before, "the slow round takes its snapshot")
        demotion = subprocess.Popen([CAIRN, "mirror", "demote", "a"], stderr=subprocess.PIPE, text=True)
        check(demotion.stderr and "waiting" in demotion.stderr.readline(), "the demotion does not wait")
        mirror("run", "--once", "a", "b", fails="waits to change its role")
    check(demotion.wait(60) == 0 and status("a")["role"] == "target", "the demotion fails")


def passed_on(source: str, target: str) -> None:
    """Requires that no round makes a full copy."""
    sync(source, target)
    told = status(source)
    sent = [t["bytes_sent"] for t in told.get("targets", [told]) if t["target"].endswith(target)]
    check(sent[0] < 8 * KIB, f"{source} sends too much to {target}: {sent}")


def chain() -> None:
    os.makedirs("chain/a")
    os.chdir("chain")
    write("a/data", os.urandom(64 * KIB))
    mirror("set", "a", "b", "--keep=1")
    sync("a", "b")
    mirror("set", "b", "c", fails="give both a TARGET and a --name")
    mirror("set", *route("b", "c"), "--keep=1")
    eventually(lambda: status("b")["lag_seconds"] >= 1, "the relay lags")
    for kind in ("full", "idle"):
        sync("b", "c")
        check(status("c")["synced"] <= status("b")["synced"], f"{kind}: the lag does not count from the source")
    told = status("b")
    check(told["healthy"] and [told["role"], told["targets"][0]["role"]] == ["target", "relay"], f"{told}")
    for target, reason in (("a", "would make a loop"), ("b", "would be a loop")):
        mirror("set", "c", target, "--name=back")
        mirror("run", "--once", "c", target, "--name=back", fails=reason)
    mirror("rm", "c", "--name=back")


def slow_relay() -> None:
    """The relay receives, and is promoted, while it sends."""
    held = set(snapshots("b"))
    write("a/large", os.urandom(256 * KIB))
    sync("a", "b")
    held |= set(snapshots("b"))
    mirror("set", *route("b", "c"), "--bwlimit=1KiB")
    with running(*route("b", "c")) as slow:
        eventually(lambda: status("b")["targets"][0]["round_total_bytes"], "the slow round begins")
        os.remove("a/large")
        for name in "12":
            sync("a", "b", name)
        check(set(snapshots("b")) == held | set(snapshots("a")), f"wrong pruning on the relay: {snapshots('b')}")
        mirror("promote", "b")
        check(slow.poll() is None, "the promotion ends the round")
        slow.terminate()
        slow.wait(60)
    mirror("set", *route("b", "c"), "--bwlimit=0")
    for name in "34":
        write(f"b/{name}", b"new")
        passed_on("b", "c")


def chain_failback() -> None:
    mirror("demote", "a")
    mirror("set", "b", "a", "--keep=1")
    mirror("run", "--once", "b", "a")
    check(status("b")["bytes_sent"] < 8 * KIB, "the failback is a full copy")
    mirror("demote", "b")
    mirror("promote", "a")
    mirror("run", "--once", *route("b", "c"), fails="was demoted")
    write("a/back", b"new")
    for source, target in ("ab", "bc") * 2:  # a round holds its base, so the next one prunes it
        passed_on(source, target)
    left = [snapshots(side, "mirror-") for side in "abc"]
    check(left == [[status("a")["snapshot"]]] * 3, f"the failback leaves holds: {left}")


def lost_relay() -> None:
    mirror("set", *route("a", "c"))
    write("a/direct", b"new")
    passed_on("a", "c")
    mirror("run", "--once", *route("b", "c"), fails="let it catch up")
    mirror("resync", "c")
    sync("b", "c")  # c keeps the undone snapshot, which b gets next
    sync("a", "b")
    mirror("rm", "a", "--name=c")
    passed_on("b", "c")


def undone_relay() -> None:
    """An idle round undoes a snapshot that the relay has passed on."""
    mirror("set", *route("c", "d"))
    sync("c", "d")
    mirror("promote", "c")
    sync("c", "d", "undone")
    for command in ("demote", "resync"):
        mirror(command, "c")
    sync("b", "c")
    mirror("demote", "d")
    mirror("run", "--once", *route("c", "d"), fails="newer than the last round")
    sync("a", "b")
    for source, target in ("bc", "cd"):
        passed_on(source, target)


def seeded_from_relay() -> None:
    """The source is idle, and the seed is newer than the relay's last round."""
    sh(f"{CAIRN} snapshot create b seed && {CAIRN} snapshot send b@seed | {CAIRN} snapshot receive e")
    mirror("demote", "e")
    mirror("set", *route("b", "e"))
    mirror("run", "--once", *route("b", "e"), fails="newer than the last round")
    sync("a", "b")
    passed_on("b", "e")


def new_address() -> None:
    """The address changes during a round, which must not count for the new target."""
    write("a/large", os.urandom(256 * KIB))
    before = set(snapshots("a"))
    mirror("set", "a", "--bwlimit=1KiB")
    with running("a", "b"):
        eventually(lambda: set(snapshots("a")) - before, "the slow round takes its snapshot")
        change = subprocess.Popen([CAIRN, "mirror", "set", "a", "far"], stderr=subprocess.PIPE, text=True)
        check(change.stderr and "waiting" in change.stderr.readline(), "the change does not wait")
    check(change.wait(60) == 0 and not status("a")["healthy"], "the new target counts as current")
    mirror("demote", "a")
    mirror("set", "a", "far", "--name=far", fails="rm a --name default")


with quick_cluster("mirror_targets") as cluster, contextlib.chdir(cluster.mount):
    for part in (second_target, slow_target, failover, failback, removal, moved_target, third_target, busy_demotion,
                 chain, slow_relay, chain_failback, lost_relay, undone_relay, seeded_from_relay, new_address):
        say(part.__name__)
        part()
