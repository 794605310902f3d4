"""Sets up the floating addresses, and moves each away from a host before its service is interrupted there."""
import contextlib
import dataclasses
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv4Address, IPv4Interface

from . import file_service, gateway, keepalived, network, web
from .address_spec import AddressSpec
from .cluster import Cluster
from .holder import FAILED, HOLDS, LACKS, LISTENS, STANDS_BY, STARTS, UNHEALTHY, parse_settings
from .host import ADDRESSES, UNITS, Host
from .packages import Packages
from .service import Service, is_managed
from .steps import Failure, Step, in_parallel, say, wait_while

OWN_CONFIGURATION = "/etc/keepalived/keepalived.conf"
STOPPED = "stopped"
# holder.py has no name for this status. Any change of that file restarts the units of all addresses.
UNCHECKED = UNHEALTHY + "not checked yet"
# Enough for a host's rest after a failure, an election, and the start of the file servers.
SETTLE_SECONDS = 30


def installed_on(host: Host) -> dict[str, dict[str, str]]:
    """The settings of holder.py before the first step, by the name of the address."""
    found = (re.fullmatch(f"{ADDRESSES}/([^/]+)/settings", path) for path in host.files if is_managed(host, path))
    return {match[1]: parse_settings(host.files[match[0]]) for match in found if match}


def status_of(service: Service) -> str:
    state = service.state()
    return (state["StatusText"] or LISTENS) if state["ActiveState"] == "active" else STOPPED


def claims(status: str) -> bool:
    """Whether the host has the address, even if it does not serve yet."""
    return status.startswith(HOLDS)


def serves(status: str) -> bool:
    return status == HOLDS or status.startswith(LACKS)


def is_starting(status: str) -> bool:
    return status in (UNCHECKED, LISTENS) or status.startswith(STARTS)


def server_failure(service: Service, status: str) -> Failure:
    """keepalived logs several lines after the cause."""
    return Failure(f"{service.host.name}: {status.removeprefix(UNHEALTHY)}:\n{service.log(20)}")


def has_own_keepalived(host: Host) -> bool:
    """RHEL's package comes with an example as its configuration, and leaves its unit disabled."""
    if not host.read(OWN_CONFIGURATION).strip():
        return False
    own = Service(host, "keepalived.service")
    return own.runs() or own.state()["UnitFileState"] not in ("disabled", "masked")


def remove(host: Host, name: str) -> None:
    unit, directory = keepalived.unit_of(name), keepalived.directory_of(name)
    others = [f"{directory}/{file}" for file in host.call("entries", directory) or () if file != "settings"]
    Service(host, unit).remove(f"{UNITS}/{unit}", *others, f"{directory}/settings")
    host.attempt("rmdir", directory)


