"""The metadata servers: a single one, or a group (cairn-mds-group(7))."""
import dataclasses
import json
from collections.abc import Collection, Iterator
from functools import partial
from typing import Any

from . import etcd
from .cluster import Cluster
from .copies import copies_in
from .host import KEY, Host
from .packages import Packages
from .service import HEADER, Service, check_directory, is_managed, metrics_at, settings_file
from .spec import Settings, port_of
from .steps import Failure, Step, wait_while

UNIT = "cairn-mds.service"
CONF = "/etc/cairn/mds.conf"
# Words of the problems that mds/group reports.
NO_TAKEOVER = "etcd"
OTHER_RELEASE = "its release applies commands differently"


def old_endpoint(host: Host) -> str:
    old = host.settings(CONF, "mds")
    listen = old.get("listen", "0.0.0.0:")
    wildcard = listen.startswith(("0.0.0.0:", "[::]:"))
    return str(old.get("advertise") or (f"{host.hostname}:{port_of(old, 7700)}" if wildcard else listen))


def cannot_lead(member: Any) -> str:
    # The leader also repeats the problems of its followers, after their names.
    return "; ".join(p for p in member["problems"] if NO_TAKEOVER in p and not p.startswith("mds."))


def lagging(members: list[Any], ignored: Collection[str] = ()) -> str:
    """Why the group cannot do without the members at the `ignored` addresses; empty if it can."""
    problems = [problem for member in members for problem in member["problems"]]
    for member in members:
        # A restarted member may refuse the old leader. Only restarting the other members ends that.
        excused = any(OTHER_RELEASE in problem and member["addr"] in problem for problem in problems)
        if member["addr"] in ignored:
            continue
        if cannot_lead(member) or (not excused and (member["role"] == "down" or not member["in_sync"])):
            return "; ".join(problems) or f"the metadata server {member['addr']} is not in sync"
    if not any(member["role"] == "leader" for member in members):
        return "; ".join(["no metadata server leads", *problems])
    return ""


