#!/usr/bin/env python3
"""`cairn config`: stored values reach the daemons and take effect, and a limit slows a rebuild but no client."""
# mypy: allow-untyped-calls
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness import CAIRN, SETTINGS, Cluster, check, eventually, say

PATIENCE = "osd.disk_patience"


def config(*words: str) -> str:
    return str(c.admin("config", *words))


def listed(*words: str) -> Any:
    return json.loads(config(*words, "--json"))


def used(key: str) -> list[str]:
    return ["{value} {source}".format(**d["settings"][key]) if d["state"] == "up" else d["state"] for d in listed("show", key)]


def comes(key: str, *values: str) -> None:
    eventually(lambda: used(key) == list(values), f"{key} becomes {values}")


def refused(reason: str, *words: str) -> None:
    told = subprocess.run([CAIRN, "config", *words, "--data", c.data], capture_output=True, text=True, timeout=60, check=False)
    check(told.returncode != 0 and reason in told.stderr, f"refused with {reason!r}: {told}")


def mistakes() -> None:
    say("mistakes store nothing")
    for key, value in (("mds.audit", "false"), ("mds.osd_lease", "1s"), ("osd.disk_key_command", "true"), ("client.poll", "0")):
        refused("restart the program", "set", key, value)
    refused("did you mean osd.scrub_hours", "set", "osd.scrub_huors", "1-2")
    refused("did you mean osd.scrub_hours", "show", "scrub_hours")
    refused("like 1-5", "set", "osd.scrub_hours", "night")
    refused("allowed is 1s to 1h", "set", PATIENCE, "1ms")
    refused("at least 64KiB", "set", "osd.recovery_limit", "50")
    refused("restart", "set", "mds.backup_interval", "0")
    refused("omit --osd", "set", "mds.log_level", "debug", "--osd", "1")
    for reason, *scope in (("no osd.9", "--osd", "9"), ("range", "--osd", "0"), ("cairn osd ls", "--host", "nowhere"),
                           ("is empty", "--host", ""), ("no such class", "--class", "tape")):
        refused(reason, "set", PATIENCE, "5s", *scope)
    refused("cairn config ls", "unset", PATIENCE)
    c.admin("key", "create", "laptop", f"{c.root}/laptop", "--role", "mount")
    refused("admin", "set", PATIENCE, "5s", "--key", f"{c.root}/laptop")
    refused("admin", "unset", PATIENCE, "--key", f"{c.root}/laptop")
    check(listed("ls") == [], "nothing is stored")


def scopes() -> None:
    say("the narrowest scope wins, whatever the order")
    comes(PATIENCE, *["9s file"] * 3)
    host = c.status()["osds"][0]["host"]
    for words in (["11s", "--osd", "1"], ["12s", "--host", host], ["13s", "--class", "ssd"], ["14s", "--class", "hdd"], ["15s"]):
        config("set", PATIENCE, *words)
    comes(PATIENCE, "11s cluster", "12s cluster", "12s cluster")
    config("unset", PATIENCE, "--host", host)
    comes(PATIENCE, "11s cluster", "13s cluster", "13s cluster")
    config("unset", PATIENCE, "--class", "ssd")
    config("unset", PATIENCE)
    config("set", PATIENCE, "16s", "--osd", "2", "--for", "1s")  # restarts() sees its end


def effects() -> None:
    say("the OSDs scrub at the new interval")

    def scrubbed() -> Any:
        return json.loads(c.admin("scrub", "status", "--json"))["last_done"]

    idle = eventually(scrubbed, "the OSDs report their scrubs")
    config("set", "osd.scrub_interval", "1s")
    eventually(lambda: scrubbed() > idle, "a scrub")
    config("unset", "osd.scrub_interval")


def slowed() -> bool:
    return any("64 KiB/s" in notice for notice in c.status()["notices"])


def write_files() -> None:
    data = os.urandom(1 << 20)
    for n in range(24):
        with open(os.open(f"{c.mount}/{n}", os.O_CREAT | os.O_WRONLY | os.O_SYNC), "wb") as file:
            file.write(data)


def promptly(action: Callable[[], object], what: str) -> None:
    began = time.monotonic()
    action()
    check(time.monotonic() - began < 12, f"{what} without waiting for the limit")  # which allows 1 MiB in 16 s


def rebuild() -> None:
    say("a new leader uses the stored values, and the limit spares a rebuild that clients wait for")
    c.admin("pool", "set", "default", "min-size=2")
    write_files()
    config("set", "osd.recovery_limit", "64KiB")
    config("set", "mds.osd_out_after", "1s")
    config("set", "osd.log_level", "debug", "--osd", "1")
    c.kill("osd3")
    c.kill("mds" if c.status()["mds"][0]["pid"] == c.pid("mds") else "mds2", signal.SIGTERM)
    os.mkdir(f"{c.mount}/taken-over")
    eventually(lambda: not c.status()["osds"][2]["in"], "osd.3 is put out")
    promptly(lambda: eventually(c.whole, "all copies exist"), "the rebuild ends")
    check(used("osd.recovery_limit") == ["64KiB cluster", "64KiB cluster", "down"], "osd.3 is shown as down")
    check([b"level=debug" in Path(c.data, f"log/osd{n}.log").read_bytes() for n in (1, 2)] == [True, False], "only osd.1 logs more")


def restarts() -> None:
    say("restarted daemons take the stored values, and the limit delays neither clients nor a stop")
    write_files()
    c.up()
    comes("osd.recovery_limit", *["64KiB cluster"] * 3)
    comes("mds.osd_out_after", "1s cluster", "1s cluster")
    comes(PATIENCE, "11s cluster", "9s file", "9s file")
    trail = c.admin("audit", "search", "--op", "config-set,config-unset")
    check("value=16s osd=2 for-sec=1" in trail and "value=16s osd=2 lapsed=true" in trail, trail)
    eventually(slowed, "osd.3 catches up slowly")
    promptly(write_files, "a client writes")
    promptly(c.down, "the OSDs stop")


c = Cluster("config", replicas=2, osd_size="512MiB", settings=SETTINGS.replace("[osd]", '[osd]\ndisk_patience = "9s"'))
c.options += ["--mds", "2"]
with c:
    mistakes()
    scopes()
    effects()
    rebuild()
    restarts()
