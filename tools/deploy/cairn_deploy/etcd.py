"""The etcd that holds the record of a group of metadata servers: one member beside each server and on each witness.

It starts with one member and grows by one at a time. So a first setup, an added host and a replaced host take one path.
"""
import ipaddress
import json
import secrets
from collections.abc import Iterator
from functools import partial
from typing import Any

from .cluster import Cluster
from .host import KEY, Done, Host
from .packages import Packages
from .service import Service
from .steps import Failure, Step, wait_while

UNIT = "cairn-etcd.service"
# These paths and the client port are also in the unit file.
SETTINGS = "/etc/cairn/etcd/settings"
CA, CA_KEY = "/etc/cairn/etcd/ca.pem", "/etc/cairn/etcd/ca.key"
CERTIFICATE, PRIVATE_KEY = "/etc/cairn/etcd/member.pem", "/etc/cairn/etcd/member.key"
JOIN = "/run/cairn-etcd.join"
DATA = "/var/lib/cairn/etcd/member"
ADDRESS = "127.0.0.1:7702"
URL = "https://" + ADDRESS
PEER_PORT = 7703
MDS_CONF = "/etc/cairn/mds.conf"

MDS_SETTINGS = {"etcd": URL, "etcd_ca": CA, "etcd_cert": CERTIFICATE, "etcd_key": PRIVATE_KEY}
NEW_KEY = ("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256")
LIFETIME = ("-days", "36500")
EXTENSIONS = "/run/cairn-deploy.extensions"


def peer_url(host: Host) -> str:
    return "https://" + host.spec.endpoint(PEER_PORT)


def control(host: Host, *words: str) -> Done:
    is_portable = "cairn-etcdctl" in (host.call("entries", "/usr/libexec") or [])
    program = "/usr/libexec/cairn-etcdctl" if is_portable else "etcdctl"
    done = host.attempt(program, "--endpoints", URL, "--cacert", CA, "--cert", CERTIFICATE, "--key", PRIVATE_KEY,
                        "--dial-timeout=1s", "--command-timeout=2s", *words)
    # Its other lines are a log in JSON.
    return done._replace(errors=f"etcd on {host.name}: " + done.errors.strip().rpartition("\n")[2])


def release_of(host: Host) -> list[int]:
    """The major and minor version of the installed etcd."""
    done = control(host, "version")
    if done.code:
        raise Failure(done.complaint)
    return [int(number) for number in done.output.split()[2].split(".")[:2]]


def list_members(host: Host) -> Done:
    """Needs no majority, unlike `etcdctl member list` of etcd 3.5."""
    return Done(*host.call("post", ADDRESS, "/v3/cluster/member/list", CA, CERTIFICATE, PRIVATE_KEY))


def unhealthy(host: Host) -> str:
    complaint = control(host, "endpoint", "health").complaint
    return complaint and f"{complaint}; is port {PEER_PORT} open between the hosts, and do their clocks agree?"


def check_no_foreign_witness(hosts: list[Host]) -> None:
    """A witness has no cluster key. Only its etcd's authority shows which cluster it belongs to."""
    servers = [host for host in hosts if MDS_CONF in host.files or ("mds" in host.spec.roles and KEY in host.files)]
    authorities = {host.files.get(CA) for host in servers}
    for host in hosts:
        if CA in host.files and host.files[CA] not in authorities and has_data(host):
            raise Failure(f"{host.name} is the witness of metadata servers that are not in this file; choose another host. "
                          f"If those servers are lost, run on {host.name}: systemctl stop {UNIT} && rm -r {DATA}")


def has_data(host: Host) -> bool:
    return SETTINGS in host.files and bool(host.call("entries", DATA + "/wal"))


