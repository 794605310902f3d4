"""Runs on a host, as the unit of one floating address: runs keepalived, and tells it whether this host is healthy.
If the address has exports or shares, it also runs file_server.py while this host holds the address.

Arguments: the directory of the address's files, and one in /run. The unit's status text says what the host does.
It imports only Python's own modules, and must run on Python 3.9.
"""
from __future__ import annotations

import contextlib
import http.client
import os
import select
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable

HOLDS, STANDS_BY, LISTENS, UNHEALTHY = "holds the address", "stands by", "listens for a holder", "unhealthy: "
STARTS, LACKS = HOLDS + ", and starts ", HOLDS + ", but cannot serve "
FAILED = " server has failed"
# A standby that hears no holder takes the address within 4 s. So one that has waited longer does hear it.
ELECTION_SECONDS = 4.5
CHECK_SECONDS = 3
TICK_SECONDS = 0.25
# A host that has failed as the holder leaves the address to the others for this long.
REST_SECONDS = 10
STOP_SECONDS = 3


def parse_settings(text: str) -> dict[str, str]:
    return dict(line.split(" = ", 1) for line in text.splitlines() if " = " in line and not line.startswith("#"))


def is_local(address: str) -> bool:
    with contextlib.suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind((address.partition("/")[0], 0))
        return True
    return False


def gateway_complaint(address: str) -> str:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=CHECK_SECONDS)) as connection:
        connection.request("GET", "/healthz")
        reply = connection.getresponse()
        return "" if reply.status == 200 else reply.read().decode(errors="replace").strip() or reply.reason


