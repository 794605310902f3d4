#!/usr/bin/env python3
"""An S3 client and a browser use floating addresses while their holder restarts, fails and leaves the file.

This takes minutes and needs keepalived and nftables, so tools/check leaves it out.
Run it like a test: test/system/deploy_addresses.py build
"""
# mypy: allow-untyped-calls
import contextlib
import itertools
import subprocess
import threading
import time
from collections.abc import Iterator

from booted_hosts import PACKAGES, BootedHosts, make_packages, put
from deploy_faults import SERVERS, AddressHosts, freeze, holder, holders, lose_power, plug, regain_power, settle
from harness import check, eventually, need, say, sh
from test_deploy import SETTINGS, Site

IP, WEB_IP, SECRET = "192.0.2.100", "192.0.2.101", "0123456789abcdef"
S3 = f'[addresses.s3]\naddress = "{IP}/24"\nhosts = ["a", "b"]\nservices = ["gateway"]\n'
WEB = f'[addresses.page]\naddress = "{WEB_IP}/24"\nhosts = ["a", "b"]\nservices = ["web"]\n'
FILE = SETTINGS + """\
[gateway]
s3_root = "/s3"
s3_listen = "0.0.0.0:7712"
s3_keys = { copy = "s3-keys" }
s3_certificate = { copy = "s3.crt" }
s3_private_key = { copy = "s3.key" }
""" + "".join(f'[hosts.{host}]\nroles = ["mds", "gateway", "web"]\ndisks = [{{ data = "/srv/osd" }}]\n' for host in SERVERS)


