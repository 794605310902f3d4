#!/usr/bin/env python3
"""A single metadata server grows into a group under load. Its members are killed, paused, emptied and put back."""
import fcntl
import glob
import json
import os
import shutil
import signal
import subprocess

from group_load import Chain
from harness import CAIRN, CAIRN_MDS, SETTINGS, Cluster, alive, check, eventually, fingerprint, same, say, sh, write

NAMES = ["mds", "mds2", "mds3"]


def members() -> list[dict]:
    return json.loads(c.admin("mds", "ls", "--json"))


def leader() -> str:
    pid = c.status()["mds"][0]["pid"]
    return next(name for name in NAMES if c.pid(name) == pid)


def send(name: str, how: signal.Signals) -> None:
    if how != signal.SIGSTOP:
        c.kill(name, how)
        return
    with open(f"{c.data}/members.lock", "rb") as lock:  # a member that is paused with this lock blocks the others
        fcntl.flock(lock, fcntl.LOCK_EX)
        c.kill(name, how)
        eventually(lambda: ") T " in sh(["cat", f"/proc/{c.pid(name)}/stat"]), f"{name} is paused")


def heal() -> None:
    c.up()
    eventually(lambda: [m["in_sync"] for m in members()] == [True] * 3, "three members are in sync", 60)


def refused(command: list[str], reason: str) -> None:
    told = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    check(told.returncode == 1 and reason in told.stderr, f"refused with {reason!r}: {told}")


def grow_and_fail() -> None:
    second = f"{c.root}/second"
    os.mkdir(second)
    c.cairn("mount", members()[0]["addr"], second)
    load = Chain(c.mount, second)
    c.admin("audit", "verify")  # makes a seal, so that the new members need its files
    say("the running cluster becomes a group; its mounts and OSDs know one address")
    c.admin("up", "--mds", "3")
    heal()
    refused([CAIRN, "mds", "rm", "2", "--data", c.data], "stop it first")
    for how in (signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM):
        load.goes_on()
        name = leader()
        send(name, how)
        say(f"{how.name} to the leader {name}: a stall of {load.goes_on():.2f} s")
        if how == signal.SIGSTOP:
            c.kill(name, signal.SIGCONT)
        elif how == signal.SIGKILL:
            status = c.status()
            check(status["health"] == "degraded" and "down" in [m["role"] for m in status["mds"]], f"{status}")
            shutil.rmtree(f"{c.data}/{name}")  # the disk of the first leader is lost too
        heal()
        c.admin("audit", "verify")
    load.end()
    sh(["umount", second])
    renames = c.admin("audit", "search", "--op", "rename", "--json", "--limit", "1000000").splitlines()
    check(len(renames) == load.steps, f"{load.steps} renames have {len(renames)} audit records")


def move_a_file() -> None:
    say("every member has the journal of moves, which a restore needs")
    c.admin("pool", "create", "cold", "--replicas", "1")
    write(f"{c.mount}/moved", b"moved" * 1000)
    c.cairn("tier", "pin", f"{c.mount}/moved", "--pool", "cold")
    eventually(lambda: len({os.path.dirname(p) for p in glob.glob(f"{c.data}/**/*.moves", recursive=True)}) == 3,
               "three copies of the journal")


def lose_an_audit_file() -> None:
    say("the followers keep an audit file that the leader has lost")
    lost = min(glob.glob(f"{c.data}/{leader()}/audit/*.trail"))
    os.remove(lost)
    os.mkdir(f"{c.mount}/unsealed")
    check(subprocess.run([CAIRN, "audit", "verify", "--data", c.data], capture_output=True, check=False).returncode == 1,
          "the loss is noticed")
    shutil.copy(max(glob.glob(f"{c.data}/mds*/audit/{os.path.basename(lost)}*.replaced"), key=os.path.getsize), lost)
    c.admin("audit", "verify")


def put_back_an_old_copy() -> None:
    say("an old copy of a member that counts as in sync does not overwrite the others")
    c.kill("mds2")
    sh(["cp", "-a", "--sparse=always", f"{c.data}/mds2", f"{c.root}/old"])
    heal()
    write(f"{c.mount}/newer", b"newer")
    with open(f"/proc/{c.pid('mds2')}/cmdline", encoding="utf-8") as f:
        command = f.read().split("\0")[:-3]  # without --ready-fd
    for how in (signal.SIGSTOP, signal.SIGKILL):
        for name in NAMES:
            c.kill(name, how)
    shutil.rmtree(f"{c.data}/mds2")
    os.rename(f"{c.root}/old", f"{c.data}/mds2")
    refused([*command, "--set", "mds.group="], "set mds.group")
    old = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    try:
        old.stdout.readline()
        eventually(lambda: "leader" in [m["role"] for m in members()], "the old copy takes over")
        c.up()
        eventually(lambda: not alive(old.pid), "the old copy gives up")
    finally:
        old.kill()
    check("is an old copy" in old.communicate()[1], "it says why")
    heal()
    check("newer" in os.listdir(c.mount), "the newer change has survived")


def recover_from_one() -> None:
    say("the record and two members are lost")
    before, address = fingerprint(c.mount), members()[0]["addr"]
    c.down()
    check(sh([CAIRN_MDS, "--inspect", f"{c.data}/mds3"]).endswith(" 0 problems\n"), "a member can be inspected")
    os.remove(f"{c.data}/members")
    shutil.rmtree(f"{c.data}/mds")
    for group, remedy in ((f"{c.data}/members", "no record to join"), ("", "mount its disk")):
        settings = (f"data={c.data}/mds", f"group={group}", "create=false", f"listen={address}", "metrics_listen=")
        refused([CAIRN_MDS, *(f"--set=mds.{setting}" for setting in settings)], remedy)
    refused([CAIRN, "mds", "recover", "--member", "mds3", "--data", c.data], "--lose-data")
    c.admin("mds", "recover", "--member", "mds3", "--lose-data")
    heal()
    same(before, fingerprint(c.mount), "after the recovery")


def remove_the_second_copy() -> None:
    say("the removal of the only other member in sync comes with a warning")
    for name in set(NAMES) - {leader()}:
        c.kill(name)

    def needed() -> list[int]:
        return [m["id"] for m in members() if m["role"] == "down" and m["in_sync"]]
    eventually(lambda: c.admin("mds", "ls").count(" is down ") == 2 and len(needed()) == 1,
               "the leader misses both, and has taken one out")
    told = subprocess.run([CAIRN, "mds", "rm", str(needed()[0]), "--data", c.data], capture_output=True, text=True,
                          check=False, timeout=60)
    check(told.returncode == 0 and "only one copy" in told.stderr, f"it warns: {told}")
    heal()


with Cluster("mds_group", osds=2, replicas=2, osd_size="512MiB") as c:
    # The test must know which member leads, so a busy machine must cause no takeover.
    write(f"{c.data}/cairn.conf", SETTINGS.replace("[mds]", '[mds]\ngroup_timeout = "2s"').encode())
    grow_and_fail()
    move_a_file()
    lose_an_audit_file()
    put_back_an_old_copy()
    recover_from_one()
    remove_the_second_copy()
    c.admin("fsck")
