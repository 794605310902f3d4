#!/usr/bin/env python3
"""Sequential throughput with and without the cluster's key, on one machine and between two network namespaces.

usage: test/bench/encryption.py BUILD-DIR [OPTION of mounts.py ...]
"""
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../system"))
from harness import CAIRN, CAIRN_MDS, CAIRN_OSD, eventually, sh  # noqa: E402
from namespaces import Cable, Programs  # noqa: E402


class Pair(Programs):
    """Servers with two copies and the mount "near" on one machine, and the mount "far" on another."""

    def __init__(self, name: str, keyed: bool) -> None:
        places = dict.fromkeys(("mds", "osd1", "osd2", "near"), name + "-a") | {"far": name + "-b"}
        super().__init__("encryption-" + name, Cable(name + "-a", name + "-b"), ("near", "far"), places)
        self.keyed = keyed

    def daemon(self, name: str, program: str, **settings: object) -> None:
        settings |= {"data": f"{self.root}/{name}", "metrics_listen": ""} | ({"key": f"{self.root}/key"} if self.keyed else {})
        self.start(name, program, *(f"--set={name[:3]}.{key}={value}" for key, value in settings.items()))

    def up(self) -> None:
        sh([CAIRN, "key", "new", f"{self.root}/key"])
        self.daemon("mds", CAIRN_MDS, listen=self.mds, replicas=2)
        for n in (1, 2):
            self.daemon(f"osd{n}", CAIRN_OSD, mds=self.mds, size="3GiB", listen=self.mds.replace(":7400", f":741{n}"))
        eventually(self.whole, "the cluster is healthy", 60)
        for mount in self.mounts:
            self.mount(mount)

    def down(self) -> None:
        for mount in self.mounts:
            self.umount(mount)
        for name in ("osd1", "osd2", "mds"):
            self.stop(name)
        sh(["rm", "-rf", self.root])


with Pair("open", False) as plain, Pair("key", True) as secure:
    for place in ("far", "near"):
        subprocess.run([f"{HERE}/mounts.py", f"{place}, no key={plain.mounts[place]}", f"{place}, key={secure.mounts[place]}",
                        "--only=seq", "--mib=384", "--rounds=5", *sys.argv[2:]], check=True)
