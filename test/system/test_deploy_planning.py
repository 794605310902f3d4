#!/usr/bin/env python3
"""cairn-deploy refuses wrong floating addresses, exports and shares, and orders its steps. The hosts are imitated."""
# mypy: allow-untyped-calls
import json
import pathlib
import sys
import tempfile
import types
from typing import Any, cast
from unittest import mock

from harness import check, say

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools/deploy"))

from cairn_deploy import etcd, metadata, power, spec  # noqa: E402
from cairn_deploy.addresses import Addresses  # noqa: E402
from cairn_deploy.clients import Clients  # noqa: E402
from cairn_deploy.disks import Disk  # noqa: E402
from cairn_deploy.holder import FAILED, HOLDS, LISTENS, STANDS_BY, UNHEALTHY  # noqa: E402
from cairn_deploy.host import KEY, NOTES, WEB_KEY, WEB_OPTIONS, Done, Host  # noqa: E402
from cairn_deploy.md4 import md4  # noqa: E402
from cairn_deploy.plan import client_side_steps  # noqa: E402
from cairn_deploy.service import HEADER, Service  # noqa: E402
from cairn_deploy.steps import Failure, Step  # noqa: E402
from cairn_deploy.web import Web  # noqa: E402

CLUSTER = '[gateway]\ns3_listen = "0.0.0.0:7712"\n' + "".join(f'[hosts.{name}]\nroles = ["mds", "gateway"]\n' for name in "abc")
S3 = '[addresses.s3]\naddress = "192.0.2.100/24"\nhosts = ["a", "b"]\nservices = ["gateway"]\n'
WITH_WEB = (CLUSTER + S3).replace('"gateway"]', '"gateway", "web"]')
EXPORT = '[exports.files]\naddress = "s3"\nclients = ["192.0.2.0/24"]\n'
SECRETS = tempfile.TemporaryDirectory()
PASSWORD = pathlib.Path(SECRETS.name, "password")
SHARE = f"""\
[smb_groups]
staff = 2000
empty = 2001
[smb_users]
ann = {{ uid = 1001, groups = ["staff"], password = {{ copy = "{PASSWORD}" }} }}
bob = {{ uid = 1002, password = {{ copy = "{PASSWORD}" }} }}
[shares.docs]
address = "s3"
users = ["@staff"]
"""


class ImitatedHost(Host):
    """A unit runs if it has a status."""

    def __init__(self, name: str, number: int) -> None:
        self.name, self.restart_requested = name, False
        self.files = {WEB_OPTIONS: "OPTIONS=--listen 0.0.0.0:7780"}
        self.own = f"192.0.2.{number}"
        self.statuses: dict[str, str] = {}
        self.unit_file_state = "enabled"

    def attempt(self, *words: str, given: str = "") -> Done:
        if words[0] == "ip":
            floating = ["192.0.2.100"] if HOLDS in self.statuses.values() else []
            entries = [{"local": ip, "prefixlen": 24} for ip in (*floating, self.own)]
            return Done(0, json.dumps([{"ifname": "eth0", "addr_info": entries}]), "")
        if words[:2] == ("systemctl", "show"):
            status = self.statuses.get(words[-1])
            return Done(0, f"ActiveState={'active' if status else 'inactive'}\nStatusText={status}\n"
                           f"UnitFileState={self.unit_file_state}\nInvocationID=1\nNeedDaemonReload=no\n", "")
        return Done(0, "", "")

    def call(self, name: str, *arguments: object) -> Any:
        return {"read": self.files, "outdated_units": [], "arp_owner": "", "entries": ["member"]}[name]


