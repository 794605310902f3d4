"""Three machines that each run etcd and a metadata server, and a fourth with an OSD and two mounts."""
import concurrent.futures
import json
import pathlib
import subprocess
from collections.abc import Iterable

from harness import CAIRN, CAIRN_MDS, CAIRN_OSD, eventually, need, sh
from namespaces import Machines, Programs

SERVERS = ["mds", "mds2", "mds3"]
EXAMPLE = pathlib.Path(__file__).resolve().parents[2] / "packaging/example/etcd.default"


class EtcdCluster(Programs):
    """etcd has the example's settings. The mounts and the OSD are given only the first server's address."""

    def __init__(self, name: str, timeout: str = "500ms", mounts: Iterable[str] = ("a", "b")) -> None:
        need("etcd", "ip", "nsenter", "openssl")
        super().__init__(name, Machines([*SERVERS, "user"]), mounts, dict.fromkeys(["osd", *mounts], "user"))
        self.timeout = timeout
        self.key, self.pem = f"{self.root}/key", f"{self.root}/etcd.pem"

    def start_etcd(self, name: str) -> None:
        text = EXAMPLE.read_text(encoding="utf-8").replace("/etc/cairn", self.root)
        for n, server in enumerate(SERVERS, 1):
            text = text.replace(f"storage{n}", self.machines.address(server))
        settings = dict(line.split("=", 1) for line in text.splitlines() if line.startswith("ETCD_"))
        own = self.machines.address(name)
        settings.update(PATH="/usr/bin", ETCD_NAME=own, ETCD_INITIAL_ADVERTISE_PEER_URLS=f"https://{own}:2380",
                        ETCD_DATA_DIR=f"{self.root}/etcd-{name}")
        with open(f"{self.root}/etcd-{name}.out", "ab") as log:
            self.processes["etcd-" + name] = subprocess.Popen(
                [*self.machines.on(name), "etcd"], stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=settings)

    def mds_command(self, name: str) -> list[str]:
        settings = {"data": f"{self.root}/{name}", "listen": self.machines.address(name) + ":7400", "key": self.key,
                    "replicas": 1, "log_bytes": "16MiB", "group": "test", "group_timeout": self.timeout,
                    "etcd": "https://127.0.0.1:2379",
                    "etcd_ca": self.pem, "etcd_cert": self.pem, "etcd_key": f"{self.root}/etcd.key"}
        return [CAIRN_MDS, *(f"--set=mds.{key}={value}" for key, value in settings.items())]

    def start_mds(self, name: str) -> None:
        self.start(name, *self.mds_command(name))

    def kill(self, program: str) -> None:
        self.processes[program].kill()
        self.processes.pop(program).wait(60)

    def set_cut(self, name: str, cut: bool) -> None:
        port = f"port{self.machines.numbers[name]}"
        sh(["ip", "-n", self.machines.ns("switch"), "link", "set", port, *(["nomaster"] if cut else ["master", "bridge"])])

    def admin(self, *words: str) -> str:
        return self.cairn(*words, beside="user")

    def members(self) -> list[dict]:
        return json.loads(self.admin("mds", "ls", "--json"))

    def settle(self) -> list[str]:
        """Waits until all members are in sync, and returns their names. The leader is the first."""
        def roles() -> list[dict] | None:
            found = sorted(self.members(), key=lambda m: m["role"] != "leader")
            good = [m["role"] for m in found if m["in_sync"] and not m["problems"]]
            return found if good == ["leader", "follower", "follower"] else None
        names = {self.machines.address(name) + ":7400": name for name in SERVERS}
        return [names[m["addr"]] for m in eventually(roles, "three members are in sync", 60)]

    def start_all_etcd(self) -> None:
        """Also makes the keys."""
        sh([CAIRN, "key", "new", self.key])
        sh(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/O=test",
            "-addext", "subjectAltName=IP:127.0.0.1" + "".join(",IP:" + self.machines.address(s) for s in SERVERS),
            "-out", self.pem, "-keyout", f"{self.root}/etcd.key"])
        for name in SERVERS:
            self.start_etcd(name)

    def up(self) -> None:
        self.start_all_etcd()
        with concurrent.futures.ThreadPoolExecutor() as pool:  # they race to found the group
            list(pool.map(self.start_mds, SERVERS))
        self.settle()
        self.start("osd", CAIRN_OSD, f"--set=osd.data={self.root}/osd", f"--set=osd.mds={self.mds}",
                   f"--set=osd.listen={self.machines.address('user')}:7500", f"--set=osd.key={self.key}",
                   "--set=osd.size=512MiB", "--set=osd.wal_bytes=32MiB")
        for mount in self.mounts:
            self.mount(mount)
        self.mds = ",".join(self.machines.address(name) + ":7400" for name in SERVERS)

    def down(self) -> None:
        for mount in self.mounts:
            self.umount(mount)
        for program in [*SERVERS, "osd"]:
            if program in self.processes:
                self.stop(program)
