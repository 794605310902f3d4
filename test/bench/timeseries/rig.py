"""A cluster with a time series view and a gateway, and a sender of remote write requests."""
import concurrent.futures
import contextlib
import os
import socket
import subprocess
import sys

import snappy

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../system"))
import prometheus_remote as remote
from harness import BUILD, CAIRN, Cluster, check, sh

TOKEN = os.urandom(16).hex()
WRITE = "/ts/api/v1/write"


@contextlib.contextmanager
def view_cluster(osds=3, osd_size="1GiB"):
    """Each OSD has a copy of the view, which is `cluster.view`."""
    with Cluster("timeseries-bench", osds=osds, replicas=osds, osd_size=osd_size) as cluster:
        cluster.view = f"{cluster.mount}/ts"
        cluster.cairn("view", "create", "timeseries", cluster.view)
        with open(os.open(f"{cluster.root}/token", os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="ascii") as f:
            f.write(TOKEN)
        yield cluster


@contextlib.contextmanager
def gateway(cluster):
    settings = {"mds": cluster.status()["mds"][0]["addr"], "listen": "127.0.0.1:0", "metrics_listen": "",
                "views": "ts=/ts", "token": f"{cluster.root}/token", "log_level": "warning"}
    options = [word for key, value in settings.items() for word in ("--set", f"gateway.{key}={value}")]
    with subprocess.Popen([f"{BUILD}/tools/gateway/cairn-gateway", *options], stdout=subprocess.PIPE) as process:
        try:
            process.address = process.stdout.readline().split()[1].decode()
            yield process
        finally:
            process.terminate()


def send(address, path, streams):
    """Sends each stream of bodies in order, on a connection of its own."""
    def one(bodies):
        head = f"POST {path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {TOKEN}\r\n" \
               "Content-Encoding: snappy\r\nContent-Length: %d\r\n\r\n".encode()
        with socket.create_connection(address.split(":")) as connection:
            for body in bodies:
                connection.sendall(head % len(body) + body)
                answer = connection.recv(4096)
                check(answer.startswith(b"HTTP/1.1 204") and answer.endswith(b"\r\n\r\n"), answer)
    with concurrent.futures.ThreadPoolExecutor(len(streams)) as pool:
        list(pool.map(one, streams))


def read(address, labels):
    """The QueryResult message with all samples of the series that have these labels."""
    matchers = b"".join(remote.field(3, remote.field(2, name) + remote.field(3, v)) for name, v in labels.items())
    request = snappy.compress(remote.field(1, b"\x10" + remote.varint(2 ** 62) + matchers))
    status, body = remote.post(f"http://{address}/ts/api/v1/read", request, TOKEN)
    check(status == 200, body)
    return remote.fields(snappy.uncompress(body))[0][1]


def samples(message):
    """Yields (labels, milliseconds, the bytes of the value) from a WriteRequest or a QueryResult."""
    for _, series in remote.fields(message):
        parts = remote.fields(series)
        labels = b"".join(part for number, part in parts if number == 1)
        for number, part in parts:
            if number == 2:
                part = part if part[0] == 9 else bytes(9) + part  # a value of 0 may be left out
                yield labels, remote.unvarint(part, 10)[0], part[1:9]


def cpu_seconds(*pids):
    total = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat", encoding="ascii") as f:
            total += sum(map(int, f.read().rpartition(")")[2].split()[11:13]))
    return total / os.sysconf("SC_CLK_TCK")


def peak_mib(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmHWM")) // 1024


def tree_bytes(*roots):
    return sum(os.path.getsize(f"{at}/{name}") for root in roots for at, _, names in os.walk(root) for name in names)


def view_bytes(cluster):
    raw = f"{cluster.root}/raw"
    os.makedirs(raw, exist_ok=True)
    sh([CAIRN, "mount", "-o", "noviews", cluster.status()["mds"][0]["addr"], raw])
    try:
        return tree_bytes(f"{raw}/ts/.cairn")
    finally:
        sh(["umount", raw])
