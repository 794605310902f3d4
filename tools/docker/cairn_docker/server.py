"""Serves the plugin: JSON over HTTP on a Unix socket, with one thread for each connection."""
import contextlib
import fcntl
import json
import logging
import os
import select
import socket
import socketserver
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path

from cairn_csi.errors import Code, Failure

from .plugin import Plugin, Reply, Request

_MAX_BODY_BYTES = 1 << 16
_SYSTEMD_SOCKET = 3  # sd_listen_fds(3)
_CHANGES = (".Create", ".Remove", ".Mount", ".Unmount")


def claim(path: str, option: str) -> None:
    """Locks a file until the process ends."""
    try:
        fcntl.flock(os.open(path, os.O_CREAT, 0o600), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError as error:
        raise Failure(Code.ALREADY_EXISTS, f"another plugin holds {path}; stop it, or choose another {option}") from error


def listen(path: Path) -> socket.socket:
    """Prefers a socket from systemd."""
    if os.environ.get("LISTEN_PID") == str(os.getpid()):
        listener = socket.socket(fileno=_SYSTEMD_SOCKET)
        claim(listener.getsockname() + ".lock", "ListenStream")
        return listener
    path.parent.mkdir(parents=True, exist_ok=True)
    claim(f"{path}.lock", "--socket")
    if path.is_socket():
        path.unlink()
    listener = socket.socket(socket.AF_UNIX)
    try:
        listener.bind(str(path))
    except OSError as error:
        raise Failure(Code.UNAVAILABLE, f"cannot listen on {path} ({error}); choose another --socket") from error
    listener.listen(socket.SOMAXCONN)
    return listener


class Server(socketserver.ThreadingUnixStreamServer):
    """server_close() waits for the calls in progress."""

    def __init__(self, listener: socket.socket, plugin: Plugin) -> None:
        super().__init__(listener.getsockname(), _Handler, bind_and_activate=False)
        self.socket.close()
        self.socket = listener
        self.plugin = plugin


class _Handler(BaseHTTPRequestHandler):
    """Closes the connection after one call, so a restart breaks no idle connection."""
    server: Server
    timeout = 10

    def do_POST(self) -> None:
        try:
            request = self._read()
        except ValueError as error:
            self._send(HTTPStatus.BAD_REQUEST, {"Err": f"the request is malformed: {error}"})
            return
        if self.path not in self.server.plugin.calls:
            self._send(HTTPStatus.NOT_FOUND, {"Err": f"{self.path} is not a call of a volume plugin"})
            return
        try:
            status, reply = HTTPStatus.OK, self.server.plugin.calls[self.path](request)
        except (Failure, OSError) as error:
            status, reply = HTTPStatus.INTERNAL_SERVER_ERROR, {"Err": str(error)}  # Podman ignores Err with status 200
        delivered = self._send(status, reply)
        if self.path.endswith(_CHANGES):
            logging.info("%s %r: %s", self.path[1:], request.name, reply.get("Err", "done"))
        if status == HTTPStatus.OK and not delivered:
            for action in request.if_undelivered:
                action()

    def log_message(self, format: str, *args: object) -> None:
        """The base class would log each call, with an IP address."""

    def _read(self) -> Request:
        length = int(self.headers.get("Content-Length", 0))
        if not 0 <= length <= _MAX_BODY_BYTES:
            raise ValueError(f"its length must be 0 to {_MAX_BODY_BYTES} bytes")
        fields = json.loads(self.rfile.read(length).strip() or "{}") or {}
        if isinstance(fields, dict):
            name, caller, options = fields.get("Name", ""), fields.get("ID", ""), fields.get("Opts") or {}
            if isinstance(options, dict) and all(isinstance(each, str) for each in (name, caller, *options.values())):
                return Request(name, caller, options, self._check_caller)
        raise ValueError("it must be an object in which Name, ID and the values of Opts are strings")

    def _check_caller(self) -> None:
        poll = select.poll()
        poll.register(self.connection, select.POLLHUP)
        if poll.poll(0):
            raise Failure(Code.ABORTED, "the engine has stopped waiting, so nothing was changed; repeat the command")

    def _send(self, status: HTTPStatus, reply: Reply) -> bool:
        """False if the caller has closed the connection."""
        body = json.dumps(reply).encode()
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("Content-Type", "application/vnd.docker.plugins.v1+json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)
            return True
        return False
