#!/usr/bin/env python3
"""`cairn snapshot send`, `receive`, `clone` and `rollback` on two clusters, checked by walks of whole trees."""
import contextlib
import fcntl
import glob
import itertools
import os
import random
import shutil
import signal
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from harness import CAIRN, SHORT_LEASE, Cluster, check, eventually, fingerprint, need, same, say, sh, write
from stream_tools import handmade, snapshot

SEED = int(os.environ.get("CAIRN_SEED", str(random.randrange(1 << 32))))
ROUNDS = int(os.environ.get("CAIRN_ROUNDS", "4"))
MIB = 1 << 20


def contents(top: str) -> tuple:
    """The fingerprint, without the links that lie outside of the tree."""
    names, links = fingerprint(top)
    for name in itertools.chain(*links):
        names[name][6] = 1
    return names, [group for group in links if len(group) > 1]


def equal(a: str, b: str) -> None:
    same(contents(a), contents(b), f"{a} and {b}")


def send(name: str, since: str = "") -> bytes:
    snapshot(f"create src {name}")
    return snapshot(f"send src@{name}" + (since and f" --since {since}"))


def receive(name: str, stream: bytes) -> int:
    snapshot("receive far/copy", stream)
    equal(f"src/.snap/{name}", f"far/copy/.snap/{name}")
    return len(stream)


def patch(path: str, offset: int, data: bytes) -> None:
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), data, offset)


@contextlib.contextmanager
def second_mount(cluster: Cluster, top: str) -> Iterator[tuple[str, subprocess.Popen[bytes]]]:
    """Yields the mount point and the process."""
    os.makedirs(mount := f"{cluster.root}/second", exist_ok=True)
    command = [CAIRN, "mount", "-f", "--ready-fd", "1", "-o", "flush_age=600s",
               f"{cluster.status()['mds'][0]['addr']}:{top}", mount]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            check(process.stdout and process.stdout.readline() == b"ready\n", "the second mount is ready")
            yield mount, process
        finally:
            process.send_signal(signal.SIGCONT)
            subprocess.run(["umount", "-l", mount], capture_output=True, check=False)


def all_kinds() -> None:
    sh("""set -e; mkdir out; cd src; mkdir -p d/e; echo a >d/f; ln d/f g; ln g ../out/h; ln -s /none s; mkfifo p; mknod c c 1 3
          chown -h 7:8 g s d; chmod 6755 g; setfacl -m u:9:r g; setfacl -dm u:9:rw d; touch -d 1960-01-01 p""")
    os.setxattr("src/g", "security.capability", struct.pack("<5I", 0x2000000, 1, 0, 0, 0))
    os.setxattr("src", "user.large", os.urandom(65536))
    write(b"src/\xff\n -", b"")
    write("src/d/big", os.urandom(4 * MIB))
    patch("src/d/big", 65 * MIB, b"end")
    check(receive("@a", send("@a")) < 5 * MIB, "holes are sent")
    snapshot("clone src@@a clone")
    equal("src", "clone")
    snapshot("clone src@@a clone", fails="exists already")
    snapshot("clone src@@a far/clone", fails="another cluster")
    patch("clone/d/big", 0, b"only in the clone")
    patch("src/d/big", MIB, b"new")
    os.removexattr("src", "user.large")
    sh("fallocate -p -o 2M -l 1M src/d/big; mv out src; cd src; touch d/n; setfacl -b d/n; mv d/e e; mv d e/d")
    check(receive("b", send("b", "@a")) < 6000, "more than the changed block is sent")
    check(os.stat("far/copy/e/d/big").st_blocks == os.stat("src/e/d/big").st_blocks, "holes are filled")
    with open("src/e/d/big", "r+b") as used:
        fcntl.lockf(used, fcntl.LOCK_EX)
        snapshot("rollback src @a", fails="locked")