class Site:
    """The hosts match `text`, and a holds its addresses."""

    def __init__(self, text: str) -> None:
        self.hosts = [ImitatedHost(name, number) for number, name in enumerate("abc", 1)]
        clients, web, addresses = self.parts(text)
        for service in web.services:
            service.host.files[WEB_KEY] = "key"
        for service in clients.daemons + web.services + addresses.services:
            host = cast(ImitatedHost, service.host)
            host.files |= service.contents()
            host.statuses[service.unit] = HOLDS if host.name == "a" and service in addresses.services else STANDS_BY

    def parts(self, text: str) -> tuple[Clients, Web, Addresses]:
        wanted = spec.parse(text.encode(), "/")
        for host, table in zip(self.hosts, wanted.hosts):
            host.spec = table
        cluster: Any = types.SimpleNamespace(spec=wanted, hosts=self.hosts)
        clients = Clients(cluster)
        addresses = Addresses(cluster, clients.daemons)
        addresses.read_passwords()
        return clients, Web(cluster, set()), addresses

    def steps(self, text: str) -> list[Step]:
        clients, web, addresses = self.parts(text)
        addresses.check()
        packages: Any = types.SimpleNamespace(names=lambda host: [])
        return client_side_steps(clients, web, addresses, packages)

    def plan(self, text: str) -> list[str]:
        return [f"{step.where} {step.text.split()[0]}{' moving' if 'away first' in step.text else ''}"
                for step in self.steps(text)]

    def plans(self, text: str, *steps: str) -> None:
        check(self.plan(text) == list(steps), f"{steps} is planned, not {self.plan(text)}")

    def refuses(self, text: str, words: str) -> None:
        told = "nothing"
        try:
            self.plan(text)
        except Failure as failure:
            told = str(failure)
        check(words in told and "SECRET" not in told, f"the refusal says {words!r}, not {told!r}")


def wrong_addresses() -> None:
    site = Site(CLUSTER)
    for old, new, words in [
            ("192.0.2.100/24", "2001:db8::1/64", "need IPv4"), ("/24", "", "with the prefix"), ("/24", "/33", "with the prefix"),
            (".100/", ".255/", "no host can have"), ("/24", "/32", "no host can have"), (".100/", ".3/", "an address of c"),
            ("/24", "/25", "a has no address in 192.0.2.0/25"), ("192.0.2", "198.51.100", "only 192.0.2.1/24"),
            ('"a", "b"', '"a"', "2 to 9 hosts"), ('"a", "b"', '"a", "a"', "each once"), ('"a", "b"', '"a", "e"', "'e' is unknown"),
            ('"a", "b"', '"a", {}', "is unknown"), ("hosts =", "host =", "did you mean 'hosts'"), (".s3]", ".S3]", "small letters"),
            ('["gateway"]', "[]", "nothing is served"), ('["gateway"]', '["web"]', "a lacks the role web"),
            ('["gateway"]', '["s3"]', "use gateway, web"), ("services", "router_id = true\nservices", "from 1 to 255"),
            ("0.0.0.0:", "127.0.0.1:", "does not listen on all"), ("[gateway]", '[gateway]\nmetrics_listen = ""', "cannot be checked"),
            ("[hosts.c]", '[hosts.c]\naddress = "192.0.2.100"', "is the address of c")]:
        site.refuses((CLUSTER + S3).replace(old, new), words)
    second = S3.replace("s3", "other")
    site.refuses(CLUSTER + S3 + second, "are both 192.0.2.100")
    site.refuses(CLUSTER + S3 + second.replace("192.0.2", "198.51.100"), "both have the VRRP id 100")
    site.hosts[1].files["/etc/keepalived/keepalived.conf"] = "vrrp_instance mine {}\n"
    site.refuses(CLUSTER + S3, "b has its own /etc/keepalived")
    site.plans(CLUSTER)


def order_of_steps() -> None:
    Site(CLUSTER).plans(CLUSTER + S3, "a set", "b set")
    site = Site(CLUSTER + S3)
    site.plans(CLUSTER + S3)
    site.plans(CLUSTER, "b remove", "a remove")
    site.plans(CLUSTER + S3.replace('"a", "b"', '"c", "a", "b"'), "b restart moving", "a restart moving", "c set")
    site.plans(CLUSTER + S3.replace(".100", ".101"), "b remove", "a remove", "b set", "a set")
    site.plans(CLUSTER.replace("7712", "443") + S3, "a restart moving", "b restart moving", "c restart")
    del site.hosts[1].statuses["cairn-address-s3.service"]
    site.plans(CLUSTER + S3, "b start")


def services_start_before_they_are_checked() -> None:
    restarts = ("a restart moving", "b restart moving", "c restart")
    Site(CLUSTER + S3).plans(WITH_WEB.replace("7712", "443"), "a run", "b run", "c run", *restarts)
    site = Site(CLUSTER + S3)
    del site.hosts[1].statuses["cairn-gateway.service"]
    site.plans(CLUSTER.replace("7712", "443") + S3, "b start", "a restart moving", "c restart")


