#!/usr/bin/env python3
"""Linux clients write and lock through a floating address while its NFS server is moved, killed, cut off and paused.

This takes minutes and needs keepalived, user-mode-linux and kmod, so tools/check leaves it out.
Run it like a test: test/system/deploy_nfs.py build
"""
# mypy: allow-untyped-calls
import contextlib
import itertools
import json
import time
from collections.abc import Iterator

from booted_hosts import make_packages
from deploy_faults import SERVERS, AddressHosts, freeze, holder, holders, lose_power, plug, regain_power, settle
from harness import check, eventually, need, say, sh
from nfs_guest import Guest, block_of
from test_deploy import SETTINGS, Site

IP = "192.0.2.100"
ADDRESS = SETTINGS.replace("256MiB", "1GiB") + "".join(
    f'[hosts.{host}]\nroles = ["mds"]\nmount = "/mnt/cairn"\ndisks = [{{ data = "/srv/osd" }}]\n' for host in SERVERS) + f"""\
[addresses.nas]
address = "{IP}/24"
hosts = ["a", "b", "c"]
"""
FILE = ADDRESS + """\
[exports.files]
address = "nas"
clients = ["192.0.2.0/24"]
root_squash = false
[exports.safe]
address = "nas"
path = "/projects/safe"
clients = ["192.0.2.50"]
read_only_clients = ["192.0.2.0/24"]
"""
MORE = '[exports.more]\naddress = "nas"\npath = "/more/data"\nclients = ["192.0.2.50"]\n'
TRY_LOCK = """python3 -c 'import fcntl; fcntl.lockf(open("{}/files/slots", "r+"), fcntl.LOCK_EX | fcntl.LOCK_NB)' 2>&1"""
# The NFS server's mount, not the host's own.
MOUNT_PROCESS = "$(pgrep -f '^cairn mount --foreground')"


class Load:
    def __init__(self, site: Site, guest: Guest, may_repeat: bool = False) -> None:
        """`may_repeat`: the client repeats a call that fails with EAGAIN."""
        self.site = site
        self.journal = site.hosts.root / "journal"
        self.journal.touch()
        guest.start_load("/mnt/files", self.journal, may_repeat)

    def times(self) -> dict[str, list[float]]:
        text = self.journal.read_text()
        check("FAILED" not in text, "the client sees no error: " + text.partition("FAILED")[2][:1000])
        rows = [line.split() for line in text.split("\n")[:-1]]
        return {kind: [float(row[2]) for row in rows if row[0] == kind] for kind in ("slots", "log", "files")}

    def goes_on(self) -> None:
        before = self.times()
        eventually(lambda: all(len(times) > len(before[kind]) + 2 for kind, times in self.times().items()),
                   "the client goes on", 150)

    @contextlib.contextmanager
    def measured(self, what: str) -> Iterator[None]:
        self.goes_on()
        before = self.times()
        yield
        self.goes_on()
        settle(self.site)
        self.goes_on()
        stalls = {kind: max(b - a for a, b in itertools.pairwise(times[len(before[kind]) - 1:]))
                  for kind, times in self.times().items()}
        say(f"STALL {max(stalls['slots'], stalls['log']):.1f} s for open files, {stalls['files']:.1f} s for new ones: {what}")
        told = self.site.hosts.run("a", TRY_LOCK.format("/mnt/cairn") + " || true")
        check("BlockingIOError" in told, f"the client still has its lock on Cairn: {told}")

    def verify(self) -> None:
        """Reads through a mount of Cairn."""
        times, run = self.times(), self.site.hosts.run
        count = len(times["log"])
        check(run("a", f"head -c {count * len(block_of(0))} /mnt/cairn/files/log").encode()
              == b"".join(map(block_of, range(count))), "each acknowledged block is there")
        count = len(times["files"])
        check(run("a", f"cd /mnt/cairn/files && cat $(seq -f file%g 0 {count - 1})") == "".join(map(str, range(count))),
              "each closed file is there")
        say(f"{sum(map(len, times.values()))} acknowledged writes are intact; "
            f"the client repeated {self.journal.read_text().count('repeated')} calls")


