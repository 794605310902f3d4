#!/usr/bin/python3
"""S3 through cairn-gateway on one OSD, in turn with other servers. curl sends presigned requests.

Prints the medians of 5 rounds. The other servers must accept the key in PEER_KEY and PEER_SECRET.

usage: test/bench/s3.py BUILD-DIR [NAME=URL...]
       test/bench/s3.py BUILD-DIR --events      the cost of event notifications
"""
import fcntl
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../system"))
from harness import Cluster, check, eventually, sh, write  # noqa: E402
from s3_tools import connect, gateway  # noqa: E402
from s3_webhook import Webhook, rule  # noqa: E402

SMALL, LARGE, PARTS = 3000, 16, 32


def send(urls: list[str], at_once: int, upload: str | None) -> float:
    """Returns the seconds that the requests took."""
    with open(f"{c.root}/requests", "w", encoding="ascii") as f:
        for url in urls:
            f.write(f'url = "{url}"\noutput = /dev/null\n' + (f"upload-file = {upload}\n" if upload else ""))
    os.sync()
    start = time.monotonic()
    sh(f"curl --fail --fail-early --parallel --parallel-immediate --parallel-max {at_once} -sS -H Expect: -K {c.root}/requests")
    return time.monotonic() - start


def transfer(s3, bucket: str, prefix: str, count: int, at_once: int, upload: str | None) -> float:
    """Returns the requests a second."""
    operation = "put_object" if upload else "get_object"
    urls = [s3.generate_presigned_url(operation, {"Bucket": bucket, "Key": f"{prefix}/{i}"}) for i in range(count)]
    return count / send(urls, at_once, upload)


def multipart(s3, bucket: str) -> dict[str, float]:
    at = {"Bucket": bucket, "Key": "parts"}
    at["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
    sending = send([s3.generate_presigned_url("upload_part", {**at, "PartNumber": n + 1}) for n in range(PARTS)], 10, part)
    parts = [{"PartNumber": p["PartNumber"], "ETag": p["ETag"]} for p in s3.list_parts(**at)["Parts"]]
    start = time.monotonic()
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})
    completing = time.monotonic() - start
    s3.delete_object(Bucket=bucket, Key="parts")
    return {"parts of 8 MiB, 10 at once, MiB/s": 8 * PARTS / (sending + completing), "  of that, the completion, ms": 1000 * completing}


def one_round(s3, bucket: str) -> dict[str, float]:
    s3.create_bucket(Bucket=bucket)
    rates = {"PUT 4 KiB, 16 at once, /s": transfer(s3, bucket, "small", SMALL, 16, small),
             "GET 4 KiB, 16 at once, /s": transfer(s3, bucket, "small", SMALL, 16, None),
             "PUT 32 MiB, 4 at once, MiB/s": 32 * transfer(s3, bucket, "large", LARGE, 4, large),
             "GET 32 MiB, 4 at once, MiB/s": 32 * transfer(s3, bucket, "large", LARGE, 4, None),
             **multipart(s3, bucket)}
    url = s3.generate_presigned_url("list_objects_v2", {"Bucket": bucket, "Prefix": "small/"})
    start = time.monotonic()
    check(sh(["curl", "--fail", "-sS", url]).count("<Key>") == 1000, "a full page")
    rates["first page of a listing, keys/s"] = 1000 / (time.monotonic() - start)
    return rates


def subscribe(s3, bucket):
    """False if the gateway does not know the target yet."""
    try:
        s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [rule("hook")]})
    except s3.exceptions.ClientError as error:
        check("has no target" in str(error), str(error))
        return False
    return True


def events_round(s3, hook: Webhook, bucket: str) -> dict[str, float]:
    def await_events() -> None:
        eventually(lambda: len(hook.records) == SMALL, "all events arrive")
        hook.take()

    s3.create_bucket(Bucket=bucket)
    rates = {"PUT without events, /s": transfer(s3, bucket, "plain", SMALL, 16, small)}
    eventually(lambda: subscribe(s3, bucket), "the gateway has read the new target")
    rates["PUT, events delivered, /s"] = transfer(s3, bucket, "sent", SMALL, 16, small)
    await_events()
    with open(f"{c.mount}/s3/.cairn-events/.cairn-s3", "r+b") as turns:
        fcntl.lockf(turns, fcntl.LOCK_EX)
        rates["PUT, events only queued, /s"] = transfer(s3, bucket, "held", SMALL, 16, small)
    before, start = eventually(lambda: len(hook.records), "the delivery begins"), time.monotonic()
    await_events()
    rates["delivery of a backlog, /s"] = (SMALL - before) / (time.monotonic() - start)
    return rates


with Cluster("s3-bench", osds=1, replicas=1, osd_size="4GiB") as c:
    os.mkdir(f"{c.mount}/s3")
    small, large, part = (f"{c.root}/{name}" for name in ("small", "large", "part"))
    write(part, os.urandom(8 << 20))
    write(small, os.urandom(4096))
    write(large, os.urandom(32 << 20))
    with gateway(c) as ours:
        servers = {"Cairn": ours.s3}
        if sys.argv[2:] == ["--events"]:
            webhook = Webhook()
            with open(f"{c.root}/keys", "a", encoding="ascii") as keys:
                keys.write(f"[hook]\nwebhook = {webhook.url}\n")
            rounds = [[events_round(ours.s3, webhook, f"events-{n}")] for n in range(5)]
        else:
            for name, url in (peer.split("=", 1) for peer in sys.argv[2:]):
                servers[name] = connect(url, os.environ["PEER_KEY"], os.environ["PEER_SECRET"])
            rounds = [[one_round(s3, f"bench-{os.getpid()}-{n}") for s3 in servers.values()] for n in range(5)]
    print(" " * 34 + "".join(f"{name:>12}" for name in servers))
    for load in rounds[0][0]:
        print(f"{load:34}" + "".join(f"{statistics.median(r[load] for r in server):12.0f}" for server in zip(*rounds)))
