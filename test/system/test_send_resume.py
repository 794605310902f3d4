#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""Interrupted streams and mirror rounds are resumed. CAIRN_CUTS sets the number of random cuts in a stream."""
import contextlib
import glob
import json
import os
import random
import subprocess
from pathlib import Path

from harness import CAIRN, SHORT_LEASE, Cluster, check, eventually, fingerprint, same, say, sh, write
from stream_tools import bodies_of, snapshot

SEED = int(os.environ.get("CAIRN_SEED", "1"))
CUTS = int(os.environ.get("CAIRN_CUTS", "4"))
MIB = 1 << 20
KEPT = 5 * MIB + 65536  # a stream of this length has a checkpoint
dice = random.Random(SEED)


def token() -> str:
    return snapshot("receive --token copy").decode().strip()


def rest(name: str) -> bytes:
    return snapshot(f"send src@{name} --resume {token()}")


def check_no_leftovers() -> None:
    check(not token() and not glob.glob(".cairn-partial.*"), "a checkpoint is left")
    check(not any(map(os.path.getsize, glob.glob(f"{c.mount}/.transfers/stream.*"))), "a spool is left")


def check_copy(source: str) -> None:
    same(fingerprint(source), fingerprint("copy"), "the copy")
    check_no_leftovers()


def big_stream(name: str, options: str = "") -> bytes:
    write("src/big", dice.randbytes(8 * MIB))
    snapshot(f"create src {name}")
    return snapshot(f"send src@{name} {options}")


def random_cuts() -> None:
    sh("""set -e; cd src; mkdir -p d/e; echo a >d/f; ln d/f g; ln -s none s; mkfifo p; echo log >log; chattr +a log
          head -c 2M /dev/urandom >holes; truncate -s 65M holes; echo end >>holes; ln holes d/holes; chown 7:8 d g""")
    c.cairn("view", "create", "kv", "src/keys")
    for name, options in (("a", ""), ("b", "--since a")):
        write("src/keys/k", name.encode())
        for path in ("src", "src/d", "src/holes"):
            os.setxattr(path, "user.tag", name.encode())
        stream, cut = big_stream(name, options), KEPT
        for left in range(CUTS, -1, -1):
            snapshot("receive copy", stream[:cut], "--resume")
            missing, stream = len(stream) - cut, rest(name)
            check(len(stream) < missing + MIB + 65536, "received data is sent again")
            # A small frame is as likely to be cut as a large one.
            sizes = [16 + len(body) for body in bodies_of(stream)]
            frame = dice.randrange(len(sizes)) if left > 1 else len(sizes) - 1
            cut = 16 + sum(sizes[:frame]) + dice.randrange(sizes[frame])
        snapshot("receive copy", stream)
        check(os.stat("copy/holes").st_blocks == os.stat("src/holes").st_blocks, "holes are filled")
        check("a" in sh("lsattr copy/log").split()[0], "a flag is lost")
        same(fingerprint(f"src/.snap/{name}"), fingerprint(f"copy/.snap/{name}"), "the resumed copy")
        sh(f"cd src; fallocate -p -l 1M holes; echo more | tee -a log holes; mv d/e* d/e{name}; ln big {name}")


def killed_and_changed() -> None:
    write("src/0", b"small")
    stream = big_stream("a")
    with subprocess.Popen([CAIRN, "snapshot", "receive", "copy"], stdin=subprocess.PIPE) as receiver:
        assert receiver.stdin
        receiver.stdin.write(stream[:7 * MIB])
        receiver.stdin.flush()
        eventually(token, "the receiver takes a checkpoint")
        receiver.kill()
    sh("set -e; cd .cairn-partial.*/tree; rm 0; touch new; chattr +i new; echo x | dd of=big conv=notrunc status=none")
    stream = rest("a")
    check(len(stream) < 6 * MIB, "the file is sent from its start")
    snapshot("receive copy", stream[:2 * MIB], "has changed since its checkpoint")
    snapshot("receive copy", stream, "another token")
    snapshot("receive copy", rest("a"))
    check_copy("src")

    stream = big_stream("b", "--since a")
    snapshot("receive copy", stream[:KEPT], "--resume")
    os.truncate(f"{c.mount}/.transfers/stream.{os.stat('copy').st_ino}", MIB)
    snapshot("receive copy", rest("b"), "stored earlier has changed")
    check_copy("src/.snap/a")

    snapshot("receive copy", stream[:KEPT], "--resume")
    snapshot("receive --abort other")
    check(token(), "the spool of an existing directory is discarded")
    sh("rmdir copy/.snap/a && rm -r copy")
    snapshot("receive --abort copy")
    check_no_leftovers()


