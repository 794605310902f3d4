#!/usr/bin/env python3
"""chattr +i and +a in backups, mirrors, clones and rollbacks: the flags arrive, and no copy's own flag is lifted."""
import contextlib
import json
import os
import subprocess

from harness import CAIRN, Cluster, check, eventually, fingerprint, need, same, say, sh, skip, write
from stream_tools import bodies_of, handmade, snapshot, without_flags, xxh3

MIB = 1 << 20
FINISH_TOP = bytes.fromhex("0c 00 ed 83 01 00 00 00 00 00")


def run(script: str, top: str = "src") -> None:
    sh("set -e; " + script, cwd=top)


def flags(top: str) -> dict[str, str]:
    listing = str(sh(r"find . \( -type f -o -type d \) -exec lsattr -d {} +", cwd=top))
    return {name: letters.replace("-", "") for letters, name in map(str.split, listing.splitlines()) if letters.strip("-")}


def equal(a: str, b: str) -> None:
    same(fingerprint(a), fingerprint(b), f"{a} and {b}")
    check(flags(a) == flags(b), f"{a} has the flags {flags(a)}, {b} has {flags(b)}")


def send(name: str, since: str = "") -> bytes:
    os.mkdir(f"src/.snap/{name}")
    return snapshot(f"send src@{name}" + (since and f" --since {since}"))


def receive(name: str, stream: bytes) -> None:
    snapshot("receive copy", stream)
    equal(f"src/.snap/{name}", "copy")
    check(flags(f"copy/.snap/{name}") == flags("copy"), "the received snapshot has other flags")


def refused(words: str, stream: bytes, reason: str, top: str = "copy") -> None:
    before = fingerprint(top), flags(top), os.listdir(f"{top}/.snap")
    snapshot(words, stream, reason)
    check(before == (fingerprint(top), flags(top), os.listdir(f"{top}/.snap")), f"{words} has left traces")


def populate() -> None:
    run("mkdir logs fixed; echo 1 | tee plain logs/log fixed/f fixed/g; ln fixed/g link; "
        "chattr +a logs logs/log; chattr -R +i fixed")


def incremental_streams() -> None:
    populate()
    run("chattr +i .")
    stream = send("0")
    snapshot("receive copy", stream[:-1], "cut off")
    receive("0", stream)
    base = b"\2" + bodies_of(stream)[0][1:]
    refused("receive copy", handmade(base, FINISH_TOP, name=b"old"), "chattr -i")  # as an older sender writes it
    run("chattr -i .", "copy")  # as a kill just after the rename leaves it
    receive("0", stream)
    for number, script in enumerate((
            "true",
            "echo 2 >>logs/log; echo new >logs/new; chattr +a logs/new; chattr +ia plain",
            "chattr -i fixed/f; echo other >fixed/f; chattr +i fixed/f; chattr -i plain",
            "chattr -a logs logs/log; mv logs/log logs/old; chattr +i logs/old",
            "chattr -i . link; rm link; chattr +i fixed/g; chattr +a .",
            "chattr -R -i -a .; rm -r fixed"), 1):
        run(script)
        receive(str(number), send(str(number), str(number - 1)))
    run("echo 2 >>plain")
    check(stream[8] == 2 and send("plain", "6")[8] == 1, "only a stream with flags has the version 2")
    check(sorted(os.listdir()) == ["copy", "src"], "a stage is left")


def flags_of_the_copy() -> None:
    populate()
    receive("a", send("a"))
    run("echo 2 >>logs/log; echo 2 >>plain")
    stream = send("b", "a")
    for name in ("plain", "logs/log", "."):
        run(f"chattr +i {name}", "copy")
        refused("receive copy", stream, "got a flag after the snapshot")
        refused("rollback copy a", b"", "chattr -i")
        run(f"chattr -i {name}", "copy")
    run("chattr -i fixed/f; chattr -a logs/log", "copy")
    receive("b", stream)


def links_to_the_outside() -> None:
    run("echo 1 >f; mkdir ../outside; ln f ../outside/g; chattr +i f")
    snapshot("receive copy", send("a"))
    run("mv ../outside inside")  # this does not touch the file
    receive("b", send("b", "a"))

    stage = f".cairn-partial.{xxh3(b'other')}"  # as a killed receive leaves it
    run(f"mkdir -m 700 {stage} {stage}/tree; touch {stage}/tree/f; ln {stage}/tree/f saved; chattr +i saved", ".")
    snapshot("receive other", snapshot("send src@b"))
    check(not os.path.exists(stage) and flags(".").get("./saved") == "i", "removing a stage lifts a flag outside of it")


def undeclared_and_invented_flags() -> None:
    top = FINISH_TOP
    make = [b"\7\1\0\1f\x80\x80\2\0\0", bytes.fromhex("0c 01 a4 83 02 00 00 00 00 00")]
    snapshot("receive copy", handmade(b"\x10\1\1", b"\x10\2\1", *make, top[:7] + b"\1\0\0", version=2), "no finished file")
    snapshot("receive copy", handmade(b"\x10\1\1", *make, top[:7] + b"\1\0\0", version=2))
    check(flags("copy") == {"./f": "i"}, "the protect step of FORMAT.md has no effect")
    base, find, remove = b"\2\1a\1i", b"\3\1\0\1f", b"\5\0\1f"
    for declared in ([], [b"\x0f\1\2"], [b"\x0e\1"]):
        refused("receive copy", handmade(base, *declared, find, remove, top, version=2, name=b"b"), "chattr -i")
    run("chattr +a f", "copy")
    refused("receive copy", handmade(base, b"\x0f\1\3", find, remove, top, version=2, name=b"b"), "chattr -a")


