"""Snapshots between random changes, through a restart, a replaced OSD and a rebalance, then removed in random order."""
import os
import random
import shutil
import struct
import subprocess

from harness import CAIRN, check, eventually, fingerprint, same, say, write

MIB = 1 << 20
POOLS = {"copies": ["--replicas", "2"], "stripes": ["--ec", "2+1"]}


def acl(user):
    """Lets one more user read, in the form of system.posix_acl_access."""
    entries = [(0x01, 6, -1), (0x02, 4, user), (0x04, 4, -1), (0x10, 4, -1), (0x20, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


class History:
    """Requires a cluster of three OSDs. Each pool gets a directory with a volume of `mib` MiB and some small files."""

    def __init__(self, cluster, mib, seed=1):
        self.cluster, self.size, self.pick = cluster, mib * MIB, random.Random(seed)
        self.top = f"{cluster.mount}/top"
        self.moments = {}
        self.names = 0
        for pool, redundancy in POOLS.items():
            cluster.admin("pool", "create", pool, *redundancy)
            os.makedirs(f"{self.top}/{pool}")
            cluster.cairn("layout", "set", f"{self.top}/{pool}", "--pool", pool)
            write(f"{self.top}/{pool}/volume", self.pick.randbytes(self.size))

    def overwrite(self, path, within):
        with open(path, "r+b") as f:
            f.seek(self.pick.randrange(within))
            f.write(self.pick.randbytes(self.pick.randrange(1, 9000)))

    def change(self, directory):
        self.names += 1
        new = f"{directory}/f{self.names}"
        files = sorted(set(os.listdir(directory)) - {"volume"})
        if len(files) < 3:
            write(new, self.pick.randbytes(5000))
            return
        file = f"{directory}/{self.pick.choice(files)}"
        self.pick.choice([
            lambda: self.overwrite(file, 300_000),  # leaves holes
            lambda: os.truncate(file, self.pick.randrange(20_000)),
            lambda: os.link(file, new),
            lambda: os.rename(file, new),
            lambda: os.unlink(file),
            lambda: os.setxattr(file, "system.posix_acl_access", acl(1000 + self.names)),
        ])()

    def take(self, count):
        for number in range(count):
            for pool in POOLS:
                for _ in range(3):
                    self.overwrite(f"{self.top}/{pool}/volume", self.size)
                    self.change(f"{self.top}/{pool}")
            self.cluster.cairn("snapshot", "create", self.top, f"s{number}")
            self.moments[f"s{number}"] = fingerprint(self.top)

    def verify(self, when):
        """Through a new mount, which has nothing cached."""
        subprocess.run(["umount", self.cluster.mount], check=True)
        self.cluster.up()
        for name, moment in self.moments.items():
            same(moment, fingerprint(f"{self.top}/.snap/{name}"), f"{name} {when}")

    def clean(self):
        fsck = [CAIRN, "fsck", "--data", self.cluster.data]
        return subprocess.run(fsck, capture_output=True, timeout=60, check=False).returncode == 0

    def used(self):
        return sum(osd["bytes_used"] for osd in self.cluster.status()["osds"])

    def settle(self):
        eventually(self.cluster.whole, "all groups are whole", 180)

    def replace_osd(self):
        """The one that holds the most."""
        lost = max(self.cluster.status()["osds"], key=lambda osd: osd["bytes_used"])
        name = next(n for n in self.cluster.osd_names() if self.cluster.pid(n) == lost["pid"])
        self.cluster.kill(name)
        shutil.rmtree(f"{self.cluster.data}/{name}")
        eventually(lambda: not all(osd["up"] for osd in self.cluster.status()["osds"]), "the OSD is down")
        self.cluster.admin("osd", "rm", str(lost["id"]), "--force")
        self.add_osd()

    def add_osd(self):
        self.cluster.admin("osd", "add")
        self.settle()

    def remove_all(self):
        names = self.pick.sample(sorted(self.moments), len(self.moments))
        for name, other in zip(names, names[1:] + [None]):
            self.cluster.cairn("snapshot", "rm", self.top, name)
            if other:
                same(self.moments[other], fingerprint(f"{self.top}/.snap/{other}"), f"{other} after {name} went")
        shutil.rmtree(self.top)

    def run(self, count):
        self.take(count)
        self.cluster.down()
        self.cluster.up()
        self.settle()
        self.verify("after a restart")
        before = self.used()
        say(f"{count} snapshots: the OSDs use {before / MIB:.2f} MiB")
        for step, when in ((self.replace_osd, "after an OSD was replaced"), (self.add_osd, "after a rebalance")):
            step()
            self.verify(when)
            eventually(lambda: self.used() <= before * 1.02, f"no more space is used {when}", 60)
            eventually(self.clean, "fsck is clean once the OSDs have dropped the groups that moved", 60)
            say(f"{when}: {self.used() / MIB:.2f} MiB")
        self.remove_all()
        eventually(lambda: self.used() == 0, "every byte is back", 60)
        check(self.clean(), "fsck is clean without them")
        say("removed in random order: every byte is back")