def shared_blocks() -> None:
    """The copies would not fit into the OSD."""
    write("src/0", os.urandom(MIB) * 32)
    sh("for n in $(seq 19); do cp src/0 src/$n; done")
    snapshot("create src a")
    snapshot("clone src@a clone")
    sh("cmp src/0 clone/19")


def views() -> None:
    sh([CAIRN, "view", "create", "kv", "src/keys"])
    for name, since in (("a", ""), ("b", "a")):
        write("src/keys/k", name.encode())
        snapshot("receive far/copy", send(name, since))
        check(sh(f"cat far/copy/.snap/{name}/keys/k") == name, "the key differs")
    check("copy/keys" in far.admin("view", "ls"), "the view is not listed")
    snapshot("clone src@a src/keys/clone", fails="lies in a view")
    for top in ("src/keys", "src"):  # the mount has the later state in its cache
        write("src/keys/later", b"x")
        snapshot(f"rollback {top} a")
        write("src/keys/new", b"c")
        os.mkdir("src/.snap/c")
        check(sh("cat src/keys/* src/.snap/c/keys/*") == "acac", "the view is not rolled back")
        os.rmdir("src/.snap/c")


def refusals() -> None:
    write("src/f", os.urandom(MIB))
    full = send("a")
    write("src/f", os.urandom(MIB))
    changes = send("b", "a")
    snapshot("receive far/copy", changes, "without --since")
    told = sh("strace -f -ELSAN_OPTIONS=detect_leaks=0 -o /dev/null -e trace=fsync -e inject=fsync:error=ENOSPC "
              f"{CAIRN} snapshot send src@a 2>&1 >file; echo $?")
    check("No space left" in told and told.endswith("\n1\n"), f"a late write error is not reported: {told}")
    for option in (f"--data {far.data}", "--cluster " + sh(["findmnt", "-no", "SOURCE", far.mount])):
        snapshot(f"rollback src a {option}", fails="does not name the cluster")
        snapshot(f"receive far/named {option}", full)
    os.chown(f"{far.mount}/.transfers", 7, 7)
    snapshot("receive far/named", changes, "not private")
    os.chown(f"{far.mount}/.transfers", 0, 0)
    for name, stream in (("a", full), ("b", changes)):
        before = os.listdir("far"), fingerprint("far/copy")
        snapshot("receive far/copy", stream[:-1], "cut off")
        snapshot("receive far/copy", stream[:9999] + bytes([stream[9999] ^ 1]) + stream[10000:], "damaged")
        check(before == (os.listdir("far"), fingerprint("far/copy")), "a bad stream has left traces")
        receive(name, stream)
        receive(name, stream)
    sh("mkdir far/other far/other/.snap/a; echo >>src/f; mv far/copy/f far/copy/mine; echo mine >far/copy/mine")
    snapshot("receive far/other", full, "exists already")
    snapshot("receive far/other", changes, "not the sender's snapshot")
    changes = send("c", "b")
    snapshot("receive far/other", changes, "lacks the stream's base")
    snapshot("receive far/copy", changes, "has changed since")
    snapshot("rollback far/copy b")
    check(sh("cat far/copy/.snap/before-rollback-*/mine") == "mine\n", "the change by hand is lost")
    sh([CAIRN, "quota", "set", "far/copy", "--size", "1MiB"])
    eventually(lambda: os.statvfs("far/copy").f_bavail == 0, "the quota is used up")
    snapshot("receive far/copy", changes, "make room")
    sh([CAIRN, "quota", "set", "far/copy", "--size", "1GiB"])
    receive("c", changes)
    sh("echo back >far/copy/g; mkdir far/copy/.snap/d")
    snapshot("receive src", snapshot("send far/copy@d --since c"))
    equal("src", "far/copy")


def refused_removals() -> None:
    snapshot("create src empty")
    sh("cd src; mkdir d; touch volume z")
    receive("a", send("a"))
    stream = snapshot("send src@empty --since a")
    for top, command in (("src", "rollback src empty"), ("far/copy", "receive far/copy")):
        before = os.listdir(f"{top}/.snap"), fingerprint(top)
        with open(f"{top}/volume", "r+b") as used:
            fcntl.lockf(used, fcntl.LOCK_EX)
            snapshot(command, stream, "locked")
        os.mkdir(f"{top}/d/.snap/nested")
        snapshot(command, stream, "has snapshots")
        check(before == (os.listdir(f"{top}/.snap"), fingerprint(top)), "a refusal has left traces")