def refusals(site: Site) -> None:
    hosts = site.hosts
    hosts.run("b", "systemd-run --unit other --socket-property ListenStream=2049 true")
    check("b runs an NFS server already" in site.deploy("apply", "--yes", code=1), "another server is refused")
    hosts.run("b", "systemctl stop other.socket && systemd-run --unit firewalld --remain-after-exit true")
    check("for the NFS clients: 2049" in site.deploy("plan", code=3), "the firewall's warning names the port")
    hosts.run("b", "systemctl stop firewalld")


def failing_starts(site: Site) -> None:
    def failed_starts() -> int:
        return sum(site.hosts.run(host, "journalctl -u cairn-address-nas").count("Ganesha has ended") for host in SERVERS)

    for host in SERVERS:
        site.hosts.run(host, "ln -s /bin/false /usr/local/sbin/ganesha.nfsd")
    site.hosts.run(holder(site.hosts, IP), "systemctl restart cairn-address-nas")
    eventually(lambda: failed_starts() >= 8, "each host fails several times", 120)
    keys = json.loads(site.hosts.run("a", "cairn key ls --json"))
    check(len(keys) <= 5, f"beside the cluster's key and that of the first server, each host has used one: {keys}")
    for host in SERVERS:
        site.hosts.run(host, "rm /usr/local/sbin/ganesha.nfsd")
    settle(site)


def missing_export(site: Site) -> None:
    """access() then uses the new directory."""
    first = holder(site.hosts, IP)
    site.hosts.run("a", "rmdir /mnt/cairn/projects/safe")
    eventually(lambda: "but cannot serve /projects/safe" in site.deploy("plan"), "a deleted export is reported")
    check(holder(site.hosts, IP) == first, "the other export stays in service")
    check("but cannot serve /projects/safe" in site.deploy("restart", first, "--yes"), "the next holder starts without it")
    site.hosts.run("a", "mkdir /mnt/cairn/projects/safe")
    settle(site)


def access(site: Site, writer: Guest, reader: Guest) -> None:
    site.hosts.run("a", "chmod 777 /mnt/cairn/projects/safe")
    for guest in (writer, reader):
        guest.run(f"mkdir /mnt/safe /mnt/files /mnt/more; mount -nt nfs4 {IP}:/safe /mnt/safe")
    check(writer.run("touch /mnt/safe/mine; stat -c%u:%g /mnt/safe/mine") == "65534:65534\n", "root is squashed")
    check("Read-only" in reader.attempt("ls /mnt/safe/mine; touch /mnt/safe/other")[1], "the other clients only read")
    check(writer.attempt(f"mount -nt nfs4 -o noresvport,nosharecache,vers=4.1 {IP}:/safe /mnt/more")[0] != 0,
          "an unprivileged port is refused")
    for guest in (writer, reader):
        guest.run(f"mount -nt nfs4 {IP}:/files /mnt/files")
    say("SPEED " + writer.run("dd if=/dev/zero of=/mnt/files/large bs=1M count=100 conv=fsync; rm /mnt/files/large").split("\n")[2])
    commits = writer.run("awk '$1 == \"COMMIT:\" { print $2 }' /proc/self/mountstats").split()
    check(set(commits) == {"0"}, f"the server makes each write durable, so the client needs no COMMIT: {commits}")


def planned(site: Site, load: Load, writer: Guest, reader: Guest) -> None:
    hosts = site.hosts
    site.text += MORE
    hosts.run("a", "ln -s /etc /mnt/cairn/more")
    check("leads through a symbolic link" in site.deploy("apply", "--yes", code=1), "a link is not exported")
    check(not hosts.path("a", "etc/data").exists(), "no directory is created behind the link")
    hosts.run("a", "rm /mnt/cairn/more")
    with load.measured("an export is added"):
        site.deploy("apply", "--yes")
    writer.run(f"mount -nt nfs4 {IP}:/more /mnt/more")
    check(reader.attempt(f"mount -nt nfs4 {IP}:/more /mnt/more")[0] != 0, "a client that is not listed is refused")
    check("BlockingIOError" in reader.attempt(TRY_LOCK.format("/mnt"))[1], "the lock holds against another client")
    reader.run("umount -n /mnt/files /mnt/safe")
    with load.measured("four moves that the client does not see"):
        port = ["ip", "-n", hosts.machines.ns("switch"), "link", "set", "tap50"]
        sh([*port, "nomaster"])
        for _ in range(4):
            hosts.run(holder(hosts, IP), "systemctl restart cairn-address-nas")
            eventually(lambda: any("StatusText=holds the address\n" in hosts.run(host, "systemctl show cairn-address-nas")
                                   for host in SERVERS), "another host serves")
        sh([*port, "master", "bridge"])
    with load.measured("cairn-deploy reboot"):
        site.deploy("reboot", holder(hosts, IP), "--yes")
    with load.measured("an upgrade of all hosts"):
        make_packages(hosts.root / "packages", "second")
        check(site.deploy("apply", "--yes").count("away first") == 2, "the address moves once")


