# mypy: allow-untyped-calls
"""A cluster with one copy at each end of a cable, for the test and the benchmark of near reads."""
import json
import re
import sys

from harness import CAIRN_MDS, CAIRN_OSD, eventually, sh
from namespaces import Cable, Programs

FETCH = ("import http.client; c = http.client.HTTPConnection('127.0.0.1', 7402); c.request('GET', '/metrics');"
         "print(c.getresponse().read().decode())")


class TwoSites(Programs):
    """The OSDs are named "here" and "there", like their machines. The mounts "near" and "plain" are here, the MDS is there."""

    def __init__(self, name: str, *osd_settings: str) -> None:
        super().__init__(name, Cable("here", "there"), ("near", "plain"), {"mds": "there", "near": "here", "plain": "here"})
        self.osd_settings = osd_settings

    def start_osd(self, name: str) -> None:
        settings = [f"listen={self.machines.address(name)}:7401", "metrics_listen=127.0.0.1:7402", f"mds={self.mds}",
                    f"data={self.root}/{name}", *self.osd_settings, *(["host=there"] if name == "there" else [])]
        self.start(name, CAIRN_OSD, *(f"--set=osd.{s}" for s in settings))

    def up(self) -> None:
        settings = [f"listen={self.mds}", "replicas=2", f"data={self.root}/mds", "metrics_listen=", "log_bytes=32MiB"]
        self.start("mds", CAIRN_MDS, *(f"--set=mds.{s}" for s in settings))
        self.start_osd("there")
        self.start_osd("here")
        eventually(self.whole, "the cluster is healthy", 60)
        self.mount("near", "-o", "read_near=auto")
        self.mount("plain")

    def down(self) -> None:
        for name in self.mounts:
            self.umount(name)
        for name in ("here", "there", "mds"):
            self.stop(name)

    def cable_bytes(self) -> int:
        """In both directions."""
        link = json.loads(sh(["ip", "-n", self.machines.ns("here"), "-json", "-stats", "link", "show", "eth0"]))[0]
        return sum(link["stats64"][way]["bytes"] for way in ("rx", "tx"))

    def counter(self, osd: str, name: str) -> float:
        text = sh([*self.machines.on(osd), sys.executable, "-c", FETCH])
        return float(re.findall(rf"^cairn_osd_{name}_total\S* (\S+)$", text, re.MULTILINE)[0])
