#!/usr/bin/env python3
"""`cairn osd disks` and its warnings, from the script cairn-smart to the metrics. smartctl is a stand-in."""
# mypy: allow-untyped-calls
import json
import os
import signal
import urllib.request
from pathlib import Path
from typing import Any

from harness import BUILD, SETTINGS, Cluster, check, eventually, say, sh, skip, write

SCRIPT = Path(__file__).resolve().parents[2] / "packaging/cairn-smart"
FAILING = {"device": {"protocol": "NVMe"}, "model_name": "Pebble 2", "serial_number": "PB-0042", "smart_status": {"passed": False},
           "temperature": {"current": 41}, "nvme_smart_health_information_log": {"percentage_used": 93, "media_errors": 2}}


def disks() -> Any:
    return json.loads(c.admin("osd", "disks", "--json"))


def warnings() -> list[str]:
    return [notice for notice in c.status()["notices"] if "the disk of" in notice]


def collect(disk: str, output: object, status: int) -> None:
    stand_in = Path(c.root, "smartctl")
    stand_in.write_text(f"#!/bin/sh\ncase $* in *--nocheck=standby,3*/dev/{disk}) echo '{json.dumps(output)}'; esac\nexit {status}\n")
    stand_in.chmod(0o755)
    sh([SCRIPT, f"{c.data}/smart", disk], env={"PATH": f"{c.root}:/usr/bin:/bin"})


def metric(name: str) -> list[float]:
    (target,) = (t["targets"][0] for t in json.loads(Path(c.data, "targets.json").read_text()) if t["labels"]["daemon"] == "mds")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{target}/metrics", timeout=30) as reply:
        return [float(line.split()[-1]) for line in reply.read().decode().splitlines() if line.startswith(f"cairn_mds_disk_{name}{{")]


if os.major(os.stat(BUILD).st_dev) == 0:
    skip("the build directory is not on a block device")
c = Cluster("disks", osds=1, replicas=1, osd_size="512MiB", settings=SETTINGS.replace("[osd]", '[osd]\nsmart = "smart"'))
c.options.append("--metrics")
with c:
    say("a disk without SMART data is listed, and gives no warning")
    write(f"{c.mount}/file", b"data")
    eventually(lambda: disks()[0]["devices"] and disks()[0]["write_us"], "the OSD reports its disk")
    device = disks()[0]["devices"][0]
    check(Path("/sys/block", device["name"]).exists() and device["smart"] is None, f"{device}")
    check(not warnings() and metric("failing") == [0] and disks()[0]["io_errors"] == 0, "all is well")

    say("a failing disk is named, even if it then sleeps, gives no verdict, or hangs")
    collect(device["name"], FAILING, 8)
    for status in (3, 4, 137):
        collect(device["name"], {}, status)
    c.kill("osd1", signal.SIGTERM)  # quicker than its next scan
    c.up()
    (warning,) = eventually(warnings, "a warning")
    check("Pebble 2, serial PB-0042) is failing" in warning and warning.endswith("cairn osd out 1"), warning)
    check(c.admin("osd", "disks").splitlines()[1].split()[-6:] == ["failing", "41C", "93%", "-", "-", "2"], "the table")
    check([metric(name) for name in ("failing", "worn", "slow", "wear_ratio")] == [[1], [1], [0], [0.93]], "the metrics")
    eventually(lambda: "disk-failing:osd.1" in c.admin("notify", "--test"), "an alert")
    c.admin("config", "set", "osd.disk_warnings", "false", "--osd", "1")
    eventually(lambda: not warnings() and metric("failing") == [0], "the warning is turned off")

    say("a new metadata server knows the serial number without the OSD")
    eventually(lambda: "PB-0042" in Path(c.data, "log/mds.log").read_text(), "the serial number is recorded")
    c.set_mds(meanwhile=lambda: None)
    check(disks()[0]["devices"][0] == {"name": device["name"], "model": "Pebble 2", "serial": "PB-0042", "smart": None}, f"{disks()}")
