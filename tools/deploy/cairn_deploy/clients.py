"""The units that use the cluster: mounts, and the daemons of the roles backup, tierd and gateway."""
import dataclasses
import re
from collections.abc import Iterator
from functools import partial

from . import gateway
from .cluster import Cluster
from .copies import copies_in
from .host import KEY, UNITS, Host
from .packages import ROLE_PACKAGES, Packages
from .service import Service, is_managed, metrics_at, settings_file
from .spec import Settings
from .steps import Failure, Step

DAEMONS = {"backup": "cairn-mds-backup.service", "tierd": "cairn-tierd.service", "gateway": gateway.UNIT}
# The roles that have a section of settings.
METRICS_PORTS = {"tierd": 7721, "gateway": 7711}
MOUNT_METRICS_PORT = 7731
CLIENT_CONF = "/etc/cairn/client.conf"
MOUNT_UNIT = """\
[Unit]
Description=Cairn filesystem

[Mount]
What={servers}
Where={directory}
Type=cairn
Options={options}

[Install]
WantedBy=remote-fs.target
"""


def file_of(role: str) -> str:
    return f"/etc/cairn/{role}.conf" if role in METRICS_PORTS else f"{UNITS}/{DAEMONS[role]}.d/deploy.conf"


def metrics_option(options: str) -> Settings:
    return dict(re.findall(r"(?:^|,)(metrics_listen)=([^,]*)", options))


def knows_mount_metrics(host: Host) -> bool:
    """The command checks its settings, and then always fails, because "/" names no server."""
    done = host.attempt("cairn", "mount", "--config", "/dev/null", "--set", "client.metrics_listen=", "/", "/dev/null")
    return "unknown setting" not in done.complaint


class Clients:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.mounts = [self.mount_on(host) for host in cluster.hosts if host.spec.mount]
        self.daemons = [self.daemon_on(host, role) for role in DAEMONS for host in cluster.hosts if role in host.spec.roles]

    def daemon_on(self, host: Host, role: str) -> Service:
        spec = self.cluster.spec
        if role in METRICS_PORTS:
            settings = {"mds": spec.servers, "key": KEY} | metrics_at(spec, host, METRICS_PORTS[role])
            settings |= host.spec.settings[role]
            files = settings_file(host, file_of(role), role, settings)
        else:
            settings = {}
            files = {file_of(role): f"[Service]\nEnvironment=CAIRN_CLUSTER={spec.servers}\n"}
        return Service(host, DAEMONS[role], ROLE_PACKAGES[role], files,
                       settings=settings, copies=copies_in(file_of(role), settings))

    def default_metrics(self, host: Host) -> Settings:
        spec = self.cluster.spec
        chosen = "metrics_listen" in host.spec.settings["client"] | metrics_option(host.spec.mount_options)
        return metrics_at(spec, host, MOUNT_METRICS_PORT) if spec.metrics and not chosen else {}

    def with_metrics(self, mount: Service, before_upgrade: bool = False) -> Service:
        """Adds the default metrics to the mount's file, unless the host's release would refuse the setting.

        A mount option would need a new mount, and would make that fail if the port is in use.
        """
        host = mount.host
        if not self.default_metrics(host) or not (before_upgrade or knows_mount_metrics(host)):
            return mount
        files = mount.files | settings_file(host, CLIENT_CONF, "client", mount.settings)
        return dataclasses.replace(mount, files=files)

    def mount_on(self, host: Host) -> Service:
        directory = host.spec.mount
        unit = host.run("systemd-escape", "--path", "--suffix=mount", directory).strip()
        path = f"{UNITS}/{unit}"
        options = f"_netdev,bg,{host.spec.mount_options}".rstrip(",")
        files = {path: MOUNT_UNIT.format(servers=self.cluster.spec.servers, directory=directory, options=options)}
        settings = {"key": KEY} | host.spec.settings["client"]
        files |= settings_file(host, CLIENT_CONF, "client", settings)
        settings = self.default_metrics(host) | settings | metrics_option(options)
        service = Service(host, unit, "cairn-tools", files, settings=settings, copies=copies_in(CLIENT_CONF, settings))
        if not is_managed(host, path):
            if path in host.files or service.state()["SourcePath"] or service.runs():
                raise Failure(f"{host.name}: a mount on {directory} was set up by hand; leave mount out of the file, "
                              "or unmount it and remove its unit or its line in /etc/fstab")
            if host.call("entries", directory):
                raise Failure(f"{host.name}: a mount would hide the files in {directory}; choose an empty directory")
        return service

    def start(self, service: Service) -> None:
        self.cluster.ask("status")
        # With the option bg, a mount succeeds even if this host has a wrong key, or cannot reach the servers.
        service.host.run(*self.cluster.command("df"))
        gateway.make_roots(service)
        service.start()

    def start_mount(self, mount: Service) -> None:
        self.start(self.with_metrics(mount))

    def reload(self, mount: Service) -> None:
        service = self.with_metrics(mount)
        service.configure()
        if complaint := service.host.attempt("cairn", "reload", service.host.spec.mount).complaint:
            service.restore_files()
            raise Failure(f"{service.host.name}: {complaint}")
        service.configured()

    def steps(self, packages: Packages) -> Iterator[Step]:
        for mount in self.mounts:
            service = self.with_metrics(mount, before_upgrade=mount.package in packages.names(mount.host))
            directory = service.host.spec.mount
            if not service.runs():
                yield service.start_step(f"mount {directory}", partial(self.start_mount, mount))
            elif reason := service.restart_reason(packages.names(service.host)):
                new_unit = f"{UNITS}/{service.unit}" in service.changed_files()
                later = "; servers and options change at the next mount" if new_unit else ""
                yield service.step(f"reload {directory} ({reason}){later}", partial(self.reload, mount))
        for service in self.daemons:
            roots = "".join(f"; create {root} if it is missing" for root in gateway.new_roots(service))
            if not service.runs():
                yield service.start_step(f"start {service.unit}{roots}", partial(self.start, service))
            elif reason := service.restart_reason(packages.names(service.host)):
                role, = (role for role, unit in DAEMONS.items() if unit == service.unit)
                yield service.step(f"restart {service.unit} ({reason}){roots}", partial(self.start, service), role)

    def removals(self, of_gateways: bool) -> Iterator[Step]:
        """Either those of the gateways, or all others."""
        for host in self.cluster.hosts:
            kept = [path for service in self.mounts + self.daemons if service.host is host for path in service.files]
            units = {file_of(role): unit for role, unit in DAEMONS.items()}
            units |= {path: path.rpartition("/")[2] for path in host.files if path.endswith(".mount")}
            for path, unit in units.items():
                if is_managed(host, path) and path not in kept and (unit == gateway.UNIT) == of_gateways:
                    yield Step(host.name, f"stop and remove {unit}", partial(Service(host, unit).remove, path))