def services_stop_after_their_checks_end() -> None:
    moves, stops = ("b restart moving", "a restart moving"), ("a stop", "b stop", "c stop")
    files_only = CLUSTER + S3.replace('["gateway"]', "[]") + EXPORT
    Site(CLUSTER + S3 + EXPORT).plans(files_only.replace(', "gateway"', ""), *moves, *stops)
    Site(WITH_WEB).plans(CLUSTER + S3, *moves, "a stop", "a revoke", "b stop", "b revoke", "c stop", "c revoke")
    Site(CLUSTER + S3 + EXPORT).plans(files_only.replace("[gateway]", '[gateway]\nmetrics_listen = "127.0.0.1:7710"'),
                                      "a restart moving", "b restart moving", "c restart")


def a_stopped_standby_starts_before_the_holder_leaves() -> None:
    def site(text: str) -> Site:
        interrupted = Site(text)
        del interrupted.hosts[1].statuses["cairn-address-s3.service"]
        return interrupted

    new_port = CLUSTER.replace("7712", "443") + S3
    site(CLUSTER + S3).plans(new_port, "b restart", "a restart moving", "c restart")
    check("start cairn-address-s3" in site(CLUSTER + S3).steps(new_port)[0].text, "the gateway's step starts the unit")
    site(CLUSTER + S3).plans(CLUSTER.replace("[hosts.a]", '[hosts.a]\ngateway.s3_listen = "0.0.0.0:443"') + S3,
                             "b start", "a restart moving")
    site(CLUSTER + S3).plans(CLUSTER + S3.replace('"a", "b"', '"b", "c"'), "b start", "a remove", "b restart moving", "c set")


def wrong_exports() -> None:
    site = Site(CLUSTER)
    for old, new, words in [
            ('clients = ["192.0.2.0/24"]', "", "no client may use it"), ("192.0.2.0/24", "*", "is no IPv4 address"),
            (".0/24", ".7/24", "is no IPv4 address"), ('"192.0.2.0/24"', "7", "is no IPv4 address"),
            ("192.0.2.0/24", "0.0.0.0", "to admit all machines"), ('"s3"', '"192.0.2.100"', "a table [addresses.NAME]"),
            ("clients", 'read_only_clients = ["192.0.2.0/24"]\nclients', "in both lists"),
            ("clients", 'root_squash = "no"\nclients', "true or false"), ("clients", 'path = "files"\nclients', "absolute path"),
            ("clients", 'path = "/x/../.cairn-nfs"\nclients', "holds the state"), ("files", '"a b"', "at most 64 letters")]:
        site.refuses(CLUSTER + S3 + EXPORT.replace(old, new), words)
    site.refuses(CLUSTER + S3 + EXPORT + EXPORT.replace("files", "inner") + 'path = "/files/inner"', "overlap")


def exports() -> None:
    def ganesha(text: str) -> str:
        return Site(text).hosts[0].files["/etc/cairn/addresses/s3/ganesha"]

    text = CLUSTER + S3 + EXPORT
    Site(CLUSTER + S3).plans(text, "a create", "b restart moving", "a restart moving")
    Site(text).plans(text)
    Site(text).plans(text.replace("192.0.2.0/24", "192.0.2.7"), "b restart moving", "a restart moving")
    Site(text).plans(CLUSTER + S3, "b restart moving", "a restart moving", "a remove", "b remove")
    for words in ("Squash = Root_Squash;", "PrivilegedPort = true;", "Access_Type = None;"):
        check(words in ganesha(text), f"the default is {words}")
    check("Export_Id = 26224;" in ganesha(CLUSTER + S3 + EXPORT.replace("files", "earlier") + EXPORT),
          "the id in the clients' file handles depends neither on other exports nor on the release")
    both = ganesha(text + 'read_only_clients = ["192.0.2.7"]')
    check(both.index("192.0.2.7;") < both.index("192.0.2.0/24;"), "the smaller network decides")


