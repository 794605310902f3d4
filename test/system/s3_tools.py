"""Starts cairn-gateway for S3, and talks to it through boto3 and in raw HTTP."""
import base64
import contextlib
import hashlib
import hmac
import http.client
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

import boto3
import botocore.config
import botocore.exceptions

from harness import BUILD, Cluster, check, sh

# Each new session would parse the model of the service again. A session is not safe for threads, but its clients are.
SESSION, SESSION_LOCK = boto3.session.Session(), threading.Lock()


def command(cluster: Cluster, **more: str) -> list[str]:
    settings = {"mds": cluster.status()["mds"][0]["addr"], "s3_root": "/s3", "s3_listen": "127.0.0.1:0",
                "s3_keys": f"{cluster.root}/keys", "metrics_listen": "", "log_level": "error",
                "drain_time": "0s", **more}
    return [f"{BUILD}/tools/gateway/cairn-gateway"] + [f"--set=gateway.{k}={v}" for k, v in settings.items()]


def connect(url: str, key: str, secret: str, certificate: str | None = None, session_token: str | None = None, service: str = "s3"):
    """Returns a client of boto3 that does not hide errors by repeating requests."""
    config = botocore.config.Config(signature_version="s3v4" if service == "s3" else "v4", retries={"max_attempts": 0}, proxies={})
    with SESSION_LOCK:
        return SESSION.client(service, "us-east-1", endpoint_url=url, aws_access_key_id=key,
                              aws_secret_access_key=secret, aws_session_token=session_token, config=config, verify=certificate)


def make_certificate(directory: str) -> tuple[str, str]:
    """Returns the paths of a new certificate for 127.0.0.1, and of its private key."""
    sh("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout private.pem -out certificate.pem "
       "-subj /CN=gateway -addext subjectAltName=IP:127.0.0.1", cwd=directory)
    return f"{directory}/certificate.pem", f"{directory}/private.pem"


class Gateway:
    def __init__(self, cluster: Cluster, process: subprocess.Popen, certificate: str | None, websites: bool = False) -> None:
        self.process, self.certificate = process, certificate
        ready = process.stdout.readline().split()
        self.website_address = ready.pop() if websites else None
        self.address = ready[-1]
        self.url = f"{'https' if certificate else 'http'}://{self.address}"
        with open(f"{cluster.root}/keys", encoding="ascii") as f:
            self.id, self.secret = (line.split()[-1] for line in f.readlines()[1:3])
        self.s3 = self.client(self.id, self.secret)

    def client(self, key: str, secret: str):
        return connect(self.url, key, secret, self.certificate)

    def sign(self, method: str, target: str, headers: dict[str, str]) -> Callable[[str, str], str]:
        """Adds the signature to `headers`. Returns a function that signs the chunks and trailers in their order."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope, key = f"{now[:8]}/anywhere/s3/aws4_request", b"AWS4" + self.secret.encode()
        for part in scope.split("/"):
            key = hmac.digest(key, part.encode(), "sha256")
        headers.update({"host": self.address, "x-amz-date": now, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", **headers})
        names = sorted(headers)
        path, _, query = target.partition("?")
        canonical = [method, path, query, *(f"{n}:{headers[n]}" for n in names), "", ";".join(names), headers["x-amz-content-sha256"]]
        chain: list[str] = []

        def signature(kind: str, subject: str) -> str:
            text = "\n".join(["AWS4-HMAC-SHA256" + kind, now, scope, *chain[-1:], subject])
            chain.append(hmac.digest(key, text.encode(), "sha256").hex())
            return chain[-1]

        first = signature("", sha256("\n".join(canonical).encode()))
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={self.id}/{scope},SignedHeaders={';'.join(names)},Signature={first}"
        return signature

    def connect(self) -> contextlib.closing:
        return contextlib.closing(http.client.HTTPConnection(self.address, timeout=120))

    def send(self, method: str, target: str, body: bytes, headers: dict[str, str]) -> tuple[int, bytes]:
        with self.connect() as connection:
            connection.request(method, target, body, headers)
            reply = connection.getresponse()
            return reply.status, reply.read()

    def signed(self, method: str, target: str, body: bytes = b"", **headers: str) -> tuple[int, bytes]:
        """In the names of `headers`, an underscore stands for a hyphen."""
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        self.sign(method, target, headers)
        return self.send(method, target, body, headers)


@contextlib.contextmanager
def gateway(cluster: Cluster, **settings: str) -> Iterator[Gateway]:
    with subprocess.Popen(command(cluster, **settings), stdout=subprocess.PIPE, text=True) as process:
        try:
            yield Gateway(cluster, process, settings.get("s3_certificate"), "website_listen" in settings)
        finally:
            process.terminate()
    check(process.returncode in (0, -9), f"the gateway ended with {process.returncode}")


def osd_written_bytes(cluster: Cluster) -> int:
    """The bytes that the OSDs have written to their disks, including copies, parity and logs."""
    total = 0
    for name in cluster.osd_names():
        with open(f"/proc/{cluster.pid(name)}/io", encoding="ascii") as f:
            total += int(dict(line.split() for line in f)["write_bytes:"])
    return total


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def with_key(secret: bytes, prefix: str = "") -> dict[str, str]:
    """The arguments of boto3 for SSE-C."""
    return {f"{prefix}SSECustomerAlgorithm": "AES256", f"{prefix}SSECustomerKey": base64.b64encode(secret).decode(),
            f"{prefix}SSECustomerKeyMD5": base64.b64encode(hashlib.md5(secret).digest()).decode()}


def refused(code: str, call: Callable, **arguments: object) -> None:
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as error:
        check(error.response["Error"]["Code"] == code, f"expected {code}: {error}")
    else:
        raise AssertionError(f"expected {code}, but it succeeded: {str(arguments)[:200]}")
