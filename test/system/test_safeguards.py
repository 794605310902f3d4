#!/usr/bin/env python3
"""`cairn notify` reports a mirror, a copy of the metadata and scrubs that have stopped, and reports their return."""
# mypy: allow-untyped-calls
import contextlib
import json
import os
import signal
import subprocess
from pathlib import Path

from harness import CAIRN, SHORT_LEASE, Cluster, eventually, say


def start(*words: str) -> subprocess.Popen[bytes]:
    with Path(c.root, words[0] + ".out").open("a") as output:
        process = subprocess.Popen([CAIRN, *words], stdout=output)
    running.callback(process.kill)
    return process


def wait_told(part: str, kind: str, text: str) -> None:
    def found() -> bool:
        lines = Path(c.root, "notify.out").read_text().split("\n")[:-1]
        return any(alert["kind"] == kind and text in alert["text"] for line in lines for alert in json.loads(line)[part])
    eventually(found, f"{part}: {kind}: {text}")


def wait_notice(text: str) -> None:
    eventually(lambda: any(text in notice for notice in c.status()["notices"]), f"the status says: {text}")


c = Cluster("safeguards", osds=2, replicas=2, osd_size="512MiB", settings=SHORT_LEASE)
sides = (f"{c.mount}/home", f"{c.mount}/copy")
follow = ("mds", "backup", "--follow", f"{c.root}/metadata", "--data", c.data)
with c, contextlib.ExitStack() as running:
    c.admin("key", "create", "monitor", f"{c.root}/monitor", "--role", "monitor")
    start("notify", "--json", "--delay", "200ms", "--key", f"{c.root}/monitor", "--data", c.data)
    follower = start(*follow)
    os.mkdir(sides[0])
    c.cairn("mirror", "set", *sides, "--every=1s")
    c.cairn("mirror", "run", "--once", *sides)
    c.admin("pool", "set", "default", "min-size=2")
    eventually(lambda: "mds.backup_max_lag" in c.admin("config", "ls"), "the cluster expects the copy")

    say("all three stop")
    follower.kill()
    c.kill("osd2", signal.SIGTERM)
    for setting in (("mds.backup_max_lag", "2s"), ("osd.scrub_interval", "1s"), ("osd.deep_scrub_interval", "0s")):
        c.admin("config", "set", *setting)
    alerts = {"mirror": "/home has no runner", "metadata-backup": "the copy of the metadata", "scrub-overdue": "osd.1"}
    for name, says in alerts.items():
        wait_notice(says)
        wait_told("begun", name, says)

    say("all three return")
    c.up()
    start(*follow)
    start("mirror", "run", *sides)
    for name in alerts:
        wait_told("ended", name, "")
