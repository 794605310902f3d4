#!/usr/bin/env python3
"""`cairn mirror` between two clusters. A script stands in for ssh, and cuts the link on request."""
import contextlib
import glob
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from harness import CAIRN, check, eventually, fingerprint, same, say, sh, write
from mirrors import mirror, quick_cluster, running, snapshots, status

KIB = 1 << 10
COPY = "far/it's a $copy"
# Its arguments are a fault, a host that it ignores, and the command.
SHELL = r"""
echo $$ >"$0.pid"
case $1 in
  good) exec sh -c "exec $3" ;;
  cut) dd bs=1 count=5000 status=none | sh -c "$3" ;;
  unconfirmed) sh -c "$3" | python3 -c '
import os, sys
read = sys.stdin.buffer.read
os.write(1, read(15))
while (head := read(9))[0] != 7:
    os.write(1, head + read(int.from_bytes(head[1:], "little")))' ;;
  noisy) echo Welcome to this machine ;;
  denied) echo Permission denied >&2 ;;
esac
"""
run_words: dict[str, list[str]] = {}  # for each source, the target and the options of its runner


def set_target(top: str, target: str, *options: str) -> None:
    mirror("set", top, target, *options)
    run_words[top] = [target]


def once(top: str = "src", fails: str = "") -> str:
    return mirror("run", "--once", top, *run_words[top], fails=fails)


def sync(top: str = "src") -> None:
    once(top)
    same(fingerprint("src"), fingerprint(COPY), "the two sides")


def writable(top: str) -> bool:
    return subprocess.run(["touch", top], capture_output=True, check=False).returncode == 0


def link(fault: str, *options: str) -> None:
    set_target("src", f"localhost:{os.getcwd()}/{COPY}", "--keep=1", *options)
    run_words["src"] += ["--rsh", f"sh {near.root}/shell {fault}", "--remote-cairn", CAIRN]


def signal_receiver(number: int) -> None:
    os.kill(int(Path(f"{near.root}/shell.pid").read_text(encoding="ascii")), number)


def runner(*options: str, top: str = "src") -> contextlib.AbstractContextManager[subprocess.Popen[str]]:
    return running(top, *run_words[top], *options)


@contextlib.contextmanager
def slow_round(*options: str) -> Iterator[subprocess.Popen[str]]:
    write("src/slow", os.urandom(512 * KIB))
    link("good", "--bwlimit=1KiB", *options)
    before = set(snapshots("src"))
    with runner("--once") as process:
        eventually(lambda: set(snapshots("src")) - before, "the round takes its snapshot")
        yield process
    link("good", "--bwlimit=0", "--timeout=1min")


def kill_while_applying(name: str) -> None:
    sh(f"mkdir src/{name}; cd src/{name}; mkdir $(seq 60)")
    with runner("--once") as process:
        while process.poll() is None and not os.path.exists(f"{COPY}/{name}"):
            time.sleep(0.002)
        signal_receiver(signal.SIGKILL)
        check(process.wait() == 1, "the round has survived its receiver")


def rounds() -> None:
    write("src/f", os.urandom(512 * KIB))
    set_target("src", COPY, "--keep=2", "--bwlimit=512KiB", "--every=1s")
    check("no round" in status()["problem"], "an empty mirror is healthy")
    start = time.monotonic()
    once()
    check(time.monotonic() - start > 0.9, "the bandwidth is not limited")
    first, = snapshots("src")
    check("no changes" in once() and snapshots("src") == [first], "an idle round takes a snapshot")
    for top in ("src", COPY):
        os.mkdir(f"{top}/.snap/{first}-mine")
    sh("echo more >>src/f; mv src/f src/g")
    sync()
    check(status()["bytes_sent"] < 8 * KIB and not status()["running"], f"more than the change is sent: {status()}")
    with runner() as process:
        eventually(lambda: status()["running"], "the runner starts")
        once(fails="has a runner already")
        os.mkdir("src/new")
        eventually(lambda: first not in snapshots("src"), "the runner sends and prunes")
        check(status()["healthy"] and status(COPY)["healthy"], "a working mirror is not healthy")
        process.terminate()
        check(process.wait() == 0, "SIGTERM is an error")
    names = snapshots(COPY)
    check(names == snapshots("src") and len(names) == 3 and f"{first}-mine" in names, f"wrong pruning: {names}")
    eventually(lambda: status()["lag_seconds"] >= 1, "the lag grows")
    mirror("status", "src", "--max-lag=1s", fails="the lag")
    oldest = min(set(names) - {f"{first}-mine"})
    for change in ("lock", "unlock"):
        near.cairn("snapshot", change, "src", oldest)
        for _ in range(2):
            sh("echo more >>src/g")
            sync()
        check((oldest in snapshots("src")) == (change == "lock"), f"wrong pruning after the {change}")


