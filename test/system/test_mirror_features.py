#!/usr/bin/env python3
"""A mirror with views, write-once files, quotas, schedules and work by hand. A quota stops a round halfway."""
# The harness has no annotations.
# mypy: allow-untyped-calls
import contextlib
import json
import os
import subprocess

from harness import CAIRN, check, eventually, fails, need, say, sh
from mirrors import mirror, quick_cluster, running, snapshots, status
from view_tools import equal


def begin(name: str, script: str) -> tuple[str, str]:
    """Returns a source in which `script` has run, and its target."""
    sides = name, name + "-copy"
    os.mkdir(name)
    sh(script, cwd=name)
    mirror("set", *sides)
    mirror("run", "--once", *sides)
    return sides


def stop_halfway(source: str, target: str) -> None:
    c.cairn("quota", "set", f"{target}/z", "--size", "1MiB")
    sh(f"head -c 2M /dev/urandom >{source}/z/big")
    mirror("run", "--once", source, target, fails="partly changed")


def a_view_that_was_read_survives_a_promotion() -> None:
    source, target = begin("viewed", f"{CAIRN} view create kv keys; echo old >keys/k; mkdir z")
    sh(f"echo new >{source}/keys/k")
    stop_halfway(source, target)
    equal(sh(f"cat {target}/keys/k"), "new\n")
    mirror("promote", target)
    sh(f"echo later >{target}/keys/l; mkdir {target}/.snap/s")
    for top in (target, f"{target}/.snap/s"):
        equal(sh("cat keys/k keys/l", cwd=top), "old\nlater\n")
    mirror("demote", source)
    mirror("resync", source)
    mirror("set", target, source)
    mirror("run", "--once", target, source)
    equal(sh("cat keys/k keys/l", cwd=source), "old\nlater\n")


def unchanged_documents_are_not_rolled_back() -> None:
    source, target = begin("documents", f"{CAIRN} view create documents d; mkdir d/sub z; echo 1 >d/a.json")
    sh(f"mkdir {target}/d/sub/.snap/s; echo 2 >{source}/d/b.json")
    inode = os.stat(f"{target}/d/a.json").st_ino
    stop_halfway(source, target)
    equal(sh(f"cat {target}/d/*.json"), "1\n2\n")
    mirror("promote", target)
    equal(sh(f"echo 3 >{target}/d/c.json; cat {target}/d/*.json"), "1\n3\n")
    equal(os.stat(f"{target}/d/a.json").st_ino, inode)


def writers_find_a_view_that_was_rolled_back() -> None:
    sh(f"mkdir fed && cd fed && {CAIRN} view create timeseries t && {CAIRN} view create documents d &&"
       "echo 'm 1' >>t/input.prom && echo {} >d/a.json && mkdir .snap/s &&"
       "echo 'lost 1' >>t/input.prom && echo '{\"lost\":1}' >d/.merge/a.json")
    c.cairn("snapshot", "rollback", "fed", "s")
    sh("echo 'new 1' >>t/input.prom && echo '{\"new\":1}' >d/.merge/a.json", cwd="fed")
    equal(json.loads(sh("cat fed/d/a.json")), {"new": 1})
    equal({"m", "lost", "new"} & set(os.listdir("fed/t")), {"m", "new"})


def a_seal_is_sent_and_stops_no_failback() -> None:
    source, target = begin("sealed", f"mkdir w; {CAIRN} worm set w --keep 1d; touch w/early w/late")
    c.cairn("worm", "seal", f"{source}/w/early")
    mirror("run", "--once", source, target)
    check("Immutable" in sh(f"lsattr -l {target}/w/early"), "the copy has the flag")
    mirror("promote", target)
    c.cairn("worm", "seal", f"{source}/w/late")
    sh(f"touch {source}/unsent {target}/new")
    mirror("demote", source)
    mirror("resync", source)
    mirror("set", target, source)
    mirror("run", "--once", target, source)
    equal(sorted(os.listdir(source)), ["new", "w"])
    check("Immutable" in sh(f"lsattr -l {source}/w/late"), "the seal stays")