def changed_meanwhile() -> None:
    sh("cd src; mkdir 0; echo small >0/f")
    stream = big_stream("a")
    mtime = os.stat("src/0/f").st_mtime_ns
    for change in ("rm 0/f", "touch new", "chmod 0 0/f"):
        with subprocess.Popen([CAIRN, "snapshot", "receive", "copy"], stdin=subprocess.PIPE, stderr=subprocess.PIPE) as receiver:
            assert receiver.stdin
            receiver.stdin.write(stream[:7 * MIB])
            receiver.stdin.flush()
            eventually(lambda: token() and [os.stat(f).st_mtime_ns for f in glob.glob(".cairn-partial.*/tree/0/f")] == [mtime],
                       "the receiver has a checkpoint and the small file")
            sh(f"cd .cairn-partial.*/tree && {change}")
            told = receiver.communicate(stream[7 * MIB:])[1]
        check(receiver.returncode == 1 and b"another program" in told, f"{change} is missed: {told!r}")
        check(os.listdir() == ["src"], f"after {change}, the changed copy is kept")


def replaced_after_resume() -> None:
    write("src/z", dice.randbytes(KEPT))  # too large to be finished before the interruption
    snapshot("receive copy", big_stream("a")[:KEPT], "--resume")
    stream, mtime = rest("a"), os.stat("src/z").st_mtime_ns
    with subprocess.Popen([CAIRN, "snapshot", "receive", "copy"], stdin=subprocess.PIPE, stderr=subprocess.PIPE) as receiver:
        assert receiver.stdin
        receiver.stdin.write(stream[:-20])  # only the finish of the top is missing
        receiver.stdin.flush()
        eventually(lambda: [os.stat(f).st_mtime_ns for f in glob.glob(".cairn-partial.*/tree/z")] == [mtime], "the file is finished")
        sh("sed -i 1d .cairn-partial.*/tree/z")
        told = receiver.communicate(stream[-20:])[1]
    check(receiver.returncode == 1 and b"another program" in told, f"the replacement is missed: {told!r}")


def full_pool() -> None:
    """Needs an empty cluster, and leaves it full."""
    def free() -> int:
        return os.statvfs(".").f_bavail * 4096

    os.mkdir("src")
    empty = free()
    stream = big_stream("a")
    with subprocess.Popen([CAIRN, "snapshot", "receive", "copy"], stdin=subprocess.PIPE) as receiver:
        assert receiver.stdin
        receiver.stdin.write(stream[:-20])  # only the finish of the top is missing
        receiver.stdin.flush()
        eventually(lambda: token() and free() <= empty - 16 * MIB, "the source and the copy are counted")
        sh(f"fallocate -l {free() - 3 * MIB} filler")
        eventually(lambda: free() < 4 * MIB, "less than 1 % is free")
        snapshot("create src refused", fails="is full")
        receiver.communicate(stream[-20:])
    check(receiver.returncode == 0, "a complete stream fails at its last checkpoint")
    check_copy("src")


def replaced_snapshot() -> None:
    snapshot("receive copy", big_stream("a")[:KEPT], "--resume")
    stream = rest("a")
    sh("rmdir src/.snap/a; mkdir src/.snap/a")
    snapshot(f"send src@a --resume {token()}", fails="another stream")
    snapshot("receive --abort copy")
    snapshot("receive copy", stream, "no interrupted receive")
    check(os.listdir() == ["src"], "an aborted receive has left traces")


def mirror_rounds() -> None:
    target = f"localhost:{os.getcwd()}/copy"
    c.cairn("mirror", "set", "src", target)
    shell = Path(c.root, "shell")  # it stands in for ssh, and never carries a whole stream
    shell.write_text(f'stdbuf -o0 head -c {KEPT} | sh -c "$2"', encoding="ascii")
    run = [CAIRN, "mirror", "run", "--once", "src", target, "--rsh", f"sh {shell}", "--remote-cairn", CAIRN]
    for name in ("full", "incremental"):
        write("src/big", dice.randbytes(8 * MIB))
        check(subprocess.run(run, capture_output=True, check=False).returncode == 1, "the link is not cut")
        told = json.loads(subprocess.run([CAIRN, "mirror", "status", "--json", "src"], capture_output=True, check=False).stdout)
        check(4 * MIB <= told["round_done_bytes"] < told["round_total_bytes"], f"wrong progress: {told}")
        write(f"src/{name}", b"newer than the interrupted round")
        check("sent the rest" in sh(run), "the round is not resumed")
        check_copy("src")


with Cluster("send_resume", osds=1, replicas=1, osd_size="512MiB", settings=SHORT_LEASE) as c:
    say(f"seed {SEED} (CAIRN_SEED)")
    for part in (random_cuts, killed_and_changed, changed_meanwhile, replaced_after_resume, replaced_snapshot, mirror_rounds):
        say(part.__name__)
        os.makedirs(f"{c.mount}/{part.__name__}/src")
        with contextlib.chdir(f"{c.mount}/{part.__name__}"):
            part()
with Cluster("send_resume_full", osds=1, replicas=1, osd_size="512MiB") as c, contextlib.chdir(c.mount):
    say("full_pool")
    full_pool()