def failing_settings_without_a_standby() -> None:
    unit, path = "cairn-address-s3.service", "/etc/cairn/addresses/s3/ganesha"

    def run(new_status: str, other_status: str, cluster: str = CLUSTER + S3) -> tuple[str, str]:
        """Restarts the holder. Returns the failure, and the holder's status after it."""
        def attempt(*words: str, given: str = "") -> Done:
            if words[:2] in (("systemctl", "stop"), ("systemctl", "disable")):
                holder.statuses.pop(unit)
                holder.unit_file_state = "disabled" if words[1] == "disable" else "enabled"
            elif words == ("systemctl", "restart", unit):
                holder.statuses[unit] = HOLDS if written[path] == holder.files[path] else new_status
            return ImitatedHost.attempt(holder, *words)

        site = Site(CLUSTER + S3 + EXPORT)
        holder, written = site.hosts[0], dict[str, str]()
        with mock.patch.object(Clients, "start"):
            step, = (step for step in site.steps(cluster + EXPORT + "root_squash = false\n") if step.where == "a")
        site.hosts[1].statuses[unit] = other_status
        with mock.patch.multiple(holder, attempt=attempt, write=lambda path, text, *_, **__: written.update({path: text})):
            try:
                step.run()
            except Failure as failure:
                return str(failure), holder.statuses.get(unit, "stopped")
        return "", ""

    failed, unhealthy = f"{UNHEALTHY}the NFS{FAILED}", f"{UNHEALTHY}gateway: no answer"
    files_only = S3.replace('["gateway"]', "[]")
    for cluster in (CLUSTER + S3, CLUSTER + files_only, CLUSTER.replace("7712", "443") + S3):
        told, status = run(failed, unhealthy, cluster)
        check("previous settings again" in told and status == HOLDS, f"the holder gets its old settings back: {told}; {status}")
    for address in (S3, files_only):
        told, status = run(failed, unhealthy, CLUSTER.replace("[gateway]", '[gateway]\nmetrics_listen = "127.0.0.1:7710"') + address)
        check("previous settings" not in told and status == failed, f"a check of the old port does not return: {told}; {status}")
    told, status = run(HOLDS, HOLDS)
    check("both took" in told and status == "stopped", f"a second holder stays stopped: {told}; {status}")


def a_failed_removal_waits_for_the_old_holder() -> None:
    def attempt(*words: str, given: str = "") -> Done:
        if words == ("systemctl", "stop", unit):
            del holder.statuses[unit]
            standby.statuses[unit] = f"{UNHEALTHY}the NFS{FAILED}"
        elif words == ("systemctl", "start", unit):
            holder.statuses[unit] = LISTENS
        return ImitatedHost.attempt(holder, *words)

    site, unit, told = Site(CLUSTER + S3 + EXPORT), "cairn-address-s3.service", ""
    holder, standby, _ = site.hosts
    step, = (step for step in site.steps(CLUSTER + S3.replace('"a", "b"', '"b", "c"') + EXPORT) if step.text.startswith("remove"))
    with (mock.patch.object(holder, "attempt", attempt),
          mock.patch("time.sleep", side_effect=lambda _: holder.statuses.update({unit: HOLDS})) as sleep):
        try:
            step.run()
        except Failure as failure:
            told = str(failure)
    check(FAILED in told and holder.statuses[unit] == HOLDS, f"the run ends when the holder serves: {told}; {holder.statuses[unit]}")
    check(sleep.call_count == 1, "the wait does not last until its limit")


def a_new_name_costs_nfs_locks() -> None:
    def warnings(old: str, new: str) -> str:
        return "".join(Site(old).parts(new)[2].warnings())

    text = CLUSTER + S3 + EXPORT
    renamed = text.replace("addresses.s3", "addresses.nas").replace('"s3"', '"nas"')
    told = warnings(text, renamed)
    check(told.count("lose their locks") == 1 and "[addresses.s3]" in told, f"the plan warns once: {told!r}")
    for old, new in ((text, text), (CLUSTER + S3, renamed), (text, renamed.replace(".100", ".101"))):
        check(not warnings(old, new), "only a new name for the same NFS server causes the warning")


