#!/usr/bin/env python3
"""`cairn snapshot diff`: its output, its errors, and random histories against a walk of both trees."""
import contextlib
import itertools
import json
import os
import random
import stat
import subprocess
from pathlib import Path

from harness import CAIRN, Cluster, check, fails, say, sh, write
from random_tree import change_something

SEED = int(os.environ.get("CAIRN_SEED", str(random.randrange(1 << 32))))
ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "6"))


def snapshot(*words: str) -> str:
    return sh([CAIRN, "snapshot", *words], timeout=120)


def shows(words: str, *lines: str) -> None:
    found = snapshot("diff", *words.split()).splitlines()
    check(found == list(lines), f"diff {words}: {found}")


def refused(words: str, reason: str, code: int = 1) -> None:
    done = subprocess.run([CAIRN, "snapshot", "diff", *words.split()], text=True, capture_output=True, check=False)
    check(done.returncode == code and reason in done.stderr and not done.stdout, f"diff {words}: {done}")


def everyday_changes() -> None:
    sh("mkdir -p drafts/deep old; for f in drafts/one drafts/notes drafts/deep/same old/f saved; do echo a >$f; done")
    snapshot("create", ".", "a")
    sh("cat drafts/deep/same")
    shows(". a")
    sh("mv drafts book; echo b >>book/one; echo >book/two; rm -r book/notes old; sed -i s/a/b/ saved")
    snapshot("create", ".", "b")
    for words in (". a", ". a b"):
        shows(words, "R drafts/ -> book/", "M book/one", "+ book/two", "- drafts/notes", "- old/", "- old/f", "M saved")
    shows("book b a", "+ notes", "M one", "- two")
    shows("book/one a", "M one")
    shows("old a", "- old/", "- old/f")
    shows(". a a")
    with open("book/deep/same", "r+b", buffering=0) as unsynced:
        unsynced.write(b"b")
        shows(". b", "M book/deep/same")
    with open("sparse", "wb", buffering=0) as sparse:  # its close counts the blocks
        os.pwrite(sparse.fileno(), b"a", 1 << 20)
        snapshot("create", ".", "c")
    shows(". c")
    snapshot("create", "saved", "single")
    shows("saved single")
    refused(". single", "only single files")
    for words in (". missing", ". a missing", ". ..", ". a/book"):
        refused(words, "is in no snapshot")
    refused("typo a", "neither")
    refused(".snap/a b", "lies in a snapshot")
    refused(". a b a", "", code=2)


def fields() -> None:
    names = ["data", "inode", "mode", "mtime", "owner", "xattrs"]
    for name in names:
        write(name, b"a")
        os.setxattr(name, "user.tag", b"a")
    snapshot("create", ".", "a")
    sh("printf b >data; touch -r .snap/a/data data; sed -i s/a/b/ inode; chmod +x mode; touch mtime; chown 1 owner")
    os.setxattr("xattrs", "user.tag", b"b")
    found = json.loads(snapshot("diff", ".", "a", "--json"))
    check(found == [{"change": "modified", "path": n, "type": "file", "fields": [n]} for n in names], str(found))


def links_and_views() -> None:
    sh("mkdir in in/far out; echo a >in/far/f; ln in/far/f out/f")
    sh([CAIRN, "view", "create", "kv", "in/keys"])
    write("in/keys/k", b"a")
    snapshot("create", "in", "a")
    write("out/f", b"b")
    shows("in a", "M far/f")
    write("in/keys/k", b"b")
    shows("in a", "M far/f", "M keys/")
    shows("in/keys a", "M ./")
    refused("in/keys/k a", "view")


def walk(top: str) -> dict[str, tuple[int, int, bytes]]:
    """The live inode number, mode and contents of each path."""
    found = {}
    for path in Path(top).rglob("*"):
        st = path.lstat()
        data = path.read_bytes() if stat.S_ISREG(st.st_mode) else b""
        found[str(path.relative_to(top))] = (st.st_ino % (1 << 48), st.st_mode, data)
    return found


def check_explains(changes: list[dict], before: dict, after: dict) -> None:
    """Applied to `before`, the changes give `after`."""
    added, removed, modified = ({c["path"] for c in changes if c["change"] == k} for k in ("added", "removed", "modified"))
    renamed = {c["from"]: c["path"] for c in changes if c["change"] == "renamed"}

    def moved(path: str) -> str:
        return path and renamed.get(path, os.path.join(moved(os.path.dirname(path)), os.path.basename(path)))
    kept = {moved(path): value for path, value in before.items() if path not in removed}
    check(sorted([*kept, *added]) == sorted(after) and len(kept) + len(removed) == len(before), f"paths: {changes}")
    check({path for path in kept if kept[path] != after[path]} == modified, f"contents: {changes}")
    check(not {before[p][0] for p in removed} & {after[p][0] for p in added}, f"a rename is missed: {changes}")


def versions() -> None:
    def history(path: str) -> list[tuple[str, list[str], bool]]:
        return [(sh(["cat", v["path"]]), v["snapshots"], v["current"]) for v in json.loads(snapshot("versions", path, "--json"))]

    sh("mkdir d; printf a >d/f; touch -d @1 d/f; mkdir .snap/1 .snap/2; printf b >d/f; touch -d @1 d/f; mkdir .snap/3")
    check(history("d/f") == [("a", ["1", "2"], False), ("b", ["3"], True)], "a change that keeps size and mtime")
    sh("rm -r d")
    old = history("d/f")
    check([(text, current) for text, _, current in old] == [("a", False), ("b", False)], "a removed directory")
    sh("mkdir d; printf c >d/f")
    snapshot("create", "d/f", "single")
    sh("printf d >d/f")
    check(history("d/f") == [*old, ("c", ["single"], False), ("d", [], True)], "a new directory with the old name")
    fails(f"{CAIRN} snapshot versions d/never", "in no snapshot")


def random_history() -> None:
    dice, states = random.Random(SEED), {}
    sh("mkdir -p in/0/0 in/1 out")
    for number in range(ROUNDS):
        for _ in range(dice.choice([3, 20]) if states else 50):
            change_something(dice)
        now = walk("in")
        for name, then in states.items():
            check_explains(json.loads(snapshot("diff", "in", name, "--json")), then, now)
        if len(states) == 3:
            name = dice.choice(list(states))
            os.rmdir(f".snap/{name}" if int(name) % 2 else f"in/.snap/{name}")
            del states[name]
        snapshot("create", "." if number % 2 else "in", str(number))
        states[str(number)] = now
    for a, b in itertools.permutations(states, 2):
        check_explains(json.loads(snapshot("diff", "in", a, b, "--json")), states[a], states[b])


with Cluster("snapshot_diff", osds=1, replicas=1, osd_size="512MiB") as cluster:
    say(f"seed {SEED} (CAIRN_SEED), {ROUNDS} rounds (CAIRN_ROUNDS)")
    for part in (everyday_changes, fields, links_and_views, versions, random_history):
        say(part.__name__)
        os.mkdir(f"{cluster.mount}/{part.__name__}")
        with contextlib.chdir(f"{cluster.mount}/{part.__name__}"):
            part()
