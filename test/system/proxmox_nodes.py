"""Hosts that run a Cairn cluster and the storage code of Proxmox VE, and QEMU guests on them."""
# mypy: allow-untyped-calls
import json
import os
import pathlib
import shlex
import shutil
import socket
import subprocess
from typing import Any

from booted_hosts import SOURCE, BootedHosts, make_packages, put
from harness import check, eventually, sh
from test_deploy import SETTINGS

HELPERS = SOURCE / "test/system/proxmox_node"
# The storage code loads these modules of other repositories, but needs them only for other types of storage.
UNUSED = ("PVE/APIClient/LWP", "PVE/DataCenterConfig", "PVE/RADOS", "PVE/RRD", "PVE/SSHInfo")
CLUSTER = SETTINGS + """\
[hosts.a]
mount = "/mnt/cairn"
roles = ["mds"]
disks = [{ data = "/srv/1" }, { data = "/srv/2" }, { data = "/srv/3" }]
[hosts.b]
mount = "/mnt/cairn"
"""


class Nodes(BootedHosts):
    """The nodes a and b. The cluster runs on a. Both have the directory `shared` at /etc/pve."""

    def __init__(self, sources: pathlib.Path) -> None:
        super().__init__("proxmox", ["a", "b"])
        make_packages(self.root / "packages", "first")
        put(self.root / "cluster.toml", CLUSTER)
        sh([*self.machines.on("admin"), SOURCE / "tools/deploy/cairn-deploy", "apply", "--yes", "--ssh-config",
            self.ssh_config, self.root / "cluster.toml"])
        modules = self.shared / "perl5"
        for tree in (sources / "pve-common/src/PVE", sources / "pve-storage/src/PVE", HELPERS / "PVE",
                     SOURCE / "tools/proxmox/PVE", SOURCE / "tools/proxmox/Cairn"):
            shutil.copytree(tree, modules / tree.name, dirs_exist_ok=True)
        for module in UNUSED:
            put(modules / f"{module}.pm", "1;\n")
        shutil.copy(sources / "pve-storage/src/bin/pvesm", self.shared)
        shutil.copy(HELPERS / "call.pl", self.shared)
        for host in self.names:
            self.run(host, "cp -r /etc/pve/perl5 /usr/share && install /etc/pve/pvesm /usr/sbin && "
                           "mkdir -p /var/lib/vz /var/log/pve/tasks && ln -sf true /usr/bin/udevadm")
        self.run("b", "umount /mnt/cairn && rm /etc/cairn/key")  # so b can only use the storage's key
        sh(["as", "-o", self.root / "guest.o", HELPERS / "guest.s"])
        sh(["ld", "-Ttext=0x7c00", "-e0x7c00", "--oformat=binary", "-o", self.shared / "guest", self.root / "guest.o"])

    @property
    def shared(self) -> pathlib.Path:
        return self.root / "pve"

    def options(self, host: str) -> list[str]:
        self.shared.mkdir(exist_ok=True)
        loops = [f"--bind={device}" for device in pathlib.Path("/dev").glob("loop*")]
        return [*super().options(host), f"--bind={self.shared}:/etc/pve", *loops]

    def call(self, host: str, function: str, *arguments: Any) -> Any:
        """The first result of a function of PVE::Storage. It must print no warning."""
        told = self.run(host, calling(function, *arguments) + " 2>&1")
        lines = [line for line in told.splitlines() if not line.startswith(("Formatting", "Image resized"))]
        check(len(lines) == 1, f"{function} prints: {told}")
        return next(iter(json.loads(lines[0])), None)

    def refuses(self, host: str, command: str, words: str) -> None:
        done = subprocess.run(self.ssh(host, command), capture_output=True, text=True, timeout=60, check=False)
        check(done.returncode != 0 and words in done.stderr, f"{command} fails with '{words}': {done.stderr}")
        print("    " + done.stderr.strip(), flush=True)


def calling(function: str, *arguments: Any) -> str:
    """In taint mode, like pvedaemon."""
    return shlex.join(["perl", "-T", "/etc/pve/call.pl", function, json.dumps(arguments)])


class Guest:
    """QEMU with one disk, as Proxmox VE runs it by default: with direct I/O, and without locks."""

    def __init__(self, nodes: Nodes, host: str, disk: str, more: str = "") -> None:
        nodes.run(host, "qemu-system-x86_64 -accel tcg -m 16 -nodefaults -display none -daemonize "
                        f"-qmp unix:/etc/pve/{host}.qmp,server,nowait {more} -drive "
                        f"file={disk},id=disk,if=virtio,format=raw,cache=none,aio=io_uring,file.locking=off")
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(60)
            connection.connect(os.path.relpath(nodes.shared / f"{host}.qmp"))
            self.monitor = connection.makefile("rw")
        self.ask("qmp_capabilities")

    def ask(self, command: str, **arguments: Any) -> Any:
        print(json.dumps({"execute": command, "arguments": arguments}), file=self.monitor, end="", flush=True)
        reply = next(reply for reply in map(json.loads, self.monitor) if reply.keys() & {"return", "error"})
        check("return" in reply, f"{command}: {reply}")
        return reply["return"]

    def check_writes(self) -> None:
        def writes() -> int:
            return int(self.ask("query-blockstats")[0]["stats"]["wr_operations"])
        before = writes()
        eventually(lambda: writes() > before + 50, "the guest writes", 60)

    def quit(self) -> None:
        self.ask("quit")
        self.monitor.read()
