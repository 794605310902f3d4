"""Failures of the host that holds a floating address, for deploy_addresses.py, deploy_nfs.py and deploy_smb.py."""
# mypy: allow-untyped-calls
import pathlib
import subprocess

from booted_hosts import BootedHosts, stanza
from harness import check, eventually, sh
from test_deploy import Site, wait_for_group

SERVERS = "abc"
PRESENT = ("keepalived", "nfs-ganesha", "nfs-ganesha-vfs", "samba", "samba-vfs-modules")


class AddressHosts(BootedHosts):
    """They have the rights that keepalived and the file servers need. They have no repository, but this machine's /usr."""

    def install(self, host: str) -> None:
        super().install(host)
        sh(["cp", "/etc/netconfig", self.path(host, "etc")])  # for Ganesha
        with self.path(host, "var/lib/dpkg/status").open("a") as status:
            status.writelines(stanza(name, "1") + "Status: install ok installed\n\n" for name in PRESENT)

    def options(self, host: str) -> list[str]:
        return [*super().options(host), "--capability=CAP_NET_ADMIN", "--system-call-filter=open_by_handle_at pidfd_getfd"]


def holders(hosts: BootedHosts, ip: str) -> list[str]:
    return [host for host in hosts.names if sh(["ip", "-n", hosts.machines.ns(host), "address", "show", "to", ip])]


def holder(hosts: BootedHosts, ip: str) -> str:
    found = holders(hosts, ip)
    check(len(found) == 1, f"one host has {ip}, not {found}")
    return found[0]


def plug(hosts: BootedHosts, host: str, plugged: bool) -> None:
    """The host keeps its carrier, as behind a broken switch."""
    machines = hosts.machines
    sh(["ip", "-n", machines.ns("switch"), "link", "set", f"port{machines.numbers[host]}",
        *(["master", "bridge"] if plugged else ["nomaster"])])


def freeze(hosts: BootedHosts, host: str, frozen: bool) -> None:
    """The host's kernel goes on, so it still accepts packets."""
    switch, = (path for group in hosts.cgroups(host) for path in pathlib.Path(group).glob("cgroup.freeze"))
    switch.write_text(str(int(frozen)))


def lose_power(hosts: BootedHosts, host: str, ip: str) -> None:
    """No connection is closed. The network namespace outlives the host, and must forget the address."""
    plug(hosts, host, False)
    hosts.power_off(host)
    sh(["ip", "-n", hosts.machines.ns(host), "address", "flush", "to", ip])


def regain_power(hosts: BootedHosts, host: str) -> None:
    plug(hosts, host, True)
    hosts.boot(host)


def settle(site: Site) -> None:
    """Waits until the cluster is whole, and each address has a holder and standbys."""
    def calm() -> bool:
        done = subprocess.run(site.command("plan"), capture_output=True, text=True, check=False)
        return done.returncode == 0 and "Health: ok" in done.stdout and not any(
            "the address" in line and (";" in line or " and " in line) for line in done.stdout.splitlines())
    eventually(calm, "the cluster is whole", 180)
    wait_for_group(site)