def refusals() -> None:
    for word in ("--keep=0", "--every=0s", "--bwlimit=5", "--timeout=x", "localhost:relative", ":/a", "[-v]:/a", "a b:/a",
                 "--rsh=ssh", "--remote-cairn=cairn", "--target-key=/key"):
        mirror("set", "src", word, fails="--help", code=2)
    once(fails="belongs to no mirror")
    os.mkdir("far/taken")
    for target, reason in (("far/taken", "does not belong"), ("src/in", "inside its own source"), ("src", "the source itself"),
                           (f"{near.root}/plain", "not on a mounted")):
        set_target("src", target)
        once(fails=reason)
    for fault, reason in (("noisy", "login prints"), ("denied", "Permission denied")):
        link(fault)
        once(fails=reason)
        check(reason in status()["last_error"], "the status lacks the error")
    os.remove(f"{near.root}/shell.pid")
    for target in ("far/other", COPY, f"localhost:{os.getcwd()}/far/other"):
        mirror("set", "src", target)
        once(fails="this runner was started for")
    check(not os.path.exists(f"{near.root}/shell.pid") and os.listdir("far") == ["taken"], "a stored target is used")
    check(not snapshots("src"), "a refused round takes a snapshot")


def broken_links() -> None:
    for _ in ("full", "incremental"):
        write("src/f", os.urandom(300 * KIB))
        link("cut")
        once(fails="link was closed")
        link("unconfirmed")
        once(fails="link was closed")
        link("good")
        check("no changes" in once(), "a snapshot that has arrived is sent again")
    with slow_round("--timeout=2s") as process:
        signal_receiver(signal.SIGSTOP)
        check("silent for 2s" in process.communicate()[1], "a hung link is not noticed")
    with slow_round():
        pass  # the runner is killed
    kill_while_applying("d")
    sync()
    check(snapshots("src") == snapshots(COPY, "mirror-") == [status()["snapshot"]], "failed rounds leave snapshots")
    check([status()["rollback_snapshot"]] == snapshots(COPY, "before-"), "the rollback is not reported")


def seeded_and_full() -> None:
    write("src/f", os.urandom(64 * KIB))
    sh(f'mkdir src/inner src/.snap/seed; {CAIRN} snapshot send src@seed | {CAIRN} snapshot receive "$COPY"', env=os.environ | {"COPY": COPY})
    mirror("demote", COPY)
    set_target("src", COPY)
    sh([CAIRN, "quota", "set", f"{COPY}/inner", "--inodes", "6"])  # a quota further up would not let the round begin
    eventually(lambda: os.statvfs(f"{COPY}/inner").f_files == 6, "the quota applies")
    sh("cd src; mv f g; mkdir d; cd inner; echo a | tee $(seq 9)")
    for _ in range(2):
        once(fails="make room")
    sh([CAIRN, "quota", "rm", f"{COPY}/inner"])
    sync()
    check(snapshots("src") == snapshots(COPY), f"failed rounds leave snapshots: {snapshots(COPY)}")
    check(status()["bytes_sent"] < 8 * KIB, "the seed is not used")
    mirror("rm", COPY)
    check(writable(COPY), "a former target is read-only")
    once(fails="does not belong")


