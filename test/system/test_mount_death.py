#!/usr/bin/env python3
"""A mount's process dies while one of its threads waits for a page of the mount. Programs must not wait for ever.

Some kernels let a kill end that wait. There, only the cases after the first two need the watchdog.
"""
# mypy: allow-untyped-calls
import ctypes
import glob
import json
import os
import resource
import signal
import subprocess
from pathlib import Path

from harness import CAIRN, Cluster, alive, check, eventually, say, sh, write
from view_tools import another_mount

PIDFD_GETFD = 438
MNT_DETACH = 2


def children(pid: int) -> list[str]:
    return subprocess.run(["pgrep", "-P", str(pid)], capture_output=True, text=True, check=False).stdout.split()


def pid_of(mount: str) -> int:
    return int(next(row["pid"] for row in json.loads(c.admin("client", "ls", "--json")) if row["mount"] == mount))


def waits_for_page(pid: int) -> bool:
    waits = subprocess.run(["grep", "-qs", "wait.*_bit", *glob.glob(f"/proc/{pid}/task/*/wchan")], check=False)
    return waits.returncode == 0


def dies(mount: str, how: signal.Signals) -> None:
    name = os.path.basename(mount)
    write(f"{c.mount}/{name}", b"x" * 4096)
    pid = pid_of(mount)
    resource.prlimit(pid, resource.RLIMIT_CORE, (0, 0))
    c.kill("osd1", signal.SIGSTOP)
    programs = [subprocess.Popen(["cat", f"{mount}/{name}"], stderr=subprocess.DEVNULL)]
    try:
        eventually(lambda: waits_for_page(programs[0].pid), "the read has locked its page")
        # An open that allows a writable mapping drops the file's pages.
        programs.append(subprocess.Popen(["bash", "-c", f": <> {mount}/{name}"], stderr=subprocess.DEVNULL))
        eventually(lambda: waits_for_page(pid), "the mount waits for that page")
        os.kill(pid, how)
        eventually(lambda: all(program.poll() for program in programs), "the programs get an error", 10)
        eventually(lambda: len(glob.glob(f"/proc/{pid}/task/*")) <= 1, "the mount's threads end")
    finally:
        subprocess.run(["umount", "-f", mount], capture_output=True, check=False)
        c.kill("osd1", signal.SIGCONT)


def dies_with_device_open(mount: str) -> None:
    """Like a thread that cannot end, this process keeps the mount's /dev/fuse open."""
    pid = pid_of(mount)
    number = next(int(fd.name) for fd in Path(f"/proc/{pid}/fd").iterdir() if str(fd.resolve()) == "/dev/fuse")
    process = os.pidfd_open(pid)
    device = ctypes.CDLL(None).syscall(PIDFD_GETFD, process, number, 0)
    check(device >= 0, "pidfd_getfd(2) copies the descriptor")
    os.kill(pid, signal.SIGKILL)
    program = subprocess.Popen(["stat", "-f", mount], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        eventually(program.poll, "a program gets an error", 10)
    finally:
        os.close(device)
        os.close(process)


def replaced_during_reload(mount: str, log: Path) -> None:
    pid = pid_of(mount)
    watchdogs = children(pid)
    user = subprocess.Popen(["sleep", "600"], cwd=mount)  # keeps the old mount after the unmount
    try:
        with subprocess.Popen([CAIRN, "reload", mount], stdout=subprocess.DEVNULL) as reload:
            while "handing the mount over" not in log.read_text(encoding="utf-8") and reload.poll() is None:
                pass  # the pause lasts only milliseconds
            os.kill(pid, signal.SIGSTOP)
            try:
                check(ctypes.CDLL(None).umount2(mount.encode(), MNT_DETACH) == 0, "the old mount leaves its directory")
                c.cairn("mount", "--log", "/dev/null", c.status()["mds"][0]["addr"], mount)
            finally:
                os.kill(pid, signal.SIGCONT)
        successor, = eventually(lambda: set(children(pid)) - set(watchdogs), "the new program has a watchdog")
        os.kill(pid, signal.SIGKILL)
        eventually(lambda: not alive(successor), "the watchdog ends")
        write(f"{mount}/spared", b"x")
    finally:
        user.kill()
        user.wait()


with Cluster("mount_death", osds=1, replicas=1, osd_size="512MiB") as c:
    for cause in (signal.SIGKILL, signal.SIGABRT):
        say(cause.name)
        with another_mount(c, cause.name, "--log", "/dev/null") as path:
            dies(path, cause)
    say("a kill after a reload")
    with another_mount(c, "reloaded", "--log", "/dev/null") as path:
        c.cairn("reload", path)
        write(f"{path}/served", b"x")
        dies_with_device_open(path)
    say("a kill of a process group would spare the watchdog")
    with another_mount(c, "grouped", "--log", "/dev/null") as path:
        helper, = children(pid_of(path))
        check(os.getpgid(int(helper)) not in (os.getpgrp(), pid_of(path)), "the watchdog is in neither group")
    say("the watchdog spares a later mount in the same directory")
    with another_mount(c, "replaced", "--log", f"{c.root}/replaced.log") as path:
        replaced_during_reload(path, Path(f"{c.root}/replaced.log"))
    say("a reload and an unmount leave no process")
    with another_mount(c, "unmounted", "--log", "/dev/null") as path:
        c.cairn("reload", path)
        os.statvfs(path)  # the reload returns before the watchdog starts
        watchdog, = children(pid_of(path))
        sh(["umount", path])
        eventually(lambda: not os.path.exists(f"/proc/{watchdog}"), "the watchdog ends")
