#!/usr/bin/python3
"""Uses many features on one changing tree, and checks that all of them agree about it.

usage: test/torture/features.py BUILD [--rounds N] [--seed SEED]
"""
# mypy: allow-untyped-calls
import argparse
import collections
import contextlib
import json
import os
import random
import stat
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import churn

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import CAIRN, CAIRN_MDS, Cluster, check, eventually, fingerprint, same, say, sh  # noqa: E402

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("build")
parser.add_argument("--rounds", type=int, default=20)
parser.add_argument("--seed", type=int, default=random.randrange(10**6))
args = parser.parse_args()
rng = random.Random(args.seed)
c = Cluster(f"features-{args.seed}", osds=4, replicas=2)
OPTIONS = ["batch", "parallel", "nocase,disk_cache=" + c.root + "/cache"]
MOUNTS = [c.mount, *(f"{c.root}/{options.split(',')[0]}" for options in OPTIONS)]
TOPS = [mount + "/area/tree" for mount in MOUNTS]
AREA, TREE, TWIN = c.mount + "/area", TOPS[0], c.root + "/twin"
KEPT_SNAPSHOTS = 4
# Hard links turn off the shortcuts of snapshot diff, and quotas of users those of batches.
LINKS, USER_QUOTAS = rng.random() < 0.5, rng.random() < 0.5
POOLS = ["default", "coded", "packed"]
snapshots: dict[str, Any] = {}  # their fingerprints, the oldest first


def report(*words: str) -> Any:
    return json.loads(c.cairn(*words, "--json"))


def timeless(tree: Any) -> Any:
    return {path: entry[:4] + entry[5:] for path, entry in tree[0].items()}, tree[1]


def restart(daemon: str) -> None:
    c.kill(daemon)
    c.up()


def migrate(source: str, target: str) -> None:
    command = [CAIRN, "pool", "migrate", source, target, "--snapshots", "--share", "100", "--data", c.data]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    # A clone or a rollback can choose the old pool again; see LIMITS in cairn-pools(7).
    check(done.returncode == 0 or "got new data" in done.stderr, done)


def drain(osd: str) -> None:
    for verb in ("out", "in"):
        c.admin("osd", verb, osd.removeprefix("osd"))
        eventually(c.whole, f"the groups are clean with {osd} {verb}", 120)


@contextlib.contextmanager
def disturbed(work: str, mds_may_die: bool = False) -> Iterator[None]:
    (pool, source), osd, mount = rng.sample(POOLS, 2), rng.choice(c.osd_names()), rng.choice(MOUNTS)
    disturbances: dict[str, Callable[[], object]] = {
        f"a move to {pool}": lambda: c.cairn("tier", "pin", TREE, "--pool", pool, "--for", "1d"),
        f"a migration from {source} to {pool}": lambda: migrate(source, pool),
        f"the draining of {osd}": lambda: drain(osd),
        "a deduplication": lambda: c.cairn("dedupe", c.mount, "--share", "100"),
        f"a kill of {osd}": lambda: restart(osd),
        f"a reload of {mount}": lambda: c.cairn("reload", mount),
        "a brief snapshot": lambda: [c.cairn("snapshot", verb, AREA, "brief") for verb in ("create", "rm")],
    }
    if mds_may_die:
        disturbances["a kill of the MDS"] = lambda: restart("mds")
    disturbance = rng.choice(list(disturbances))
    say(f"{work} during {disturbance}")
    with ThreadPoolExecutor() as executor:
        running = executor.submit(disturbances[disturbance])
        yield
        running.result()


def change_tree(name: str) -> None:
    """Ends with the snapshot `name`."""
    steps, tops = rng.choice([3, 30, 200]), rng.choice([TOPS, [rng.choice(TOPS)]])
    with disturbed(f"{name}: {steps} changes", mds_may_die=True), open(c.root + ".steps", "a", encoding="utf-8") as log:
        for _ in range(steps):
            print(name, churn.step(rng, TWIN, tops, LINKS), file=log)
    c.cairn("snapshot", "create", TREE, name)
    snapshots[name] = fingerprint(rng.choice(TOPS))
    same(timeless(fingerprint(TWIN)), timeless(snapshots[name]), "the tree and its twin")


def check_snapshot(name: str) -> None:
    same(snapshots[name], fingerprint(f"{rng.choice(TOPS)}/.snap/{name}"), f"snapshot {name}")


