"""Runs on the holder of a floating address, for as long as it holds it: fences the last holder, and serves NFS and SMB.

holder.py starts it in a mount namespace and a process group of its own, with the same two directories as arguments.
It prints "term N", then "serving", and "ending" at the first sign of trouble. "missing" lists the directories that
cannot be served, at each change. It must run on Python 3.9.

Each *term* mounts Cairn with a new client key. The *term file* on Cairn has the key and the number of the last term.
1. Lock the term file. This waits while the last term has its session, so a live server is not displaced.
2. Revoke the key that the file names. A server that was only paused can then change nothing when it wakes up.
3. Write the new key's name through the locked descriptor. This fails if the lock was lost meanwhile.
4. Start Ganesha and Samba.

A term that fails to start takes its key out of the term file when its servers have ended. That key is then *spare*: no
server can use it, so the next term of this host does. Otherwise a lasting failure would fill the cluster's list of keys.
"""
from __future__ import annotations

import contextlib
import ctypes
import fcntl
import json
import os
import pathlib
import queue
import re
import secrets
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from functools import partial

STATE = ".cairn-nfs"
PORTS = {"nfs": 2049, "smb": 445}
SERVERS = {"nfs": "Ganesha", "smb": "Samba"}
MOUNT_OPTIONS = "syncclose,nomksnap,nosuid,nodev"
START_SECONDS = 60
# The default of mds.client_lease. A server must end before its mount can lose the session, or clients would get errors.
LOCK_SECONDS = 5
ANSWER_SECONDS = 20
SYS_PIDFD_GETFD = 438  # on x86-64 and arm64
PROBES = {
    # RFC 5531: one record with a call of procedure 0 of NFS 4, without credentials.
    "nfs": struct.pack(">11I", 0x80000028, 1, 0, 2, 100003, 4, 0, 0, 0, 0, 0),
    # MS-SMB2 2.2.3: the length, a header, and a NEGOTIATE request for the dialect 2.0.2.
    "smb": struct.pack(">I", 102) + struct.pack("<4sH58x3H30xH", b"\xfeSMB", 64, 36, 1, 1, 0x202)}


def now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)  # also counts a suspend


def tell(line: str) -> None:
    """One write, because several threads report to holder.py."""
    with contextlib.suppress(BrokenPipeError):
        os.write(1, line.encode() + b"\n")


def is_key_of(prefix: str, name: str) -> bool:
    return bool(re.fullmatch(re.escape(prefix) + "[0-9a-f]{8}", name))


def keep_connection(pid: int) -> subprocess.Popen[bytes] | None:
    """Starts a process that has the mount's /dev/fuse open. After a crash, the servers then wait instead of sending errors.

    This process must not keep the descriptor itself: it uses the mount, so even SIGKILL could not end it.
    """
    number = -1
    for name in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):  # it was closed meanwhile
            if os.readlink(f"/proc/{pid}/fd/{name}") == "/dev/fuse":
                number = int(name)
    process = os.pidfd_open(pid)
    copy: int = ctypes.CDLL(None, use_errno=True).syscall(SYS_PIDFD_GETFD, process, number, 0)
    os.close(process)
    if copy < 0:
        print(f"warning: clients get errors if the mount crashes: pidfd_getfd: {os.strerror(ctypes.get_errno())}",
              file=sys.stderr, flush=True)
        return None
    try:
        return subprocess.Popen(["sleep", "infinity"], pass_fds=[copy], stdout=subprocess.DEVNULL)
    finally:
        os.close(copy)


