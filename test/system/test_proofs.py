#!/usr/bin/env python3
"""`cairn proof` and `cairn verify`, against a second implementation of their format."""
import contextlib
import hashlib
import json
import os
import random
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import unquote_to_bytes

from harness import CAIRN, Cluster, check, say, sh, write
from random_tree import change_something
from view_tools import another_mount

SEED = int(os.environ.get("CAIRN_SEED", str(random.randrange(1 << 32))))
ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "6"))
ZEROS = bytes(32)


def sha(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()


def bit(name: bytes, depth: int) -> int:
    return sha(name)[depth // 8] >> (7 - depth % 8) & 1


def subtree(entries: dict[bytes, bytes], depth: int = 0) -> bytes:
    if len(entries) > 1:
        sides = [{name: e for name, e in entries.items() if bit(name, depth) == side} for side in (0, 1)]
        return sha(b"\1", *(subtree(side, depth + 1) for side in sides))
    return next((sha(b"\0", sha(name), sha(entry, name)) for name, entry in entries.items()), ZEROS)


def root_of_tree(top: str) -> str:
    def entry(path: Path) -> bytes:
        if path.is_symlink():
            return b"l" + sha(os.readlink(bytes(path)))
        return b"f" + sha(path.read_bytes()) if path.is_file() else (b"d" if path.is_dir() else b"s") + ZEROS
    return subtree({bytes(p.relative_to(top)): entry(p) for p in (Path(top), *Path(top).rglob("*"))}).hex()


def root_of_proof(text: str) -> str:
    digest, path, *siblings = text.split()[3:-1]
    name = unquote_to_bytes(path)
    value = subtree({name: b"f" + bytes.fromhex(digest)})
    for depth, sibling in reversed(list(enumerate(map(bytes.fromhex, siblings)))):
        value = sha(b"\1", sibling, value) if bit(name, depth) else sha(b"\1", value, sibling)
    return value.hex()


def cairn(words: str) -> str:
    return sh(f"{CAIRN} {words}", timeout=120)


def refused(words: str, reason: str, code: int = 1) -> str:
    done = subprocess.run(f"{CAIRN} {words}", shell=True, text=True, capture_output=True, check=False, timeout=120)
    check(done.returncode == code and reason in done.stderr, str(done))
    return done.stdout


def seal(name: str, since: str = "", top: str = "in") -> dict:
    """Takes a snapshot, and writes the manifest of the same name."""
    cairn(f"snapshot create {top} {name}")
    made = json.loads(cairn(f"proof create {top}@{name} {name} --json" + (since and f" --since {since}")))
    check(made["root"] == root_of_tree(f"{top}/.snap/{name}"), f"the root of {name} since {since}")
    return made


def copies() -> None:
    sh("mkdir -p in/d/empty; echo a >in/d/f; ln in/d/f in/hard; ln -s d in/link; mkfifo in/fifo; truncate -s 3M in/holes")
    write(b"in/odd \n%\xff", random.randbytes(700_000))
    verify = f"verify --root {seal('a')['root']}"
    with tempfile.TemporaryDirectory() as local:
        sh(f"cp -r in/. {local}")
        cairn(f"{verify} {local}")
        sh("echo b >d/f; touch -r hard d/f; rmdir d/empty; ln -sfn e link; : >new", cwd=local)
        refused(f"{verify} {local}", "--manifest lists")
        listed = refused(f"{verify} --manifest a {local}", "does not match")
        check(listed == "- d/empty\nM d/f\nM link\n+ new\n", listed)
        report = json.loads(refused(f"{verify} --manifest a {local} --json", "does not match"))
        check(not report["verified"] and report["changes"][3] == {"change": "added", "path": "new"}, str(report))
        cairn(f"proof create {local} other")
        refused(f"{verify} --manifest other {local}", "another root")
    cairn(f"snapshot send in@a | {CAIRN} snapshot receive far")
    cairn(f"{verify} far")
    refused("proof create in@a a", "exists already")
    refused("proof create in in/d/m", "put it outside")
    refused("proof create missing m", "No such file")
    check(not list(Path().glob("m*")), "a failure leaves no manifest")
    write("m.new", b"mine")
    refused("proof create in m", "m.new exists")
    refused("proof extract a link/f --absent", "symbolic link")
    refused(f"{verify} --proof '' --name missing in", "empty", code=2)
    refused("proof create in@a --since other", "not made from")
    refused("proof create in --since a", "needs a snapshot")
    cairn("snapshot rm in a")
    cairn("snapshot create in a")
    refused("proof create in@a --since a", "does not have the snapshot")


def single_files() -> None:
    sh("mkdir -p in/d; for i in $(seq 20); do echo $i >in/d/$i; done")
    root = seal("a")["root"]
    text = cairn("proof extract a ./d//7")
    check(root_of_proof(text) == root, text)
    verify = f"verify --root {root} --proof p"
    for saved in (text, "\ufeff" + text.replace("\n", " \r\n\t")):
        write("p", saved.encode())
        cairn(f"{verify} --name d/7 in/d/7")
    cairn(f"{verify} - <in/d/7")
    refused(f"{verify} -- --help", "No such file")
    refused(f"{verify} in/d/8", "differs")
    refused(f"{verify} --name d/8 in/d/7", "is about d/7")
    refused(f"{verify} --absent d/7", "is in the tree")
    refused(f"verify --root {root[::-1]} --proof p in/d/7", "does not lead")
    refused(f"verify --root {root[1:]} in", "64 hexadecimal", code=2)
    refused(verify, "PATH", code=2)
    refused(f"{verify} --name '' in/d/7", "relative path", code=2)
    for bad, reason in ((text.encode("utf-16"), "UTF-16"), (text[:100].encode(), "line 3"), (b"", "not a proof")):
        write("p", bad)
        refused(f"{verify} in/d/7", reason)
    cairn("proof extract a d/21 --absent >p")
    cairn(f"{verify} --absent d/21")
    refused(f"{verify} --absent d/7", "is about d/21")
    refused(f"{verify} /dev/null", "is not in the tree")
    refused("proof extract a d/21", "--absent")
    refused("proof extract a d/7 --absent", "is in the manifest")
    refused("proof extract a d", "not a regular file")


def only_changes_are_read() -> None:
    sh("mkdir -p in/d in/e; echo a >in/d/f; echo a >in/d/g; echo a >in/e/linked; ln in/e/linked outside")
    for kind in ("kv", "documents", "timeseries"):
        cairn(f"view create {kind} in/{kind}")
    sh("echo blue >in/kv/color; mkdir in/documents/sub; echo {} >in/documents/sub/a.json")
    sh("echo 'load 1' >>in/timeseries/input.prom")
    seal("0")
    steps = [(":", 0), ("echo b >in/d/f; touch -r in/.snap/0/d/f in/d/f", 1), ("echo b >outside", 1),
             ("echo red >in/kv/color", 1), ("echo '{\"a\":1}' >in/documents/sub/a.json", 1), ("mv in/d in/e/d", 2),
             ("rm in/kv/color", 0), ("echo 'heat 2' >>in/timeseries/input.prom", None)]
    for number, (change, files) in enumerate(steps):
        sh(change)
        made = seal(str(number + 1), since=str(number))
        check(files in (None, made["files_read"]), f"{change}: {made}")
    with another_mount(cluster, "raw", "-o", "noviews") as raw:
        top = f"{raw}/{os.path.relpath('in', cluster.mount)}"
        for since in ("", "--since 3"):
            refused(f"proof create {top}@4 {since}", "noviews")
        check(cairn(f"proof create {top}/.snap/4").strip() == root_of_tree(f"{top}/.snap/4"), "the stored files")
        sh("mkdir deep; cd deep; for i in $(seq 17); do mkdir $N; cd -P $N; done; mv $VIEW .",
           env={**os.environ, "N": "n" * 255, "VIEW": os.path.abspath("in/documents")})
        cairn("snapshot create deep a")
        refused(f"proof create {os.path.dirname(top)}/deep@a", "noviews")  # no call may use the view's whole path
    seal("a", top="in/kv")
    write("in/kv/color", b"green")
    root = seal("b", since="a", top="in/kv")["root"]
    cairn("proof extract b color >p")
    sh(f"printf green | {CAIRN} verify --root {root} --proof p -")


def random_history() -> None:
    dice = random.Random(SEED)
    sh("mkdir -p tree/in/0/0 tree/in/1 tree/out")
    for number in range(ROUNDS):
        with contextlib.chdir("tree"):
            for _ in range(dice.choice([3, 20]) if number else 50):
                change_something(dice)
        seal(str(number), since=str(dice.choice([number - 1, number // 2])) if number else "", top="tree/in")


with Cluster("proofs", osds=1, replicas=1, osd_size="512MiB") as cluster:
    say(f"seed {SEED} (CAIRN_SEED), {ROUNDS} rounds (CAIRN_ROUNDS)")
    for part in (copies, single_files, only_changes_are_read, random_history):
        say(part.__name__)
        os.mkdir(f"{cluster.mount}/{part.__name__}")
        with contextlib.chdir(f"{cluster.mount}/{part.__name__}"):
            part()
