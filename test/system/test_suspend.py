#!/usr/bin/env python3
# mypy: allow-untyped-calls
"""Leases run out while the machine is suspended. A preloaded library advances CLOCK_BOOTTIME, as a suspend does."""
import os
import signal
import subprocess
from pathlib import Path

from harness import CC, SETTINGS, Cluster, check, eventually, need, say, write

# The size of the file SLEPT is the suspended time in seconds. The size of SLEPT.pid is a process in which the machine
# is suspended during each execve.
LIBRARY = b"""
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec* time) {
  struct stat slept;
  int result = syscall(SYS_clock_gettime, clock, time);
  if (clock == CLOCK_BOOTTIME && syscall(SYS_newfstatat, 0, SLEPT, &slept, 0) == 0) time->tv_sec += slept.st_size;
  return result;
}
__attribute__((constructor)) static void executed(void) {
  struct stat pid, slept;
  if (stat(SLEPT ".pid", &pid) == 0 && pid.st_size == getpid() && stat(SLEPT, &slept) == 0)
    truncate(SLEPT, slept.st_size + 8 * 3600);
}
"""


def suspend() -> None:
    os.truncate(slept, os.path.getsize(slept) + 8 * 3600)


stats: list[subprocess.Popen[str]] = []


def waits(fd: int, seconds: int = 1) -> bool:
    stats.append(subprocess.Popen(["stat", "--format=%s", "-"], stdin=fd, stdout=subprocess.PIPE, text=True))
    try:
        stats[-1].wait(seconds)
    except subprocess.TimeoutExpired:
        return True
    return False


def resume() -> None:
    """Awaits each stat. If it were killed, its request would go on unseen, and could hold off the next reload."""
    c.kill("mds", signal.SIGCONT)
    while stats:
        check(stats.pop().communicate(timeout=30)[0] == "8\n", "the mount goes on")


need(CC[0])
c = Cluster("suspend", osds=1, replicas=1, osd_size="512MiB",
            settings=SETTINGS.replace("[mds]", '[mds]\nclient_lease = "30s"'))
slept, library = f"{c.root}/slept", f"{c.root}/clock.so"
write(slept, b"")
subprocess.run([*CC, "-shared", "-fPIC", f'-DSLEPT="{slept}"', "-xc", "-", "-o", library], input=LIBRARY, check=True)
os.environ["LD_PRELOAD"] = library
with c:
    say("a cluster on the suspended machine keeps its sessions")
    file = Path(c.mount, "file")
    with open(file, "wb", buffering=0) as f:
        f.write(b"buffered")
        suspend()
        os.fsync(f.fileno())
    check(file.read_bytes() == b"buffered", "buffered data is stored")

    say("a reload converts the times that it hands over")
    check(int(c.cairn("reload", c.mount).split()[-2]) < 60_000, "the pause of a reload does not include the suspend")

    say("neither the kernel nor the mount answers from its cache")
    path = os.open(file, os.O_PATH)  # the mount does not see this as an open file
    os.fstat(path)
    c.kill("mds", signal.SIGSTOP)
    suspend()
    eventually(lambda: waits(path), "stat waits for the metadata server", 10)
    resume()

    say("nor after a suspend in the middle of a reload")
    with open(file, "rb"):  # a reload hands over only what it knows of open files
        os.fstat(path)
        c.kill("mds", signal.SIGSTOP)
        c.cairn("reload", c.mount)
        check(not waits(path, 10), "without a suspend, the lease outlasts a reload")
        write(f"{slept}.pid", b"")
        os.truncate(f"{slept}.pid", c.pid("mount"))
        c.cairn("reload", c.mount)
        eventually(lambda: waits(path), "stat waits for the metadata server", 5)
        resume()
    os.close(path)