class Etcd:
    def __init__(self, cluster: Cluster) -> None:
        self.hosts = cluster.hosts
        self.services = [self.service_on(host) for host in cluster.etcd_hosts]
        wanted = [service.host for service in self.services]
        check_no_foreign_witness(cluster.hosts)
        self.present = list(filter(has_data, cluster.hosts))
        self.retired = [host for host in cluster.hosts if SETTINGS in host.files and host not in wanted]
        self.retired_services = [Service(host, UNIT) for host in self.retired]
        # Changes of the membership go through this host.
        self.anchor = max(wanted, key=lambda host: host in self.present, default=cluster.admin)
        # A setup that failed half-way may have left etcd without a majority. While it is unused, it can begin anew.
        if not any(host.settings(MDS_CONF, "mds").get("etcd") == URL for host in cluster.hosts):
            self.present = []
        if self.present and (self.anchor not in self.present or not wanted):
            raise Failure("no member of the group's etcd would stay; keep the role mds on one of these hosts: "
                          + ", ".join(host.name for host in self.present))

    @staticmethod
    def service_on(host: Host) -> Service:
        advertised = f"ETCD_INITIAL_ADVERTISE_PEER_URLS={peer_url(host)}\n"
        listened = f"ETCD_LISTEN_PEER_URLS=https://{host.spec.listen(PEER_PORT)}\n"
        return Service(host, UNIT, "etcd-server", {SETTINGS: f"ETCD_NAME={host.name}\n{advertised}{listened}"})

    def members(self) -> dict[str, Any]:
        """By peer URL. A member that has never started has no name. Needs no majority while the anchor runs."""
        done = list_members(self.anchor)
        if done.code:
            raise Failure(f"etcd on {self.anchor.name}: {done.complaint}; if most of its members are lost, see cairn-deploy(8)")
        return {member["peerURLs"][0]: member for member in json.loads(done.output)["members"]}

    # etcd refuses a change of its membership until its members have been connected for five seconds.
    def add_member(self, host: Host) -> None:
        wait_while(lambda: "" if peer_url(host) in self.members() else
                   control(self.anchor, "member", "add", host.name, "--peer-urls", peer_url(host)).complaint)

    def remove_member(self, url: str) -> None:
        def refusal() -> str:
            member = self.members().get(url)
            return control(self.anchor, "member", "remove", f"{int(member['ID']):x}").complaint if member else ""
        wait_while(refusal)

    def lost_among(self, members: dict[str, Any]) -> list[str]:
        return sorted(members.keys() - {peer_url(host) for host in self.hosts})

    def remove_lost(self) -> None:
        wait_while(partial(unhealthy, self.anchor))
        for url in self.lost_among(self.members()):
            self.remove_member(url)

    def certify(self, host: Host) -> None:
        """Each member has the authority's key, so any of them can be lost."""
        if host is not self.anchor:
            host.write(CA_KEY, self.anchor.read(CA_KEY), 0o600)
            host.write(CA, self.anchor.read(CA))
        elif CA not in host.files:
            host.write(CA_KEY, host.run(*NEW_KEY), 0o600)
            host.write(CA, host.run("openssl", "req", "-x509", *LIFETIME, "-key", CA_KEY, "-subj", "/O=cairn/CN=etcd authority"))
        try:
            name = f"IP:{ipaddress.ip_address(host.spec.address)}"
        except ValueError:
            name = f"DNS:{host.spec.address}"
        host.write(PRIVATE_KEY, host.run(*NEW_KEY), 0o640, "cairn")
        # Two commands, because `openssl req` has no option -CA before OpenSSL 3.
        request = host.run("openssl", "req", "-new", "-key", PRIVATE_KEY, "-subj", "/O=cairn")
        host.write(EXTENSIONS, f"basicConstraints=CA:FALSE\nsubjectAltName=IP:127.0.0.1,{name}\n")
        host.write(CERTIFICATE, host.run("openssl", "x509", "-req", *LIFETIME, "-CA", CA, "-CAkey", CA_KEY,
                                         "-set_serial", str(secrets.randbits(128)), "-extfile", EXTENSIONS, given=request))
        host.call("remove", EXTENSIONS)

    def join(self, service: Service) -> None:
        host = service.host
        if release_of(host) < release_of(self.anchor):  # it would count as a voter, and never start
            raise Failure(f"{host.name} has an older etcd than {self.anchor.name}, so it cannot join; "
                          "use packages from the same Debian release")
        for other in self.services if host is self.anchor else [service]:
            other.stop()
            other.host.run("rm", "-rf", DATA)
        self.certify(host)
        names = {peer_url(host): host.name}
        if host is not self.anchor:
            if "name" in self.members().get(peer_url(host), {}):  # it has lost its data, and so its votes
                self.remove_member(peer_url(host))
            self.add_member(host)
            names = {url: f"{int(member['ID']):x}" for url, member in self.members().items()} | names
        host.write(JOIN, f"ETCD_INITIAL_CLUSTER={','.join(f'{name}={url}' for url, name in names.items())}\n"
                         f"ETCD_INITIAL_CLUSTER_STATE={'new' if host is self.anchor else 'existing'}\n")
        service.start(partial(unhealthy, host))
        host.call("remove", JOIN)

    def wait_healthy(self) -> None:
        for service in self.services:
            wait_while(partial(unhealthy, service.host))

    def restart(self, service: Service) -> None:
        self.wait_healthy()
        service.start()
        self.wait_healthy()

    def steps(self, packages: Packages) -> Iterator[Step]:
        if not self.services:
            return
        running = [s.host for s in self.services if s.host in self.present and s.runs()]
        answering = [host for host in running if list_members(host).code == 0]
        self.anchor = answering[0] if answering else self.anchor
        listed = self.members() if answering else {}
        if listed and peer_url(self.anchor) not in listed:
            raise Failure(f"etcd on {self.anchor.name} is not a member as {peer_url(self.anchor)}; restore the host's address")
        # A host that returns after its removal has data, but is no member.
        members = [s for s in self.services if s.host in self.present and (not listed or peer_url(s.host) in listed)]
        if not running:
            yield from (s.revival_step("etcd") for s in self.retired_services if s.host in self.present and not s.runs())
        for service in members:
            if service.host not in running:
                yield service.start_step("start etcd", service.start)
        # etcd adds no member while another is down. A stopped etcd cannot tell the plan whether one is.
        if self.lost_among(listed) or (not listed and 0 < len(members) < len(self.services)):
            yield Step("cluster", "remove the members of etcd that are not in the file", self.remove_lost,
                       self.lost_among(listed))
        for service in sorted(self.services, key=lambda s: (s.host is not self.anchor, peer_url(s.host) not in listed)):
            if service not in members:
                yield service.step("set up etcd", partial(self.join, service))
        for service in members:
            if service.host in running and (reason := service.restart_reason(packages.names(service.host))):
                yield service.step(f"restart etcd ({reason})", partial(self.restart, service))

    def retire(self, host: Host) -> None:
        if self.services:
            self.remove_member(peer_url(host))
        Service(host, UNIT).stop()
        host.run("rm", "-rf", DATA)
        Service(host, UNIT).remove(JOIN, CA, CA_KEY, CERTIFICATE, PRIVATE_KEY, SETTINGS)

    def removals(self) -> Iterator[Step]:
        for host in self.retired:
            yield Step(host.name, "remove etcd", partial(self.retire, host))
