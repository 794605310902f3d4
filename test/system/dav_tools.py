"""Starts cairn-gateway for WebDAV, and talks to it in raw HTTP."""
import base64
import contextlib
import http.client
import os
import ssl
import subprocess
from collections.abc import Iterator

from harness import BUILD, Cluster, check, sh, write

PASSWORD = "0123456789abcdef"
USERS = {"root": "root", "owner": "5001:5001,6000", "member": "5002:5002,6000", "other": "5003:5003",
         "reader": "0:0 read-only", "unknown": "no-such-user"}


def command(cluster: Cluster, **more: str) -> list[str]:
    settings = {"mds": cluster.status()["mds"][0]["addr"], "dav_root": "/share", "dav_listen": "127.0.0.1:0",
                "dav_users": f"{cluster.root}/users", "metrics_listen": "", "log_level": "warning",
                "drain_time": "0s", **more}
    return [f"{BUILD}/tools/gateway/cairn-gateway"] + [f"--set=gateway.{k}={v}" for k, v in settings.items()]


def basic(user: str, password: str = PASSWORD) -> str:
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


class Gateway:
    def __init__(self, process: subprocess.Popen, certificate: str | None) -> None:
        self.process, self.address = process, process.stdout.readline().split()[-1]
        self.tls = ssl.create_default_context(cafile=certificate) if certificate else None
        self.url = f"{'https' if certificate else 'http'}://{self.address}"

    def begin(self, method: str, path: str, body: object = None, user: str = "root", **headers: object) -> contextlib.closing:
        """Sends a request, and returns its connection. In the names of `headers`, an underscore stands for a hyphen."""
        connection = (http.client.HTTPSConnection(self.address, timeout=120, context=self.tls) if self.tls
                      else http.client.HTTPConnection(self.address, timeout=120))
        connection.request(method, path, body, {"Authorization": basic(user), **{k.replace("_", "-"): v for k, v in headers.items()}})
        return contextlib.closing(connection)

    def expect(self, status: int | None, method: str, path: str, body: object = None, **more: object) -> http.client.HTTPResponse:
        """Returns the reply, with its body in `data`."""
        with self.begin(method, path, body, **more) as connection:
            reply = connection.getresponse()
            reply.data = reply.read()
        check(status in (None, reply.status), f"{method} {path} {more}: expected {status}, got {reply.status} {reply.data[:500]}")
        return reply


@contextlib.contextmanager
def gateway(cluster: Cluster, name: str = "users", **settings: str) -> Iterator[Gateway]:
    """`name` is that of the gateway's file of users."""
    users = f"{cluster.root}/{name}"
    hashes = {"owner": sh(["openssl", "passwd", "-6", PASSWORD]).strip()}
    write(users, "".join(f"{user} {hashes.get(user, PASSWORD)} {rest}\n" for user, rest in USERS.items()).encode())
    os.chmod(users, 0o600)
    with subprocess.Popen(command(cluster, dav_users=users, **settings), stdout=subprocess.PIPE, text=True) as process:
        try:
            yield Gateway(process, settings.get("dav_certificate"))
        finally:
            process.terminate()
    check(process.returncode in (0, -9), f"the gateway ended with {process.returncode}")