@dataclass
class Address:
    spec: AddressSpec
    links: dict[str, network.Link]  # by host
    services: list[Service]  # one for each of its hosts
    # The units that get their new files before the expected holder does. Their old files may have failed.
    suspects: list[Service] = dataclasses.field(default_factory=list)

    def __str__(self) -> str:
        return f"the address {self.spec.name} ({self.spec.address.ip})"

    def is_on(self, host: Host) -> bool:
        """False if the host has another address under this name. Those two would not hand over to each other."""
        old = installed_on(host).get(self.spec.name, {})
        return (old.get("address"), old.get("router_id")) == (str(self.spec.address), str(self.spec.router_id))

    def is_interrupted_by(self, step: Step, host: Host) -> bool:
        """Until its restart, the unit also checks a service that the cluster file no longer names."""
        return (step.where == host.name and self.is_on(host)
                and step.interrupts in (*self.spec.services, *installed_on(host)[self.spec.name]))

    def statuses(self) -> dict[str, str]:
        return {service.host.name: status_of(service) for service in self.services}

    def absence(self, failed: set[str]) -> str:
        """Fails as soon as each running host has `failed` to serve, because the clients are waiting."""
        statuses = self.statuses()
        if any(map(serves, statuses.values())):
            return ""
        for service in self.services:
            if (status := statuses[service.host.name]).endswith(FAILED):
                failed.add(service.host.name)
                if all(host in failed or statuses[host] == STOPPED for host in statuses):
                    raise server_failure(service, status)
        return f"no host serves {self}: " + "; ".join(f"{host}: {status}" for host, status in statuses.items())

    def absence_after_return(self, service: Service) -> str:
        """The old holder counts even if the cluster file no longer names it. The standbys have already failed."""
        if any(serves(status_of(unit)) for unit in (service, *self.services)):
            return ""
        return f"{service.host.name}: {status_of(service)}"

    def has_untried_files(self) -> bool:
        """True if no host had the new files before this run. A rollback from them cannot be under way then."""
        return all(service.changed_files() for service in self.services)

    def unsettled_hosts(self, service: Service) -> str:
        """Names the hosts whose next status decides whether this unit may stop.

        If the unit serves, a standby may be about to come. If no host serves, the unit may be about to, as after an
        interrupted rollback. Its files can then be the only ones that work. Untried files do not wait: they may be the cure.
        """
        own = status_of(service)
        statuses = self.statuses() | {service.host.name: own}
        if serves(own):
            settled = STANDS_BY in statuses.values()
        else:
            may_serve = own == STANDS_BY or is_starting(own)
            settled = any(map(serves, statuses.values())) or not may_serve or self.has_untried_files()
        return "" if settled else "; ".join(f"{host}: {status}" for host, status in statuses.items()
                                            if is_starting(status) or status.endswith(FAILED))

    def is_between_holders(self) -> bool:
        statuses = self.statuses().values()
        return not any(map(serves, statuses)) and any(status != STOPPED for status in statuses)

    def find_suspects(self, revived: list[Service]) -> None:
        """If no host serves, a revived or starting unit is the expected holder. It must not hand over to failing files."""
        if self.has_untried_files() and self.is_between_holders():
            units = [(service, status_of(service)) for service in self.services if self.is_on(service.host)]
            expected = ([service for service, _ in units if service in revived]
                        or [service for service, status in units if claims(status)]
                        or [service for service, status in units if is_starting(status)])
            self.suspects = [service for service, _ in units if expected and service not in expected]

    def take_back(self, service: Service) -> str:
        """Starts the old holder with the files that it has. Returns the outcome, to be told after the standbys' failure."""
        try:
            service.host.attempt("systemctl", "start", service.unit)
            wait_while(partial(self.absence_after_return, service), SETTLE_SECONDS,
                       advice=f"Its files are unchanged; see `journalctl -u {service.unit}` there.")
        except Failure as failure:
            return f"{service.host.name} has not taken {self} back: {failure}"
        return f"{service.host.name} keeps its previous settings, and {self} is served again."

    def leave(self, service: Service) -> None:
        """Stops the unit. If the host has the address, waits until another one serves it.

        If none does, the host takes the address back. A repeated run then finds it as the holder, and keeps its files.
        """
        wait_while(partial(self.unsettled_hosts, service),
                   advice=f"It is not safe to stop {self} on {service.host.name}; see `journalctl -u {service.unit}` on the "
                          f"named hosts. To give them new files at once, run `systemctl stop {service.unit}` there, "
                          "or on all hosts if none serves the address.")
        status, has_standby = status_of(service), STANDS_BY in self.statuses().values()
        held = serves(status) if service in self.suspects else claims(status)  # the standby's old files may fail too
        service.stop()
        if held and has_standby:
            try:
                wait_while(partial(self.absence, set()))
            except Failure as failure:
                raise Failure(f"{failure}\n{self.take_back(service)}") from None
        elif held:
            say(f"    warning: no other host stands by for {self}; its clients may pause")

    def unreadiness(self, service: Service) -> str:
        statuses = self.statuses()
        status, rivals = statuses[service.host.name], [host for host in statuses if claims(statuses[host])]
        if len(rivals) > 1 and service.host.name in rivals:
            service.host.run("systemctl", "disable", "--now", service.unit)
            raise Failure(f"{' and '.join(rivals)} both took {self}, so it was stopped on {service.host.name}; "
                          "let VRRP (IP protocol 112) pass between them")
        if status.endswith(FAILED):
            raise server_failure(service, status)
        return "" if serves(status) or status == STANDS_BY else f"{service.host.name}: {service.unit}: {status}"

    def join(self, service: Service, ran: bool = False) -> None:
        """Starts the unit, and waits until the host serves the address or could take it over."""
        service.start(partial(self.unreadiness, service), ran=ran)

    def revive(self, service: Service) -> None:
        """Starts the unit with the files that it has. A failure must not end the run, because new files may cure it."""
        service.host.attempt("systemctl", "start", service.unit)
        try:
            service.wait_while(partial(self.unreadiness, service), SETTLE_SECONDS)
        except Failure as failure:
            say(f"    warning: {failure}")

    def keeps_checks(self, service: Service) -> bool:
        """False if the unit's old settings may check a port on which a restarted daemon no longer listens."""
        old = installed_on(service.host)[self.spec.name]
        new = parse_settings(service.files[f"{keepalived.directory_of(self.spec.name)}/settings"])
        return all(old[role] == new.get(role) for role in ("gateway", "web") if role in old)

    def needs_new_checks(self, service: Service) -> bool:
        """True if the unit is unhealthy, and may check the old port of a daemon that starts with a new one."""
        return self.is_on(service.host) and not self.keeps_checks(service) and status_of(service).startswith(UNHEALTHY)

    def without(self, service: Service, work: Callable[[], object]) -> None:
        may_restore = service.runs() and self.keeps_checks(service)
        self.leave(service)
        try:
            work()
        except Failure:
            with contextlib.suppress(Failure):  # the host takes the address only if it is healthy
                service.host.run("systemctl", "start", service.unit)
            raise
        self.join(service, ran=may_restore)

    def restart_reason(self, service: Service, packages: Packages) -> str:
        """Only the holder runs a mount and the file servers."""
        upgraded = packages.names(service.host)
        if self.spec.paths and "cairn-tools" in upgraded and claims(status_of(service)):
            return "new release"
        return service.restart_reason(upgraded)

    def restart(self, service: Service) -> None:
        ran = service.runs()
        self.leave(service)
        self.join(service, ran)