def a_schedule_waits_for_the_whole_round() -> None:
    source, target = begin("scheduled", "mkdir z; echo old >state")
    sh(f"cp -a {source} scheduled-before; echo new >{source}/state")
    stop_halfway(source, target)
    fails(f"{CAIRN} snapshot create {target}/state torn", "only in part")
    os.mkdir("witness")  # the MDS visits the schedules in the order of their inode numbers
    for top in (target, f"{target}/z", "witness"):
        c.cairn("snapshot", "schedule", top, "--every", "1d")
    eventually(lambda: snapshots("witness"), "a scheduled snapshot")
    equal(snapshots(target, "@") + snapshots(f"{target}/z", "@"), [])
    c.cairn("quota", "rm", f"{target}/z")
    mirror("run", "--once", source, target)
    eventually(lambda: snapshots(target, "@"), "the snapshot that has waited")
    # The round first undoes the stopped one, and the snapshot can come between the two. Both states are whole.
    taken = f"{target}/.snap/{snapshots(target, '@')[0]}"
    sh(f"diff -r {source} {taken} || diff -r scheduled-before {taken}")


def a_schedule_waits_for_the_whole_rollback() -> None:
    sh(f"mkdir -p rolled/z later && head -c 2M /dev/urandom >rolled/z/big && mkdir rolled/.snap/s && rm rolled/z/big &&"
       f"{CAIRN} quota set rolled/z --size 1MiB && {CAIRN} readonly set rolled && ! {CAIRN} snapshot rollback rolled s")
    for top in ("rolled", "later"):
        c.cairn("snapshot", "schedule", top, "--every", "1d")
    eventually(lambda: snapshots("later"), "a scheduled snapshot")
    equal(snapshots("rolled", "@"), [])
    sh(f"mkdir rolled/.snap/accepted && {CAIRN} snapshot rollback rolled accepted")
    eventually(lambda: snapshots("rolled", "@"), "the snapshot that has waited")


def a_rollback_keeps_its_snapshot_from_the_mirror() -> None:
    """The first round would remove the goal because it was never sent, and the next because it is old."""
    source, target = begin("pinned", "mkdir -p z top/sub; head -c 2M /dev/urandom >top/sub/big")
    mirror("set", source, "--keep=2")
    sent = snapshots(source)
    stop_halfway(source, target)
    goal, = set(snapshots(source)) - set(sent)
    sh(f"rm big && {CAIRN} quota set . --size 1MiB", cwd=f"{source}/top/sub")
    fails(f"{CAIRN} snapshot rollback {source}/top {goal}", "partly changed")
    c.cairn("quota", "rm", f"{target}/z")
    for name in "abc":
        os.mknod(f"{source}/{name}")
        mirror("run", "--once", source, target)
    c.cairn("quota", "rm", f"{source}/top/sub")
    c.cairn("snapshot", "rollback", f"{source}/top", goal)
    mirror("run", "--once", source, target)
    equal(os.path.getsize(f"{target}/top/sub/big"), 2 << 20)
    check(goal not in snapshots(source), "the snapshot outlasts the rollback")