def web_complaint(address: str) -> str:
    """Any answer will do, because the page is needed most when the cluster is unavailable."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # the certificate is not for loopback
    with contextlib.closing(http.client.HTTPSConnection(address, timeout=CHECK_SECONDS, context=context)) as connection:
        connection.request("GET", "/health")
        connection.getresponse().read()
    return ""


def cluster_complaint(servers: str, key: str) -> str:
    """The command tries the servers in turn, and a dead one costs it 3 s."""
    done = subprocess.run(["cairn", "df", "--cluster", servers, "--key", key], capture_output=True, text=True,
                          timeout=CHECK_SECONDS + 3 * servers.count(","), check=False)
    return "" if done.returncode == 0 else done.stderr.strip() or "no answer"


class Health(threading.Thread):
    """Checks the services each second. A host is unhealthy from the second failure in a row."""

    def __init__(self, settings: dict[str, str]) -> None:
        super().__init__(daemon=True)
        checks = {"gateway": lambda: gateway_complaint(settings["gateway"]), "web": lambda: web_complaint(settings["web"]),
                  "cluster": lambda: cluster_complaint(settings["cluster"], settings["key"])}
        self.checks: dict[str, Callable[[], str]] = {name: check for name, check in checks.items() if name in settings}
        self.complaint = "not checked yet"
        self.ending = threading.Event()

    def check(self) -> str:
        for service, check in self.checks.items():
            try:
                complaint = check()
            except (subprocess.TimeoutExpired, socket.timeout):
                complaint = "no answer"
            except (OSError, http.client.HTTPException) as error:
                complaint = str(error) or type(error).__name__
            if complaint:
                return f"{service}: {complaint.splitlines()[0]}"
        return ""

    def run(self) -> None:
        previous = self.complaint
        while not self.ending.is_set():
            complaint = self.check()
            self.complaint = previous and complaint
            previous = complaint
            self.ending.wait(1)


class Keepalived:
    def __init__(self, directory: str, run: str) -> None:
        self.run = run
        self.state, self.since = "INIT", time.monotonic()
        self.told: dict[str, int] = {}
        self.tell("unhealthy", 1)
        self.tell("rank", 0)
        os.mkfifo(f"{run}/events", 0o600)
        self.events = os.open(f"{run}/events", os.O_RDWR)  # never at its end, also while keepalived is not there
        self.process = subprocess.Popen(
            ["keepalived", "--dont-fork", "--vrrp", "--log-console", "--no-syslog", f"--use-file={directory}/keepalived",
             f"--pid={run}/keepalived.pid", f"--vrrp_pid={run}/vrrp.pid"])

    def tell(self, name: str, value: int) -> None:
        """Writes a file that keepalived tracks."""
        if value != self.told.get(name):
            with open(f"{self.run}/draft", "w", encoding="ascii") as file:
                file.write(f"{value}\n")
            os.rename(f"{self.run}/draft", f"{self.run}/{name}")
            self.told[name] = value

    def has_news(self, seconds: float) -> bool:
        return bool(select.select([self.events], [], [], seconds)[0])

    def follow(self) -> None:
        """Waits a tick for events like: INSTANCE "s3" MASTER 240"""
        if self.has_news(TICK_SECONDS):
            for words in map(str.split, os.read(self.events, 1 << 16).decode().splitlines()):
                if words[0] == "INSTANCE" and words[2] in ("MASTER", "BACKUP", "FAULT", "STOP"):
                    self.state, self.since = words[2], time.monotonic()


class FileServer:
    """One run of file_server.py. Its mount is private, and disappears with its processes."""

    def __init__(self, directory: str, run: str) -> None:
        self.process = subprocess.Popen(
            ["unshare", "--mount", "--propagation=slave", sys.executable, "-I", f"{directory}/file_server.py", directory, run],
            stdout=subprocess.PIPE, start_new_session=True)
        self.serves = self.gives_up = self.has_ended = False
        self.term = 0
        self.missing = ""
        self.unread = b""

    def follow(self, seconds: float = 0) -> None:
        """The process is not reaped here, so that its id still names its group."""
        assert self.process.stdout
        if select.select([self.process.stdout], [], [], seconds)[0]:
            told = os.read(self.process.stdout.fileno(), 1 << 16)
            self.has_ended = not told
            self.gives_up |= self.has_ended
            *lines, self.unread = (self.unread + told).split(b"\n")
            for word, _, rest in (line.decode().partition(" ") for line in lines):
                self.gives_up |= word == "ending"
                self.serves |= word == "serving"
                if word == "term":
                    self.term = int(rest)
                elif word == "missing":
                    self.missing = rest

    def stop(self) -> None:
        """A mount that cannot reach the cluster does not end in order."""
        os.kill(self.process.pid, signal.SIGTERM)
        end = time.monotonic() + STOP_SECONDS
        while not self.has_ended and (left := end - time.monotonic()) > 0:
            self.follow(left)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()


class Holder:
    def __init__(self, directory: str, run: str) -> None:
        with open(f"{directory}/settings", encoding="utf-8") as file:
            self.settings = parse_settings(file.read())
        self.systemd = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        path = os.environ.pop("NOTIFY_SOCKET")  # the children must not report as this unit
        self.systemd.connect("\0" + path[1:] if path.startswith("@") else path)
        self.stopping = False
        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "stopping", True))
        self.health = Health(self.settings)
        self.keepalived = Keepalived(directory, run)
        self.failure, self.rest_ends = "", 0.0
        self.directories = directory, run
        self.protocols = " and ".join(protocol.upper() for protocol in ("nfs", "smb") if protocol in self.settings)
        self.server: FileServer | None = None

    def give_up(self, failure: str) -> None:
        self.failure, self.rest_ends = failure, time.monotonic() + REST_SECONDS

    def complaint(self) -> str:
        if time.monotonic() < self.rest_ends:
            return self.failure
        if self.keepalived.state == "MASTER" and not is_local(self.settings["address"]):
            if not self.keepalived.has_news(1):  # it removes the address just before it reports another state
                self.give_up("keepalived could not add the address")
                return self.failure
        return self.health.complaint

    def run_server(self, wanted: bool) -> None:
        if self.server:
            self.server.follow()
            if self.server.gives_up and wanted:
                self.give_up(f"the {self.protocols}{FAILED}")
                self.keepalived.tell("unhealthy", 1)
            if self.server.gives_up or not wanted:
                self.server.stop()
                self.server = None
        elif wanted and self.protocols:
            self.server = FileServer(*self.directories)

    def rank(self) -> int:
        """A later term has a higher priority, except once in 250 terms. So a paused holder yields when it wakes up.

        Otherwise the clients would meet its old Ganesha before that is killed, and be told that their locks are lost.
        """
        term = self.server.term if self.server else 0
        return term and 2 + term % 250 - int(self.settings["priority"])

    def status(self, complaint: str) -> str:
        state = self.keepalived.state
        if complaint or state == "FAULT":
            return UNHEALTHY + (complaint or "keepalived is in the state FAULT")
        if state == "MASTER":
            if self.protocols and not (self.server and self.server.serves):
                return STARTS + self.protocols
            return LACKS + self.server.missing if self.server and self.server.missing else HOLDS
        return STANDS_BY if state == "BACKUP" and time.monotonic() - self.keepalived.since > ELECTION_SECONDS else LISTENS

    def serve(self) -> None:
        self.health.start()
        told = ""
        while not self.stopping:
            if self.keepalived.process.poll() is not None or not self.health.is_alive():
                sys.exit("keepalived or the health check has ended")
            self.keepalived.follow()
            complaint = self.complaint()
            self.keepalived.tell("unhealthy", int(bool(complaint)))
            self.run_server(self.keepalived.state == "MASTER" and not complaint)
            self.keepalived.tell("rank", self.rank())
            status = self.status(complaint)
            self.systemd.send(f"READY=1\nWATCHDOG=1\nSTATUS={status}".encode())
            if status != told:
                print(told := status, flush=True)
        self.keepalived.process.terminate()  # a holder tells the others, so that one of them takes over at once
        self.health.ending.set()
        self.run_server(False)
        self.health.join(CHECK_SECONDS)
        self.keepalived.process.wait()


if __name__ == "__main__":
    Holder(*sys.argv[1:]).serve()