class Addresses:
    def __init__(self, cluster: Cluster, daemons: list[Service]) -> None:
        self.cluster = cluster
        self.daemons = daemons
        wanted = cluster.spec.addresses
        self.links = dict(zip(cluster.hosts, in_parallel(network.links_of, cluster.hosts))) if wanted else {}
        self.all = [self.address_for(address) for address in wanted]
        self.units = [(address, service) for address in self.all for service in address.services]
        self.services = [service for _, service in self.units]
        # The stopped units that start with their old files.
        self.revived: list[Service] = []
        # The units that around() starts or restarts.
        self.restarted: list[Service] = []

    def checks_on(self, wanted: AddressSpec, host: Host) -> dict[str, str]:
        checks = {}
        if "gateway" in wanted.services:
            daemon, = (service for service in self.daemons if service.host is host and service.unit == gateway.UNIT)
            checks["gateway"] = gateway.health_address(daemon, wanted.where)
        if "web" in wanted.services:
            checks["web"] = web.health_address(host, wanted.where)
        return checks | file_service.settings(self.cluster, wanted, host)

    def address_for(self, wanted: AddressSpec) -> Address:
        for host, found in self.links.items():
            if wanted.address.ip in {link.address.ip for link in found} - self.floating_on(host):
                raise Failure(f"{wanted.where}: {wanted.address.ip} is an address of {host.name}; choose a free address")
        hosts = [host for name in wanted.hosts for host in self.cluster.hosts if host.name == name]
        links = {host.name: network.link_for(wanted, host, self.links[host], self.floating_on(host)) for host in hosts}
        return Address(wanted, links, [
            Service(host, keepalived.unit_of(wanted.name), "keepalived",
                    keepalived.files(wanted, host.name, links, self.checks_on(wanted, host))
                    | file_service.files(self.cluster, wanted))
            for host in hosts])

    @staticmethod
    def floating_on(host: Host) -> set[IPv4Address]:
        return {IPv4Interface(settings["address"]).ip for settings in installed_on(host).values()}

    def read_passwords(self) -> None:
        """Only a plan needs them. A cluster must be able to stop without their files."""
        for address in self.all:
            secrets = file_service.secrets(self.cluster, address.spec)
            for service in address.services:
                service.secrets = secrets

    def check(self) -> None:
        floating = {ip for host in self.cluster.hosts for ip in self.floating_on(host)}
        for address in self.all:
            for host in (service.host for service in address.services):
                if address.spec.name not in installed_on(host) and has_own_keepalived(host):
                    raise Failure(f"{host.name} has its own {OWN_CONFIGURATION}, which could conflict with {address}; "
                                  "stop keepalived there and remove that file, or choose other hosts")
                file_service.check_ports(address.spec, host)
            if address.spec.address.ip not in floating:
                first = address.services[0].host
                network.check_unused(address.spec, first, address.links[first.name])

    def warnings(self) -> Iterator[str]:
        """The record of an address's NFS clients lies in a directory with the address's name."""
        servers = {IPv4Interface(settings["address"]).ip: name for host in self.cluster.hosts
                   for name, settings in installed_on(host).items() if "nfs" in settings}
        for wanted in self.cluster.spec.addresses:
            if wanted.exports and (old := servers.get(wanted.address.ip, wanted.name)) != wanted.name:
                yield (f"{wanted.where}: the NFS clients of {wanted.address.ip} will lose their locks, because the address "
                       f"has a new name; unmount them first, or keep the name [addresses.{old}]")

    def on(self, host: Host) -> list[tuple[Address, Service]]:
        return [(address, service) for address, service in self.units if service.host is host]

    def is_stopped(self, address: Address, service: Service) -> bool:
        return address.is_on(service.host) and not service.runs() and service not in self.revived

    def revival_of(self, address: Address, service: Service) -> Step:
        self.revived.append(service)
        return Step(service.host.name, f"start {service.unit} with its old settings", partial(address.revive, service))

    def rollbacks(self) -> Iterator[Step]:
        """A run may have ended between the holder's stop and its return. Its old files can be the only ones that work."""
        for address, service in self.units:
            if (self.is_stopped(address, service) and service.changed_files() and address.keeps_checks(service)
                    and address.is_between_holders()):
                yield self.revival_of(address, service)

    def removals(self) -> Iterator[Step]:
        """Standbys come first, so that the address does not move to a host that is about to lose it."""
        gone = [(host, name) for host in self.cluster.hosts for name in installed_on(host)
                if not any(address.spec.name == name and address.is_on(host) for address, _ in self.on(host))]
        for address in self.all:
            if any(name == address.spec.name and address.is_on(host) and claims(status_of(Service(host, keepalived.unit_of(name))))
                   for host, name in gone):
                # With its new files, a standby would not hear the holder that leaves.
                for service in filter(partial(self.is_stopped, address), address.services):
                    yield self.revival_of(address, service)
        for host, name in sorted(gone, key=lambda old: claims(status_of(Service(old[0], keepalived.unit_of(old[1]))))):
            old = installed_on(host)[name]["address"].partition("/")[0]
            yield Step(host.name, f"remove the address {name} ({old})", partial(self.retire, host, name))

    def retire(self, host: Host, name: str) -> None:
        for address in self.all:
            if address.spec.name == name and address.is_on(host):
                address.leave(Service(host, keepalived.unit_of(name)))
        if "key_prefix" in installed_on(host)[name]:
            Service(host, keepalived.unit_of(name)).stop()
            file_service.revoke_keys(self.cluster, name, host)
        remove(host, name)
        # A later step may set up another address under this name, and must then write all its files.
        host.files = {path: text for path, text in host.files.items()
                      if not path.startswith(keepalived.directory_of(name) + "/") and keepalived.unit_of(name) not in path}

    def directory_steps(self) -> Iterator[Step]:
        for address in self.all:
            old = [installed_on(host).get(address.spec.name, {}) for host in self.cluster.hosts]
            yield from file_service.directory_steps(self.cluster, address.spec, old)

    def start_of(self, address: Address, service: Service) -> Step:
        self.restarted.append(service)
        if self.is_stopped(address, service):
            return service.start_step(f"start {service.unit}", partial(address.join, service))
        reason = "new settings" if service in address.suspects else "new health checks"
        return service.step(f"restart {service.unit} ({reason})", partial(address.restart, service))

    def with_move(self, step: Step, address: Address, service: Service) -> Step:
        """Makes the step stop the unit before its work, and start it with the new files afterwards."""
        starts = self.is_stopped(address, service) and service not in self.restarted
        self.restarted.append(service)
        addition = f"then start {service.unit}" if starts else f"move {address} away first"
        return dataclasses.replace(step, text=f"{step.text}; {addition}", run=partial(address.without, service, step.run),
                                   details=step.details + service.differences())

    def with_moves(self, step: Step) -> Step:
        for address, service in self.units:
            if address.is_interrupted_by(step, service.host):
                step = self.with_move(step, address, service)
        return step

    def around(self, restarts: list[Step]) -> Iterator[Step]:
        """Makes each restart of a role move the addresses that depend on it away first.

        Units that are stopped, suspect or need new checks start before that, so that the addresses have standbys. If the
        new checks of such a unit may need a restart on its host, the unit starts in that step, and that host comes first.
        """
        for address in self.all:
            address.find_suspects(self.revived)
        first_hosts = set()
        for address, service in self.units:
            if self.is_stopped(address, service) or service in address.suspects or address.needs_new_checks(service):
                if any(address.is_interrupted_by(step, service.host) for step in restarts):
                    first_hosts.add(service.host.name)
                else:
                    yield self.start_of(address, service)
        yield from map(self.with_moves, sorted(restarts, key=lambda step: step.where not in first_hosts))

    def steps(self, packages: Packages) -> Iterator[Step]:
        """The holder comes after the standbys, so the address moves once.

        New hosts come last: a host takes the address unless the holder knows it and sends it advertisements.
        """
        for address in self.all:
            for service in sorted(address.services, key=lambda s: (not address.is_on(s.host), claims(status_of(s)))):
                if not address.is_on(service.host):
                    yield Step(service.host.name, f"set up {address} on {address.links[service.host.name].interface}",
                               partial(address.join, service))
                elif service not in self.restarted and (reason := address.restart_reason(service, packages)):
                    yield service.step(f"restart {service.unit} ({reason}); move {address} away first",
                                       partial(address.restart, service))
            for service in address.services:
                if address.is_on(service.host):
                    yield from file_service.removals(self.cluster, address.spec, service)

    def stops(self) -> Iterator[Step]:
        for service in sorted(self.services, key=lambda service: claims(status_of(service))):
            if service.state()["ActiveState"] not in ("inactive", "failed"):
                yield Step(service.host.name, f"stop {service.unit}", service.stop)

    def report(self) -> Iterator[str]:
        for address in self.all:
            statuses = address.statuses()
            holders = [host for host, status in statuses.items() if serves(status)]
            problems = [f"; {host}: {status}" for host, status in statuses.items() if status not in (HOLDS, STANDS_BY)]
            yield f"{address} is on {' and '.join(holders) or 'no host'}" + "".join(problems)