def failover() -> None:
    write("src/f", os.urandom(512 * KIB))
    link("good")
    sync()
    complete = fingerprint(COPY)
    check(not writable(COPY), "a new target is writable")
    kill_while_applying("unsent")
    mirror("rm", COPY, fails="interrupted round")
    mirror("promote", COPY)
    same(complete, fingerprint(COPY), "the promoted target")
    once(fails="was promoted")

    write(f"{COPY}/new", b"after the failover")
    set_target(COPY, "src")
    mirror("demote", "src")
    once(COPY, fails="cairn mirror resync")
    mirror("resync", "src")
    sync(COPY)
    check(glob.glob("src/.snap/before-rollback-*/unsent"), "the unsent changes are lost")
    check(status(COPY)["bytes_sent"] < 8 * KIB, "the failback is a full copy")
    check(not writable("src"), "a demoted directory is writable")
    near.cairn("readonly", "unset", "src")
    write("src/mine", b"mine")
    once(COPY, fails="has changed since")  # a resync allows one rollback

    mirror("demote", COPY)
    mirror("promote", "src", "--as-is")
    write("src/mine", b"never sent")
    mirror("demote", "src")
    mirror("promote", "src")
    check(sh("cat src/mine") == "never sent", "undoing a demotion rolls the source back")
    sync()
    with slow_round() as process:
        mirror("promote", COPY)
        check("promoted" in process.communicate()[1], "a promotion does not cancel the round")
    check(sorted(os.listdir(COPY)) == ["f", "mine", "new"], "the promoted target has other files")


def replaced_directories() -> None:
    set_target("src", COPY, "--every=1s")
    once()
    run_words[COPY] = ["src"]
    with runner() as sending, runner(top=COPY) as waiting:
        eventually(lambda: status()["running"] and status(COPY)["running"], "the runners start")
        for top, process in (("src", sending), (COPY, waiting)):
            os.rename(top, f"{top}.bad")
            os.mkdir(top)
            said = process.communicate(timeout=60)[1]
            check(process.returncode == 1 and "names another directory" in said, f"{top}: {process.returncode} {said}")
    check(not status("src.bad")["healthy"], "the mirror of a replaced directory is healthy")


def whole_filesystem() -> None:
    root, copy, back = near.mount, f"{far.mount}/copy", f"{near.mount}/back"

    def sync_root() -> None:
        once(root)
        trees = [fingerprint(top) for top in (root, copy)]
        for names, _ in trees:
            for name in [name for name in names if name.startswith(".transfers")]:
                del names[name]
        same(*trees, "the root and its copy")
        check(not os.listdir(f"{copy}/.transfers"), "the ledgers are copied")

    near.admin("volume", "create", "disk", "1MiB")
    write(f"{root}/f", os.urandom(64 * KIB))
    for target, reason in ((far.mount, "cannot be a target"), (back, "is mirrored too")):
        set_target(root, target)
        once(root, fails=reason)
    set_target(root, copy)
    sync_root()
    check("no changes" in once(root), "the ledgers count as a change")
    sh(f"cd {root}; mv f g; echo boot | dd of=.volumes/disk conv=notrunc")
    sync_root()
    base = status(root)["snapshot"]
    check("below the root" in sh(f"! {CAIRN} snapshot rollback {root} {base} 2>&1"), "the root is rolled back")

    mirror("promote", copy)
    sh(f"cd {far.mount}; mkdir -m 700 .volumes; cp copy/.volumes/disk .volumes")
    check("disk" in far.admin("volume", "ls"), "the volume is not usable")
    write(f"{copy}/new", b"after the failover")
    mirror("demote", root, fails="cannot be a target")
    mirror("rm", root)
    sh(f"{CAIRN} snapshot send {root}@{base} | {CAIRN} snapshot receive {back}")
    mirror("demote", back)
    set_target(copy, back)
    once(copy)
    same(fingerprint(copy), fingerprint(back), "the failback")
    check(status(copy)["bytes_sent"] < 8 * KIB, "the failback is a full copy")


with quick_cluster("mirror_near") as near, quick_cluster("mirror_far") as far:
    write(f"{near.root}/shell", SHELL.encode())
    say("whole_filesystem")
    whole_filesystem()
    for part in (rounds, refusals, broken_links, seeded_and_full, failover, replaced_directories):
        say(part.__name__)
        os.makedirs(f"{near.mount}/{part.__name__}/src")
        os.mkdir(f"{far.mount}/{part.__name__}")
        with contextlib.chdir(f"{near.mount}/{part.__name__}"):
            os.symlink(f"{far.mount}/{part.__name__}", "far")
            part()