def receive_too_late(stream: bytes, taken: str) -> None:
    """Takes a name that the receiver needs after it has set the flags. Requires: the stream exceeds a pipe."""
    with subprocess.Popen([CAIRN, "snapshot", "receive", "copy"], stdin=subprocess.PIPE, stderr=subprocess.PIPE) as receiver:
        assert receiver.stdin
        receiver.stdin.write(stream[:-1])
        receiver.stdin.flush()
        os.mkdir(taken)
        told = receiver.communicate(stream[-1:])[1]
    check(receiver.returncode == 1 and (b"exists" in told or b"already" in told), f"the receive: {told!r}")
    os.rmdir(taken)


def interrupted_receives() -> None:
    populate()
    run("chattr +a .")
    write("src/large", os.urandom(MIB))
    stream = send("a")
    receive_too_late(stream, "copy")
    check(os.listdir() == ["src"], "the flags keep a stage from being removed")
    receive("a", stream)
    write("src/logs/new", os.urandom(MIB))
    run("echo 2 >>logs/log; chattr +i logs/new plain; chattr -i fixed fixed/f; rm fixed/f; chattr +i fixed")
    stream = send("b", "a")
    for _ in range(2):
        receive_too_late(stream, "copy/.snap/b")
        equal("src", "copy")
    run("chattr +a plain", "copy")
    refused("receive copy", stream, "chattr -a")
    run("chattr -a plain", "copy")
    snapshot("rollback copy a")
    equal("src/.snap/a", "copy")
    receive("b", stream)
    refused("rollback copy a", b"", "chattr -")  # the flags are now those of a complete snapshot

    run("echo 3 >>logs/log; cd logs; touch 1 2 3 4 5")
    stream = send("c", "b")
    c.cairn("quota", "set", os.path.abspath("copy/logs"), "--inodes", "4")
    eventually(lambda: os.statvfs("copy/logs").f_files == 4, "the quota applies")
    snapshot("receive copy", stream, "partly changed")
    c.cairn("quota", "set", os.path.abspath("copy/logs"), "--inodes", "none")
    receive("c", stream)


def rollback_clone_and_diff() -> None:
    populate()
    run("mkdir logs/sub; touch logs/sub/f; chattr +i .; mkdir .snap/a; chattr +a plain; chattr -i fixed/f")
    changes = {each["path"]: each["fields"] for each in json.loads(snapshot("diff src a --json"))}
    check(changes == {"plain": ["flags"], "fixed/f": ["flags"]}, f"the diff: {changes}")
    refused("rollback src a", b"", "chattr -a", "src")
    run("chattr -a plain; echo 2 >fixed/f; rm logs/sub/f")
    snapshot("rollback src a")  # it only passes through the protected directories
    equal("src/.snap/a", "src")
    run("mkdir .snap/b; echo 2 >>logs/log")
    refused("rollback src b", b"", "chattr -a", "src")
    snapshot("clone src@a clone")
    same(fingerprint("src/.snap/a"), fingerprint("clone"), "the clone")
    check(not flags("clone"), "a clone is protected")

    run("chattr -a logs/log; truncate -s 9M logs/log; chattr +a logs/log")
    with open("src/logs/log", "ab", buffering=0) as log:  # the close counts the blocks of a sparse file
        log.write(b"3")
        os.mkdir("src/.snap/c")
    run("echo 3 >>plain")
    snapshot("rollback src c")
    equal("src/.snap/c", "src")


def mirror_round(source: str, target: str) -> None:
    c.cairn("mirror", "run", "--once", os.path.abspath(source), os.path.abspath(target))
    equal(source, target)


def mirror(*words: str) -> None:
    sh([CAIRN, "mirror", *words])


def mirror_and_failback() -> None:
    populate()
    mirror("set", "src", os.path.abspath("copy"))
    for script, top in (("true", "src"), ("chattr +i plain", "src"), ("chattr -R -i fixed", "copy")):
        run(script, top)
        mirror_round("src", "copy")
    sh([CAIRN, "readonly", "unset", "copy"])
    run("echo early >>logs/log", "copy")
    refusal = subprocess.run([CAIRN, "mirror", "promote", "copy"], capture_output=True, check=False)
    check(refusal.returncode == 1 and b"logs/log: it is append-only" in refusal.stderr, f"the promotion: {refusal}")
    run("chattr -R -i -a .", "copy")
    mirror("promote", "copy")
    equal("src", "copy")
    run("echo 2 >>logs/log; touch logs/new; chattr -i plain", "copy")
    mirror("demote", "src")
    mirror("set", "copy", os.path.abspath("src"))
    mirror_round("copy", "src")


def failback_from_a_copy_without_flags() -> None:
    populate()
    snapshot("receive copy", without_flags(send("a")))
    run("echo near >>logs/log")
    run("echo far >>logs/log; rm -r fixed link", "copy")
    mirror("demote", "src")
    mirror("set", "copy", os.path.abspath("src"))
    mirror("resync", "src")
    run("chattr -R -i -a .")
    for _ in range(2):  # the second round needs no handwork
        mirror_round("copy", "src")
        run("echo more >>logs/log", "copy")


if os.geteuid() != 0:
    skip("chattr needs root")
need("chattr")
with Cluster("protection_copies", osds=1, replicas=1, osd_size="512MiB") as c:
    for part in (incremental_streams, flags_of_the_copy, links_to_the_outside, undeclared_and_invented_flags,
                 interrupted_receives, rollback_clone_and_diff, mirror_and_failback, failback_from_a_copy_without_flags):
        say(part.__name__.replace("_", " "))
        os.makedirs(f"{c.mount}/{part.__name__}/src")
        with contextlib.chdir(f"{c.mount}/{part.__name__}"):
            part()