def readers_keep_their_snapshot_from_the_mirror() -> None:
    """Each reader stalls at a full pipe, or waits for its input."""
    source, target = begin("read", "head -c 8M /dev/urandom >big; touch $(seq -f %0200g 500)")
    mirror("set", source, "--keep=2")

    def in_use() -> list[str]:
        return [s["name"] for s in json.loads(c.cairn("snapshot", "ls", source, "--json")) if s["in_use"]]

    for command in (f"flock -s {source}/.snap/NAME/big cat", f"{CAIRN} snapshot send {source}@NAME",
                    f"{CAIRN} cp --dry-run {source}/.snap/NAME elsewhere"):
        name = snapshots(source)[0]
        with subprocess.Popen(command.replace("NAME", name).split(), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as reader:
            eventually(lambda: in_use() == [name], f"{command} uses its snapshot")  # noqa: B023
            listed = c.cairn("snapshot", "ls", source)
            check(f" on {os.uname().nodename} (process {reader.pid})" in listed, listed)
            for _ in range(2):
                os.utime(f"{source}/big")
                mirror("run", "--once", source, target)
            reader.communicate()
        check(reader.returncode == 0 and name in snapshots(source), f"{command} loses its snapshot")
        eventually(lambda: not in_use(), "the use ends")
        os.utime(f"{source}/big")
        mirror("run", "--once", source, target)
        check(name not in snapshots(source), "the snapshot outlasts its use")


def failing_rollbacks_leave_no_snapshots() -> None:
    source, target = begin("stuck", "mkdir z; head -c 3M /dev/urandom >z/old")
    os.remove(f"{source}/z/old")
    stop_halfway(source, target)
    for _ in range(2):
        mirror("run", "--once", source, target, fails="z/old")
    equal(snapshots(target, "before-rollback"), [])
    sh(f"{CAIRN} readonly unset {target}; touch {target}/by-hand")
    for _ in range(2):
        mirror("run", "--once", source, target, fails="z/old")
    kept, = snapshots(target, "before-rollback")
    sh(f"test -e {target}/.snap/{kept}/by-hand")


def a_failing_resync_keeps_each_change_once() -> None:
    source, target = begin("retried", "mkdir z; head -c 2M /dev/urandom >z/big")
    sh(f"{CAIRN} readonly unset {target}; rm {target}/z/big; {CAIRN} quota set {target}/z --size 1MiB")
    mirror("resync", target)
    for count, text in enumerate(("first", "second"), 1):
        sh(f"{CAIRN} readonly unset {target}; echo {text} >{target}/mine")
        for _ in range(2):
            mirror("run", "--once", source, target, fails="partly changed")
        equal(len(snapshots(target, "before-rollback")), count)
    equal(sorted(sh(f"cat {target}/.snap/before-rollback-*/mine").split()), ["first", "second"])
    newest = snapshots(target, "before-rollback")[-1]
    c.cairn("snapshot", "rm", target, newest)
    mirror("run", "--once", source, target, fails="partly changed")
    equal(len(snapshots(target, "before-rollback")), 2)  # without the removed one, it may be the only copy of a change
    for _ in range(2):  # a rollback by hand removes no snapshot
        sh(f"! {CAIRN} snapshot rollback {target} {status(target)['snapshot']}")
    mirror("run", "--once", source, target, fails="partly changed")
    kept = snapshots(target, "before-rollback")
    equal(len(kept), 5)
    c.cairn("quota", "rm", f"{target}/z")
    mirror("run", "--once", source, target)
    equal(snapshots(target, "before-rollback"), kept)
    sh(f"diff -r {source} {target}")


def a_promotion_keeps_a_snapshot_received_by_hand() -> None:
    source, target = begin("carried", "echo old >f")
    base, = snapshots(source)
    sh(f"echo new >{source}/f; mkdir {source}/.snap/disk;"
       f"{CAIRN} snapshot send {source}@disk --since {base} | {CAIRN} snapshot receive {target}")
    sh(f"{CAIRN} readonly unset {target}; echo stray >{target}/f; mkdir {target}/.snap/local")
    mirror("promote", target)
    equal(sh(f"cat {target}/f"), "new\n")


def a_promotion_does_not_go_back_past_a_removed_snapshot() -> None:
    source, target = begin("removed", "echo old >f")
    sh(f"echo new >{source}/f")
    mirror("run", "--once", source, target)
    c.cairn("snapshot", "rm", target, status(target)["snapshot"])
    mirror("promote", target, fails="--as-is")
    mirror("promote", target, "--as-is")
    equal(sh(f"cat {target}/f"), "new\n")


def a_promotion_does_not_undo_a_resync() -> None:
    source, target = begin("resynced", "touch good")
    sh(f"head -c 256K /dev/urandom >{source}/bad")
    mirror("set", source, "--bwlimit=1KiB")
    with running(source, target) as slow:
        eventually(lambda: len(snapshots(source)) == 2, "the slow round takes its snapshot")
        slow.terminate()
        slow.wait(60)
    mirror("promote", target)
    sh(f"head -c 256K /dev/urandom >{target}/unsent")
    mirror("demote", source)
    mirror("resync", source)
    mirror("set", target, source, "--bwlimit=1KiB")
    with running(target, source):
        eventually(lambda: status(target)["snapshot"], "the round rolls the old source back")
        mirror("promote", source)
    equal(os.listdir(source), ["good"])


def a_demoted_directory_is_promoted_only_when_whole() -> None:
    sh(f"""set -e; mkdir -p seed/z; echo old >seed/state; mkdir seed/.snap/a
           {CAIRN} snapshot send seed@a | {CAIRN} snapshot receive seeded; {CAIRN} mirror demote seeded
           echo new >seed/state; head -c 2M /dev/urandom >seed/z/big; mkdir seed/.snap/b
           {CAIRN} quota set seeded/z --size 1MiB; ! {CAIRN} snapshot send seed@b --since a | {CAIRN} snapshot receive seeded""")
    mirror("promote", "seeded", fails="interrupted receive")
    c.cairn("snapshot", "rollback", "seeded", "a")
    mirror("promote", "seeded")
    sh("diff -r seed/.snap/a seeded")

    sh(f"rm seed/z/big && {CAIRN} quota set seed/z --size 1MiB && {CAIRN} mirror demote seed &&"
       f"! {CAIRN} snapshot rollback seed b")
    mirror("promote", "seed", fails="interrupted rollback")
    mirror("promote", "seed", "--as-is")


def a_source_inside_a_target_is_refused() -> None:
    source, target = begin("outer", "mkdir -p x/db")
    mirror("set", f"{target}/x/db", "inner", fails="CHAINS")
    inner = f"{source}/x/db", "inner"
    mirror("set", *inner)
    mirror("demote", source)
    mirror("run", "--once", *inner, fails="CHAINS")
    mirror("promote", source)
    mirror("run", "--once", *inner)


def a_half_rolled_back_target_stays_in_its_mirror() -> None:
    source, target = begin("half", "mkdir z; head -c 2M /dev/urandom >z/big")
    sh(f"{CAIRN} readonly unset {target}; rm {target}/z/big; {CAIRN} quota set {target}/z --size 1MiB;"
       f"{CAIRN} readonly set {target}")
    mirror("resync", target)
    mirror("run", "--once", source, target, fails="partly changed")
    mirror("rm", target, fails="cairn snapshot rollback")
    c.cairn("quota", "rm", f"{target}/z")
    c.cairn("snapshot", "rollback", target, status(target)["snapshot"])
    mirror("rm", target)


need("lsattr")
with quick_cluster("mirror_features") as c, contextlib.chdir(c.mount):
    for part in (a_view_that_was_read_survives_a_promotion, unchanged_documents_are_not_rolled_back,
                 writers_find_a_view_that_was_rolled_back, a_seal_is_sent_and_stops_no_failback,
                 a_schedule_waits_for_the_whole_round, a_schedule_waits_for_the_whole_rollback,
                 a_rollback_keeps_its_snapshot_from_the_mirror, readers_keep_their_snapshot_from_the_mirror,
                 failing_rollbacks_leave_no_snapshots, a_failing_resync_keeps_each_change_once,
                 a_promotion_keeps_a_snapshot_received_by_hand,
                 a_promotion_does_not_go_back_past_a_removed_snapshot, a_promotion_does_not_undo_a_resync,
                 a_demoted_directory_is_promoted_only_when_whole,
                 a_source_inside_a_target_is_refused, a_half_rolled_back_target_stays_in_its_mirror):
        say(part.__name__)
        part()