def check_counts(name: str) -> None:
    found = churn.entries(TWIN).values()
    inodes = {st.st_ino: st for st in [os.stat(TWIN), *found]}.values()
    size = sum(-(-st.st_size // 4096) * 4096 for st in inodes if stat.S_ISREG(st.st_mode))
    eventually(lambda: [(q["bytes"]["used"], q["inodes"]["used"]) for q in report("quota", "ls", AREA)] == [(size, len(inodes))],
               f"the quota counts {size} bytes and {len(inodes)} inodes after {name}")
    if USER_QUOTAS:
        owners = collections.Counter({q["id"]: q["inodes"]["used"] for q in report("quota", "ls", AREA, "--users")
                                      if q["id"] is not None})
        check(owners == collections.Counter(st.st_uid for st in inodes), f"the users' quotas count {owners}")
    kinds = collections.Counter(stat.S_ISDIR(st.st_mode) for st in found)
    totals = report("du", "--fast", TREE)[0]
    check((totals["files"], totals["directories"]) == (kinds[False], kinds[True] + 1), f"{totals}, but a walk finds {kinds}")


def check_increments(name: str, base: str | None) -> None:
    backup = c.mount + "/backup"
    sh(f"{CAIRN} snapshot send {TREE}@{name} {f'--since {base}' if base else ''} | {CAIRN} snapshot receive {backup}")
    same(snapshots[name], fingerprint(f"{backup}/.snap/{name}"), "the received snapshot")
    if base:
        c.cairn("snapshot", "rm", backup, base)
    since = ["--since", f"{c.root}/{base}.manifest"] if base else []
    proof = report("proof", "create", f"{TREE}@{name}", f"{c.root}/{name}.manifest", *since)
    c.cairn("verify", "--root", proof["root"], TWIN)


def check_copy(name: str) -> None:
    target = rng.choice([*MOUNTS, c.root]) + "/copy"
    c.cairn("cp", "--delete", "--verify", TREE, target)
    same(snapshots[name], fingerprint(target), target)


def check_clone(name: str) -> None:
    clone = rng.choice(MOUNTS) + "/area/clone"
    c.cairn("snapshot", "clone", f"{TREE}@{name}", AREA + "/clone")
    same(snapshots[name], fingerprint(clone), "the clone")
    c.cairn("rm", "-r", clone)


def check_rollback(name: str) -> None:
    for target in (rng.choice(list(snapshots)), name):
        c.cairn("snapshot", "rollback", TREE, target)
        same(snapshots[target], fingerprint(rng.choice(TOPS)), f"the rollback to {target}")
    for extra in set(os.listdir(TREE + "/.snap")) - {"brief", *snapshots}:
        c.cairn("snapshot", "rm", TREE, extra)


def check_trash(name: str) -> None:
    for entry in sorted(os.listdir(TWIN))[:2]:
        sh(["rm", "-r", f"{rng.choice(TOPS)}/{entry}"])
        c.cairn("trash", "restore", f"{TREE}/{entry}")
    same(timeless(snapshots[name]), timeless(fingerprint(rng.choice(TOPS))), "the restored tree")


def mount_others() -> None:
    for mount, options in zip(MOUNTS[1:], OPTIONS):
        c.cairn("mount", "-o", options, c.status()["mds"][0]["addr"], mount)


def check_restore(name: str) -> None:
    sh(["umount", *MOUNTS[1:]])
    c.down()
    c.admin("mds", "restore", c.data + "/backup")
    c.up()
    mount_others()
    same(snapshots[name], fingerprint(rng.choice(TOPS)), "the tree after a restore of the metadata")


def set_up() -> None:
    c.admin("pool", "create", "coded", "--ec", "2+1", "--groups", "16")
    c.admin("pool", "create", "packed", "--replicas", "2", "--compression", "lz4", "--groups", "16")
    for directory in (TREE, TWIN, *MOUNTS[1:]):
        os.makedirs(directory)
    mount_others()
    if USER_QUOTAS:
        c.cairn("quota", "set", AREA, "--default-user", "--size", "1TiB")
    c.cairn("quota", "set", AREA, "--size", "1TiB")
    c.cairn("trash", "set", TREE, "--keep", "1d")


def run_round(name: str) -> None:
    base = next(reversed(snapshots), None)
    change_tree(name)
    check_snapshot(name)
    check_counts(name)
    with disturbed(f"{name}: check_increments"):
        check_increments(name, base)
    if rng.random() < 0.1:
        check_restore(name)
    part = rng.choice([check_copy, check_clone, check_rollback, check_trash])
    with disturbed(f"{name}: {part.__name__}"):
        part(name)
    if len(snapshots) > KEPT_SNAPSHOTS:
        old = rng.choice(list(snapshots)[:-1])
        with disturbed(f"{name}: the end of {old}"):
            check_snapshot(old)
            c.cairn("snapshot", "rm", TREE, old)
        del snapshots[old]


def check_servers() -> None:
    sh(["umount", *MOUNTS[1:]])
    fsck = f"{CAIRN} fsck --data {c.data}"
    eventually(lambda: "stray:" not in sh(fsck + " || true"), "former members have removed their copies", 60)
    sh(fsck)
    c.admin("audit", "verify")
    c.down()
    sh([CAIRN_MDS, "--inspect", c.data + "/mds"], errors="replace")
    c.check_stores()


with c:
    say(f"seed {args.seed}; the changes are listed in {c.root}.steps")
    set_up()
    for number in range(args.rounds):
        run_round(f"round{number}")
    check_servers()
os.remove(c.root + ".steps")
