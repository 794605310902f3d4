"""`cairn-manila serve`: mounts the driver's directory, runs Ganesha on it, and applies each change of the exports.

Invariant: Ganesha runs only while this process holds the lock of its file in `servers`, and follows the exports.
So the process ends at any trouble, and takes Ganesha with it. Only a background thread uses the mount, which can block.
"""
import contextlib
import ctypes
import fcntl
import logging
import os
import queue
import signal
import subprocess
import threading
import time
from dataclasses import dataclass
from typing import Any

from cairn_csi import mounts
from cairn_csi.errors import Code, Failure
from cairn_csi.locks import is_locked, set_lock

from .exports import Export, Exports, report
from .ganesha import Ganesha

_MOUNT_OPTIONS = "syncclose,nomksnap,nosuid,nodev"
_POLL_SECONDS = 0.1
_UNMOUNT_SECONDS = 3
_CLONE_NEWNS = 0x20000


@dataclass
class Settings:
    source: str
    key: str | None
    name: str
    address: str
    state: str
    root_squash: bool
    program: str


class Server:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._top = f"{settings.state}/mount"
        self._ends: queue.SimpleQueue[str] = queue.SimpleQueue()  # reasons; empty for a signal
        self._children: list[subprocess.Popen[bytes]] = []  # the mount, then Ganesha
        self._launching = threading.Lock()  # the end takes it for good
        self._held = contextlib.ExitStack()  # the descriptors in the mount

    def run(self) -> None:
        """Returns after SIGTERM or SIGINT."""
        os.makedirs(self._top, 0o700, exist_ok=True)
        try:
            fcntl.flock(os.open(self._settings.state, os.O_DIRECTORY), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise Failure(Code.ABORTED, f"another server uses {self._settings.state}; stop it, or change --state") from error
        if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNS) != 0:
            cause = os.strerror(ctypes.get_errno())
            raise Failure(Code.FAILED_PRECONDITION, f"cannot make a mount namespace: {cause}; run as root")
        subprocess.run(["mount", "--make-rslave", "/"], check=True)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: self._ends.put(""))
        threading.Thread(target=self._work, daemon=True).start()
        reason = self._ends.get()
        self._stop()
        if reason:
            raise Failure(Code.UNAVAILABLE, reason)

    def _stop(self) -> None:
        self._launching.acquire()
        for ganesha in self._children[1:]:
            ganesha.kill()  # all that it has acknowledged is durable, and its clients stay on record
        for mount in self._children[:1]:
            mount.terminate()  # an orderly end frees the locks at once, but waits for the open files
            threading.Thread(target=self._held.close, daemon=True).start()
            with contextlib.suppress(subprocess.TimeoutExpired):
                mount.wait(_UNMOUNT_SECONDS)
            mount.kill()

    def _launch(self, command: list[str], **more: Any) -> subprocess.Popen[bytes]:
        """The kernel kills the child when the calling thread ends."""
        def watch() -> None:
            self._ends.put(f"{os.path.basename(command[0])} has ended with status {child.wait()}; see its lines above")

        with self._launching:
            child = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], stdin=subprocess.DEVNULL,
                                     start_new_session=True, **more)
            self._children.append(child)
        threading.Thread(target=watch, daemon=True).start()
        return child

    def _work(self) -> None:
        try:
            self._follow(self._mount())
        except Failure as failure:
            self._ends.put(str(failure))
        except OSError as error:
            self._ends.put(f"cannot follow the exports in {self._settings.source}: {error}; see the lines above, "
                           "and start the server again")
        except Exception:
            logging.exception("internal error")
            self._ends.put("an internal error has ended the server")
        threading.Event().wait()  # see _launch()

    def _mount(self) -> int:
        ours, theirs = os.pipe()
        key = ["--set", f"client.key={self._settings.key}"] if self._settings.key else []
        self._launch([self._settings.program, "mount", "--foreground", "--config", "/dev/null", *key, "-o", _MOUNT_OPTIONS,
                      "--ready-fd", str(theirs), self._settings.source, self._top], pass_fds=[theirs])
        os.close(theirs)
        if not (answer := os.read(ours, 4096)).startswith(b"ready"):
            cause = answer.decode(errors="replace").strip() or "see the lines above"
            raise Failure(Code.UNAVAILABLE, f"cannot mount {self._settings.source}: {cause}")
        return self._held.enter_context(mounts.open_filesystem(self._top))[0]

    def _follow(self, top: int) -> None:
        settings = self._settings
        try:
            directory, servers = (self._held.enter_context(mounts.open_below(top, name)) for name in ("exports", "servers"))
        except FileNotFoundError as error:
            raise Failure(Code.NOT_FOUND, f"{settings.source} has no directory {error.filename}; start manila-share first, and "
                          "use a key that is confined to the driver's directory, or add that path to the servers") from error
        file = os.open(settings.name, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600, dir_fd=servers)
        self._held.callback(os.close, file)
        if is_locked(file, 0, 1):
            logging.warning("another server has the name %s; waiting until it ends", settings.name)
        set_lock(file, fcntl.F_WRLCK, 0, 1, wait=True)
        ganesha = Ganesha(settings.name, self._top, settings.state, settings.address, settings.root_squash,
                          lambda command: self._launch(command, stderr=subprocess.PIPE))
        exports, applied = Exports(directory), -1
        while True:
            is_locked(file, 0, 1)  # fails if the lock went with the mount's session
            if (serial := exports.serial()) == applied:
                time.sleep(_POLL_SECONDS)
                continue
            keys = exports.keys()
            ganesha.serve({key: export for key in keys if (export := _usable(exports, key, top, ganesha.served.get(key)))})
            report(file, serial, [key for key in keys if key not in ganesha.served])
            if applied < 0:
                logging.info("%s serves %d shares", settings.name, len(ganesha.served))
            applied = serial


def _usable(exports: Exports, key: str, top: int, served: Export | None) -> Export | None:
    """One damaged share must not stop the others. Ganesha would follow a symbolic link, also to the host's files."""
    try:
        if (export := exports.read(key)) and export != served:
            with mounts.open_below(top, f"trees/{export.tree}/data"):
                pass
        return export
    except (Failure, FileNotFoundError, NotADirectoryError) as error:
        logging.error("the share %s is not served: %s", key, error)
        return None
