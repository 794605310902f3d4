#!/usr/bin/env python3
"""The disks of the plugin for Proxmox VE, without Proxmox VE. proxmox_storage.py tests the whole plugin."""
# mypy: allow-untyped-calls
import fcntl
import json
import os
import pathlib
import signal
import subprocess

from harness import CAIRN, Cluster, check, need, say, sh

PERL = ["perl", f"-I{pathlib.Path(__file__).resolve().parents[2]}/tools/proxmox"]
MIB = 1 << 20


def method(disk: pathlib.Path, call: str) -> list[str]:
    return [*PERL, "-MCairn::Proxmox::Disk", "-e", f"print join ' ', Cairn::Proxmox::Disk->new(shift)->{call}", str(disk)]


def refuses(command: list[str], words: str) -> None:
    done = subprocess.run(command, input="short", capture_output=True, text=True, timeout=20, check=False)
    check(done.returncode != 0 and words in done.stderr, f"{command} fails with '{words}': {done.stderr}")


def killed_rollbacks(disk: pathlib.Path, snapshot: str) -> None:
    before = disk.read_bytes()
    for calls in ("copy_file_range", "fsync", "linkat", "/^rename"):
        done = subprocess.run(["strace", f"--inject={calls}:signal=KILL", *method(disk, f"roll_back('{snapshot}')")],
                              capture_output=True, check=False)
        check(done.returncode == -signal.SIGKILL and disk.read_bytes() == before, f"a kill at {calls} changes nothing")


def disks(c: Cluster) -> None:
    disk, clone = (pathlib.Path(c.mount, "100", name) for name in ("disk.raw", "clone.raw"))
    one = os.urandom(MIB) + bytes(4 * MIB + 512)
    refuses(method(disk, "create_from_stream(*STDIN, 512)"), "ends after 5 of 512")
    subprocess.run(method(disk, f"create_from_stream(*STDIN, {len(one)})"), input=one, check=True)
    check(disk.stat().st_blocks * 512 == MIB, "zeros become holes")
    refuses(method(disk, "create(512)"), "exists already")

    say("snapshots and rollbacks")
    c.cairn("snapshot", "create", c.mount, "one")
    sh(method(disk, "take_snapshot('one')"))
    disk.write_bytes(b"two")
    sh(method(disk, "take_snapshot('two')"))
    with disk.open() as user:
        fcntl.lockf(user, fcntl.LOCK_SH, 1, 100)  # as QEMU does
        refuses(method(disk, "roll_back('one')"), "is in use")
    killed_rollbacks(disk, "one")
    for name, data in (("one", one), ("two", b"two")):
        sh(method(disk, f"roll_back('{name}')"))
        check(disk.read_bytes() == data, f"the disk is back at {name}")
    source = sh(method(disk, "path('one')"))
    sh(method(clone, f"create_as_clone('{source}')"))
    sh(method(clone, "take_snapshot('one')"))

    say("removal")
    refuses(method(disk, "prepare_rename"), "has snapshots (one two)")
    for call in ("remove_snapshot('two')", "remove_snapshot('two')", "prepare_removal", "prepare_rename"):
        sh(method(disk, call))
    check(len(json.loads(c.admin("snapshot", "ls", "--json"))) == 2, "the snapshots of the clone and of the root stay")
    check(set(disk.parent.iterdir()) == {disk, clone} and clone.read_bytes() == one, "only the two disks are left")


def main() -> None:
    need("perl", "strace")
    os.environ["PATH"] = f"{os.path.dirname(CAIRN)}:{os.environ['PATH']}"
    with Cluster("proxmox-disks", osds=1, replicas=1, osd_size="512MiB") as c:
        disks(c)
        say("a hanging mount does not stop the caller")
        c.kill("mds", signal.SIGSTOP)
        refuses([*PERL, "-MCairn::Proxmox::Process=run,within", "-e", "within(0.2, 'late', sub { run('df', @ARGV) })",
                 c.mount], "late")
        c.kill("mds", signal.SIGCONT)


if __name__ == "__main__":
    main()