def wrong_shares() -> None:
    site, text = Site(CLUSTER), CLUSTER + S3 + SHARE
    PASSWORD.write_text("SECRET\nSECRET\n")
    site.refuses(text, "must have one line")
    PASSWORD.write_text("SECRET\n")
    for old, new, words in [
            (f'{{ copy = "{PASSWORD}" }}', '"SECRET"', "put the password into a file"), ("uid = 1002,", "", "uid must be a number"),
            ("1002", "0", "uid must be a number"), ("1002", "1001", "ann and bob both have the uid"), ("bob =", "root =", "itself"),
            ("2001", "2000", "both have the gid"), ("bob =", '"b b" =', "small letters"), ("bob =", "staff =", "a group has this"),
            ('["staff"]', '["stuff"]', "add it to [smb_groups]"), ("@staff", "staff", "did you mean '@staff'"),
            ("@staff", "@empty", "no user may use it"), ("shares.docs", "shares.Global", "special meaning"),
            ('address = "s3"', "", "a table [addresses.NAME]"), ("users = [", 'path = "/.cairn-nfs"\nusers = [', "holds the state")]:
        site.refuses(text.replace(old, new), words)
    site.refuses(text + '[shares.DOCS]\naddress = "s3"\nusers = ["bob"]', "the same name for SMB")
    site.refuses(text + S3.replace("s3", "other").replace(".100", ".101")
                 + '[shares.inner]\naddress = "other"\npath = "/docs/inner"\nusers = ["bob"]', "give them the same address")
    inner = '[shares.inner]\naddress = "s3"\npath = "/docs/inner"\n'
    site.refuses(text + inner + 'read_only_users = ["ann"]', "ann could change its files")
    site.refuses(text + 'read_only_users = ["bob"]\n' + inner + 'users = ["ann"]', "bob could read its files")
    site.parts(text + inner + 'users = ["ann", "bob"]')
    site.parts(text + inner.replace("/inner", "") + 'read_only_users = ["bob"]')


def shares() -> None:
    text, moves = CLUSTER + S3 + SHARE + 'read_only_users = ["ann", "bob"]\n', ("b restart moving", "a restart moving")
    PASSWORD.write_text("password\r\n")
    Site(CLUSTER + S3).plans(text, "a create", *moves)
    site = Site(text)
    site.plans(text)
    site.plans(CLUSTER + S3 + EXPORT.replace("files", "docs"), *moves, "a remove", "b remove")
    files = {path.rpartition("/")[2]: content for path, content in site.hosts[0].files.items()}
    check("valid users = ann bob\nwrite list = ann\n" in files["samba"], "only the members of the group write")
    check("ann:1001:" + "X" * 32 + ":8846F7EAEE8FB117AD06BDD830B7586C:" in files["smbpasswd"], "the host gets the NT hash")
    check(md4(b"1234567890" * 8).hex() == "e33b4ddc9c38f2199c3e7b164fcc0536", "a long password has the hash of RFC 1320")
    check("S-1-5-21-1130457458-1851880307-1835168098\n" in files["samba.sh"] and ":1001:64445:" in files["passwd"],
          "the ids in stored ACLs do not depend on the release")
    example = (pathlib.Path(__file__).resolve().parents[2] / "packaging/example/shares/smb.conf").read_text()
    lacking = {line for line in example.partition("[files]")[0].splitlines() if line[:1] != "#"} - set(files["samba"].split("\n"))
    check(not lacking, f"Samba has the settings of cairn-shares(7): {lacking}")
    PASSWORD.write_text("another")
    site.plans(text, *moves)
    details = [line for service in site.parts(text)[2].services for line in service.differences()]
    check(set(details) == {"/etc/cairn/addresses/s3/smbpasswd: a new secret"}, f"the plan shows no hash: {details}")


def a_new_machine_with_an_old_name() -> None:
    def matches(old: dict[str, str], new: dict[str, str]) -> list[bool]:
        return [Disk("0", old, new, Service(host, "osd")).is_listed_as(osd) for osd in osds]

    host = ImitatedHost("a", 1)
    host.hostname, host.statuses["osd"] = "s3", "runs"
    osds = [{"host": "s3", "addr": f"192.0.2.{number}:7800"} for number in (1, 2)]
    first, second = ({"host": "s3", "advertise": osd["addr"]} for osd in osds)
    check(matches(first, {}) == [True, False], "the retired disk is only the OSD of the old machine")
    check(matches({}, second) == [False, True], "the new disk is only the OSD of the new machine")
    check(matches(first, second)[0], "an OSD is found before its address changes")
    check(matches({"data": "/srv/osd"}, second)[0], "an OSD that was set up by hand is found")
    host.files[f"{NOTES}/osd"] = "1"
    check(matches(second, second)[0], "an OSD is found before it has read its new address")