def rollback_after(script: str) -> bytes:
    """Runs the script when the rollback has taken its snapshot: a full pipe stops it at that message."""
    reader, writer = os.pipe()
    os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
    snapshots = len(os.listdir("src/.snap"))
    with subprocess.Popen([CAIRN, "snapshot", "rollback", "src", "a"], stderr=writer), open(reader, "rb") as messages:
        os.close(writer)
        eventually(lambda: len(os.listdir("src/.snap")) > snapshots, "the rollback takes its snapshot")
        sh(script, cwd="src")
        return messages.read().lstrip(b"\0")


def late_writers() -> None:
    sh("echo a >src/changed; mkdir src/.snap/a; echo b | tee src/changed src/added")
    for name, script in (("changed", "echo late >changed"), ("added", "echo late >added"), ("added", "echo late >n; mv n added")):
        told = rollback_after(script)
        check(b"another program" in told and sh(f"cat src/{name}") == "late\n", f"{script}: the write is lost: {told}")


def rollback_pins_its_snapshot() -> None:
    sh("echo a >src/f; mkdir src/.snap/a; echo b >src/f")
    pin = f"trusted.restoring.{os.stat('src').st_ino}"
    rollback_after(f"getfattr -n {pin} {near.mount}/.transfers")
    check(pin not in os.listxattr(f"{near.mount}/.transfers"), "the pin outlasts the rollback")


def late_renames() -> None:
    sh("""mkdir src/app next; echo a >src/app/conf; mkdir src/.snap/a
          echo b | tee src/app/conf src/app/added; echo next | tee next/conf next/added""")
    told = rollback_after("mv app ../old; mv ../next app")
    check(b"another program" in told and sh("cat src/app/*") == "next\n" * 2, f"files from outside are lost: {told}")

    sh("cd src; mkdir many; touch $(seq -f many/%g 1000); mkdir .snap/b; rm many/*")
    with subprocess.Popen([CAIRN, "snapshot", "rollback", "src", "b"], stderr=subprocess.PIPE) as rollback:
        eventually(lambda: os.listdir("src/many"), "the rollback begins to restore files")
        os.rename("src/many", "src/moved")
        told = rollback.communicate()[1]
    snapshot("rollback src b")  # if the rename came after the end, this undoes it
    check(os.path.isdir("src/many") and not os.path.exists("src/moved"), f"a rename is missed: {told}")


def writers_during_receive() -> None:
    """Each change comes after the receiver's first write to the file, and long before its last."""
    write("src/f", bytes(MIB))
    receive("a", send("a"))
    sh("for at in $(seq 8 8 640); do fallocate -p -o ${at}K -l 4K src/f; done")
    write("stream", send("b", "a"))
    for change in (lambda: patch("far/copy/f", MIB - 4, b"late"), lambda: os.chmod("far/copy/f", 0o400),
                   lambda: os.setxattr("far/copy/f", "user.late", b"1")):
        old = os.stat("far/copy/f").st_mtime_ns
        with open("stream", "rb") as stream, subprocess.Popen([CAIRN, "snapshot", "receive", "far/copy"], stdin=stream,
                                                              stderr=subprocess.PIPE) as receiver:
            while receiver.poll() is None and os.stat("far/copy/f").st_mtime_ns == old:
                time.sleep(0.002)
            change()
            told = receiver.communicate()[1]
        check(b"another program" in told and "b" not in os.listdir("far/copy/.snap"), f"a change is missed: {told}")
        snapshot("rollback far/copy a")
    with open("stream", "rb") as stream, subprocess.Popen([CAIRN, "snapshot", "receive", "far/copy"], stdin=stream) as receiver:
        while receiver.poll() is None:
            Path("far/copy/f").read_bytes()
            time.sleep(0.05)
    check(receiver.returncode == 0, "a reader counts as a writer")


