"""The role web (cairn-web(7)), with a monitor key of its own."""
import re
from collections.abc import Iterator
from functools import partial

from . import keys
from .cluster import Cluster
from .copies import COPIES
from .host import KEY, UNITS, WEB_KEY, WEB_OPTIONS, Host
from .packages import ROLE_PACKAGES, Packages
from .service import Service, is_managed
from .spec import is_wildcard
from .steps import Failure, Step

UNIT = "cairn-web.service"
DROP_IN = f"{UNITS}/{UNIT}.d/deploy.conf"
# systemd hands the key over, because a host without a daemon has no user cairn who could own the file.
WITH_MONITOR_KEY = f"""\
LoadCredential=key:{WEB_KEY}
InaccessiblePaths=-{KEY}
ExecStart=
ExecStart=/usr/bin/cairn web --key ${{CREDENTIALS_DIRECTORY}}/key $OPTIONS
"""


def key_name(host: Host) -> str:
    return f"web-{host.name}"


def needs_key(host: Host) -> bool:
    """An administrator may have chosen a key, and the command refuses a second one."""
    return "web" in host.spec.roles and not re.search(r"^[^#;\n]*--key\b", host.files.get(WEB_OPTIONS, ""), re.M)


def listeners(host: Host) -> list[str]:
    return re.findall(r"(?m)^[^#;\n]*--listen[= ]+(\S*:\d+)", host.files.get(WEB_OPTIONS, ""))


def health_address(host: Host, where: str) -> str:
    """For a floating address, which `where` names."""
    if not (found := list(filter(is_wildcard, listeners(host)))):
        raise Failure(f"{where}: the web page of {host.name} does not listen on all addresses; "
                      f"put --listen 0.0.0.0:7780, a token and a certificate into its {WEB_OPTIONS}: see cairn-web(7)")
    return found[-1]


class Web:
    def __init__(self, cluster: Cluster, with_copies: set[Host]) -> None:
        self.with_copies = with_copies
        self.cluster = cluster
        self.services = [self.service_on(host) for host in cluster.hosts if "web" in host.spec.roles]

    def service_on(self, host: Host) -> Service:
        text = f"[Service]\nEnvironment=CAIRN_CLUSTER={self.cluster.spec.servers}\n"
        if host in self.with_copies:  # the unit runs as their owner
            text += f"InaccessiblePaths=-{COPIES}\n"
        return Service(host, UNIT, ROLE_PACKAGES["web"], {DROP_IN: text + (WITH_MONITOR_KEY if needs_key(host) else "")})

    def start(self, service: Service) -> None:
        host = service.host
        if needs_key(host):
            host.write(WEB_KEY, keys.client_key(self.cluster, key_name(host), "monitor", "revoke it"), 0o600)
            # The unit would start even if this host cannot reach the servers.
            host.run("cairn", "df", "--cluster", self.cluster.spec.servers, "--key", WEB_KEY)
        service.start()

    def steps(self, packages: Packages) -> Iterator[Step]:
        for service in self.services:
            host, start = service.host, partial(self.start, service)
            if needs_key(host) and WEB_KEY not in host.files:
                yield service.step(f"run {UNIT} with the monitor key '{key_name(host)}'", start)
            elif not service.runs():
                yield service.start_step(f"start {UNIT}", start)
            elif reason := service.restart_reason(packages.names(host)):
                yield service.step(f"restart {UNIT} ({reason})", start, "web")

    def removals(self) -> Iterator[Step]:
        for host in self.cluster.hosts:
            if "web" not in host.spec.roles and is_managed(host, DROP_IN):
                yield Step(host.name, f"stop and remove {UNIT}", partial(Service(host, UNIT).remove, DROP_IN))
            if WEB_KEY in host.files and not needs_key(host):
                name = key_name(host)
                yield Step(host.name, f"revoke the key '{name}'", partial(keys.revoke, self.cluster, host, name, WEB_KEY))