class Term:
    def __init__(self, directory: str, run: str) -> None:
        with open(f"{directory}/settings", encoding="utf-8") as file:
            self.settings = dict(re.findall(r"(?m)^(\w+) = (.*)$", file.read()))
        self.directory, self.run = directory, run
        self.top = f"{run}/cairn"
        self.state = f"{self.top}/{STATE}/{os.path.basename(directory)}"
        self.servers = self.settings["cluster"].split(",")
        self.protocols = [protocol for protocol in PORTS if protocol in self.settings]
        self.key_name = ""
        self.spare = pathlib.Path(run, "spare")  # has the key's name while it is spare
        self.mount: subprocess.Popen[bytes] | None = None
        self.daemons: dict[str, subprocess.Popen[bytes]] = {}  # by protocol
        self.launching = threading.Lock()  # the end takes it for good
        self.keeper: subprocess.Popen[bytes] | None = None
        self.term_file = -1
        self.number = 0  # set when the term file names this term, and only the servers may still write
        self.has_served = False
        self.deadlines = {"the start": now() + START_SECONDS}
        self.wakeup, self.waker = os.pipe()
        self.complaint = ""

    def command(self, servers: list[str], *words: str) -> list[str]:
        return ["cairn", *words, "--cluster", ",".join(servers), "--key", self.settings["key"]]

    def cairn(self, *words: str) -> str:
        return subprocess.check_output(self.command(self.servers, *words), text=True)

    def find_leader(self) -> None:
        """Puts the server first that answers first. Each command would wait 3 s for a dead one, such as the last holder."""
        def ask(server: str) -> None:
            done = subprocess.run(self.command([server], "df"), capture_output=True, check=False)
            answers.put("" if done.returncode else server)

        answers: queue.Queue[str] = queue.Queue()
        for server in self.servers:
            threading.Thread(target=ask, args=[server], daemon=True).start()
        first = next(filter(None, (answers.get() for _ in self.servers)), "")
        self.servers.sort(key=lambda server: server != first)

    def keys(self) -> dict[str, bool]:
        """Whether each key is revoked, by its name."""
        return {key["name"]: bool(key["revoked"]) for key in json.loads(self.cairn("key", "ls", "--json"))}

    def choose_key(self) -> None:
        """The earlier terms of this host have ended, so their other keys are of no use."""
        spare = self.spare.read_text(encoding="utf-8") if self.spare.exists() else ""
        for name, revoked in self.keys().items():
            if not revoked and name == spare:
                self.key_name = spare
            elif not revoked and is_key_of(self.settings["key_prefix"], name):
                self.cairn("key", "revoke", name)
        if not self.key_name:
            self.key_name = self.settings["key_prefix"] + secrets.token_hex(4)
            pathlib.Path(self.run, "key").unlink(missing_ok=True)
            self.cairn("key", "create", "--role", "mount", self.key_name, f"{self.run}/key")
            self.spare.write_text(self.key_name, encoding="utf-8")

    def mount_cairn(self) -> None:
        self.choose_key()
        os.makedirs(self.top, exist_ok=True)
        # Samba's "sync always" leaves out server-side copies.
        options = MOUNT_OPTIONS + (",sync" if "smb" in self.protocols else "")
        ours, theirs = os.pipe()
        self.mount = subprocess.Popen(
            ["cairn", "mount", "--foreground", "--config", "/dev/null", "--set", f"client.key={self.run}/key",
             "-o", options, "--ready-fd", str(theirs), ",".join(self.servers), self.top],
            pass_fds=[theirs], stdout=sys.stderr)
        os.close(theirs)
        if not os.read(ours, 100).startswith(b"ready"):
            raise OSError("Cairn cannot be mounted")
        self.keeper = keep_connection(self.mount.pid)

    def fence(self) -> int:
        """Returns the number of this term."""
        for directory in (os.path.dirname(self.state), self.state):
            os.makedirs(directory, 0o700, exist_ok=True)
        self.term_file = os.open(f"{self.state}/term", os.O_CREAT | os.O_RDWR | os.O_NOFOLLOW, 0o600)
        fcntl.lockf(self.term_file, fcntl.LOCK_EX)
        last, _, number = os.pread(self.term_file, 80, 0).decode(errors="replace").strip().partition(" ")
        term = int(number) + 1 if number.isdecimal() else 1
        # Also if it is listed as revoked: only the command's end proves that all OSDs refuse the key.
        if last.startswith("nfs.") and last != self.key_name and last in self.keys():
            self.cairn("key", "revoke", last)
        self.record(self.key_name, term)
        tell(f"term {term}")
        return term

    def record(self, key_name: str, term: int) -> None:
        os.pwrite(self.term_file, f"{key_name} {term}".ljust(79).encode() + b"\n", 0)
        os.fsync(self.term_file)

    def keep_clients(self) -> None:
        """Ganesha would drop the clients that an unfinished grace period waited for, so quick moves would cost locks."""
        if os.path.isdir(waiting := f"{self.state}/reclaiming"):
            shutil.copytree(waiting, f"{self.state}/clients", dirs_exist_ok=True)
            shutil.rmtree(waiting)

    def directories(self) -> dict[str, int]:
        """The inode of each served directory; 0 if it is missing. A server would follow a link, also to the host's files."""
        inodes = {}
        for path in (path for protocol in self.protocols for path in self.settings[protocol].split()):
            place = os.path.normpath(self.top + path)
            if os.path.realpath(place) != place:
                raise OSError(f"{path} leads through a symbolic link")
            try:
                inodes[path] = os.stat(place + "/").st_ino
            except OSError:  # watch_lock() notices if the whole mount fails
                inodes[path] = 0
        return inodes

    def watch_directories(self, first: dict[str, int]) -> None:
        """The other directories stay in service. Ganesha opens an export only at its start, and Samba for each client."""
        inodes, told = first, ""
        while True:
            if (missing := ", ".join(path for path, inode in inodes.items() if not inode)) != told:
                tell(f"missing {(told := missing)}")
            for path in self.settings.get("nfs", "").split():
                if inodes[path] not in (0, first[path]):
                    raise OSError(f"{path} is a new directory, which needs a new start")
            time.sleep(1)
            inodes = self.directories()

    def answers(self, protocol: str) -> bool:
        address = self.settings["address"].partition("/")[0]
        with contextlib.suppress(OSError), socket.create_connection((address, PORTS[protocol]), ANSWER_SECONDS) as connection:
            connection.sendall(PROBES[protocol])
            return bool(connection.recv(4096))
        return False

    def watch_answers(self, protocol: str) -> None:
        """A hung server causes no event, so it is asked once a second. Each answer extends its deadline."""
        awaited = f"{SERVERS[protocol]}'s answer"
        self.deadlines[awaited] = now() + ANSWER_SECONDS
        while True:
            time.sleep(1)
            if self.answers(protocol):
                self.deadlines[awaited] = now() + ANSWER_SECONDS

    def launch(self, protocol: str) -> None:
        command = {"nfs": ["ganesha.nfsd", "-F", "-L", "STDERR", "-f", f"{self.directory}/ganesha",
                           "-p", f"{self.run}/ganesha.pid"],
                   "smb": ["unshare", "--mount", "--propagation=slave", "--pid", "--fork", "--mount-proc",
                           "sh", f"{self.directory}/samba.sh", self.directory, self.run]}[protocol]
        with self.launching:
            self.spare.unlink(missing_ok=True)
            self.daemons[protocol] = subprocess.Popen(command, stdin=subprocess.PIPE,
                                                      stdout=subprocess.PIPE if protocol == "smb" else sys.stderr)

    def start(self) -> None:
        self.find_leader()
        self.mount_cairn()
        number = self.fence()
        self.keep_clients()
        self.number = number
        self.background(partial(self.watch_directories, self.directories()))
        self.background(self.watch_lock)
        for protocol in self.protocols:
            self.launch(protocol)
        while not all(map(self.answers, self.protocols)):
            time.sleep(0.05)
        self.has_served = True
        tell("serving")
        self.deadlines.pop("the start")
        for protocol in self.protocols:
            self.background(partial(self.watch_answers, protocol))

    def watch_lock(self) -> None:
        """Each test goes to the metadata server, and fails if the lock was lost."""
        while True:
            self.deadlines["the metadata server's answer"] = now() + LOCK_SECONDS
            time.sleep(0.5)
            os.lockf(self.term_file, os.F_TEST, 0)

    def background(self, work: Callable[[], None]) -> None:
        """Only these threads use the mount, because it can block them."""
        def guarded() -> None:
            try:
                work()
            except (OSError, subprocess.CalledProcessError) as error:
                self.complaint = str(error)
            finally:
                os.write(self.waker, b"x")
        threading.Thread(target=guarded, daemon=True).start()

    def trouble(self) -> str:
        for name, process in (*((SERVERS[p], self.daemons.get(p)) for p in self.protocols), ("the mount", self.mount)):
            if process and process.poll() is not None:
                return f"{name} has ended"
        late = [what for what, deadline in self.deadlines.copy().items() if now() > deadline]
        return f"{late[0]} takes too long" if late else self.complaint

    def serve(self) -> None:
        os.set_blocking(self.waker, False)
        signal.set_wakeup_fd(self.waker)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "complaint", "the address has left"))
        self.background(self.start)
        while not (trouble := self.trouble()):
            if select.select([self.wakeup], [], [], 0.25)[0]:
                os.read(self.wakeup, 100)
        self.launching.acquire()
        # All that the servers have acknowledged is durable, and Ganesha's clients stay on record.
        if ganesha := self.daemons.get("nfs"):
            ganesha.kill()
        if (samba := self.daemons.get("smb")) and samba.stdin:
            samba.stdin.close()  # see smb.py
        print(f"the file server ends: {trouble}", file=sys.stderr, flush=True)
        tell("ending")  # the rest can hang; holder.py then kills all processes
        if samba and samba.stdout:
            samba.stdout.readline()  # a process that is not killed yet would pass the errors of a dead mount to its client
        if self.keeper:
            self.keeper.kill()
        if self.number and self.mount:  # an orderly end frees the term file and the clients' locks at once
            for daemon in self.daemons.values():
                daemon.wait()
            with contextlib.suppress(OSError):  # the lock or the mount is gone
                if not self.has_served:
                    self.record("-", self.number)
                    self.spare.write_text(self.key_name, encoding="utf-8")
                os.close(self.term_file)
            subprocess.run(["umount", "--internal-only", "--no-canonicalize", "--lazy", self.top], check=False)
            self.mount.wait()
        os.killpg(0, signal.SIGKILL)


if __name__ == "__main__":
    Term(*sys.argv[1:]).serve()