def writers_between_steps() -> None:
    """Each write restores the mtime. The receiver waits at the files in `held`, because a paused mount has their leases."""
    sh("""cd src; mkdir -p dir/held; echo a | tee $(seq 100 199) $(seq -f dir/held/%g 100)
          head -c 8K /dev/zero | tee 0-linked shortened rewritten old-name restored""")
    receive("a", send("a"))
    sh("""cd src; echo b | tee -a 1?? dir/held/*; head -c 4K /dev/urandom >shortened; head -c 8K /dev/urandom >rewritten
          touch -d @1 0-linked; ln 0-linked link; mv old-name renamed; rm ../far/copy/restored""")
    write("stream", send("b", "a"))
    with second_mount(far, "/writers_between_steps/copy/dir/held") as (mount, holder):
        for path in (f"far/copy/{name}" for name in ("restored", "shortened", "rewritten", "renamed", "0-linked")):
            snapshot("rollback far/copy a")
            sh("cat $(seq 100)", cwd=mount)
            holder.send_signal(signal.SIGSTOP)
            with subprocess.Popen(f"{CAIRN} snapshot receive far/copy <stream", shell=True, stderr=subprocess.PIPE) as receiver:
                eventually(lambda: os.path.getmtime("far/copy/0-linked") == 1, "the receiver finishes the first file")
                old = os.stat(path)
                patch(path, 0, b"late")
                os.utime(path, ns=(old.st_atime_ns, old.st_mtime_ns))
                holder.send_signal(signal.SIGCONT)
                told = receiver.communicate()[1]
            check(Path(path).read_bytes().startswith(b"late"), f"the receiver has overwritten the write to {path}")
            check("b" not in os.listdir("far/copy/.snap") and b"another program" in told, f"the write to {path} is missed: {told}")


def lock_between_steps() -> None:
    """A volume is attached after the rollback has tested its lock. The rollback waits as in writers_between_steps."""
    sh("""cd far; mkdir held; echo a | tee 0-first $(seq 100 199) $(seq -f held/%g 100) volume
          touch -d @1 0-first; mkdir .snap/a""")
    snapshot("rollback far/ a")  # makes /.transfers, which would wait for the paused mount
    sh("cd far; echo b | tee 0-first 1?? held/* volume")
    with second_mount(far, "/lock_between_steps/held") as (mount, holder), open("far/volume", "r+b") as volume:
        sh("cat $(seq 100)", cwd=mount)
        holder.send_signal(signal.SIGSTOP)
        with subprocess.Popen([CAIRN, "snapshot", "rollback", "far/", "a"], stderr=subprocess.PIPE) as rollback:
            eventually(lambda: os.path.getmtime("far/0-first") == 1, "the rollback finishes the first file")
            fcntl.lockf(volume, fcntl.LOCK_EX)
            holder.send_signal(signal.SIGCONT)
            told = rollback.communicate()[1]
        check(b"locked" in told and volume.read() == b"b\n", f"an attached volume is rolled back: {told}")


