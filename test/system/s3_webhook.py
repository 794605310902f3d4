"""A receiver of S3 event notifications on a loopback port. It serves until the process ends."""
# mypy: allow-untyped-calls
import contextlib
import http.server
import json
import ssl
import threading
from collections.abc import Callable
from typing import Any


def rule(target: str, *events: str) -> dict[str, Any]:
    return {"QueueArn": f"arn:aws:sqs:::{target}", "Events": [f"s3:{name}" for name in events or ["ObjectCreated:*"]]}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: "Webhook"

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # tests kill gateways
            super().handle()

    def do_POST(self) -> None:
        (record,) = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"]
        self.server.tokens.add(self.headers["Authorization"])
        status = self.server.status(record["s3"]["object"]["key"])
        if status == 200:
            self.server.records.append(record)
        self.send_response_only(status)
        self.send_header("Location", self.server.location)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Webhook(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, certificate: tuple[str, str] | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = self.location = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}/"
        self.status: Callable[[str], int] = lambda key: 200
        self.records: list[dict[str, Any]] = []
        self.tokens: set[str | None] = set()
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def take(self) -> list[dict[str, Any]]:
        """Removes the accepted records, and returns them in the order of their sequencers."""
        return sorted((self.records.pop() for _ in range(len(self.records))), key=lambda r: int(r["s3"]["object"]["sequencer"], 16))