class Metadata:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.is_group = len(cluster.mds_hosts) > 1
        self.services = [self.service_on(host) for host in cluster.mds_hosts]
        self.retired = [host for host in cluster.hosts if CONF in host.files and host not in cluster.mds_hosts]
        self.retired_services = [Service(host, UNIT) for host in self.retired]
        filled = [host for host in cluster.mds_hosts + self.retired if self.has_data(host)]
        # Data without settings is that of a former member, unless it is the only data: then it was restored.
        self.holders = [host for host in filled if CONF in host.files] or filled
        self.check_holders()

    def settings_on(self, host: Host) -> Settings:
        spec = self.cluster.spec
        settings = {"data": "/var/lib/cairn/mds", "listen": host.spec.listen(7700), "advertise": host.spec.mds_endpoint,
                    "key": KEY, "replicas": 2 if spec.is_pair else 3, "create": False} | metrics_at(spec, host, 7701)
        if self.is_group:
            settings |= {"group": "main"} | (etcd.MDS_SETTINGS if spec.runs_etcd else {})
        return settings | host.spec.settings["mds"]

    def stored_on(self, host: Host) -> set[str]:
        """The names in the data directory; see mds/server/data_directory.h."""
        return set(host.call("entries", (self.settings_on(host) | host.settings(CONF, "mds"))["data"]) or [])

    def has_data(self, host: Host) -> bool:
        names = self.stored_on(host)
        return "making" not in names and bool(names - {"backup", "lock"})

    def service_on(self, host: Host) -> Service:
        old, new = host.settings(CONF, "mds"), self.settings_on(host)
        files = settings_file(host, CONF, "mds", new)
        if old and self.has_data(host):
            if "group" in old and "group" not in new:
                raise Failure("a group of metadata servers cannot shrink to one; "
                              "give the role mds to three hosts, or to two beside a witness")
            fixed = {"data": old.get("data"), "advertise": old_endpoint(host)}
            if "group" in old:
                fixed |= {"group": old["group"], "etcd": old.get("etcd", "http://127.0.0.1:2379")}
            for key, value in fixed.items():
                if new.get(key) != value:
                    raise Failure(f"{host.name}: mds.{key} cannot change from {value} to {new.get(key)}; "
                                  f"set {'address' if key == 'advertise' else key} in the file to match the old value")
        directory = "" if old.get("data") == new["data"] else new["data"]
        if directory:
            check_directory(host, directory)
        return Service(host, UNIT, "cairn-mds", files, directory, settings=new, copies=copies_in(CONF, new))

    def check_holders(self) -> None:
        names = ", ".join(host.name for host in self.holders)
        for host in self.retired:
            if not is_managed(host, CONF):
                raise Failure(f"{host.name} has a metadata server that was set up by hand; give the host the role mds")
        if self.holders and all(host in self.retired for host in self.holders):
            raise Failure(f"the metadata is on {names}; keep the role mds there until other hosts have it too")
        if len(self.holders) > 1 and any("group" not in host.settings(CONF, "mds") for host in self.holders):
            raise Failure(f"{names} have metadata, but are not one group; move the outdated data directories away")

    def members(self) -> list[Any]:
        return list(self.cluster.ask("mds", "ls"))

    def wait_in_sync(self, *ignored: str) -> None:
        wait_while(lambda: lagging(self.members(), [*ignored, *map(old_endpoint, self.retired)]), None)

    def start(self, service: Service) -> None:
        """Returns when the server is in sync."""
        address = service.host.spec.mds_endpoint

        def absence() -> str:
            done = self.cluster.attempt("mds", "ls", "--json")
            own = [m for m in json.loads("[]" if done.code else done.output) if m["addr"] == address and m["role"] != "down"]
            return cannot_lead(own[0]) if own else f"{address} does not answer as a member:\n{service.log()}"

        def lag() -> str:
            members = self.members()
            return lagging(members, {member["addr"] for member in members} - {address})
        was_single = "group" not in service.host.settings(CONF, "mds")
        service.start(absence, converted=lambda: was_single and "member" in self.stored_on(service.host))
        service.wait_while(lag, None)

    def create(self, service: Service) -> None:
        """Only this one start may create a filesystem."""
        files = settings_file(service.host, CONF, "mds", self.settings_on(service.host) | {"create": True})
        self.start(dataclasses.replace(service, files=files))
        service.host.write(CONF, HEADER + service.files[CONF])

    def add(self, service: Service) -> None:
        def no_record() -> str:
            leaders = [member for member in self.members() if member["role"] == "leader"]
            return cannot_lead(leaders[0]) if leaders else "no metadata server leads; see cairn-mds-group(7)"
        wait_while(no_record)
        self.start(service)

    def restart(self, service: Service) -> None:
        self.wait_in_sync(service.host.spec.mds_endpoint)
        self.start(service)

    def forget(self, address: str) -> None:
        def refusal() -> str:  # the leader must first notice that the member is down
            ids = [member["id"] for member in self.members() if member["addr"] == address]
            return self.cluster.attempt("mds", "rm", str(ids[0])).complaint if ids else ""
        wait_while(refusal)

    def listed(self) -> list[Any]:
        """The members before the first step; empty if no server answers."""
        if not self.is_group or not any(service.runs() for service in self.services):
            return []
        done = self.cluster.attempt("mds", "ls", "--json")
        return list(json.loads(done.output)) if done.code == 0 else []

    def steps(self, packages: Packages) -> Iterator[Step]:
        listed = self.listed()
        named = {host.spec.mds_endpoint for host in self.cluster.mds_hosts} | set(map(old_endpoint, self.retired))
        leaders = [member["addr"] for member in listed if member["role"] == "leader"]
        old = sorted((s for s in self.services if s.host in self.holders), key=lambda s: s.host.spec.mds_endpoint in leaders)
        if not any(service.runs() for service in old):
            yield from (service.revival_step("the metadata server") for service in self.retired_services
                        if service.host in self.holders and not service.runs())
        restarts = []
        for service in old:
            if not service.runs():
                yield service.start_step("start the metadata server", service.start)
            elif reason := service.restart_reason(packages.names(service.host)):
                pause = "" if len(old) > 1 else "; clients pause meanwhile"
                restarts.append(service.step(f"restart the metadata server ({reason}){pause}", partial(self.restart, service)))
        for member in listed:
            if member["addr"] not in named:
                if member["role"] != "down":
                    raise Failure(f"the metadata server {member['addr']} runs, but its host is not in the file; "
                                  "to remove the server, list the host without the role")
                yield Step("cluster", f"forget the lost metadata server {member['addr']}",
                           partial(self.forget, member["addr"]))
        new = [service for service in self.services if service not in old]
        if not old:
            founder = new.pop(0)
            yield founder.step("create a new, empty filesystem", partial(self.create, founder))
        additions = [service.step("add a metadata server", partial(self.add, service)) for service in new]
        # A single server must found the group first. In a group, a member that lost its data must return first.
        in_group = not any("log" in self.stored_on(host) for host in self.holders)
        yield from additions + restarts if in_group else restarts + additions

    def retire(self, host: Host) -> None:
        service = Service(host, UNIT)
        self.wait_in_sync()
        service.stop()
        self.forget(old_endpoint(host))
        service.remove(CONF)

    def removals(self) -> Iterator[Step]:
        for host in self.retired:
            yield Step(host.name, "remove the metadata server; its directory stays", partial(self.retire, host))