def failures(site: Site, load: Load, server: str) -> None:
    hosts = site.hosts

    def moves_from(host: str) -> None:
        eventually(lambda: set(holders(hosts, IP)) - {host}, "another host takes the address", 60)
        load.goes_on()

    for what, command in ((f"{server} is killed", f"kill -KILL $(pgrep -x {server})"),
                          (f"{server} hangs", f"kill -STOP $(pgrep -x {server})"),
                          ("its mount is killed", f"kill -KILL {MOUNT_PROCESS}"),
                          ("its mount hangs", f"kill -STOP {MOUNT_PROCESS}"),
                          ("all its processes are killed",
                           "for s in STOP KILL; do systemctl kill -s $s cairn-address-nas; done")):
        with load.measured(what):
            first = holder(hosts, IP)
            hosts.run(first, command)
            eventually(lambda: holders(hosts, IP) != [first], "the address leaves", 60)
    with load.measured("the holder loses its power"):
        first = holder(hosts, IP)
        lose_power(hosts, first, IP)
        moves_from(first)
        regain_power(hosts, first)
    for what, paused in (("the holder is cut off, and returns", False), ("the holder is paused, and returns", True)):
        with load.measured(what):
            first = holder(hosts, IP)
            freeze(hosts, first, paused)
            time.sleep(0.5)  # a paused server receives writes in this time, and finds them when it wakes up
            plug(hosts, first, False)
            moves_from(first)
            names = valid_keys(site, SERVERS.replace(first, "")[0])
            check(not any(name.startswith(f"nfs.nas.{first}.") for name in names), "the old server is fenced")
            second, = set(holders(hosts, IP)) - {first}
            plug(hosts, first, True)
            freeze(hosts, first, False)
        check(not paused or holder(hosts, IP) == second, "a holder that wakes up does not displace its successor")


def valid_keys(site: Site, host: str) -> list[str]:
    return [key["name"] for key in json.loads(site.hosts.run(host, "cairn key ls --json")) if not key["revoked"]]


def removal(site: Site) -> None:
    site.text = site.text[:site.text.index("[addresses")]
    site.deploy("apply", "--yes")
    site.deploy("plan")
    check(not holders(site.hosts, IP) and valid_keys(site, "a") == ["(cluster)"], "the address and its keys are gone")
    for host in SERVERS:
        check(not site.hosts.run(host, "ls /etc/cairn/addresses; pgrep -x 'ganesha.nfsd|smbd' || true"), "no server is left")


def main() -> None:
    need("keepalived", "ganesha.nfsd", "linux.uml", "modprobe", "mount.nfs4")
    hosts = AddressHosts("deploy-nfs", list(SERVERS))
    make_packages(hosts.root / "packages", "first")
    writer, reader = (Guest(hosts.root, hosts.machines.ns("switch"), number) for number in (50, 51))
    site = Site(hosts, FILE)
    refusals(site)
    site.deploy("apply", "--yes")
    failing_starts(site)
    missing_export(site)
    access(site, writer, reader)
    load = Load(site, writer)
    planned(site, load, writer, reader)
    with load.measured("the cluster stops and starts"):  # a host that loses its power still counts as a client
        site.deploy("stop", "--yes")
        site.deploy("apply", "--yes")
    failures(site, load, "ganesha.nfsd")
    load.verify()
    removal(site)
    say("ok")


if __name__ == "__main__":
    main()