def close_between_steps() -> None:
    """The close counts the blocks of a sparse file that the rollback has renamed. That is no write."""
    sh("cd far; mkdir -p top/dir/held; cd top; echo a | tee $(seq -f dir/held/%g 100); truncate -s 1M y; mkdir .snap/a")
    snapshot("rollback far/top a")  # makes /.transfers, for which the paused mount would have to give up the root
    script = "import os, sys; fd = os.open('far/top/z', os.O_WRONLY | os.O_SYNC); os.write(fd, b'x'); print(); sys.stdin.read()"
    with second_mount(far, "/close_between_steps/top/dir/held") as (mount, holder):
        sh(f"cd far/top; mv y z; echo b | tee dir/held/*; cd {mount}; cat $(seq 100)")
        with subprocess.Popen([sys.executable, "-uc", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
            check(writer.stdout and writer.stdout.readline(), "the file is written")
            holder.send_signal(signal.SIGSTOP)
            with subprocess.Popen([CAIRN, "snapshot", "rollback", "far/top", "a"]) as rollback:
                eventually(lambda: os.path.exists("far/top/y"), "the rollback renames the file")
                writer.communicate()
                holder.send_signal(signal.SIGCONT)
    check(rollback.returncode == 0, "a close counts as a write")
    equal("far/top", "far/top/.snap/a")


def full_quota() -> None:
    sh("cd src; touch y; mkdir .snap/a; mv y z; touch 1 2")
    sh([CAIRN, "quota", "set", "src", "--inodes", "3"])
    eventually(lambda: os.statvfs("src").f_ffree == 0, "the quota is used up")
    snapshot("rollback src a")
    equal("src", "src/.snap/a")


def limit(directory: str, *limits: str) -> None:
    sh([CAIRN, "quota", "set", directory, *limits])


def leaves_alone(directory: str, words: str, reason: str, stream: bytes = b"") -> None:
    before, snapshots = contents(directory), os.listdir(f"{directory}/.snap")
    snapshot(words, stream, reason)
    same(contents(directory), before, f"{directory} after and before '{words}'")
    check((now := os.listdir(f"{directory}/.snap")) == snapshots, f"{words} has changed {snapshots} to {now}")


def quota_rollback() -> None:
    def fits() -> None:
        snapshot("rollback src a")
        equal("src", "src/.snap/a")

    limit("src", "--size", "8MiB")
    sh("cd src; head -c 8M /dev/urandom >db; ln db link; touch log; mkdir .snap/a; : >db; head -c 8M /dev/zero >log")
    fits()  # only if the log shrinks first

    os.rename("src/log", "src/moved")
    limit("src", "--inodes", "2")
    leaves_alone("src", "rollback src a", "by 1 inode")  # for the directory in which the file would wait
    limit("src", "--inodes", "3")
    os.mkdir("src/z")  # is removed in time
    fits()

    sh("cd src; rm db link; head -c 1M /dev/zero >new")
    limit("src", "--size", "7MiB")
    leaves_alone("src", "rollback src a", "the quota of /quota_rollback/src by 1 MiB;")
    limit("src", "--size", "8MiB")
    sh("head -c 3M /dev/zero >beside")
    limit(".", "--size", "9MiB", "--inodes", "4")
    leaves_alone("src", "rollback src a", "the quota of /quota_rollback by 2 MiB and 1 inode")
    sh("cat beside >/dev/null; rm beside")  # the MDS learns of the close a little later
    fits()


def quota_receive() -> None:
    sh("cd src; mkdir d; touch a d/f; head -c 2M /dev/urandom >z")
    receive("a", send("a"))
    limit("far/copy", "--size", "2MiB", "--inodes", "4")
    sh("cd src; truncate -s 4K z; head -c 2044K /dev/urandom >a")
    receive("b", send("b", "a"))  # the quota is full before and after

    sh("cd src; mkdir e; mv d/f e; rmdir d; echo more >>z")
    stream = send("c", "b")
    leaves_alone("far/copy", "receive far/copy", "by 4 KiB and 1 inode", stream)
    limit("far/copy", "--size", "2052KiB", "--inodes", "5")
    receive("c", stream)

    limit("far/copy/e", "--size", "4KiB")
    sh("cd src; rm a; head -c 8K /dev/zero >e/f")
    snapshot("receive far/copy", send("d", "c"), "partly changed")
    check("partly changed" in sh(f"{CAIRN} snapshot receive --abort far/copy 2>&1"), "an abort hides the changes")


def failed_receive_is_dropped() -> None:
    """The snapshot before the rollback of a receive that had no room stays only for the changes of other programs."""
    sh("cd src; mkdir d e; touch d/f; head -c 64K /dev/zero >y")
    receive("a", send("a"))
    limit("far/copy/d", "--size", "4KiB")
    sh("cd src; truncate -s 4K y; mv y z; head -c 8K /dev/zero >d/f; echo a | tee $(seq -f m%g 200)")
    stream = send("b", "a")
    for _ in range(3):
        snapshot("receive far/copy", stream, "partly changed")
    check(os.listdir("far/copy/.snap") == ["a"], "failed receives leave snapshots")

    write("stream", stream)
    with second_mount(far, "/failed_receive_is_dropped/copy/d") as (mount, holder):
        snapshot("rollback far/copy a")
        sh(f"cat {mount}/f")
        holder.send_signal(signal.SIGSTOP)
        with subprocess.Popen(f"{CAIRN} snapshot receive far/copy <stream", shell=True, stderr=subprocess.DEVNULL):
            eventually(lambda: os.path.exists("far/copy/z"), "the receiver has begun")
            os.chmod("far/copy/e", 0o700)
            holder.send_signal(signal.SIGCONT)
    snapshot("rollback far/copy a")
    check(sh("stat -c %a far/copy/.snap/before-*/e") == "700\n", "another program's chmod is lost")


def full_pool() -> None:
    """Leaves the cluster full."""
    def free() -> int:
        return os.statvfs("far").f_bavail * 4096

    sh("mkdir src/d; echo a >src/f")
    receive("a", send("a"))
    sh("cd src; mkdir many; echo a | tee $(seq -f many/%g 1200)")
    many = send("many", "a")
    sh("cd src; rm -r many f; touch d/1 d/2")
    few = send("few", "a")
    limit("far/copy/d", "--inodes", "1")
    sh(f"fallocate -l {free() - 3 * MIB} far/filler")
    eventually(lambda: free() < 4 * MIB, "less than 1 % is free")
    snapshot("create far/copy refused", fails="is full")
    leaves_alone("far/copy", "receive far/copy", "of free space", many)
    snapshot("receive far/copy", few, "partly changed")
    sh([CAIRN, "quota", "rm", "far/copy/d"])
    receive("few", few)  # rolls back, and takes two snapshots
    check(sorted(os.listdir("far/copy/.snap")) == ["a", "few"], "the failed receive leaves a snapshot")


def ill_formed() -> None:
    symlink = b"\7\1\0\1s\x80\xc0\2\0\2.."
    for reason, steps in {"not a valid name": [b"\3\1\0\2.."], "not a directory": [symlink, b"\5\1\1x"],
                          "does not fit": [symlink, b"\x09\1\0\1x"], "unfinished": [symlink]}.items():
        snapshot("receive far/copy", handmade(*steps), reason)
        check(not os.listdir("far"), "an ill-formed stream has left traces")
    snapshot("receive far/copy", handmade(bytes.fromhex("0c 00 ed 83 01 00 00 00 00 00")))
    check(os.stat("far/copy/.snap/a").st_mode == 0o40755, "the example of FORMAT.md gives another mode")


def killed_receiver() -> None:
    write("src/f", b"old")
    receive("a", send("a"))
    sh("cd src; mv f g; mkdir $(seq 150)")
    write("stream", send("b", "a"))
    with open("stream", "rb") as stream, subprocess.Popen([CAIRN, "snapshot", "receive", "far/copy"], stdin=stream) as receiver:
        while receiver.poll() is None and os.stat("far/copy").st_nlink < 4:
            time.sleep(0.002)
        receiver.kill()
    check(os.listdir("far/copy/.snap") == ["a"], "the killed receiver has taken a snapshot")
    write("far/copy/mine", b"mine")
    receive("b", Path("stream").read_bytes())
    check(glob.glob("far/copy/.snap/before-rollback-*/mine"), "the change by hand is lost")


def change_something(dice: random.Random) -> None:
    listing = sorted([*os.walk("src"), *os.walk("out")])
    dirs = [top for top, _, _ in listing]
    files = sorted(f"{top}/{name}" for top, _, names in listing for name in names)
    inner = [d for d in dirs if "/" in d]
    target = f"{dice.choice(dirs)}/{dice.randrange(4)}"
    offset, size = (dice.randrange(1, dice.choice([9000, 400000])) for _ in range(2))
    steps = {lambda: os.mkdir(target): 6,
             lambda: write(target, dice.randbytes(size)): 6,
             lambda: patch(dice.choice(files), offset, dice.randbytes(size)): 3,
             lambda: os.truncate(dice.choice(files), size): 3,
             lambda: subprocess.call(["fallocate", "-p", f"-o{offset}", f"-l{size}", dice.choice(files)], stderr=subprocess.DEVNULL): 1,
             lambda: os.rename(dice.choice(files + inner), target): 8,
             lambda: os.link(dice.choice(files), target, follow_symlinks=False): 2,
             lambda: os.symlink("no/where", target): 1,
             lambda: os.chmod(dice.choice(files + dirs), dice.randrange(0o10000)): 1,
             lambda: os.setxattr(dice.choice(files + dirs), "user.tag", dice.randbytes(4)): 1,
             lambda: os.unlink(dice.choice(files)): 1,
             lambda: shutil.rmtree(dice.choice(inner)): 1}
    with contextlib.suppress(OSError, IndexError):  # many random steps are impossible
        dice.choices(list(steps), steps.values())[0]()


def random_history() -> None:
    dice = random.Random(SEED)
    sh("mkdir -p src/0/0 src/1 out")
    for number in range(ROUNDS):
        for _ in range(dice.choice([3, 30]) if number else 50):
            change_something(dice)
        snapshot("receive far/copy", send(str(number), str(number - 1) if number else ""))
        equal("src", f"far/copy/.snap/{number}")
        if number % 3 == 2:
            earlier = dice.randrange(max(0, number - 4), number)
            for top, name in (("src", earlier), ("far/copy", earlier), ("far/copy", number)):
                snapshot(f"rollback {top} {name}")
                equal(f"src/.snap/{name}", top)


def killed_writer() -> None:
    """A synced write into a hole changes neither the size nor a frozen chunk."""
    sh("truncate -s 70M src/sparse")
    with second_mount(near, "/killed_writer/src") as (mount, writer):
        fd = os.open(f"{mount}/sparse", os.O_WRONLY | os.O_DSYNC)
        os.pwrite(fd, b"first", 0)
        receive("a", send("a"))
        os.pwrite(fd, b"second", 65 * MIB)
        writer.kill()
    with contextlib.suppress(OSError):
        os.close(fd)
    receive("b", send("b", since="a"))
    check("sparse" in snapshot("diff src a b").decode(), "the write is listed")


def quick_cluster(name: str, lease: str = "2s") -> Cluster:
    return Cluster(name, osds=1, replicas=1, osd_size="512MiB", settings=SHORT_LEASE.replace('"2s"', f'"{lease}"'))


def run_parts(parts: list[Callable[[], None]]) -> None:
    for part in parts:
        say(part.__name__)
        os.makedirs(f"{near.mount}/{part.__name__}/src")
        os.mkdir(f"{far.mount}/{part.__name__}")
        with contextlib.chdir(f"{near.mount}/{part.__name__}"):
            os.symlink(f"{far.mount}/{part.__name__}", "far")
            part()


need("setfacl", "getfattr", "strace")
with quick_cluster("send_near") as near:
    say(f"seed {SEED} (CAIRN_SEED), {ROUNDS} rounds (CAIRN_ROUNDS)")
    with quick_cluster("send_far") as far:
        run_parts([all_kinds, shared_blocks, views, refusals, refused_removals, late_writers, late_renames,
                   rollback_pins_its_snapshot, full_quota, quota_rollback, quota_receive, ill_formed, writers_during_receive, random_history, killed_receiver, killed_writer])
    with quick_cluster("send_held", lease="30s") as far:  # a paused mount must keep its leases
        run_parts([writers_between_steps, lock_between_steps, close_between_steps, failed_receive_is_dropped, full_pool])
