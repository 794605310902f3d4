#!/usr/bin/env python3
"""A user without privileges starts a cluster, mounts it through fusermount3, uses it and stops it."""
import contextlib
import ctypes
import glob
import json
import os
import shutil
import signal
import stat
import subprocess
from collections.abc import Iterator

from booted_hosts import hide_other_mounts
from harness import BUILD, REPORTS, alive, check, check_reports, eventually, need, say, sh, skip

USER = 65534
CLONE_NEWNS = 0x20000
HOME = "/mnt/home"
DATA = f"{HOME}/.local/share/cairn"


def pids() -> dict[str, int]:
    """The processes that `cairn up` has started, by name."""
    found = {}
    for path in glob.glob(f"{DATA}/run/*.pid"):
        with open(path, encoding="ascii") as f:
            if text := f.read():
                found[os.path.basename(path).removesuffix(".pid")] = int(text)
    return found


@contextlib.contextmanager
def desktop() -> Iterator[None]:
    """A private mount namespace in which the user has a home, the programs, and /dev/fuse as udev sets it up."""
    if not os.path.exists("/dev/fuse") or ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        skip("needs /dev/fuse and a mount namespace: run as root")
    hide_other_mounts()
    os.chdir(BUILD)  # the build directory may lie below /mnt
    home = "system/unprivileged"
    shutil.rmtree(home, ignore_errors=True)
    os.makedirs(home)
    for path in (home, REPORTS):
        os.chown(path, USER, USER)
    sh(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/mnt"])
    for source, target in ((".", "/mnt/build"), (home, HOME)):
        sh(["mount", "--bind", "--no-canonicalize", "--mkdir", source, target])
    os.mknod("/mnt/fuse", stat.S_IFCHR, os.stat("/dev/fuse").st_rdev)
    os.chmod("/mnt/fuse", 0o666)
    sh(["mount", "--bind", "/mnt/fuse", "/dev/fuse"])
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", f"{HOME}/cairn", f"{HOME}/second"], capture_output=True, check=False)
        for pid in filter(alive, pids().values()):
            os.kill(pid, signal.SIGKILL)
        sh(["umount", "-l", "/mnt"])
        shutil.rmtree(home, ignore_errors=True)
        check_reports()


def user(script: str) -> str:
    """Runs a shell script as the user, in the home directory."""
    sanitizers = {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
    return sh(["bash", "-ec", script], user=USER, group=USER, extra_groups=[], cwd=HOME, timeout=180,
              env={"HOME": HOME, "PATH": "/mnt/build/tools:/usr/bin:/bin", **sanitizers})


need("fusermount3", "qemu-io")
with desktop():
    say("the new filesystem belongs to the user, even if the first `cairn up` is killed")
    user("mkfifo steps; cairn up --mount ~/cairn --osd-size 1GiB >steps & exec <steps; read; kill -9 $!; wait")
    user("cairn up --mount ~/cairn --osd-size 1GiB; head -c 3M /dev/urandom > original; cp -p original cairn/file")
    check(user("stat -c %u cairn cairn/file").split() == [str(USER)] * 2, "the user owns the root and the file")

    say("snapshots, views and volumes need no privileges")
    user("mkdir cairn/d; cp original cairn/d; cairn snapshot create cairn/d one; rm cairn/d/original")
    user("cmp original cairn/d/.snap/one/original")
    user("cairn view create documents cairn/docs; echo [17] > cairn/docs/x.json; grep -q 17 cairn/docs/.all.jsonl")
    uri = user("cairn volume create disk 16MiB >/dev/null; cairn volume export disk").splitlines()[0]
    user(f"qemu-io -f raw -c 'write -P 65 0 4k' '{uri}'; cairn volume unexport disk")
    check(user("head -c 4 cairn/.volumes/disk") == "AAAA", "the mount shows what was written over NBD")
    sh(["/mnt/build/tools/cairn", "volume", "create", "roots", "16MiB", "--data", DATA])
    check(user("stat -c %u cairn/.volumes/roots").strip() == "0", "a volume that root creates belongs to root")

    say("the user may trace the mount")
    check("requests in" in user("cairn trace cairn --summary --for 0s"), "the trace has a summary")

    say("a second mount finds the key, and fusermount3 ends it")
    address = user("findmnt -no SOURCE cairn").strip()
    user(f"mkdir second; cairn mount {address} second; cmp original second/file; fusermount3 -u second")

    say("the user may reload a mount, also one whose key came through a descriptor")
    user(f"cairn mount --set client.key=/dev/fd/9 {address} second 9<{DATA}/key")
    user("{ cairn reload second; cmp original -; } < second/file; fusermount3 -u second")

    say("with the option restart, a killed mount comes back")
    user(f"cairn mount -o restart {address} second")
    _, crashing = max((m["id"], m["pid"]) for m in json.loads(user("cairn client ls --json")) if m["mount"].endswith("/second"))
    user(f"{{ kill -9 {crashing}; cmp original -; }} < second/file; fusermount3 -u second")

    say("a killed mount is cleared away and replaced")
    killed = pids()["mount"]
    os.kill(killed, signal.SIGKILL)
    eventually(lambda: not alive(killed), "the mount's process ends")
    user("cairn up; cmp original cairn/file; cairn fsck")

    say("cairn down unmounts and stops everything")
    running = pids()
    user("cairn down; test ! -e cairn/file")
    check(not any(map(alive, running.values())), f"all of {sorted(running)} have ended")
say("ok")