class Load(threading.Thread):
    """Stores one object after the other. Like an SDK, it repeats a request that has failed."""

    def __init__(self, hosts: BootedHosts) -> None:
        super().__init__(daemon=True)
        self.curl = [*hosts.machines.on("admin"), "curl", "-sf", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3",
                     "-u", f"admin:{SECRET}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                     "--cacert", str(hosts.root / "s3.crt")]
        self.bucket = f"https://{IP}:7712/bucket"
        self.times: list[float] = []
        self.ending = False
        sh([*self.curl, "-X", "PUT", self.bucket])

    def run(self) -> None:
        while not self.ending:
            n = len(self.times)
            if subprocess.run([*self.curl, "-m1", "-X", "PUT", "-d", f"{n},", f"{self.bucket}/{n}"], check=False).returncode == 0:
                self.times.append(time.monotonic())
            time.sleep(0.1)  # limits the load

    def goes_on(self) -> None:
        count = len(self.times)
        eventually(lambda: len(self.times) > count + 5, "the client goes on", 60)

    @contextlib.contextmanager
    def measured(self, what: str) -> Iterator[None]:
        self.goes_on()
        first = len(self.times) - 1
        yield
        self.goes_on()
        stall = max(b - a for a, b in itertools.pairwise(self.times[first:]))
        say(f"STALL {stall:.1f} s: {what}")
        check(stall < 25, "the client does not wait for its ARP cache to expire")

    def verify(self) -> None:
        self.ending = True
        self.join()
        count = len(self.times)
        check(sh([*self.curl, f"{self.bucket}/[0-{count - 1}]"]) == "".join(f"{n}," for n in range(count)),
              "all acknowledged objects are there")


def refusals(site: Site) -> None:
    hosts = site.hosts
    site.refuses(IP, hosts.machines.address("c"), "is an address of c")
    site.refuses(IP, hosts.machines.address("admin"), "the machine with the MAC address 02:00:00:00:01:01")
    site.refuses(f"{IP}/24", f"{IP}/25", "a has no address in 192.0.2.0/25")
    site.refuses("0.0.0.0:7712", "127.0.0.1:7712", "does not listen on all addresses")
    site.refuses('["gateway"]', '["web"]', "put --listen")
    put(hosts.path("b", "etc/keepalived/keepalived.conf"), "vrrp_instance mine {}\n")
    site.deploy("plan", code=3)  # the unit is disabled, as on RHEL
    hosts.run("b", "systemctl enable keepalived")
    check("b has its own /etc/keepalived" in site.deploy("apply", "--yes", code=1), "another keepalived is refused")
    hosts.path("b", "etc/keepalived/keepalived.conf").unlink()
    hosts.run("b", "systemd-run --unit firewalld --remain-after-exit true")
    check("IP protocol 112 (VRRP), for a only" in site.deploy("plan", code=3), "the firewall's warning names VRRP")
    hosts.run("b", "systemctl stop firewalld")


def blocked_vrrp(site: Site) -> None:
    nft = [*site.hosts.machines.on("b"), "nft"]
    sh([*nft, "add table ip wall; add chain ip wall in { type filter hook input priority 0; }; "
              "add rule ip wall in ip protocol 112 drop"])
    check("let VRRP (IP protocol 112) pass" in site.deploy("apply", "--yes", code=1), "two holders are noticed")
    check(holders(site.hosts, IP) == ["a"], "one of them has given up")
    sh([*nft, "delete table ip wall"])


def apply_with_stopped_standbys(site: Site) -> None:
    for host in set(SERVERS) - {holder(site.hosts, IP)}:
        site.hosts.run(host, "systemctl stop cairn-address-s3")
    check("no other host stands by" not in site.deploy("apply", "--yes"), "the standbys start before the holder leaves")


def planned(site: Site, load: Load) -> None:
    hosts = site.hosts
    with load.measured("a third host is added"):
        site.change('hosts = ["a", "b"]', 'hosts = ["a", "b", "c"]')
        site.deploy("apply", "--yes")
    with load.measured("all gateways restart"):
        site.change("[gateway]", '[gateway]\nmetrics_listen = "127.0.0.1:7710"')
        check(site.deploy("apply", "--yes").count("away first") == 6, "each host moves the address in one step")
    with load.measured("all gateways restart after an interrupted run"):
        site.change("127.0.0.1:7710", "127.0.0.1:7709")
        apply_with_stopped_standbys(site)
    with load.measured("cairn-deploy reboot"):
        first = holder(hosts, IP)
        site.deploy("reboot", first, "--yes")
        check(holder(hosts, IP) != first, "the address does not return")
    settle(site)


def failures(site: Site, load: Load) -> None:
    hosts = site.hosts

    def moves_from(host: str) -> None:
        eventually(lambda: set(holders(hosts, IP)) - {host}, "another host takes the address")
        load.goes_on()

    for what, command in (("the gateway hangs", "systemctl kill -s STOP cairn-gateway"),
                          ("keepalived is killed", "for s in STOP KILL; do systemctl kill -s $s cairn-address-s3; done")):
        with load.measured(what):
            first = holder(hosts, IP)
            hosts.run(first, command)
            eventually(lambda: first not in holders(hosts, IP), "the address leaves")
            load.goes_on()
        hosts.run(first, "systemctl kill -s CONT cairn-gateway")
        settle(site)
    with load.measured("the holder loses its power"):
        first = holder(hosts, IP)
        lose_power(hosts, first, IP)
        moves_from(first)
    regain_power(hosts, first)
    settle(site)
    for what, frozen in (("the holder is cut off, and returns", False), ("the holder is paused, and returns", True)):
        with load.measured(what):
            first = holder(hosts, IP)
            freeze(hosts, first, frozen)
            plug(hosts, first, False)
            moves_from(first)
            plug(hosts, first, True)
            freeze(hosts, first, False)
            settle(site)


def web_page(site: Site) -> None:
    hosts = site.hosts
    for host in "ab":
        hosts.run(host, "openssl req -x509 -newkey ed25519 -nodes -subj /CN=web -out /srv/crt -keyout /srv/key && chmod a+r /srv/key")
        put(hosts.path(host, "etc/default/cairn-web"), 'OPTIONS="--listen 0.0.0.0:7780 --token /var/lib/cairn-web/token '
                                                       '--certificate /srv/crt --private-key /srv/key"\n')
        hosts.run(host, "systemctl restart cairn-web")
    site.text += WEB
    site.deploy("apply", "--yes")
    hosts.run(holder(hosts, WEB_IP), "systemctl stop cairn-web")
    eventually(lambda: holders(hosts, WEB_IP) == ["b"], "the page's address moves")
    check(hosts.run("c", f"curl -ksS https://{WEB_IP}:7780/health").strip() == "ok", "the page answers there")
    site.deploy("apply", "--yes")


def removal(site: Site) -> None:
    hosts = site.hosts
    site.change(WEB_IP, "192.0.2.102")
    site.deploy("apply", "--yes")
    check(not holders(hosts, WEB_IP) and bool(holder(hosts, "192.0.2.102")), "a changed address replaces the old one")
    site.deploy("stop", "--yes")
    check(not holders(hosts, IP), "a stopped cluster has no address")
    site.deploy("apply", "--yes")
    check(bool(holder(hosts, IP)), "it starts with the cluster")
    site.text = site.text[:site.text.index("[addresses")]
    site.deploy("apply", "--yes")
    site.deploy("plan")
    check(not holders(hosts, IP), "a removed address is gone")
    for host in SERVERS:
        check(not hosts.run(host, "find /etc /run /var/lib/cairn-deploy -path '*cairn*address*' ! -name addresses ! -type l"),
              "no file is left")


def main() -> None:
    need("keepalived", "nft")
    hosts = AddressHosts("deploy-addresses", list(SERVERS))
    make_packages(hosts.root / "packages", "first", (*PACKAGES, "cairn-gateway"))
    put(hosts.root / "s3-keys", f"[default]\naws_access_key_id = admin\naws_secret_access_key = {SECRET}\n")
    sh(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=s3", "-out", "s3.crt", "-keyout", "s3.key",
        "-addext", f"subjectAltName=IP:{IP}"], cwd=hosts.root)
    site = Site(hosts, FILE + S3)
    refusals(site)
    blocked_vrrp(site)
    check(f"s3 ({IP}) is on a\n" in site.deploy("apply", "--yes"), "the report names the holder")
    load = Load(hosts)
    load.start()
    planned(site, load)
    failures(site, load)
    with load.measured("the holder leaves the list"):
        site.change('hosts = ["a", "b", "c"]', f"hosts = {sorted(set(SERVERS) - {holder(hosts, IP)})}")
        apply_with_stopped_standbys(site)
    load.verify()
    web_page(site)
    removal(site)
    say("ok")


if __name__ == "__main__":
    main()
