#!/usr/bin/env python3
"""Speed of a pool in a bucket, beside s3fs and `rclone mount` on the same S3 service.

usage: test/bench/cloud.py BUILD-DIR PORT BUCKET KEY-ID SECRET

The service listens on 127.0.0.1:PORT. A relay delays each of its answers by 20 ms. A write counts when its data is in the
bucket. Each read uses new processes, so no cache helps.
"""
# mypy: allow-untyped-calls
import asyncio
import collections
import contextlib
import os
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, eventually, sh, write  # noqa: E402
from s3_tools import connect  # noqa: E402

PORT, BUCKET, KEY, SECRET = sys.argv[2:6]
DELAY, ROUNDS, LARGE_BYTES, TREE = 0.02, 3, 256 << 20, "/usr/include/linux/netfilter"
S3 = connect(f"http://127.0.0.1:{PORT}", KEY, SECRET)


async def pump(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
    with contextlib.closing(sink), contextlib.suppress(ConnectionError):
        while data := await source.read(1 << 20):
            if data.startswith(b"HTTP/1.1 "):
                await asyncio.sleep(DELAY)
            sink.write(data)
            await sink.drain()


async def relay(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
    from_service, to_service = await asyncio.open_connection("127.0.0.1", PORT, limit=1 << 20)
    await asyncio.gather(pump(from_client, to_service), pump(from_service, to_client))


def start_relay() -> str:
    loop = asyncio.new_event_loop()
    server = loop.run_until_complete(asyncio.start_server(relay, "127.0.0.1", 0, limit=1 << 20))
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"


def stored_by_cairn() -> int:
    return sum(item["Size"] for item in S3.list_objects_v2(Bucket=BUCKET, Prefix=f"{run}-objects/")["Contents"])


@contextlib.contextmanager
def mounted(name: str) -> Iterator[str]:
    if name == "Cairn":
        c.down()
        c.up()
        yield c.mount
        return
    point = f"{c.root}/peer"
    os.makedirs(point, exist_ok=True)
    command = {"s3fs": f"s3fs {BUCKET} {point} -o url={url},use_path_request_style",
               "rclone": f"rclone mount :s3:{BUCKET} {point} --daemon --s3-provider Minio --s3-endpoint {url}"}[name]
    keys = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "RCLONE_S3_ACCESS_KEY_ID": KEY, "RCLONE_S3_SECRET_ACCESS_KEY": SECRET}
    sh(command, env={"PATH": os.environ["PATH"], "HOME": c.root, **keys})
    try:
        yield point
    finally:
        sh(["umount", point])


def copy(name: str, source: str, target: str) -> None:
    blocks = sum(-(-int(size) // 4096) for size in sh(["find", source, "-type", "f", "-printf", "%s "]).split())
    goal = stored_by_cairn() + blocks * 4096
    sh(["cp", "-r", source, target])
    if name == "Cairn":
        c.cairn("sync", c.mount)
        eventually(lambda: stored_by_cairn() >= goal, "the upload ends", 300)


def timed(task: str, name: str, work: Callable[[str], object]) -> None:
    with mounted(name) as top:
        start = time.monotonic()
        work(top)
        seconds[task][name].append(time.monotonic() - start)


url, run = start_relay(), f"bench{os.getpid()}"
seconds: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
with Cluster("bench-cloud", osds=1, replicas=1, settings='[osd]\nbucket_delay = "500ms"\n') as c:
    write(f"{c.root}/large", os.urandom(LARGE_BYTES))
    write(f"{c.root}/key", f"aws_access_key_id = {KEY}\naws_secret_access_key = {SECRET}\n".encode())
    os.chmod(f"{c.root}/key", 0o600)
    c.admin("osd", "add", "--bucket", f"{url}/{BUCKET}/{run}-objects", "--credentials", f"{c.root}/key", "--size", "16GiB")
    c.admin("pool", "create", "cloud", "--class", "cloud", "--replicas", "1")
    c.cairn("layout", "set", c.mount, "--pool", "cloud")
    for turn in range(ROUNDS):
        for kind, original in (("large", f"{c.root}/large"), ("tree", TREE)):
            for system in ("Cairn", "s3fs", "rclone"):
                entry = f"{run}-{system}-{kind}{turn}"
                timed(f"write {kind}", system, lambda top: copy(system, original, f"{top}/{entry}"))
                timed(f"read {kind}", system, lambda top: sh(["diff", "-r", original, f"{top}/{entry}"]))
for title, results in seconds.items():
    print(f"{title:12}", *(f"{system} {statistics.median(times):6.2f} s  " for system, times in results.items()))
