"""The NFS and SMB clients of Linux, in a User-Mode Linux that sees this machine's files. This machine's kernel needs no NFS.

Run as a program, this file is the guest's process 1. It mounts, and runs the load of deploy_nfs.py.
"""
import atexit
import fcntl
import mmap
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable

SLOTS, BLOCK = 16, 4096


class Guest:
    """It has the address 192.0.2.NUMBER on the bridge in the namespace `switch`."""

    def __init__(self, root: pathlib.Path, switch: str, number: int) -> None:
        self.directory = root / f"guest{number}"
        self.directory.mkdir()
        tap = f"tap{number}"
        for words in (f"tuntap add {tap} mode tap", f"link set {tap} master bridge up"):
            subprocess.run(["ip", "-n", switch, *words.split()], check=True)
        init = self.directory / "init"
        init.write_text(f"#!/bin/sh\nexec /usr/bin/python3 -B {os.path.abspath(__file__)} {self.directory} {number}\n")
        init.chmod(0o755)
        self.count = 0
        with open(self.directory / "console", "wb") as console:
            process = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{switch}", "linux.uml", "mem=512M", "rootfstype=hostfs", "rw", f"init={init}",
                 "con=null", "con0=null,fd:1", f"uml_dir={self.directory}", f"vec0:transport=tap,ifname={tap}"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, start_new_session=True)
        atexit.register(os.killpg, process.pid, signal.SIGKILL)

    def attempt(self, command: str, seconds: float = 120) -> tuple[int, str]:
        """Runs a shell command in the guest. The two sides talk through files."""
        self.count += 1
        (self.directory / "draft").write_text(command)
        (self.directory / "draft").rename(self.directory / f"{self.count}.sh")
        answer, end = self.directory / f"{self.count}.out", time.monotonic() + seconds
        while not answer.exists():
            assert time.monotonic() < end, f"the guest does not finish: {command}\n{self.console()}"
            time.sleep(0.05)
        code, _, output = answer.read_text().partition("\n")
        return int(code), output

    def run(self, command: str, seconds: float = 120) -> str:
        code, output = self.attempt(command, seconds)
        assert code == 0, f"{command}: exit {code}\n{output}\n{self.console()}"
        return output

    def console(self) -> str:
        return (self.directory / "console").read_text(errors="replace")[-1500:]

    def start_load(self, directory: str, journal: pathlib.Path, may_repeat: bool) -> None:
        self.run(f"python3 -B {os.path.abspath(__file__)} load {directory} {journal} {may_repeat} >>{journal} 2>&1 &")


def block_of(number: int) -> bytes:
    return b"%15d\n" % number * (BLOCK // 16)


def load(directory: str, journal: str, may_repeat: str) -> None:
    """Keeps two files open and one locked. Appends "KIND NUMBER TIME" to the journal for each acknowledged round."""
    notes = os.open(journal, os.O_WRONLY | os.O_APPEND)
    slots, block = os.open(f"{directory}/slots", os.O_CREAT | os.O_RDWR | os.O_DIRECT), mmap.mmap(-1, BLOCK)
    fcntl.lockf(slots, fcntl.LOCK_EX)
    log = os.open(f"{directory}/log", os.O_CREAT | os.O_WRONLY)

    def rounds(kind: bytes, pause: float, *calls: Callable[[int], object]) -> None:
        for number in range(sys.maxsize):
            for call in calls:
                while True:
                    try:
                        call(number)
                        break
                    except BlockingIOError:
                        if may_repeat != "True":
                            raise
                        os.write(notes, b"repeated %s\n" % kind)
            os.write(notes, b"%s %d %f\n" % (kind, number, time.monotonic()))
            time.sleep(pause)  # limits the load

    def compare(number: int) -> None:
        """A late write of an old server would show as an old block."""
        if number >= SLOTS:
            os.preadv(slots, [block], number % SLOTS * BLOCK)
            assert block[:] == block_of(number - SLOTS), f"block {number - SLOTS} reads as {block[:16]!r}"

    def overwrite(number: int) -> None:
        block[:] = block_of(number)
        os.pwrite(slots, block, number % SLOTS * BLOCK)

    def append(number: int) -> None:
        os.pwrite(log, block_of(number), number * BLOCK)
        os.fsync(log)

    def create(number: int) -> None:
        pathlib.Path(f"{directory}/file{number}").write_bytes(b"%d" % number)

    threading.excepthook = lambda failure: os.write(
        notes, b"FAILED " + "".join(traceback.format_exception(failure.exc_value)).encode())
    for work in ((b"slots", 0.05, compare, overwrite), (b"log", 0.1, append), (b"files", 0.5, create)):
        threading.Thread(target=rounds, args=work).start()


def serve(directory: pathlib.Path, number: str) -> None:
    os.environ["PATH"] = "/usr/sbin:/usr/bin"
    subprocess.run(["sh", "-ec", f"""
        mount -nt proc proc /proc; mount -nt sysfs sysfs /sys
        for place in /run /mnt; do mount -nt tmpfs tmpfs $place; done
        mkdir /run/lib; ln -s /usr/lib/uml/modules /run/lib/modules; modprobe -d /run nfsv4
        hostname guest{number}; ip address add 192.0.2.{number}/24 dev vec0; ip link set vec0 up"""], check=True)
    for count in range(1, sys.maxsize):
        while f"{count}.sh" not in os.listdir(directory):
            time.sleep(0.1)
        done = subprocess.run(["sh", "-e", directory / f"{count}.sh"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              check=False)
        (directory / "answer").write_bytes(b"%d\n" % done.returncode + done.stdout)
        (directory / "answer").rename(directory / f"{count}.out")


if __name__ == "__main__":
    if sys.argv[1] == "load":
        load(*sys.argv[2:])
    else:
        serve(pathlib.Path(sys.argv[1]), sys.argv[2])
