# mypy: allow-untyped-calls
"""The two sites of cairn-placement(7), for its test and its benchmark."""
import concurrent.futures
import json
import subprocess

from etcd_cluster import EtcdCluster
from harness import CAIRN, CAIRN_OSD, eventually

SITES = {"east": "mds", "west": "mds2"}  # their machines; the third machine runs only etcd
OSDS = [f"{site}{host}-{disk}" for site in SITES for host in (1, 2) for disk in (1, 2)]


class StretchedCluster(EtcdCluster):
    """Each site has etcd, a metadata server, two hosts with two OSDs each, and a mount that is named like the site."""

    def __init__(self, name: str, timeout: str = "500ms") -> None:
        super().__init__(name, timeout, mounts=list(SITES))
        self.places = {**SITES, **{osd: SITES[osd[:4]] for osd in OSDS}}
        self.mds = ",".join(self.machines.address(machine) + ":7400" for machine in SITES.values())

    def start_osd(self, name: str) -> None:
        settings = {"data": f"{self.root}/{name}", "mds": self.mds, "key": self.key, "rack": name[:4], "host": name[:5],
                    "listen": f"{self.machines.address(self.place(name))}:{7500 + OSDS.index(name)}", "class": "ssd",
                    "metrics_listen": "", "size": "1GiB", "wal_bytes": "16MiB"}
        self.start(name, CAIRN_OSD, *(f"--set=osd.{key}={value}" for key, value in settings.items()))

    def start_sites(self, *sites: str) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(self.start_mds, [SITES[site] for site in sites]))
            list(pool.map(self.start_osd, [osd for osd in OSDS if osd.startswith(sites)]))
        for site in sites:
            self.mount(site)

    def kill_site(self, site: str) -> None:
        """Like a power cut: the other machines get no reset of their connections."""
        self.set_cut(SITES[site], True)
        for program in [site, SITES[site], "etcd-" + SITES[site], *(osd for osd in OSDS if osd.startswith(site))]:
            self.kill(program)
        subprocess.run(["umount", "-l", self.mounts[site]], capture_output=True, check=False)

    def restart_site(self, site: str) -> None:
        self.set_cut(SITES[site], False)
        self.start_etcd(SITES[site])
        self.start_sites(site)

    def set_link(self, works: bool) -> None:
        """The link between the sites. Both still reach the witness."""
        change = self.machines.heal_one_way if works else self.machines.cut_one_way
        change(*SITES.values())
        change(*reversed(SITES.values()))

    def attempt(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self.machines.on("user"), CAIRN, *words, "--cluster", self.mds],
                              capture_output=True, text=True, timeout=60, check=False)

    def pool(self, name: str) -> dict:
        return json.loads(self.admin("pool", "show", name, "--json"))

    def settle(self) -> list[str]:
        """Waits until metadata and data are in sync, and returns the sites. The leader's is the first."""
        def leader() -> str | None:
            status = json.loads(self.admin("status", "--json"))
            moving = any(pool["pgs"]["recovering"] for pool in status["pools"])
            if status["health"] != "ok" or moving or [m["in_sync"] for m in status["mds"]] != [True, True]:
                return None
            return next(m["addr"] for m in status["mds"] if m["role"] == "leader")
        address = eventually(leader, "both sites are in sync", 90)
        return sorted(SITES, key=lambda site: self.machines.address(SITES[site]) + ":7400" != address)

    def up(self) -> None:
        self.start_all_etcd()
        self.start_sites(*SITES)
        self.admin("pool", "set", "default", "replicas=4", "min-size=1", "failure-domain=rack", "per-domain=2")
        self.admin("pool", "set", "default", "min-size=2")

    def down(self) -> None:
        for site in SITES:
            if site in self.processes:
                self.umount(site)
        for program in [*OSDS, *SITES.values()]:
            if program in self.processes:
                self.stop(program)