def stop_and_start_with_retired_servers() -> None:
    """The file moves the role mds from b and c to d and e. Without b and c, a has no majority."""
    wanted = spec.parse("".join(f'[hosts.{name}]\nroles = {["mds"] * (name in "ade")}\n' for name in "abcde").encode(), "/")
    hosts = [ImitatedHost(name, number) for number, name in enumerate("abcde", 1)]
    for host, table in zip(hosts, wanted.hosts):
        host.spec, host.hostname = table, host.name
    for host in hosts[:3]:
        host.files = {etcd.SETTINGS: HEADER, metadata.CONF: HEADER + f'[mds]\ngroup = "main"\netcd = "{etcd.URL}"\n'
                      f'data = "/var/lib/cairn/mds"\nadvertise = "{host.name}:7700"\n'}
        host.statuses = {etcd.UNIT: "runs", metadata.UNIT: "runs"}
    stand_in: Any = types.SimpleNamespace
    members = [hosts[0], *hosts[3:]]
    cluster = stand_in(spec=wanted, hosts=hosts, admin=hosts[0], mds_hosts=members, etcd_hosts=members)
    none = stand_in(services=[], mounts=[], daemons=[], disks=[], retired=[], stops=list)
    with mock.patch.object(metadata, "check_directory"):
        plan = stand_in(cluster=cluster, metadata=metadata.Metadata(cluster), etcd=etcd.Etcd(cluster),
                        clients=none, addresses=none, notify=none, web=none, storage=none)
    stops = [f"{step.where} {step.text}" for step in power.stop_steps(plan)[1:]]
    check(stops == [f"{name} stop {unit}" for unit in (metadata.UNIT, etcd.UNIT) for name in "abc"], f"all stop: {stops}")
    for host in hosts:
        host.statuses = {}
    for part in (plan.etcd, plan.metadata):
        starts = [step.where for step in part.steps(none) if step.text.startswith("start")]
        check(starts == list("bca"), f"all start again: {starts}")


def the_witness_of_another_cluster_is_refused() -> None:
    def refusal(roles: list[str], authority: str) -> str:
        text = '[hosts.a]\nroles = ["mds"]\n[hosts.b]\nroles = ["mds"]\n'
        wanted = spec.parse(f'{text}[hosts.c]\nroles = {roles}\n[hosts.d]\nroles = {["witness"] * (not roles)}\n'.encode(), "/")
        hosts = [ImitatedHost(name, number) for number, name in enumerate("abcd", 1)]
        for host, table in zip(hosts, wanted.hosts):
            host.spec = table
        hosts[0].files = {KEY: "key", etcd.CA: authority} if authority else {}
        hosts[2].files = {etcd.SETTINGS: HEADER, etcd.CA: "first"}
        members = [host for host in hosts if host.spec in wanted.etcd_hosts]
        try:
            etcd.Etcd(cast(Any, types.SimpleNamespace(hosts=hosts, admin=hosts[0], etcd_hosts=members)))
        except Failure as failure:
            return str(failure)
        return ""

    for roles in (["witness"], ["mds"], []):
        for authority in ("", "second"):
            check("c is the witness of" in refusal(roles, authority), f"it may get the roles {roles}")
        check(not (told := refusal(roles, "first")), f"the cluster's own witness is refused: {told}")


def main() -> None:
    wrong_addresses()
    order_of_steps()
    services_start_before_they_are_checked()
    services_stop_after_their_checks_end()
    a_stopped_standby_starts_before_the_holder_leaves()
    wrong_exports()
    exports()
    failing_settings_without_a_standby()
    a_failed_removal_waits_for_the_old_holder()
    a_new_name_costs_nfs_locks()
    wrong_shares()
    shares()
    a_new_machine_with_an_old_name()
    stop_and_start_with_retired_servers()
    the_witness_of_another_cluster_is_refused()
    say("ok")


if __name__ == "__main__":
    main()
